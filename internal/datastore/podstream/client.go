package podstream

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"time"
)

// connectTimeout allows one lost SYN. The kernel accepts a connection also for a busy replica, so a longer wait would
// only delay an agent behind a firewall.
const connectTimeout = 2 * time.Second

// Replica is a controller replica that serves the pods.
type Replica struct {
	Address string `json:"address"` // IP address and port
	Key     []byte `json:"key"`     // its Ed25519 public key
}

// DialFunc opens a TCP connection.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// Conn is an agent's connection.
type Conn struct {
	tcp    net.Conn
	frames *bufio.Reader
}

// Dial connects to a replica. ctx limits the handshake. A replica that rejects the secret fails the first Read.
func Dial(ctx context.Context, dial DialFunc, to Replica, secret []byte) (*Conn, error) {
	key, err := clientKey(secret)
	if err != nil {
		return nil, err
	}
	cfg, err := tlsConfig(key, to.Key)
	if err != nil {
		return nil, err
	}
	connecting, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	tcp, err := dial(connecting, "tcp", to.Address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(tcp, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		tcp.Close()
		return nil, err
	}
	return &Conn{tcp, bufio.NewReader(conn)}, nil
}

// Read returns the next frame. After an error, also a timeout, the connection is unusable.
func (c *Conn) Read(timeout time.Duration) (Frame, error) {
	if err := c.tcp.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return Frame{}, err
	}
	return readFrame(c.frames)
}

// Close closes the connection and interrupts Read.
func (c *Conn) Close() { c.tcp.Close() }
