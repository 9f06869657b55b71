package fleet

import (
	"context"
	"encoding/json"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// TestLoadBalancer traces a client outside the cluster to an address of a LoadBalancer pool, which no node owns.
func TestLoadBalancer(t *testing.T) {
	lb := netip.MustParseAddr("198.51.100.1")
	for advertiser, want := range map[string]string{
		"b": "On b denied",
		"":  "no node advertises 198.51.100.1: on a (and 1 more) no ready endpoint. Remedy: see kubectl causeway service shop/lb",
	} {
		c := places()
		c.Run = func(_ context.Context, node string, args []string) (string, error) {
			var out any = status.RouteList{}
			switch command := strings.Join(args, " "); {
			case command == "--json routes 198.51.100.1" && node == advertiser:
				out = status.RouteList{Routes: []model.RouteReasons{{
					Prefix: netip.PrefixFrom(lb, 32), Origin: "a Service", Advertised: []model.AdvertisedRoute{{Advertised: true, Peers: []netip.Addr{netip.MustParseAddr("192.0.2.254")}}},
				}}}
			case command == "--json service shop/lb":
				out = []model.ServiceRoute{{Address: lb, Nodes: []string{node}, Why: "no ready endpoint"}}
			case args[0] == "hop":
				h := &explain.Hop{Node: node}
				h.Stop(explain.PlaceService, "", "denied")
				out = h
			}
			text, err := json.Marshal(out)
			return string(text), err
		}
		c.Slices = append(c.Slices, slice("lb", true))
		for _, to := range []string{"shop/lb", lb.String()} {
			got, err := explain.TraceConnection(t.Context(), open(t, c, time.Minute), explain.Connection{From: "203.0.113.1", To: to, Port: 80})
			if err != nil {
				t.Fatal(err)
			}
			if troubles := got[0].Text().Trips[0].Troubles; got[0].To != lb || got[0].Verdict != explain.Stops || len(troubles) != 1 || !strings.HasPrefix(troubles[0], want) {
				t.Errorf("%s: %s %s %q, want %q", to, got[0].To, got[0].Verdict, troubles, want)
			}
		}
	}
}
