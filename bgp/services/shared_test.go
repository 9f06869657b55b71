package services

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// settled returns the Announcer of node n, without a service proxy, after it has read the Services.
func settled(t *testing.T, snap *model.Snapshot, services ...*model.Service) *node {
	n := startWith(t, Config{})
	n.SetSnapshot(snap)
	for _, s := range services {
		n.Set(s.ID, s)
	}
	n.InSync()
	n.flush()
	return n
}

func TestSharedAddress(t *testing.T) {
	cluster := local("web", 0, "m")
	cluster.Local = false
	for _, c := range []struct {
		name       string
		web, mail  *model.Service
		advertised bool
		why        string // expected in the explanation of mail
		warnings   int
	}{
		{"both are served", local("web", 0, "m", "n"), local("mail", 0, "n"), true, "the node has a ready endpoint", 0},
		{"only m serves both", local("web", 0, "m"), local("mail", 0, "m", "n"), false, "Service shop/web shares the address", 0},
		{"Cluster beside Local", cluster, local("mail", 0, "m"), false, "the node has no ready endpoint", 0},
		{"one is scaled to zero", local("web", 0, "n"), local("mail", 0), true, "advertised for Service shop/web", 0},
		{"no node serves both", local("web", 0, "n"), local("mail", 0, "m"), true, "connections to this Service fail", 1},
		{"only an excluded node serves both", local("web", 0, "n", "x"), local("mail", 0, "x"), true, "advertised for Service shop/web", 0},
	} {
		snap := snapshot(nil)
		snap.BGP.Services.Single = true
		snap.Nodes = append(snap.Nodes, model.Node{Name: "x", Labels: map[string]string{excludeLabel: "true"}})
		n := settled(t, snap, c.web, c.mail)
		_, advertised := bgp.FindAdvert(n.Adverts(), netip.MustParsePrefix("192.0.2.7/32"))
		r := n.Explain(c.mail.ID)[0]
		if w := n.Status().Faults.Messages(); advertised != c.advertised || r.Announced != c.advertised || !strings.Contains(r.Why, c.why) || len(w) != c.warnings {
			t.Errorf("%s: advertised %t, explained as %+v, warnings %q", c.name, advertised, r, w)
		}
	}
}

func TestClusterIPAndProxyName(t *testing.T) {
	other := "other"
	ranges := snapshot(nil).BGP.Services
	for _, c := range []struct {
		name               string
		internal, external bool
		ready              string
		label              *string
		accepted           []string
		want               string
	}{
		{"internal Local, endpoint here", true, false, "n", nil, nil, "[10.96.0.9 local]"},
		{"internal Local, endpoint elsewhere", true, false, "m", nil, nil, "[192.0.2.7 range]"},
		{"external Local, endpoint here", false, true, "n", nil, nil, "[10.96.0.9 192.0.2.7 local]"},
		{"external Local, endpoint elsewhere", false, true, "m", nil, nil, "[10.96.0.9 range]"},
		{"another proxy", true, true, "n", &other, nil, "[]"},
		{"another proxy that is named", true, true, "n", &other, []string{other}, "[10.96.0.9 local 192.0.2.7 local]"},
	} {
		s := local("web", 0, c.ready)
		s.ClusterIPs, s.InternalLocal, s.Local, s.ProxyName, ranges.ProxyNames = addrs("10.96.0.9"), c.internal, c.external, c.label, c.accepted
		var got []string
		for _, d := range Decide(&ranges, s, "n") {
			switch {
			case d.Announced && d.Local:
				got = append(got, d.Addr.String()+" local")
			case d.Announced:
				got = append(got, d.Addr.String())
			case d.ByRange && c.ready == "m":
				got = append(got, d.Addr.String()+" range")
			}
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, want %s", c.name, got, c.want)
		}
	}
}

// TestReport checks that an address counts as advertised by this node only if the speaker sent it to a peer.
func TestReport(t *testing.T) {
	tor := addrs("10.0.0.1")
	sent, filtered := []model.AdvertisedRoute{{Peers: tor, Advertised: true}}, []model.AdvertisedRoute{{Peers: tor, Why: "BGPFilter tor"}}
	cluster := local("web", 0, "m")
	cluster.Local = false
	for _, c := range []struct {
		name      string
		service   *model.Service
		prefix    string
		route     model.RouteReasons
		err       error
		announced bool
		why       string
	}{
		{"sent", local("web", 0, "n"), "192.0.2.7/32", model.RouteReasons{Origin: "own", Advertised: sent}, nil, true, "sent to 10.0.0.1"},
		{"filtered", local("web", 0, "n"), "192.0.2.7/32", model.RouteReasons{Origin: "own", Advertised: filtered}, nil, false, "not to 10.0.0.1: BGPFilter tor"},
		{"no session", local("web", 0, "n"), "192.0.2.7/32", model.RouteReasons{Origin: "own"}, nil, false, "no BGP session for IPv4"},
		{"no speaker", local("web", 0, "n"), "192.0.2.7/32", model.RouteReasons{}, errors.New("it does not run"), false, "it does not run"},
		{"reflected", local("web", 0, "m"), "192.0.2.7/32", model.RouteReasons{Advertised: sent}, nil, false, "no ready endpoint"},
		{"on an interface", local("web", 0, "m"), "192.0.2.7/32", model.RouteReasons{Origin: "own", Advertised: sent}, nil, true, "not for this Service"},
		{"range sent", cluster, "192.0.2.0/24", model.RouteReasons{Origin: "own", Advertised: sent}, nil, false, "part of the range 192.0.2.0/24; sent to 10.0.0.1"},
		{"range filtered", cluster, "192.0.2.0/24", model.RouteReasons{Origin: "own", Advertised: filtered}, nil, false, "its range 192.0.2.0/24 is sent to no peer"},
	} {
		snap := snapshot(nil)
		snap.Nodes = []model.Node{{Name: "m"}, {Name: "n"}}
		c.route.Prefix = netip.MustParsePrefix(c.prefix)
		routes := settled(t, snap, c.service).Report(c.service.ID, func(queried []netip.Prefix) (map[netip.Prefix]*model.RouteReasons, error) {
			if !slices.Contains(queried, c.route.Prefix) {
				return nil, c.err
			}
			return map[netip.Prefix]*model.RouteReasons{c.route.Prefix: &c.route}, c.err
		})
		if len(routes) != 2 {
			t.Fatalf("%s: %+v", c.name, routes)
		}
		for _, r := range routes {
			if covered := c.name == "range sent" || r.Expected && c.service == cluster; r.Range.IsValid() != covered {
				t.Errorf("%s: %+v, want a range: %t", c.name, r, covered)
			}
			if own := r.Nodes[0] == "n"; own == r.Expected || own && (r.Announced != c.announced || !strings.Contains(r.Why, c.why)) {
				t.Errorf("%s: %+v, want announced %t and %q", c.name, r, c.announced, c.why)
			}
		}
	}
}

// TestRangeOfAnotherField checks an external IP that only the range of LoadBalancer addresses covers.
func TestRangeOfAnotherField(t *testing.T) {
	s, snap := local("web", 0, "n"), snapshot(nil)
	s.Local, s.ExternalIPs, s.LoadBalancerIPs = false, s.LoadBalancerIPs, nil
	snap.Nodes = []model.Node{{Name: "n"}}
	if routes := settled(t, snap, s).Explain(s.ID); len(routes) != 1 || routes[0].Range != netip.MustParsePrefix("192.0.2.0/24") {
		t.Errorf("%+v, want the range 192.0.2.0/24", routes)
	}
}
