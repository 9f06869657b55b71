package kubelab

import (
	"context"
	"io"
	"net"
	"sync"

	"github.com/causeway-net/causeway/test/lab"
)

// apiAddress is the API server's address in the network namespace of the test, and the proxy's address in each node.
const apiAddress = "127.0.0.1:6443"

// proxy forwards the agents' connections to the API server, so that the lab needs no management network.
type proxy struct {
	dial dialFunc

	mu     sync.Mutex
	closed bool
	conns  map[net.Conn]bool
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// newProxy needs dial only if the API server is in another network namespace than this process.
func newProxy(dial dialFunc) *proxy {
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return &proxy{dial: dial, conns: map[net.Conn]bool{}}
}

// listen accepts connections inside the node until ctx is canceled.
func (p *proxy) listen(ctx context.Context, node *lab.Node) error {
	var listener net.Listener
	err := node.Do(func() (err error) {
		listener, err = net.Listen("tcp", apiAddress)
		return err
	})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() {
		listener.Close()
		p.setOpen(false)
	})
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go p.forward(ctx, conn)
		}
	}()
	return nil
}

func (p *proxy) forward(ctx context.Context, agent net.Conn) {
	defer agent.Close()
	p.mu.Lock()
	closed := p.closed
	p.conns[agent] = true
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.conns, agent)
	}()
	if closed {
		return
	}
	server, err := p.dial(ctx, "tcp", apiAddress)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, agent)
	}()
	_, _ = io.Copy(agent, server)
}

// setOpen with false closes all connections and refuses new ones.
func (p *proxy) setOpen(open bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed = !open; p.closed {
		for conn := range p.conns {
			conn.Close()
		}
	}
}
