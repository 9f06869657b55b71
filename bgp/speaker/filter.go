package speaker

import (
	"context"
	"net"
	"path"
	"reflect"
	"sync"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/config/oc"
	"github.com/osrg/gobgp/v3/pkg/log"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"github.com/osrg/gobgp/v3/pkg/server"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
	"github.com/causeway-net/causeway/bgp/sanitize"
)

// filter puts bgp/sanitize between GoBGP and the TCP connection of each session. GoBGP still opens and accepts the
// sockets, so MD5 and TTL security are unchanged. It has no hook for a connection, so the filter sets an unexported field
// (v3.37.0, pkg/server: BgpServer.neighborMap, peer.fsm, fsm.conn, fsm.gConf). A missing field panics; no session runs
// unfiltered.
//
// The filter is also GoBGP's logger, and passes the lines on.
type filter struct {
	log.Logger
	srv    *server.BgpServer // set before Serve
	routes *erratum.Routes

	mu    sync.Mutex
	conns map[string]*filteredConn // by the peer's address
}

func newFilter(next log.Logger, routes *erratum.Routes) *filter {
	return &filter{Logger: next, routes: routes, conns: map[string]*filteredConn{}}
}

// Debug receives "state changed" in GoBGP's server goroutine, with the peer's lock held. The peer's goroutines for the new
// state have not started (fsm.go, StateChange).
func (f *filter) Debug(msg string, fields log.Fields) {
	f.Logger.Debug(msg, fields)
	if msg != "state changed" && msg != "freed fsm.h" {
		return
	}
	peer, _ := fields["Key"].(string)
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.conns[peer]
	switch {
	case fields["new"] == bgp.BGP_FSM_OPENSENT.String():
		f.conns[peer] = f.wrap(peer)
	case c == nil:
	case fields["new"] == bgp.BGP_FSM_ESTABLISHED.String():
		c.established = func() { f.newQueue(peer, c).install(f.fsm(peer)) }
	case c.closed.Load():
		delete(f.conns, peer)
	}
}

// fsm returns the *server.fsm of a peer.
func (f *filter) fsm(peer string) reflect.Value {
	neighbor := unexported(reflect.ValueOf(f.srv), "neighborMap").MapIndex(reflect.ValueOf(peer))
	return unexported(neighbor, "fsm")
}

func (f *filter) newQueue(peer string, c *filteredConn) *sendQueue {
	report := func(nlri bgp.AddrPrefixInterface, id uint32, fits bool) {
		f.routes.SetUnsendable(peer, nlri, id, !fits)
		if !fits {
			f.Logger.Warn("a route does not fit an UPDATE; withdrawing it from the peer", log.Fields{"Topic": "Peer", "Key": peer, "Prefix": nlri})
		}
	}
	return &sendQueue{closed: c.closed.Load, report: report}
}

func (f *filter) wrap(peer string) *filteredConn {
	fsm := f.fsm(peer)
	field := unexported(fsm, "conn")
	conn := field.Interface().(net.Conn)
	listenPort := unexported(fsm, "gConf").Interface().(*oc.Global).Config.Port
	c := newFilteredConn(conn, conn.LocalAddr().(*net.TCPAddr).Port == int(listenPort))
	c.session.Report = func(x sanitize.Fault) {
		fields := log.Fields{"Topic": "Peer", "Key": peer, "Action": string(x.Action), "Reason": x.Reason}
		if x.Prefix.IsValid() {
			fields["Prefix"] = x.Prefix
		}
		f.Logger.Warn("received a faulty UPDATE; the session stays established", fields)
	}
	// GoBGP logs a received NOTIFICATION only in Established.
	c.session.EarlyNotification = func(code, subcode uint8) {
		f.Logger.Warn(erratum.NotificationReceived, log.Fields{"Topic": "Peer", "Key": peer, "Code": code, "Subcode": subcode})
	}
	field.Set(reflect.ValueOf(c))
	return c
}

func (f *filter) conn(peer string) *filteredConn {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.conns[peer]
}

// Warn replaces the error that resetHeader causes by the one that the filter found.
func (f *filter) Warn(msg string, fields log.Fields) {
	peer, _ := fields["Key"].(string)
	if c := f.conn(peer); c != nil && c.rejected.Load() != nil {
		switch e := c.rejected.Load(); msg {
		case "Session will be reset due to malformed BGP Header":
			msg, fields["Error"] = "received a malformed message; resetting the session", e.Reason
		case erratum.NotificationSent:
			fields["Code"], fields["Subcode"], fields["Reason"] = e.Code, e.Subcode, e.Reason
			delete(fields, "Data")
		}
	}
	f.Logger.Warn(msg, fields)
}

// unary applies a change of a peer's TTL settings by deleting and adding the peer. GoBGP's UpdatePeer would panic, because
// it expects a *net.TCPConn. The agent makes no such call; the gobgp CLI can.
func (f *filter) unary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	q, ok := req.(*api.UpdatePeerRequest)
	address := q.GetPeer().GetConf().GetNeighborAddress()
	if !ok || address == "" {
		return next(ctx, req)
	}
	ttl := func(p *api.Peer) *api.Peer {
		hops, security := p.GetEbgpMultihop(), p.GetTtlSecurity()
		return &api.Peer{
			EbgpMultihop: &api.EbgpMultihop{Enabled: hops.GetEnabled(), MultihopTtl: hops.GetMultihopTtl()},
			TtlSecurity:  &api.TtlSecurity{Enabled: security.GetEnabled(), TtlMin: security.GetTtlMin()},
		}
	}
	changed := false
	if err := f.srv.ListPeer(ctx, &api.ListPeerRequest{Address: address}, func(p *api.Peer) { changed = !proto.Equal(ttl(p), ttl(q.Peer)) }); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil { // ListPeer lists nothing after a cancellation
		return nil, err
	}
	if !changed {
		return next(ctx, req)
	}
	if err := f.srv.DeletePeer(ctx, &api.DeletePeerRequest{Address: address}); err != nil {
		return nil, err
	}
	return &api.UpdatePeerResponse{}, f.srv.AddPeer(ctx, &api.AddPeerRequest{Peer: q.Peer})
}

// stream adds the trailer child.MalformedKey to the responses of ListPeer.
func (f *filter) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if path.Base(info.FullMethod) == "ListPeer" && len(metadata.ValueFromIncomingContext(ss.Context(), child.MalformedKey)) > 0 {
		ss.SetTrailer(metadata.MD{child.MalformedKey: f.malformed()})
	}
	return next(srv, ss)
}

func (f *filter) malformed() (out []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for peer, c := range f.conns {
		if text := c.session.Malformed(); text != "" && !c.closed.Load() {
			out = append(out, peer+" "+text)
		}
	}
	return out
}
