package flows

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/flows"
)

// TestLongOlderConnections has idle connections from before the recording. They have no counters and no timestamps.
func TestLongOlderConnections(t *testing.T) {
	c := up(t)
	c.configure(t, "")
	c.start(t)
	var routes []route
	for _, n := range c.nodes {
		r := route{from: c.outside, source: public, to: n.server, port: c.port()}
		// The entries get the timeout that they would have after an hour without a packet.
		const shift = "key=net.netfilter.nf_conntrack_tcp_timeout_established; sysctl -w $key=$(($(sysctl -n $key) + %d))"
		sh(t, n, shift, -3600)
		r.open(t)
		sh(t, n, shift, 3600)
		routes = append(routes, r)
	}
	c.configure(t, recording)
	await := func(denied bool) {
		t.Helper()
		for _, r := range routes {
			for _, v6 := range []bool{false, true} {
				wait.Until(t, fmt.Sprintf("a record of port %d with denied = %t, IPv6 = %t", r.port, denied, v6), func() bool {
					return slices.ContainsFunc(c.records(t, r.port), func(x flows.Record) bool { return x.IPv6 == v6 && x.Denied == denied })
				})
			}
		}
	}
	await(false)
	c.manifests.Write(t, "policies.yaml", object("NetworkPolicy", "in, namespace: back", "ingress: [{action: Deny}]"))
	await(true)
	for _, r := range c.records(t, routes[0].port, routes[1].port) {
		if r.Denied && !strings.HasSuffix(describe(r), "NetworkPolicy back/in ingress rule 0") {
			t.Errorf("the denial lacks its rule: %s", describe(r))
		}
	}
}
