package unnumbered

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
	"github.com/causeway-net/causeway/test/topology/uplinks"
)

var hostAddresses = []string{"192.0.2.10", "2001:db8::10"}

// TestHostAddress_Timing follows a host address from a node without an agent to a failover. The nodes have no default route.
func TestHostAddress_Timing(t *testing.T) {
	f := &uplinks.Fabric{Fabric: scenario.Up(t, "unnumbered", func(o *lab.Options) { o.NoAgents = true })}
	ctx := scenario.Context(t, 5*time.Minute)
	n1, n3 := f.Node("n1"), f.Node("n3")
	ready1, ready3 := serveHostAddress(t, n1), serveHostAddress(t, n3)
	ready1.Store(true)
	local := connectTo(t, n1, n1)

	if err := n3.Start(ctx); err != nil {
		t.Fatal(err)
	}
	early := announce(t, f, n1)
	remote := connectTo(t, n3, n1)
	settled(t, f, n1)
	settled(t, f, n3)
	streams := operator.Streams{scenario.Stream(ctx, t, traffic.Config{From: n3, To: n1, Target: netip.MustParseAddr(hostAddresses[0]), Flows: 8, PPS: 500})}
	if err := n1.Daemon("agent").Start(ctx); err != nil {
		t.Fatal(err)
	}
	yielded(t, early)
	settled(t, f, n1)
	streams.Afterwards(t, time.Second)
	streams.LostNothing(t)
	if got := operator.Status(t, n1).HostAddresses; len(got) != 2 || len(got[0].Peers) != 2 || len(got[1].Peers) != 2 {
		t.Errorf("want two addresses with two peers: %+v", got)
	}
	for _, check := range []struct{ command, want string }{
		{"status", "192.0.2.10: healthy, advertised to 2 peers"},
		{"routes 192.0.2.10", "`causeway host-address` installed the route"},
		{"explain 10.0.0.1 192.0.2.10:6443", "the node itself, 192.0.2.10"},
		{"explain fd00::1 [2001:db8::10]:6443", "the node itself, 2001:db8::10"},
	} {
		if out, err := n1.Exec(ctx, strings.Fields("causewayctl "+check.command)...); err != nil || !strings.Contains(out, check.want) {
			t.Errorf("%s lacks %q: %v\n%s", check.command, check.want, err, out)
		}
	}

	ready1.Store(false)
	awaitReset(t, append(local, remote...))
	operator.Await(t, time.Minute, n1, "a warning", func(st status.Status) error {
		if !strings.Contains(fmt.Sprint(st.Warnings), "status 500") {
			return fmt.Errorf("warnings: %q", st.Warnings)
		}
		return nil
	})
	ready3.Store(true)
	remote = connectTo(t, n1, n3)
	ready1.Store(true)
	awaitReset(t, remote)
	connectTo(t, n1, n1)
}

// serveHostAddress starts a server that returns the node's name, and its checker. The result controls the health.
func serveHostAddress(t *testing.T, n *lab.Node) *atomic.Bool {
	t.Helper()
	ready := new(atomic.Bool)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !ready.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, n.Name())
	})}
	t.Cleanup(func() { server.Close() })
	var listener net.Listener
	err := n.Do(func() (err error) {
		listener, err = net.Listen("tcp", "[::]:6443")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Serve(listener) }()
	args := []string{"causeway", "host-address", "--health-url=http://127.0.0.1:6443/", "--health-timeout=" + lab.Slow(time.Second).String()}
	if err := n.NewDaemon("host-address", append(args, hostAddresses...)...).Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return ready
}

// connectTo waits until each address leads to server, and returns the idle connections.
func connectTo(t *testing.T, client, server *lab.Node) (conns []net.Conn) {
	t.Helper()
	dialer := net.Dialer{Timeout: lab.Slow(time.Second), KeepAlive: -1}
	for _, address := range hostAddresses {
		connect := func() error {
			conn, err := dialer.Dial("tcp", net.JoinHostPort(address, "6443"))
			if err != nil {
				return err
			}
			t.Cleanup(func() { conn.Close() })
			_ = conn.SetDeadline(time.Now().Add(dialer.Timeout))
			_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: api\r\n\r\n")
			reply := make([]byte, 1000)
			size, err := conn.Read(reply)
			if !strings.HasSuffix(string(reply[:size]), server.Name()) {
				return errors.Join(fmt.Errorf("reply %q", reply[:size]), err)
			}
			conns = append(conns, conn)
			return nil
		}
		scenario.Eventually(t, time.Minute, fmt.Sprintf("%s reaches %s at %s", client, server, address), func() error { return client.Do(connect) })
	}
	return conns
}

// awaitReset checks that idle connections end although their clients send nothing.
func awaitReset(t *testing.T, conns []net.Conn) {
	t.Helper()
	for _, conn := range conns {
		_ = conn.SetDeadline(time.Now().Add(lab.Slow(10 * time.Second)))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.ECONNABORTED) {
			t.Errorf("want a reset: %v", err)
		}
	}
}
