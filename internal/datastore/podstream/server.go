package podstream

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// handshakeTimeout limits how long a connection stays open without authentication.
	handshakeTimeout = 10 * time.Second
	// maxLag is the age of an unsent batch at which its connection is closed. It bounds the memory of the Log.
	maxLag = time.Minute
	// acceptRetry is the wait after a failed accept, such as for lack of descriptors.
	acceptRetry = 100 * time.Millisecond
)

// Server sends a Log to the agents.
type Server struct {
	Pods *Log               // required
	Key  ed25519.PrivateKey // required
	Log  *slog.Logger       // required

	handshakes handshakes
}

// Agents returns the number of connections that receive pods.
func (s *Server) Agents() int { return int(s.Pods.agents.Load()) }

// Serve accepts the agents that have the secret, until ctx is cancelled. It closes the listener and all connections.
func (s *Server) Serve(ctx context.Context, l net.Listener, secret []byte) error {
	defer l.Close()
	agents, err := clientKey(secret)
	if err != nil {
		return err
	}
	cfg, err := tlsConfig(s.Key, agents.Public().(ed25519.PublicKey))
	if err != nil {
		return err
	}
	var connections sync.WaitGroup
	defer connections.Wait()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	for {
		tcp, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil {
			s.Log.Debug("cannot accept a connection", "error", err)
			time.Sleep(acceptRetry)
			continue
		}
		connections.Go(func() {
			defer tcp.Close()
			defer context.AfterFunc(ctx, func() { tcp.Close() })()
			conn := tls.Server(tcp, cfg)
			err := s.handshake(ctx, conn)
			if err == nil {
				err = s.send(ctx, conn)
			} else if ctx.Err() == nil && !errors.Is(err, io.EOF) { // a TCP health check ends with EOF
				s.handshakes.logFailure(s.Log, tcp.RemoteAddr(), err)
			}
			s.Log.Debug("connection closed", "peer", tcp.RemoteAddr(), "error", err)
		})
	}
}

func (s *Server) handshake(ctx context.Context, conn *tls.Conn) error {
	end, err := s.handshakes.begin(conn.NetConn())
	if err != nil {
		return err
	}
	defer end()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	return conn.HandshakeContext(ctx)
}

// send writes all pods and then their changes. A replica that is not current sends only its state to a new connection.
func (s *Server) send(ctx context.Context, conn net.Conn) error {
	w := bufio.NewWriter(conn)
	if state := s.Pods.State(); state != Current {
		return errors.Join(Frame{State: state}.writeTo(w), w.Flush())
	}
	s.Pods.agents.Add(1)
	defer s.Pods.agents.Add(-1)
	chunks, b := s.Pods.subscribe()
	for {
		if err := conn.SetWriteDeadline(b.time.Add(maxLag)); err != nil {
			return err
		}
		if err := writeBatch(w, chunks, b); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-b.linked:
		}
		b = b.next
		chunks = b.chunks
	}
}

// writeBatch writes the chunks that lead to b. Only the newest batch carries a state.
func writeBatch(w *bufio.Writer, chunks [][]byte, b *batch) error {
	var last Frame
	for i, chunk := range chunks {
		if i > 0 {
			if err := last.writeTo(w); err != nil {
				return err
			}
		}
		last.Records = chunk
	}
	select {
	case <-b.linked:
		return last.writeTo(w)
	default:
		last.State, last.Version = b.state, b.version
		return errors.Join(last.writeTo(w), w.Flush())
	}
}
