package probe

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

// sizeLimit drops received packets above a size without an ICMP error, like a switch port with a small MTU.
type sizeLimit struct {
	net.PacketConn
	payload int
}

func (s sizeLimit) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		if n, from, err := s.PacketConn.ReadFrom(b); n <= s.payload {
			return n, from, err
		}
	}
}

// listen answers on a free port of 127.0.0.1, for IP packets of up to limit bytes.
func listen(t *testing.T, limit int) netip.AddrPort {
	t.Helper()
	for range 100 {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { tcp.Close() })
		if udp, err := net.ListenPacket("udp", tcp.Addr().String()); err == nil {
			t.Cleanup(func() { udp.Close() })
			go serveTCP(tcp)
			go serveUDP(sizeLimit{udp, limit - 28})
			return netip.MustParseAddrPort(tcp.Addr().String())
		}
	}
	t.Fatal("no port is free for both TCP and UDP")
	return netip.AddrPort{}
}

func TestSend(t *testing.T) {
	got := Send(t.Context(), Request{Targets: []Target{{To: listen(t, maxPacket)}}, Settle: time.Minute})
	if r := got[0]; !r.Passed() || r.MTU != 0 {
		t.Errorf("small packets: %+v", r)
	}
}

// TestSilentSizeLimit_Timing searches for the path MTU. A late reply counts as a packet that was too large.
func TestSilentSizeLimit_Timing(t *testing.T) {
	targets := []Target{{To: listen(t, maxPacket)}, {To: listen(t, 1023), FullSize: true}}
	got := Send(t.Context(), Request{Targets: targets, Settle: time.Minute})
	if r := got[0]; !r.Passed() || r.MTU != 0 {
		t.Errorf("small packets: %+v", r)
	}
	if r := got[1]; !r.Passed() || r.Largest != 1023 || r.MTU <= r.Largest || r.Reporter.IsValid() {
		t.Errorf("silent limit of 1023 bytes: %+v", r)
	}
}

// TestClosedPort checks that the source of an ICMP error is reported.
func TestClosedPort(t *testing.T) {
	conn, err := net.Dial("udp", listen(t, maxPacket).String()) // a connected socket holds its port, and accepts no other sender
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	target := Target{To: netip.MustParseAddrPort(conn.LocalAddr().String())}
	var r Result
	if n := target.sendFlows(t.Context(), 0, time.Minute, &r); n != 0 || r.Reporter != target.To.Addr() {
		t.Errorf("%d flows were answered; reporter %s", n, r.Reporter)
	}
	if trace := target.trace(t.Context()); !trace.Arrived {
		t.Errorf("trace: %+v", trace)
	}
}

// TestReplyTo checks that two servers cannot answer each other, and that a reply amplifies nothing.
func TestReplyTo(t *testing.T) {
	request := newRequest(0)
	reply := replyTo(request)
	if len(reply) != len(request) || replyTo(reply) != nil || replyTo(request[:headerLen-1]) != nil || replyTo(make([]byte, 100)) != nil {
		t.Errorf("request %q, reply %q", request, reply)
	}
}
