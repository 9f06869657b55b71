package uplinks

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/bgpwire"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// RogueAddr is the address of a configured peer of n1 that sends malformed messages.
var RogueAddr = netip.MustParseAddr("10.66.0.1")

const rogueASN = 64999

// Rogue describes where the malicious peer runs.
type Rogue struct {
	Host   string     // the router that has RogueAddr
	Target netip.Addr // the address of n1 to connect to
	// RouteCommands returns the commands that add routes between Host and n1. Each is a node name followed by a command line.
	RouteCommands func() ([][]string, error)
}

// HostilePeer sends n1 messages that crash plain GoBGP v3. Only the last one ends the peer's session.
func HostilePeer(t *testing.T, f *Fabric) {
	ctx := scenario.Context(t, 3*time.Minute)
	routes, err := f.RouteCommands()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range append(routes, []string{f.Host, "ip", "address", "replace", RogueAddr.String() + "/32", "dev", "lo"}) {
		if _, err := f.Node(c[0]).Exec(ctx, c[1:]...); err != nil {
			t.Fatal(err)
		}
	}
	n1, m := f.Node("n1"), operator.ManifestsOf(f.Fabric)
	m.Write(t, "hostile.yaml", fmt.Sprintf(`apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: hostile}
spec: {node: n1, peerIP: %s, asNumber: %d, sourceAddress: None}
`, RogueAddr, rogueASN))
	defer func() {
		m.Remove(t, "hostile.yaml")
		f.AwaitHealthy(t)
	}()
	streams := f.Streams(ctx, t)
	restarts := operator.Status(t, n1).Speaker.Restarts
	conn := f.rogueSession(ctx, t)
	defer conn.Close()
	send := func(msg []byte) {
		if _, err := conn.Write(msg); err != nil {
			t.Fatal(err)
		}
	}

	for i, s := range bgpwire.Samples {
		send(bgpwire.Route(netip.PrefixFrom(netip.AddrFrom4([4]byte{203, 0, 113, byte(i)}), 32), rogueASN, RogueAddr, s.Attributes...))
	}
	operator.Await(t, 30*time.Second, n1, "the malformed routes are reported", func(st status.Status) error {
		if !strings.Contains(strings.Join(st.Warnings, "\n"), RogueAddr.String()+" advertises malformed routes") {
			return fmt.Errorf("warnings: %q", st.Warnings)
		}
		return f.othersUp(st)
	})
	send(bgpwire.Message(99))
	st := operator.Await(t, 30*time.Second, n1, "the peer's session has ended", func(st status.Status) error {
		p, err := operator.Peer(st, RogueAddr)
		if err == nil && !strings.Contains(p.Error, "Bad Message Type") {
			err = fmt.Errorf("peer: %+v", p)
		}
		return errors.Join(err, f.othersUp(st))
	})
	if st.Speaker.Restarts != restarts {
		t.Errorf("the speaker restarted: %s", st.Speaker.LastDeath)
	}
	streams.Afterwards(t, time.Second)
	streams.LostNothing(t)
}

// othersUp returns nil when n1 has the hostile peer, and all other sessions are up.
func (f *Fabric) othersUp(st status.Status) error {
	want, err := f.sessions(f.Node("n1"))
	if err != nil {
		return err
	}
	if len(st.Peers) != len(want)+1 {
		return fmt.Errorf("%d peers", len(st.Peers))
	}
	for _, p := range st.Peers {
		if p.Address != RogueAddr && p.State != "Established" {
			return fmt.Errorf("%s is %s", p.Address, p.State)
		}
	}
	return nil
}

// rogueSession returns an established session with n1.
func (f *Fabric) rogueSession(ctx context.Context, t *testing.T) (conn net.Conn) {
	t.Helper()
	scenario.Eventually(t, 30*time.Second, "the hostile peer has a session", func() error {
		err := f.Node(f.Host).Do(func() (err error) {
			d := net.Dialer{LocalAddr: &net.TCPAddr{IP: RogueAddr.AsSlice()}, Timeout: lab.Slow(2 * time.Second)}
			conn, err = d.DialContext(ctx, "tcp", netip.AddrPortFrom(f.Target, 179).String())
			return err
		})
		if err != nil {
			return err
		}
		open := bgpwire.Open(rogueASN, 90, RogueAddr, bgpwire.IPv4Unicast, bgpwire.FourOctetAS(rogueASN))
		if err = errors.Join(conn.SetReadDeadline(time.Now().Add(lab.Slow(5*time.Second))), bgpwire.Establish(conn, open)); err != nil {
			_ = conn.Close()
		}
		return err
	})
	return conn
}
