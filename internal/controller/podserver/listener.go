package podserver

import (
	"context"
	"net"
	"net/netip"
	"sync"

	"github.com/causeway-net/causeway/internal/datastore/podstream"
)

// listener runs a podstream.Server for one key of the agents.
type listener struct {
	server *podstream.Server

	address netip.AddrPort // as passed to open
	bound   string         // the address of the open socket, or ""
	secret  []byte
	stop    context.CancelFunc
	serving sync.WaitGroup
}

func (l *listener) open(ctx context.Context, address netip.AddrPort, secret []byte) error {
	socket, err := new(net.ListenConfig).Listen(ctx, "tcp", address.String())
	if err != nil {
		return err
	}
	l.address = address
	l.bound, l.secret = socket.Addr().String(), secret
	ctx, l.stop = context.WithCancel(ctx)
	l.serving.Go(func() {
		if err := l.server.Serve(ctx, socket, secret); err != nil {
			l.server.Log.Error("cannot serve the pods", "error", err)
		}
	})
	return nil
}

func (l *listener) close() {
	if l.bound != "" {
		l.stop()
		l.serving.Wait()
		l.bound = ""
	}
}
