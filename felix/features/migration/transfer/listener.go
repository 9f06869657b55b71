package transfer

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/causeway-net/causeway/internal/numbers"
)

// maxHandshakes limits the unauthenticated connections. A new one ends the oldest, because masqueraded pods have the
// peer's address and could otherwise occupy all places.
const maxHandshakes = 128

// listener accepts the sessions of all machines on one address.
type listener struct {
	socket net.Listener
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

func (l *listener) close() {
	l.cancel()
	l.socket.Close()
	l.wg.Wait()
}

// listen starts the listener of an address, unless it runs. Transfers.change closes it.
func (t *Transfers) listen(ctx context.Context, addr netip.Addr) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.listeners[addr] != nil {
		return nil
	}
	l := &listener{}
	err := t.cfg.Enter(func() (err error) {
		config := net.ListenConfig{KeepAliveConfig: keepAlive}
		l.socket, err = config.Listen(ctx, "tcp", netip.AddrPortFrom(addr, numbers.MigrationPort).String())
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; TCP port %d must be free on the node's address", err, numbers.MigrationPort)
	}
	ctx, l.cancel = context.WithCancel(context.WithoutCancel(ctx))
	t.listeners[addr] = l
	l.wg.Go(func() { t.accept(ctx, l) })
	return nil
}

func (t *Transfers) accept(ctx context.Context, l *listener) {
	var handshakes []context.CancelFunc
	for ctx.Err() == nil {
		conn, err := l.socket.Accept()
		if err != nil {
			sleep(ctx, retryInterval, nil)
			continue
		}
		config, err := tlsConfig(t.cfg.Key())
		if err != nil || len(t.expecting(conn)) == 0 {
			conn.Close()
			continue
		}
		if len(handshakes) == maxHandshakes {
			handshakes[0]()
			handshakes = handshakes[1:]
		}
		handshake, cancel := context.WithTimeout(ctx, ioTimeout)
		handshakes = append(handshakes, cancel)
		l.wg.Go(func() {
			defer cancel()
			s := &session{conn: tls.Server(conn, config)}
			if !t.dispatch(handshake, s) {
				s.close()
			}
		})
	}
}

// expecting returns the transfers that wait for the node at the other end of conn.
func (t *Transfers) expecting(conn net.Conn) []*transfer {
	peer := conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(t.running), func(x *transfer) bool { return !x.isTarget() || x.Peer != peer })
}

// dispatch authenticates a session, and reports whether its machine's transfer has taken it. The source reports failures.
func (t *Transfers) dispatch(ctx context.Context, s *session) bool {
	defer context.AfterFunc(ctx, s.close)()
	var h hello
	if s.readFirst(kindHello, &h) != nil {
		return false
	}
	for _, x := range slices.Backward(t.expecting(s.conn)) {
		if x.Endpoint.Namespace != h.Namespace || !slices.ContainsFunc(h.Addresses, x.has) {
			continue
		}
		select {
		case x.sessions <- s:
			return true
		case <-ctx.Done():
			return false
		}
	}
	_ = s.writeJSON(kindResult, result{Error: "it does not expect this machine"}) // the session ends anyway
	return false
}
