package gobgp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/config/oc"
	"github.com/osrg/gobgp/v3/pkg/log"
	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"github.com/osrg/gobgp/v3/pkg/server"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/bgp/speaker"
)

// simulate runs a test in simulated time. The agent, the speaker and GoBGP are the real code in this process. Their
// connections are pipes, and the lab's routers are fakeRouters. There are no links, so link-local peers, carrier and
// socket options need a real lab.
//
// The test must not be parallel, because StartBgp writes package variables of GoBGP.
func simulate(t *testing.T, test func(*testing.T, *lab)) {
	t.Helper()
	placeholder := closedConn(t)
	defer func() {
		// GoBGP's server goroutine cannot be ended. It stays blocked.
		if p := recover(); p != nil && !strings.Contains(fmt.Sprint(p), "blocked goroutines remain") {
			panic(p)
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		sim := &simulation{placeholder: placeholder, settling: make(chan struct{}, 1), listeners: map[netip.AddrPort]*pipeListener{}}
		test(t, labOf(t, 0, sim))
	})
}

// runSimulated runs a subtest in simulated time.
func runSimulated(t *testing.T, name string, test func(*testing.T, *lab)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { simulate(t, test) })
}

// closedConn returns a TCP connection that has addresses and no socket.
func closedConn(t *testing.T) net.Conn {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	c, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	return c
}

// simulation is the network of a simulated lab.
type simulation struct {
	// placeholder stands for a pipe until state OpenSent. GoBGP needs a *net.TCPConn to set the TTL.
	placeholder net.Conn
	settling    chan struct{} // full during synctest.Wait, which allows one caller

	mu        sync.Mutex // also guards the fields of the speakers
	listeners map[netip.AddrPort]*pipeListener
	speaker   *simSpeaker // the latest
	started   int
}

// settle returns when all other goroutines are blocked.
func (n *simulation) settle() {
	n.settling <- struct{}{}
	synctest.Wait()
	<-n.settling
}

func (n *simulation) listen(at netip.AddrPort, password string, latency time.Duration) *pipeListener {
	ln := newPipeListener(net.TCPAddrFromAddrPort(at))
	ln.password = password
	ln.latency = latency
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[at] = ln
	return ln
}

// noListener is the BGP port of a simulated speaker. With it GoBGP opens no socket.
const noListener = -1

// dialSpeaker connects to the speaker's BGP port. It fails where GoBGP would close the connection.
func (n *simulation) dialSpeaker(_ context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	near, far := newPipe(&net.TCPAddr{IP: to.Addr().AsSlice(), Port: noListener}, &net.TCPAddr{IP: from.AsSlice(), Port: 1024})
	if !n.speaker.offer(from.String(), near) {
		return nil, syscall.ECONNRESET
	}
	return far, nil
}

// simSpeaker is an Instance in this process. GoBGP has no hook for connections, so simSpeaker follows its log and sets
// unexported fields (v3.37.0, pkg/server: BgpServer, peer.fsm, fsm).
type simSpeaker struct {
	sim    *simulation
	pid    int
	log    io.Writer
	srv    *server.BgpServer
	api    *pipeListener
	cancel context.CancelFunc
	died   chan struct{}

	active        map[string]activePeer // the peers in state Active that have no connection
	offered       map[string]*pipeEnd   // the connections that wait for state OpenSent
	conns         []*pipeEnd            // all that it ever had, of BGP and gRPC
	notifications map[string]child.Notification
	stopped       bool        // by SIGSTOP
	death         child.Death // Err is nil while it runs
}

// activePeer is a peer for which GoBGP waits for a connection.
type activePeer struct {
	conns    chan net.Conn
	local    net.IP
	remote   netip.AddrPort
	password string
}

const simToken = "simulation"

func (n *simulation) startSpeaker(out io.Writer) *simSpeaker {
	ctx, cancel := context.WithCancel(context.Background())
	s := &simSpeaker{
		sim: n, log: out, api: newPipeListener(&net.UnixAddr{Name: "api"}), cancel: cancel, died: make(chan struct{}),
		active: map[string]activePeer{}, offered: map[string]*pipeEnd{}, notifications: map[string]child.Notification{},
	}
	options := speaker.Options{Inheritance: &child.Inheritance{Handover: child.Handover{Token: simToken}}, Stderr: s}
	srv, failed := speaker.Start(ctx, options, "none") // GoBGP creates its gRPC server only if it has an address
	<-failed
	s.srv = srv

	logger := unexported(reflect.ValueOf(srv), "logger")
	logger.Set(reflect.ValueOf(simLogger{logger.Interface().(log.Logger), s}))
	grpcServer := unexported(unexported(reflect.ValueOf(srv), "apiServer"), "grpcServer").Interface().(*grpc.Server)
	go func() { _ = grpcServer.Serve(s.api) }()

	n.mu.Lock()
	defer n.mu.Unlock()
	n.started++
	s.pid = n.started
	n.speaker = s
	return s
}

// unexported returns a settable Value for an unexported field of the struct that v points to.
func unexported(v reflect.Value, name string) reflect.Value {
	f := v.Elem().FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

// simLogger passes GoBGP's log on, and connects its peers.
type simLogger struct {
	log.Logger
	speaker *simSpeaker
}

func (l simLogger) Debug(msg string, f log.Fields) {
	peer, _ := f["Key"].(string)
	switch msg {
	case "state changed":
		l.speaker.stateChanged(peer, f["new"].(string))
	case "failed to connect": // a real socket cannot bind to the lab's addresses
		l.speaker.connect(peer)
	}
	l.Logger.Debug(msg, f)
}

func (l simLogger) Info(msg string, f log.Fields) {
	if msg == "Delete a peer configuration" {
		l.speaker.stateChanged(f["Key"].(string), "deleted")
	}
	l.Logger.Info(msg, f)
}

func (l simLogger) Warn(msg string, f log.Fields) {
	if msg != "cannot set TTL for peer" {
		l.Logger.Warn(msg, f)
	}
}

// stateChanged runs in GoBGP's server goroutine, before the peer's goroutine for the new state starts.
func (s *simSpeaker) stateChanged(peer, state string) {
	s.sim.mu.Lock()
	defer s.sim.mu.Unlock()
	fsm := unexported(unexported(reflect.ValueOf(s.srv), "neighborMap").MapIndex(reflect.ValueOf(peer)), "fsm")
	conn := s.offered[peer]
	delete(s.offered, peer)
	delete(s.active, peer)
	if state == packet.BGP_FSM_OPENSENT.String() {
		if conn == nil { // GoBGP has taken the placeholder of a connection from an earlier state
			conn, _ = newPipe(&net.TCPAddr{}, &net.TCPAddr{})
			conn.Close()
		}
		unexported(fsm, "conn").Set(reflect.ValueOf(conn))
		return
	}
	if conn != nil {
		conn.Close()
	}
	if state == packet.BGP_FSM_ACTIVE.String() {
		config := unexported(fsm, "pConf").Interface().(*oc.Neighbor)
		s.active[peer] = activePeer{
			conns:    unexported(fsm, "connCh").Interface().(chan net.Conn),
			local:    net.ParseIP(config.Transport.Config.LocalAddress),
			remote:   netip.AddrPortFrom(netip.MustParseAddr(peer), config.Transport.Config.RemotePort),
			password: config.Config.AuthPassword,
		}
	}
}

// connect is one attempt of GoBGP to connect to a peer.
func (s *simSpeaker) connect(peer string) {
	s.sim.mu.Lock()
	defer s.sim.mu.Unlock()
	p := s.active[peer]
	ln := s.sim.listeners[p.remote]
	if ln == nil || ln.password != p.password {
		return
	}
	time.AfterFunc(ln.latency, func() {
		s.sim.mu.Lock()
		defer s.sim.mu.Unlock()
		near, far := newPipe(&net.TCPAddr{IP: p.local, Port: 1024}, ln.addr)
		if !ln.isClosed() && s.offer(peer, near) {
			ln.backlog <- far
		}
	})
}

// offer gives GoBGP a connection, if it waits for one. The caller must hold s.sim.mu.
func (s *simSpeaker) offer(peer string, conn *pipeEnd) bool {
	p, ok := s.active[peer]
	if !ok || s.stopped || s.death.Err != nil {
		return false
	}
	select {
	case p.conns <- s.sim.placeholder:
	default:
		return false
	}
	delete(s.active, peer)
	s.offered[peer] = conn
	s.conns = append(s.conns, conn)
	return true
}

// Write receives one line of the speaker's log. It records NOTIFICATIONs, and crashes as crashOnUnknownType does.
func (s *simSpeaker) Write(line []byte) (int, error) {
	var record struct {
		Time              time.Time
		Msg, Peer, Reason string
		Code, Subcode     uint8
	}
	_ = json.Unmarshal(line, &record) // other lines may have these keys with other types
	switch {
	case bytes.Contains(line, []byte(crashLine)):
		s.die(child.Death{Err: errors.New("speaker: panic: simulated crash"), Suspect: netip.MustParseAddr(record.Peer)})
	case record.Msg == "sent notification", record.Msg == "received notification":
		s.sim.mu.Lock()
		s.notifications[record.Peer] = child.Notification{
			At: record.Time, Sent: record.Msg == "sent notification", Text: record.Reason, Code: record.Code, Subcode: record.Subcode,
		}
		s.sim.mu.Unlock()
	}
	return s.log.Write(line)
}

func (s *simSpeaker) LastNotification(peer string) child.Notification {
	s.sim.mu.Lock()
	defer s.sim.mu.Unlock()
	return s.notifications[peer]
}

// signal takes SIGKILL, SIGSTOP and SIGCONT. A stopped speaker sends and receives nothing, but its timers run.
func (s *simSpeaker) signal(signal syscall.Signal) error {
	if signal == syscall.SIGKILL {
		s.die(child.Death{Err: errors.New("speaker: killed by SIGKILL"), Signal: signal, Killed: true})
		return nil
	}
	s.sim.mu.Lock()
	defer s.sim.mu.Unlock()
	s.stopped = signal == syscall.SIGSTOP
	for _, c := range s.conns {
		c.hold(s.stopped)
	}
	return nil
}

// die closes all connections at once, as the kernel does for a process that ends.
func (s *simSpeaker) die(death child.Death) {
	s.sim.mu.Lock()
	defer s.sim.mu.Unlock()
	if s.death.Err != nil {
		return
	}
	s.death = death
	s.death.At = time.Now()
	s.api.Close()
	for _, c := range s.conns {
		c.Close()
		if s.stopped {
			c.hold(false)
		}
	}
	go func() {
		s.sim.settle()
		s.cancel()
		s.deletePeers()
		close(s.died)
	}()
}

// deletePeers ends the sessions and their timers. StopBgp would also overwrite data that their goroutines read.
func (s *simSpeaker) deletePeers() {
	ctx := context.Background()
	_ = s.srv.ListPeer(ctx, &api.ListPeerRequest{}, func(p *api.Peer) {
		_ = s.srv.DeletePeer(ctx, &api.DeletePeerRequest{Address: p.GetConf().GetNeighborAddress()})
	})
	s.sim.settle()
}

func (s *simSpeaker) Stop(_ context.Context, graceful bool) error {
	if graceful {
		s.deletePeers() // sends the Cease
	}
	s.die(child.Death{Err: errors.New("speaker: stopped"), Killed: true, Stopped: true})
	<-s.died
	return nil
}

func (s *simSpeaker) Dial(context.Context) (*grpc.ClientConn, error) {
	unary := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if start, ok := req.(*api.StartBgpRequest); ok {
			start.Global.ListenPort = noListener
		}
		return next(metadata.AppendToOutgoingContext(ctx, child.TokenKey, simToken), method, req, reply, cc, opts...)
	}
	stream := func(ctx context.Context, d *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		return next(metadata.AppendToOutgoingContext(ctx, child.TokenKey, simToken), d, cc, method, opts...)
	}
	return grpc.NewClient("passthrough:///speaker",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(s.connectAPI),
		grpc.WithUnaryInterceptor(unary),
		grpc.WithStreamInterceptor(stream),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64<<20)),
	)
}

func (s *simSpeaker) connectAPI(context.Context, string) (net.Conn, error) {
	s.sim.mu.Lock()
	defer s.sim.mu.Unlock()
	if s.death.Err != nil {
		return nil, s.death.Err
	}
	near, far := newPipe(s.api.addr, s.api.addr)
	s.conns = append(s.conns, near)
	s.api.backlog <- near
	return far, nil
}

func (s *simSpeaker) Death() child.Death {
	<-s.died
	return s.death
}

func (s *simSpeaker) Died() <-chan struct{}            { return s.died }
func (s *simSpeaker) PID() int                         { return s.pid }
func (*simSpeaker) Listen(context.Context, bool) error { return nil }
