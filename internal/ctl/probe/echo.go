// Package probe sends the packets of the connectivity test, and answers them. It runs in the test's pods and in the
// agents' containers, and needs no privileges.
package probe

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"time"
)

// Port is the TCP and UDP port of the test's pods.
const Port = 7180

// A request begins with requestMagic and a nonce. The reply is replyMagic and the same nonce, so it is never larger
// than the request, and is not a request itself.
const (
	requestMagic = "causeway?"
	replyMagic   = "causeway!"
	nonceLen     = 8
	headerLen    = len(requestMagic) + nonceLen
)

// replyTo returns the reply to a request, or nil if the data is not a request.
func replyTo(request []byte) []byte {
	if len(request) < headerLen || !bytes.HasPrefix(request, []byte(requestMagic)) {
		return nil
	}
	return append([]byte(replyMagic), request[len(requestMagic):headerLen]...)
}

// Serve answers requests on a TCP and UDP address until ctx is cancelled.
func Serve(ctx context.Context, address string) error {
	var lc net.ListenConfig
	udp, err := lc.ListenPacket(ctx, "udp", address)
	if err != nil {
		return err
	}
	defer udp.Close()
	tcp, err := lc.Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	wg.Go(func() { serveUDP(udp) })
	wg.Go(func() { serveTCP(tcp) })
	<-ctx.Done()
	udp.Close()
	tcp.Close()
	wg.Wait()
	return nil
}

func serveUDP(conn net.PacketConn) {
	buf := make([]byte, maxPacket)
	for {
		n, from, err := conn.ReadFrom(buf)
		if err != nil {
			return
		}
		if reply := replyTo(buf[:n]); reply != nil {
			_, _ = conn.WriteTo(reply, from) // the sender reports the loss
		}
	}
}

func serveTCP(l net.Listener) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		wg.Go(func() {
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(flowTimeout)) // fails only on a closed connection
			request := make([]byte, headerLen)
			if _, err := io.ReadFull(conn, request); err == nil {
				_, _ = conn.Write(replyTo(request)) // the sender reports the loss
			}
		})
	}
}
