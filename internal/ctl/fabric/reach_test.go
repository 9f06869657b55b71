package fabric

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/status"
)

// TestUnreachablePods_Slow checks that the page shows the finding for a node that has a block and no peer.
func TestUnreachablePods_Slow(t *testing.T) {
	w := newWorld(1, 2)
	w.Run = func(_ context.Context, node string, args []string) (string, error) {
		st := status.Status{Node: node, Ready: true}
		if node == "n1" {
			st.Blocks = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/26")}
			st.Adverts = st.Blocks
		}
		if args[1] != "status" {
			return "{}", nil
		}
		text, err := json.Marshal(st)
		return string(text), err
	}
	s, _ := serve(t, w)
	c, state := s.subscribe()
	defer s.unsubscribe(c)
	poll.Until(t, "the finding is shown", func() bool {
		return slices.ContainsFunc(state.snapshot().Troubles, func(x Trouble) bool {
			return slices.Equal(x.Nodes, []string{"n1"}) && strings.HasPrefix(x.Text, "IPv4 pods unreachable from n2: the node has no BGP peer. Remedy: ")
		})
	})
}
