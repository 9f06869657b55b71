package domain

import "testing"

func TestWithoutSearchPath(t *testing.T) {
	for chain, want := range map[Names]Names{
		"a.test.shop.svc.cluster.local a.test cdn.test":                    "a.test cdn.test",
		"a.test.shop.svc.k8s.example a.test":                               "a.test",
		"db-0.db.ops.shop.svc.cluster.local db-0.db.ops.svc.cluster.local": "db-0.db.ops.svc.cluster.local",
		"git.int.shop.svc.cluster.local git.int.corp.test":                 "git.int.corp.test",
		"git.int.shop.svc.k8s.example git.int.corp.test":                   "git.int.corp.test",
		// An ExternalName Service, a CDN, and a name without a CNAME stay.
		"db.shop.svc.cluster.local db.corp.test": "",
		"a.b.c.svc.cloud.test lb.test":           "",
		"a.test a.test.cdn.test":                 "",
		"db-0.db.shop.svc.cluster.local":         "",
	} {
		if want == "" {
			want = chain
		}
		if got := WithoutSearchPath(chain); got != want {
			t.Errorf("%q: got %q, want %q", chain, got, want)
		}
	}
}
