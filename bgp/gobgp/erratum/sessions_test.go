package erratum

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/log"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// TestStateChangeDuringAddPeer lets the peer reach Active before AddPeer returns, as GoBGP does on a busy machine.
func TestStateChangeDuringAddPeer(t *testing.T) {
	const address = "fe80::1%eth0"
	for _, refusal := range []error{nil, errors.New("refused")} {
		s := NewSessions(log.NewDefaultLogger())
		request := &api.AddPeerRequest{Peer: &api.Peer{Conf: &api.PeerConf{NeighborAddress: address}}}
		_, err := s.Unary(t.Context(), request, nil, func(context.Context, any) (any, error) {
			s.Logger(s.log).Debug("state changed", log.Fields{"Key": address, "new": bgp.BGP_FSM_ACTIVE.String()})
			return request, refusal
		})
		if !errors.Is(err, refusal) {
			t.Fatalf("got the error %v, want %v", err, refusal)
		}
		want := refusal == nil
		if recorded, refreshed := s.transport(netip.MustParseAddr(address)) != nil, s.dialsLinkLocal(); recorded != want || refreshed != want {
			t.Errorf("AddPeer returns %v: peer recorded %t, zone cache refreshed %t; want %t", refusal, recorded, refreshed, want)
		}
	}
}
