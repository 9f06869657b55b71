// Upstream defect: GoBGP v3.37.0, pkg/server/server.go, needToAdvertise also defers the node's own routes after a
// restart, although they depend on no peer. They stay stale at the peer, which deletes them at a second restart (RFC 4724,
// section 4.2). A soft reset is no remedy, because it also sends an incomplete table and End-of-RIB.
// Test: bgp/gobgp.TestSecondRestart.

package speaker

import (
	"context"
	"fmt"
	"reflect"
	"unsafe"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"github.com/osrg/gobgp/v3/pkg/server"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/causeway-net/causeway/bgp/child"
)

// ownRoutes serves the ResetPeer calls that have child.OwnRoutesKey.
type ownRoutes struct {
	srv *server.BgpServer // set before Serve
}

func (o *ownRoutes) unary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	q, ok := req.(*api.ResetPeerRequest)
	if !ok || len(metadata.ValueFromIncomingContext(ctx, child.OwnRoutesKey)) == 0 {
		return next(ctx, req)
	}
	return &emptypb.Empty{}, mgmtOperation(o.srv, func() error { return o.send(q.Address) }, true)
}

// send queues the node's own routes that the export policy accepts for a peer. It runs in GoBGP's server goroutine,
// which is the only writer of a session's state.
func (o *ownRoutes) send(address string) error {
	neighbor := unexported(reflect.ValueOf(o.srv), "neighborMap").MapIndex(reflect.ValueOf(address))
	if !neighbor.IsValid() {
		return fmt.Errorf("no peer has the address %q", address)
	}
	state := unexported(unexported(neighbor, "fsm"), "state").Interface().(bgp.FSMState)
	if state != bgp.BGP_FSM_ESTABLISHED {
		return nil
	}
	peer := peerPointer(neighbor.UnsafePointer())
	var paths []pathPointer
	for _, family := range negotiatedRFList(peer) {
		for _, path := range getPossibleBest(o.srv, peer, family) {
			if !pathIsLocal(path) {
				continue
			}
			if exported := filterpath(o.srv, peer, path, nil); exported != nil {
				paths = append(paths, exported)
			}
		}
	}
	sendfsmOutgoingMsg(peer, paths, nil, false)
	return nil
}

// Reflection cannot call unexported functions, so the following ones are linked by name. The linker does not check
// their signatures. TestLinkedVersion therefore fails with another version of GoBGP.
type (
	peerPointer unsafe.Pointer // *server.peer
	pathPointer unsafe.Pointer // *table.Path
)

//go:linkname mgmtOperation github.com/osrg/gobgp/v3/pkg/server.(*BgpServer).mgmtOperation
func mgmtOperation(s *server.BgpServer, f func() error, checkActive bool) error

//go:linkname getPossibleBest github.com/osrg/gobgp/v3/pkg/server.(*BgpServer).getPossibleBest
func getPossibleBest(s *server.BgpServer, peer peerPointer, family bgp.RouteFamily) []pathPointer

//go:linkname filterpath github.com/osrg/gobgp/v3/pkg/server.(*BgpServer).filterpath
func filterpath(s *server.BgpServer, peer peerPointer, path, old pathPointer) pathPointer

//go:linkname negotiatedRFList github.com/osrg/gobgp/v3/pkg/server.(*peer).negotiatedRFList
func negotiatedRFList(peer peerPointer) []bgp.RouteFamily

//go:linkname sendfsmOutgoingMsg github.com/osrg/gobgp/v3/pkg/server.sendfsmOutgoingMsg
func sendfsmOutgoingMsg(peer peerPointer, paths []pathPointer, notification *bgp.BGPMessage, stayIdle bool)

//go:linkname pathIsLocal github.com/osrg/gobgp/v3/internal/pkg/table.(*Path).IsLocal
func pathIsLocal(path pathPointer) bool
