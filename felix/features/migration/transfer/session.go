package transfer

import (
	"context"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/numbers"
)

// protocol is negotiated by ALPN. A message is one byte of kind, three bytes of length, and a body. Agents ignore
// unknown kinds and JSON fields, so only an incompatible change needs another name.
const protocol = "causeway-migration/1"

// The kinds of messages.
const (
	kindHello  = 1 // source: hello; answered by a result
	kindResult = 2 // target: result
	kindCopy   = 3 // source: a batch of a full copy; answered by a result
	kindEvents = 4 // source: a batch of changes
	kindSwitch = 5 // target: the guest runs here; no body
	kindPacket = 6 // source: struct virtio_net_hdr and an Ethernet frame
)

const (
	maxMessage = 1 << 20
	// batchSize limits how long a relayed packet waits behind a full copy.
	batchSize = 128
	minKey    = 32 // bytes
	ioTimeout = 10 * time.Second
)

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: 2 * time.Second, Count: 4}

var (
	errNotConnected = errors.New("not connected yet")
	errNoAnswer     = errors.New("it does not answer")
	errNoKey        = errors.New("the Secret causeway-announce has no key of 32 bytes; delete it, and the controller creates one")
	errOtherKey     = errors.New("the other agent has a different key; check that both can read the Secret causeway-announce")
)

// hello identifies the machine.
type hello struct {
	Namespace string       `json:"namespace"`
	Addresses []netip.Addr `json:"addresses"`
}

type batch struct {
	Answers     []cache.Answer `json:"answers,omitempty"`
	Connections []connection   `json:"connections,omitempty"`
	Last        bool           `json:"last,omitempty"` // ends a full copy

	// Only the full copy after the signal has the following fields.
	Lost     []conntrack.Tuples `json:"lost,omitempty"`     // TCP connections that cannot continue
	Ethernet []byte             `json:"ethernet,omitempty"` // with Last: the hardware addresses of guest and gateway
}

// connection has no mark, because the meaning of the bits depends on the node.
type connection struct {
	conntrack.Entry
	Forbidden bool `json:"forbidden,omitempty"`
}

// result is the outcome of a hello, or of the current full copy so far.
type result struct {
	Connections int    `json:"connections,omitempty"`
	Error       string `json:"error,omitempty"`
}

func (r result) err() error {
	if r.Error == "" {
		return nil
	}
	return errors.New(r.Error)
}

// noSession adds the remedy to the error of a session.
func (m *Machine) noSession(err error) error {
	err = fmt.Errorf("no session with the agent at %s: %w", m.Peer, err)
	if errors.Is(err, errNoKey) || errors.Is(err, errOtherKey) {
		return err
	}
	return fmt.Errorf("%w; check that it runs a version with live migration, and allow TCP port %d between the nodes", err, numbers.MigrationPort)
}

// tlsConfig returns the configuration of both ends. All agents derive the same key pair, and accept only that.
func tlsConfig(key []byte) (*tls.Config, error) {
	if len(key) < minKey {
		return nil, errNoKey
	}
	seed, err := hkdf.Key(sha256.New, key, nil, "causeway migration identity", ed25519.SeedSize)
	if err != nil {
		return nil, err
	}
	private := ed25519.NewKeyFromSeed(seed)
	public := private.Public().(ed25519.PublicKey)
	template := &x509.Certificate{}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{protocol},
		Certificates:           []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // VerifyConnection replaces the checks of chain, name and dates
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) == 0 || !public.Equal(s.PeerCertificates[0].PublicKey) {
				return errOtherKey
			}
			return nil
		},
	}, nil
}

// session is a connection between two agents. It allows one reader and any number of writers.
type session struct {
	conn *tls.Conn
	body []byte
}

// close does not send TLS's alert, which could block.
func (s *session) close() { s.conn.NetConn().Close() }

func (s *session) write(kind byte, body []byte) error {
	header := binary.BigEndian.AppendUint32(nil, uint32(kind)<<24|uint32(len(body)))
	_ = s.conn.SetWriteDeadline(time.Now().Add(ioTimeout)) // Write reports a closed connection
	_, err := s.conn.Write(append(header, body...))        // tls.Conn does not interleave writes
	return err
}

func (s *session) writeJSON(kind byte, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return s.write(kind, body)
}

// read returns the next message. Its body is valid until the next call.
func (s *session) read() (kind byte, body []byte, err error) {
	var header [4]byte
	if _, err := io.ReadFull(s.conn, header[:]); err != nil {
		return 0, nil, err
	}
	size := int(binary.BigEndian.Uint32(header[:]) & 0xffffff)
	if size > maxMessage {
		return 0, nil, fmt.Errorf("a message has %d bytes; the limit is %d", size, maxMessage)
	}
	if size > len(s.body) {
		s.body = make([]byte, size)
	}
	_, err = io.ReadFull(s.conn, s.body[:size])
	return header[0], s.body[:size], err
}

// readFirst decodes the first message of a session.
func (s *session) readFirst(want byte, v any) error {
	kind, body, err := s.read()
	if err != nil {
		return err
	}
	if kind != want {
		return fmt.Errorf("the first message has kind %d instead of %d", kind, want)
	}
	return json.Unmarshal(body, v)
}

// run runs the jobs until one fails or ctx ends, and closes the session.
func (s *session) run(ctx context.Context, jobs ...func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for _, job := range jobs {
		wg.Go(func() {
			if err := job(ctx); err != nil {
				cancel(err)
			}
		})
	}
	<-ctx.Done()
	s.close()
	wg.Wait()
	return context.Cause(ctx)
}
