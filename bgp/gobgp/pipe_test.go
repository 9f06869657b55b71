package gobgp

import (
	"bytes"
	"io"
	"net"
	"sync"
	"time"
)

// pipe is an in-memory TCP connection. Unlike net.Pipe it has unlimited buffers, because both ends of a BGP session
// write before they read.
type pipe struct {
	mu      sync.Mutex
	changed sync.Cond
	unread  [2]bytes.Buffer // by the end that reads
	closed  [2]bool
	held    bool // nothing is delivered, not even the end of the connection
}

// pipeEnd is one end of a pipe. It ignores deadlines.
type pipeEnd struct {
	*pipe
	end           int
	local, remote net.Addr
}

func newPipe(a, b net.Addr) (atA, atB *pipeEnd) {
	p := &pipe{}
	p.changed.L = &p.mu
	return &pipeEnd{p, 0, a, b}, &pipeEnd{p, 1, b, a}
}

// hold stops or resumes delivery in both directions.
func (p *pipe) hold(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = on
	p.changed.Broadcast()
}

func (e *pipeEnd) Read(b []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for {
		switch {
		case e.closed[e.end]:
			return 0, net.ErrClosed
		case e.held:
		case e.unread[e.end].Len() > 0:
			return e.unread[e.end].Read(b)
		case e.closed[1-e.end]:
			return 0, io.EOF
		}
		e.changed.Wait()
	}
}

func (e *pipeEnd) Write(b []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed[e.end] {
		return 0, net.ErrClosed
	}
	e.changed.Broadcast()
	return e.unread[1-e.end].Write(b)
}

func (e *pipeEnd) Close() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed[e.end] = true
	e.changed.Broadcast()
	return nil
}

func (e *pipeEnd) LocalAddr() net.Addr            { return e.local }
func (e *pipeEnd) RemoteAddr() net.Addr           { return e.remote }
func (*pipeEnd) SetDeadline(time.Time) error      { return nil }
func (*pipeEnd) SetReadDeadline(time.Time) error  { return nil }
func (*pipeEnd) SetWriteDeadline(time.Time) error { return nil }

// pipeListener accepts pipes.
type pipeListener struct {
	addr     net.Addr
	password string        // of TCP MD5
	latency  time.Duration // of the TCP handshake
	backlog  chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

func newPipeListener(addr net.Addr) *pipeListener {
	return &pipeListener{addr: addr, backlog: make(chan net.Conn, 128), closed: make(chan struct{})}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) isClosed() bool {
	select {
	case <-l.closed:
		return true
	default:
		return false
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return l.addr }
