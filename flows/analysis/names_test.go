package analysis

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

// resolved sets the names as the source's node and flows.Join do.
func resolved(chains ...domain.Names) func(*flows.Record) {
	return func(r *flows.Record) {
		if r.Reporter == flows.Src {
			r.DNS = flows.NewDNS(chains...)
			r.DNS.More = strings.Contains(r.DNS.Chains, "*")
		}
		if r.Dest.Type == flows.Network {
			r.Dest.Identity = &flows.Identity{Type: flows.Network, Name: r.Dest.Name, Domains: r.DNS.Domains()}
		}
	}
}

func stale(r *flows.Record) { r.DNS.Expired = true }
func withoutAddress(r *flows.Record) {
	r.Dest.Name, r.Dest.Addresses, r.Dest.More = flows.Others, nil, true
}
func cdn() at { return public("198.51.100.1") }

// allowTo returns a policy for web with a rule for each destination.
func allowTo(destinations ...string) string {
	return calico("NetworkPolicy", "names", `selector: app == "web", egress: [{action: Allow, destination: {`+
		strings.Join(destinations, "}}, {action: Allow, destination: {")+"}}]")
}

func TestPreviewByName(t *testing.T) {
	w := newWorld(t)
	w.flow(web(), cdn(), tcp(443), resolved("api.example.org edge.cdn.test"))
	w.flow(web(), cdn(), tcp(443), resolved("api.example.org edge.cdn.test"), withoutAddress)
	w.flow(web(), cdn(), tcp(443), resolved("example.org"))
	w.flow(web(), cdn(), tcp(443), resolved())
	for _, pattern := range []string{"API.example.org.", "'*.example.org'", "edge.*.test"} {
		w.preview(allowTo("domains: ["+pattern+"]"), "denied shop/web > example.org", "denied shop/web > public network")
	}
	w.preview(`{apiVersion: policy.networking.k8s.io/v1alpha2, kind: ClusterNetworkPolicy, metadata: {name: c}, spec: {tier: Admin, priority: 1,
  subject: {namespaces: {}}, egress: [{action: Accept, to: [{domainNames: [api.example.org]}]}, {action: Deny, to: [{networks: [0.0.0.0/0]}]}]}}`,
		"denied shop/web > example.org", "denied shop/web > public network")
	w.preview(allowTo("nets: [198.51.100.0/24]"), "more-addresses shop/web > api.example.org")
}

func TestPreviewOfNetworkSetNames(t *testing.T) {
	set := func(name string) string { return calico("NetworkSet", "s", "allowedEgressDomains: ["+name+"]") }
	w := newWorld(t, allowTo("selector: all()"), set("a.example.org"))
	w.flow(web(), cdn(), tcp(443), resolved("a.example.org"))
	w.flow(web(), cdn(), tcp(443), resolved("b.example.org"), deniedAtEgress)
	w.flow(web(), cdn(), tcp(80))
	w.preview(set("b.example.org"), "denied shop/web > a.example.org", "allowed shop/web > b.example.org", "unknown-name", "flowLogsDestDomainsByClient: true")
	w.preview(knp("in", "podSelector: {}, policyTypes: [Ingress]"))
}

func TestPreviewWithoutNames(t *testing.T) {
	w := newWorld(t)
	w.flow(web(), cdn(), tcp(443))
	w.flow(web(), cdn(), udp(123))
	w.flow(web(), public("203.0.113.1"), tcp(443))
	w.flow(web(), db(), tcp(443))
	w.preview(allowTo("domains: [api.example.org]}, protocol: TCP, source: {", "nets: [203.0.113.0/24]"),
		"denied shop/web > public network udp/123", "denied shop/web > shop/db", "unknown-name shop/web > public network tcp/443 [10.0.1.1] [198.51.100.1]", "staged policy")
}

// Only the record of the source's node has the name.
func TestPreviewOfPodNames(t *testing.T) {
	w := newWorld(t)
	w.flow(web(), db(), tcp(1), resolved("db-0.db.shop.svc.cluster.local"))
	w.flow(web(), db(), tcp(2), resolved())
	w.flow(web(), db(), tcp(3))
	w.preview(allowTo("domains: ['*.db.shop.svc.cluster.local']"), "denied shop/web > shop/db tcp/2", "unknown-name shop/web > shop/db tcp/3", "is unknown")
}

func TestPreviewOfSummarizedNames(t *testing.T) {
	w := newWorld(t)
	w.flow(web(), cdn(), tcp(443), resolved("*.r.example.org"))
	w.preview(allowTo("domains: ['*.example.org']"))
	w.preview(allowTo("domains: [a.r.example.org]"), "more-names shop/web > *.r.example.org")
}

// antrea#6229: a program keeps an address beyond its TTL.
func TestAddressUsedAfterTTL(t *testing.T) {
	w := newWorld(t)
	w.flow(web(), cdn(), tcp(443), resolved("api.example.org"), stale)
	for name, want := range map[string]bool{"api.example.org": true, "other.test": false} {
		if o := w.preview(allowTo("domains: ["+name+"]"), "denied shop/web > api.example.org"); o.Denied[0].Expired != want {
			t.Errorf("%s: %+v", name, o.Denied)
		}
	}
	s, err := Suggest(&w.report, &w.Cluster, "shop", ExactDomains)
	if err != nil || len(s.Broken) != 1 {
		t.Fatal(canonical(s), err)
	}
	w.lines(s.Warnings, "raise dnsExtraTTL")
}

func TestUnusedNames(t *testing.T) {
	w := newWorld(t, allowTo("domains: [a.test]", "domains: [b.test]", "domains: [b.test, c.test]", "domains: [d.test]}, protocol: UDP, source: {"))
	unused := func(want ...string) {
		u, err := Unused(&w.report, &w.Cluster, "")
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range u.Unused {
			got = append(got, fmt.Sprint(r.Rule, r.Unknown))
		}
		w.lines(append(got, u.Warnings...), want...)
	}
	w.flow(web(), cdn(), tcp(443), resolved("a.test"))
	unused("1 false", "2 false", "3 false")
	w.flow(web(), cdn(), tcp(443))
	unused("1 true", "2 true", "3 false", "is unknown")
}

func TestSuggestNames(t *testing.T) {
	w := newWorld(t)
	w.Services = []Service{{ServiceEndpoints: model.ServiceEndpoints{ID: dnsService}, Selector: map[string]string{"k8s-app": "kube-dns"}}}
	for _, chain := range []domain.Names{
		"api.example.org edge.cdn.test",
		"auto.example.org.shop.svc.cluster.local auto.example.org edge.cdn.test", // cilium#20191
		"search.example.org.corp.test search.example.org",
		"alias.ops.svc.corp.test external.example.org",
		"index.svc.example.org",
	} {
		w.flow(web(), cdn(), tcp(443), resolved(chain))
		w.flow(web(), cdn(), tcp(80), resolved(chain))
	}
	w.flow(web(), cdn(), tcp(443), resolved("api.example.org"), stale, deniedAtEgress, func(r *flows.Record) { r.Expiry = 12 })
	w.flow(web(), cdn(), tcp(443), resolved("denied.test"), deniedAtEgress)
	want := []string{
		"- api.example.org\n", "- auto.example.org\n", "- search.example.org\n", "- external.example.org\n", "- index.svc.example.org\n",
		"selector: app == 'web'", "k8s-app: kube-dns", "!.test", "!cluster.local", "!198.51", "!*",
	}
	w.lines(w.suggest(append(want, "ports: [80, 443]")...).Warnings)

	w.flow(web(), cdn(), tcp(443)) // before names were recorded
	w.flow(web(), cdn(), tcp(443), resolved("s3.example.com"), withoutAddress)
	w.flow(web(), cdn(), flows.Port{Protocol: model.ProtocolICMP}, resolved("ping.test", "pong.test"))
	w.flow(web(), db(), tcp(443), resolved("db.test"))
	w.flow(web(), public("203.0.113.1"), tcp(443), resolved())
	w.flow(web(), public("203.0.113.3"), tcp(443), resolved("headless.shop.svc.cluster.local"))
	w.flow(web(), public("203.0.113.5"), udp(53), resolved("resolver.test"))
	w.flow(web(), public("203.0.113.7"), tcp(443), resolved("backend.test"), func(r *flows.Record) { r.Service.Address = netip.MustParseAddrPort("10.96.0.7:443") })
	w.suggest(append(want, "- s3.example.com", "113.1/32", "113.3/32", "113.5/32", "113.7/32")...)
}

func TestSuggestWildcards(t *testing.T) {
	w := newWorld(t)
	w.flow(web(), public("203.0.113.1"), tcp(443), resolved("a.r.example.org"))
	w.flow(web(), public("203.0.113.3"), tcp(443), resolved("*.r.example.org"))
	w.flow(web(), public("203.0.113.5"), tcp(443), resolved("*.co.uk"))
	w.lines(w.suggest("!*", "a.r.example.org", "!113.1/", "113.3/").Warnings, "--domains wildcard")
	w.mode = WildcardDomains
	w.suggest("'*.r.example.org'", "!a.r.", "!113.3/", "!co.uk", "113.5/")
	w.mode = NoDomains
	w.suggest("!domains", "113.1/", "113.3/")
}
