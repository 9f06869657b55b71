package limits

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func sh(t *testing.T, commands string) string {
	t.Helper()
	out, err := sandbox.Output("sh", "-ec", commands)
	if err != nil {
		t.Fatalf("%v: %s\n%s", err, out, commands)
	}
	return out
}

// rig holds the network namespaces of a node and two pods.
type rig struct {
	t                *testing.T
	node, pod, other string
}

func newRig(t *testing.T) *rig {
	r := &rig{t, sandbox.NetNS(t), sandbox.NetNS(t), sandbox.NetNS(t)}
	for i, l := range []struct{ at, dev string }{{r.pod, "cali1"}, {r.other, "cali2"}} {
		sh(t, fmt.Sprintf(`ip -n %[1]s link add eth0 type veth peer name %[2]s netns %[3]s
			ip -n %[1]s addr add 10.0.%[4]d.2/24 dev eth0; ip -n %[3]s addr add 10.0.%[4]d.1/24 dev %[2]s
			ip -n %[1]s link set eth0 up; ip -n %[3]s link set %[2]s up; ip -n %[1]s route add default via 10.0.%[4]d.1`, l.at, l.dev, r.node, i))
	}
	sh(t, "ip netns exec "+r.node+" sysctl -qw net.ipv4.ip_forward=1")
	return r
}

// in runs f in a network namespace.
func (r *rig) in(name string, f func() error) {
	r.t.Helper()
	if err := sandbox.Do(name, f); err != nil {
		r.t.Fatal(err)
	}
}

// limit applies the limits twice, and checks that the second time changes nothing.
func (r *rig) limit(want map[string]model.Limits) {
	r.t.Helper()
	l := New(features.Env{Log: slog.New(slog.NewTextHandler(r.t.Output(), nil))}, fixed(want))
	defer l.table.Close()
	defer l.watcher.Stop()
	var state [2]string
	for i := range state {
		r.in(r.node, func() error { return l.apply(r.t.Context(), true) })
		state[i] = sh(r.t, "ip netns exec "+r.node+" sh -c 'tc qdisc; ip -o link | cut -d: -f1,2; nft -s list ruleset'")
	}
	if state[0] != state[1] {
		r.t.Errorf("the second apply changed the kernel:\n%s\nwas:\n%s", state[1], state[0])
	}
}

// listen accepts TCP connections in a namespace. It reads each one until EOF, and replies with one byte.
func (r *rig) listen(name string) {
	var l net.Listener
	r.in(name, func() (err error) {
		l, err = net.Listen("tcp4", ":80")
		return err
	})
	r.t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				_, _ = io.Copy(io.Discard, c)
				_, _ = c.Write([]byte{1})
			}()
		}
	}()
}

func (r *rig) dial(from, to string) (c net.Conn, err error) {
	r.t.Helper()
	r.in(from, func() error {
		c, err = (&net.Dialer{Timeout: time.Minute}).DialContext(r.t.Context(), "tcp4", to+":80")
		return nil
	})
	return c, err
}

// send sends the given number of bytes, and returns the time until all were received.
func (r *rig) send(from, to string, bytes int) time.Duration {
	r.t.Helper()
	c, err := r.dial(from, to)
	if err != nil {
		r.t.Fatal(err)
	}
	defer c.Close()
	began := time.Now()
	if _, err := c.Write(make([]byte, bytes)); err != nil {
		r.t.Fatal(err)
	}
	if err := c.(*net.TCPConn).CloseWrite(); err != nil {
		r.t.Fatal(err)
	}
	if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
		r.t.Fatal(err)
	}
	return time.Since(began)
}

// TestBandwidth checks the ingress and egress limits separately, including the replacement of a qdisc from the
// `bandwidth` plugin. Removing the limits or the pod must leave no tbf qdisc or ifb device.
func TestBandwidth(t *testing.T) {
	r := newRig(t)
	r.listen(r.pod)
	r.listen(r.other)
	before := sh(t, "ip netns exec "+r.node+" sh -c 'tc qdisc; ip -o link'")
	// 500 kB at 8 Mbit/s take at least half a second. Load on the machine can only increase that time.
	const bytes, least = 500_000, 400 * time.Millisecond
	l := model.Limit{Rate: 8e6, Burst: 80e3}
	sh(t, "ip netns exec "+r.node+" tc qdisc add dev cali1 root handle 1: tbf rate 1gbit burst 1mb latency 25ms")
	r.limit(map[string]model.Limits{"cali1": {Ingress: l}, "cali9": {Ingress: l, Egress: l}})
	if took := r.send(r.other, "10.0.0.2", bytes); took < least {
		t.Errorf("the pod received %d bytes in %s", bytes, took)
	}
	r.limit(map[string]model.Limits{"cali1": {Egress: l}})
	if took := r.send(r.pod, "10.0.1.2", bytes); took < least {
		t.Errorf("the pod sent %d bytes in %s", bytes, took)
	}
	l.Rate, l.Peak = 4e6, 8e6
	r.limit(map[string]model.Limits{"cali1": {Ingress: l, Egress: l}})
	if took := r.send(r.pod, "10.0.1.2", bytes); took < 2*least {
		t.Errorf("the pod sent %d bytes in %s at half the rate", bytes, took)
	}
	if got := sh(t, "ip netns exec "+r.node+" tc qdisc"); strings.Count(got, "tbf ca11: ") != 2 || strings.Count(got, "rate 4Mbit burst 10000b peakrate 8Mbit") != 2 {
		t.Errorf("queues:\n%s", got)
	}
	r.limit(nil)
	if after := sh(t, "ip netns exec "+r.node+" sh -c 'tc qdisc; ip -o link'"); strings.Contains(after, "tbf") || strings.Contains(after, "bwcali") {
		t.Errorf("left:\n%s\nbefore:\n%s", after, before)
	}
	r.limit(map[string]model.Limits{"cali1": {Egress: l}})
	sh(t, "ip -n "+r.node+" link del cali1")
	r.limit(map[string]model.Limits{"cali1": {Egress: l}})
	if after := sh(t, "ip -n "+r.node+" -o link"); strings.Contains(after, "bwcali") {
		t.Errorf("the ifb device of a deleted pod remains:\n%s", after)
	}
}

// TestCounts checks the packet rate and connection limits, which apply only in the configured direction. Changing
// another pod's limit must not reset the connection count.
func TestCounts(t *testing.T) {
	r := newRig(t)
	r.listen(r.pod)
	r.listen(r.other)
	pings := func(from, to string) (n int) {
		out, _ := exec.Command("ip", "netns", "exec", from, "ping", "-q", "-i0.002", "-c50", "-W1", to).CombinedOutput()
		if _, err := fmt.Sscanf(string(out[strings.Index(string(out), "50 packets"):]), "50 packets transmitted, %d received", &n); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return n
	}
	one := model.Limits{Egress: model.Limit{Packets: 1, PacketBurst: 5}}
	r.limit(map[string]model.Limits{"cali1": one})
	if n := pings(r.pod, "10.0.1.2"); n < 5 || n > 25 {
		t.Errorf("%d of 50 packets passed, want 5 at once and one a second", n)
	}
	if n := pings(r.pod, "10.0.0.1"); n > 25 {
		t.Errorf("%d of 50 packets to the host passed", n)
	}

	two := model.Limits{Ingress: model.Limit{Connections: 2}}
	r.limit(map[string]model.Limits{"cali1": two})
	dial := func(ok bool) {
		t.Helper()
		c, err := r.dial(r.other, "10.0.0.2")
		if (err == nil) != ok {
			t.Fatalf("%v, want success: %t", err, ok)
		}
		if err == nil {
			t.Cleanup(func() { c.Close() })
		}
	}
	dial(true)
	dial(true)
	dial(false)
	r.limit(map[string]model.Limits{"cali1": two, "cali2": one})
	dial(false)
	if c, err := r.dial(r.pod, "10.0.1.2"); err != nil { // the other direction
		t.Error(err)
	} else {
		c.Close()
	}
	r.limit(nil)
	dial(true)
	if got := sh(t, "ip netns exec "+r.node+" nft list ruleset"); got != "" {
		t.Errorf("left:\n%s", got)
	}
}

// TestExempt checks that UDP does not count as a connection, and that the host's connections to a pod are never
// limited. It starts with the table of release 0.2.0, which counted both.
func TestExempt(t *testing.T) {
	r := newRig(t)
	r.listen(r.pod)
	sh(t, "ip netns exec "+r.node+` nft 'table inet causeway-limits {
		chain refuse { meta l4proto tcp reject with tcp reset; drop; }
		chain cali1-to-0-0-1 { ct state new ct count over 1 counter goto refuse; }
		map from { type ifname : verdict; }
		map to { type ifname : verdict; elements = { "cali1" : jump cali1-to-0-0-1 }; }
		chain forward { type filter hook forward priority 11; iifname vmap @from; oifname vmap @to; }
		chain input { type filter hook input priority 11; iifname vmap @from; }
		chain output { type filter hook output priority 11; oifname vmap @to; }
	}'`)
	r.limit(map[string]model.Limits{"cali1": {Ingress: model.Limit{Connections: 1}}})
	dial := func(from string, want bool) {
		t.Helper()
		c, err := r.dial(from, "10.0.0.2")
		if (err == nil) != want {
			t.Fatalf("from %s: %v, want success: %t", from, err, want)
		}
		if err == nil {
			t.Cleanup(func() { c.Close() })
		}
	}
	sh(t, "ip netns exec "+r.other+" bash -c 'for port in 1 2 3; do echo >/dev/udp/10.0.0.2/$port; done'")
	dial(r.node, true)
	dial(r.other, true)
	dial(r.other, false)
	dial(r.node, true)

	slow := model.Limit{Packets: 1, PacketBurst: 1}
	r.limit(map[string]model.Limits{"cali1": {Ingress: slow, Egress: slow}})
	if out := sh(t, "ip netns exec "+r.node+" ping -q -i0.002 -c50 -W60 10.0.0.2"); !strings.Contains(out, " 50 received") {
		t.Errorf("the host's packets are limited:\n%s", out)
	}
}

type fixed map[string]model.Limits

func (f fixed) Limits() (map[string]model.Limits, bool) { return f, true }
