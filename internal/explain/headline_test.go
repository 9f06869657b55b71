package explain

import (
	"net/netip"
	"testing"
)

// TestHeadline changes the request's hop on n2, and checks that the headline names the finding.
func TestHeadline(t *testing.T) {
	for want, change := range map[string]func(*Hop){
		"arrives": func(*Hop) {},
		"uncertain: on n2 a foreign ip rule (and 1 more)": func(h *Hop) {
			h.Warn("route", "", "a foreign ip rule")
			h.Warn("firewall", "", "a chain may drop it")
		},
		"uncertain: node n2: it does not answer":                func(h *Hop) { h.Node = "" },
		"is refused: nothing listens":                           func(h *Hop) { h.Stop(PlaceSocket, "", "nothing listens") },
		"does not arrive":                                       func(h *Hop) { h.Stop("policy", "", "denied") },
		"arrives; not checked: whether it listens":              func(h *Hop) { h.Unchecked = "whether it listens" },
		"arrives, but packets of more than 1400 bytes are lost": func(h *Hop) { h.InMTU = 1400 },
		"passes all checked steps; not checked: the router 10.0.0.254 and the path beyond it": func(h *Hop) {
			h.Next = &Next{Addr: netip.MustParseAddr("10.0.0.254")}
		},
	} {
		a, err := Follow(t.Context(), &world{change: func(node string, q HopRequest, h *Hop) {
			if node == "n2" && !q.Reply {
				change(h)
			}
		}}, "n1", ping("10.1.1.1", "10.1.2.1"))
		if err != nil {
			t.Fatal(err)
		}
		if got := a.Text().Summary; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
