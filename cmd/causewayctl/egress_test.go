package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	api "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/ctl/egress"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// egressCluster has a healthy address, one on which the nodes disagree, and one whose holders do not work.
func egressCluster(t *testing.T) string {
	good, split, dead := netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("203.0.113.2"), netip.MustParseAddr("2001:db8::1")
	seen := func(a netip.Addr, active string, held bool, pods ...string) status.EgressAddress {
		return status.EgressAddress{Address: a, Gateway: "shop/red", Holders: []string{"a", "b"}, Active: active, Held: held, Pods: pods}
	}
	adverts := []netip.Prefix{netip.PrefixFrom(good, 32), netip.PrefixFrom(split, 32)}
	blocked := func(pod string) []status.EgressBlocked {
		return []status.EgressBlocked{{Pod: pod, To: netip.MustParsePrefix("0.0.0.0/0"), Reason: "no gateway\tmatches"}}
	}
	statuses := map[string]status.Status{
		"a": {Adverts: adverts, Egress: &status.Egress{
			Addresses: []status.EgressAddress{seen(good, "a", true, "shop/d"), seen(split, "a", true)}, Blocked: blocked("lab/x"), Dropped: map[string]uint64{"blocked": 2, "stranger": 0},
		}},
		"b": {Adverts: adverts, Egress: &status.Egress{Addresses: []status.EgressAddress{seen(good, "a", true), seen(split, "b", true)}}},
		"c": {Egress: &status.Egress{
			Addresses: []status.EgressAddress{seen(good, "a", false, "shop/a", "shop/b", "shop/c"), seen(split, "b", false, "shop/e"), seen(dead, "", false, "shop/a")},
			Blocked:   blocked("lab/y"), Dropped: map[string]uint64{"blocked": 3},
		}},
		"old": {Problems: []model.Problem{
			{Object: model.Object{Kind: "NetworkPolicy", Name: "unrelated"}, Field: ".spec.egress[0]", Message: "is invalid"},
			{Object: model.Object{Kind: "Namespace", Name: "shop"}, Field: ".metadata.annotations", Message: "set egressIPSupport"},
		}},
	}
	gateway := func(name string, st api.Status) api.EgressGateway {
		return api.EgressGateway{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Status: st}
	}
	return (&fleettest.Cluster{
		Nodes: []string{"a", "b", "c", "gone", "old"},
		Gateways: []api.EgressGateway{
			gateway("new", api.Status{}),
			gateway("full", api.Status{Conditions: []metav1.Condition{{Type: "Ready", Status: "False", Message: "the pool is full"}}}),
			gateway("blue", api.Status{Addresses: []api.Address{{Address: dead.String(), Nodes: []string{"gone", "b"}}}}),
		},
		Run: func(_ context.Context, node string, _ []string) (string, error) {
			st, ok := statuses[node]
			if !ok {
				return "", errors.New("no agent answers")
			}
			out, err := json.Marshal(st)
			return string(out), err
		},
	}).Start(t)
}

func TestEgress(t *testing.T) {
	kubeconfig := egressCluster(t)
	out, err := run("egress", "--kubeconfig", kubeconfig)
	const want = `ADDRESS | GATEWAY | ACTIVE | STANDBY | CLIENTS | NOTE
203.0.113.1 | shop/red | a | b | shop/a, shop/b, shop/c and 1 more | -
203.0.113.2 | shop/red | b | a | shop/e | the nodes disagree: a is active for a
2001:db8::1 | shop/blue | - | - | shop/a | no holder replies to c: see routes 2001:db8::1; the agent of gone does not respond; b does not translate to the address

Blocked | lab/x, lab/y | to 0.0.0.0/0: no gateway matches
Gateway not ready | shop/full | the pool is full
Gateway not ready | shop/new | no address yet; check that the controller runs
Problem | Namespace shop | .metadata.annotations: set egressIPSupport
Dropped | 5 packets | blocked
Disabled | old | pods there use no egress address; check the agents' version and egressIPSupport
No answer | gone | no agent answers
`
	if out != want || err == nil {
		t.Errorf("error %v, output:\n%s\nwant:\n%s", err, out, want)
	}

	out, _ = run("egress", "--json", "--kubeconfig", kubeconfig)
	var r egress.Report
	if err := json.Unmarshal([]byte(out), &r); err != nil || len(r.Addresses) != 3 || !slices.Contains(r.Addresses[0].Clients, egress.Client{Pod: "shop/d", Node: "a"}) {
		t.Errorf("%v: %s", err, out)
	}

	for node, want := range map[string]string{"c": "203.0.113.1 | shop/red | a | b | shop/a, shop/b, shop/c | -\n", "old": "Egress addresses are disabled"} {
		if out, err = run("egress", "--node", node, "--kubeconfig", kubeconfig); err != nil || !strings.Contains(out, want) || strings.Contains(out, "Gateway not ready") {
			t.Errorf("node %s: error %v, output:\n%s", node, err, out)
		}
	}
}
