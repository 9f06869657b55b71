package twotors

import (
	"maps"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

var networks = []string{"tcp4", "tcp6", "udp4", "udp6"}

// perNetwork is so large that ECMP puts connections of each network on both ToRs.
const perNetwork = 12

// connections are long connections between two pods. The two ends send in turn.
type connections struct {
	prober traffic.Prober
	probes []*traffic.Probe // probe i uses networks[i%len(networks)]
}

// connect opens connections between two pods, and uses them until the test ends.
func connect(t *testing.T, from, to *lab.Pod, firstPort int) *connections {
	all := &connections{}
	for i := range perNetwork * len(networks) {
		network, port := networks[i%len(networks)], uint16(firstPort+i)
		p := &traffic.Probe{
			Mode: traffic.UDPFlow, From: from, To: to.Name, Target: netip.AddrPortFrom(to.Address(strings.HasSuffix(network, "6")), port),
			Interval: lab.Slow(40 * time.Millisecond), ReplyWait: lab.Slow(time.Second),
		}
		if strings.HasPrefix(network, "tcp") {
			p.Mode = traffic.TCPFlow
			kerneltest.Must(t, all.prober.ServeTCP(t.Context(), to, port))
		} else {
			kerneltest.Must(t, all.prober.ServeUDP(t.Context(), traffic.Server{At: to, Port: port}))
		}
		all.probes = append(all.probes, p)
	}
	kerneltest.Must(t, all.prober.Start(t.Context(), all.probes...))
	return all
}

// awaitRoundTrip waits until each connection has begun and completed a round trip. A broken connection fails the test.
func (all *connections) awaitRoundTrip(t *testing.T) {
	t.Helper()
	kerneltest.Must(t, traffic.AwaitReplies(t.Context(), all.probes...))
}

// losses is the number of lost packets by network.
type losses map[string]int64

// since returns the networks that have lost packets after an earlier reading.
func (l losses) since(earlier losses) losses {
	for network := range l {
		l[network] -= earlier[network]
	}
	maps.DeleteFunc(l, func(_ string, n int64) bool { return n <= 0 })
	return l
}

// losses counts UDP's failed round trips, and the TCP segments that did not arrive.
func (all *connections) losses(t *testing.T) losses {
	t.Helper()
	end := time.Now()
	all.awaitRoundTrip(t) // a pending loss ends first
	all.prober.Settle(t.Context(), end, time.Second, all.probes...)
	out := losses{}
	for i, p := range all.probes {
		lost, _ := traffic.Loss(p.Packets(end))
		out[networks[i%len(networks)]] += int64(lost)
	}
	for path, n := range all.lostSegments(t) {
		network := "tcp4"
		if netip.MustParseAddrPort(path.from).Addr().Is6() {
			network = "tcp6"
		}
		out[network] += n
	}
	return out
}

// direction is one direction of a TCP connection.
type direction struct{ from, to string }

// lostSegments returns the segments that are missing in all readings. A segment in transit is missing too, and a slow
// machine has one in transit in many readings.
func (all *connections) lostSegments(t *testing.T) map[direction]int64 {
	t.Helper()
	const readings = 40
	lost := all.missingSegments(t)
	for i := 1; i < readings; i++ {
		maps.DeleteFunc(lost, func(_ direction, n int64) bool { return n == 0 })
		if len(lost) == 0 {
			t.Logf("no TCP segment is missing after %d readings", i)
			break
		}
		all.awaitRoundTrip(t)
		missing := all.missingSegments(t)
		for path := range lost {
			lost[path] = min(lost[path], missing[path])
		}
	}
	return lost
}

// missingSegments returns the data segments that were sent and not received. Retransmissions are no measure of loss,
// because a stalled machine causes them too.
func (all *connections) missingSegments(t *testing.T) map[direction]int64 {
	t.Helper()
	senders := map[direction]*net.TCPConn{}
	for _, conn := range all.prober.TCPConns() {
		senders[direction{conn.LocalAddr().String(), conn.RemoteAddr().String()}] = conn
	}
	missing := map[direction]int64{}
	for path, sender := range senders {
		// In the other order, a new segment could hide a lost one.
		received := tcpInfo(t, senders[direction{path.to, path.from}]).Data_segs_in
		sent := tcpInfo(t, sender).Data_segs_out
		missing[path] = int64(sent) - int64(received)
	}
	return missing
}

func tcpInfo(t *testing.T, conn *net.TCPConn) (info *unix.TCPInfo) {
	t.Helper()
	raw, err := conn.SyscallConn()
	kerneltest.Must(t, err)
	kerneltest.Must(t, raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }))
	kerneltest.Must(t, err)
	return info
}

// loseNothing returns a function that fails the test if a packet was lost since this call.
func (all *connections) loseNothing(t *testing.T) (check func()) {
	before := all.losses(t)
	return func() {
		t.Helper()
		if t.Failed() {
			return
		}
		if lost := all.losses(t).since(before); len(lost) > 0 {
			t.Errorf("lost packets: %v", lost)
		}
	}
}
