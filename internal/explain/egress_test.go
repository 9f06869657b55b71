package explain

import (
	"net/netip"
	"strings"
	"testing"
)

func TestFollowEgress(t *testing.T) {
	egress := netip.MustParseAddr("203.0.113.1")
	for _, c := range []struct {
		holder  string
		outer   Packet
		queries string
	}{
		{"n2", ping("10.0.0.1", "10.0.0.2"), "n1 10.1.1.1>192.0.2.9, n1 10.0.0.1>10.0.0.2, n2 10.0.0.1>10.0.0.2, n2 10.1.1.1>192.0.2.9 from rx, " +
			"n2 192.0.2.9>10.1.1.1 reply, n2 10.0.0.2>10.0.0.1, n1 10.0.0.2>10.0.0.1, n1 192.0.2.9>10.1.1.1 reply from out"},
		{"n1", Packet{}, "n1 10.1.1.1>192.0.2.9, n1 10.1.1.1>192.0.2.9 from rx, n1 192.0.2.9>10.1.1.1 reply, n1 192.0.2.9>10.1.1.1 reply from out"},
	} {
		w := &world{change: func(_ string, q HopRequest, h *Hop) {
			if parsed, err := ParseHopRequest(q.Values()); err != nil || parsed != q {
				t.Errorf("%+v was decoded as %+v: %v", q, parsed, err)
			}
			switch pod := q.From.String() == "10.1.1.1"; {
			case pod && !q.Egress.IsValid():
				h.Egress, h.Next.Tunnel = egress, &Tunnel{Device: "rx", Node: c.holder, Outer: c.outer, Egress: egress}
			case pod:
				h.Source = q.Egress
			case q.Reply && q.Tunnel == "":
				h.End, h.Next = "", &Next{Tunnel: &Tunnel{Egress: q.Egress}}
			}
		}}
		a, err := Follow(t.Context(), w, "n1", ping("10.1.1.1", "192.0.2.9"))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(w.queries, ", "); got != c.queries {
			t.Errorf("holder %s: queries\n%s, want\n%s", c.holder, got, c.queries)
		}
		if got := a.Text().Summary; !strings.HasPrefix(got, "passes all checked steps with the source 203.0.113.1; not checked") {
			t.Errorf("holder %s: %s", c.holder, got)
		}
	}
}
