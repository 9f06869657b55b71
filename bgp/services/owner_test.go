package services

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// TestGuestOfAnAddress gives a load balancer IP to a second Service as an external IP.
func TestGuestOfAnAddress(t *testing.T) {
	external := func(namespace string, nodes ...string) *model.Service {
		s := local("guest", 0, nodes...)
		s.ID.Namespace, s.ExternalIPs, s.LoadBalancerIPs = namespace, s.LoadBalancerIPs, nil
		s.RouteAttributes = model.RouteAttributes{Communities: []string{"65535:666"}, LocalPref: 1}
		return s
	}
	cluster := local("web", 0, "m")
	cluster.Local = false
	const plain, absent = "[] 0", "no route"
	for _, c := range []struct {
		name         string
		single       bool
		owner, guest *model.Service
		route        string // of the node n
		why          string // expected in the explanation of the guest
	}{
		{"it cannot withdraw a Local route", false, local("web", 0, "m", "n"), external("other", "m"), plain, "belongs to Service shop/web"},
		{"it cannot withdraw a host route", true, cluster, external("other", "unknown"), plain, "belongs to Service shop/web"},
		{"it cannot attract a Local address", false, local("web", 0, "m"), external("other", "n"), absent, "belongs to Service shop/web"},
		{"it sets no attributes", false, local("web", 0, "n"), external("other", "n"), plain, "belongs to Service shop/web"},
		{"it gets a plain route within the owner's range", false, cluster, external("other", "n"), plain, "has a ready endpoint"},
		{"one namespace shares an address", false, local("web", 0, "n"), external("shop", "n"), "[65535:666] 1", "has a ready endpoint"},
		{"namespaces share an external IP", false, external("shop", "m", "n"), external("other", "m"), absent, "no ready endpoint"},
	} {
		snap := snapshot(nil)
		snap.BGP.Services.Single, snap.BGP.Services.ExternalIPs = c.single, snap.BGP.Services.LoadBalancerIPs
		n := settled(t, snap, c.owner, c.guest)
		route := absent
		if i, ok := bgp.FindAdvert(n.Adverts(), netip.MustParsePrefix("192.0.2.7/32")); ok {
			route = fmt.Sprint(n.Adverts()[i].Communities, n.Adverts()[i].LocalPref)
		}
		why := n.Explain(c.guest.ID)[0].Why
		warned := strings.Contains(fmt.Sprint(n.Status().Faults.Messages()), "Service other/guest has 192.0.2.7 in .spec.externalIPs")
		if route != c.route || !strings.Contains(why, c.why) || warned != strings.HasPrefix(c.name, "it ") {
			t.Errorf("%s: the route is %q, want %q; explained as %q; warnings %q", c.name, route, c.route, why, n.Status().Faults.Messages())
		}
	}
}
