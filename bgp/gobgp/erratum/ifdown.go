// Upstream defect: GoBGP v3.37.0, pkg/server/server.go, handleFSMMessage clears the restart bits of peers that are not
// back yet, and pkg/server/fsm.go, idle has a fixed idle hold time. The agent works around both by deleting, resetting
// or disabling a peer that has no session. The API has no precondition for these calls, so they also end a session that
// came up after the agent's last query. Test: bgp/gobgp.TestIfDown.

package erratum

import (
	"context"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const ifDownKey = "causeway-if-down"

// IfDown returns a context whose unary calls are refused while the peer is in OpenConfirm or Established.
func IfDown(ctx context.Context, peer string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, ifDownKey, peer)
}

// IsUp reports whether err is, or wraps, the refusal of a call that was made with IfDown.
func IsUp(err error) bool { return status.Code(err) == codes.FailedPrecondition }

// peerLister is the part of GoBGP's server that lists peers.
type peerLister interface {
	ListPeer(ctx context.Context, r *api.ListPeerRequest, fn func(*api.Peer)) error
}

// checkIfDown evaluates the precondition of an incoming call in the speaker.
func checkIfDown(ctx context.Context, srv peerLister) error {
	for _, peer := range metadata.ValueFromIncomingContext(ctx, ifDownKey) {
		var state api.PeerState_SessionState
		if err := srv.ListPeer(ctx, &api.ListPeerRequest{Address: peer}, func(p *api.Peer) { state = p.GetState().GetSessionState() }); err != nil {
			return err
		}
		if state >= api.PeerState_OPENCONFIRM {
			return status.Errorf(codes.FailedPrecondition, "peer %s is in state %s", peer, state)
		}
	}
	return ctx.Err() // ListPeer lists nothing after a cancellation
}
