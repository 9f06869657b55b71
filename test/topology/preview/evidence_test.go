package preview

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/flows/policycmd"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// allowList admits a block to port 443 of shop/web.
const allowList = `---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web, namespace: shop},
 spec: {podSelector: {matchLabels: {app: web}}, ingress: [{from: [{ipBlock: {%s}}], ports: [{port: 443}]}]}}`

// TestEvidence_API checks the exit codes for a port with more clients than a node records, and for a stopped agent.
func TestEvidence_API(t *testing.T) {
	b := up(t, true)
	c := b.commands(t)
	preview := func(block string, want int, text string) error {
		file := c.write(t, "policy.yaml", fmt.Sprintf(allowList, block))
		out, code := c.causewayctl(t, "policy", "preview", "-n", "shop", "-f", file)
		if code != want || !strings.Contains(out, text) {
			return fmt.Errorf("%s: want exit code %d and %q, got %d:\n%s", block, want, text, code, out)
		}
		return nil
	}

	last := b.burst(t, 1500)
	withoutLast := fmt.Sprintf("cidr: 198.18.0.0/21, except: [%s/32]", last)
	scenario.Eventually(t, time.Minute, "the last client counts", func() error {
		if preview(withoutLast, policycmd.ExitDenied, "Newly denied") == nil {
			return nil
		}
		return preview(withoutLast, policycmd.ExitIncomplete, "not all were recorded")
	})
	must(t, preview("cidr: 198.18.0.0/21", 0, "0 newly denied"))
	must(t, preview("cidr: 203.0.113.0/24", policycmd.ExitDenied, "Newly denied"))

	// Only n1 has the records of these clients.
	must(t, b.Node("n1").Kill(t.Context(), syscall.SIGTERM))
	must(t, preview("cidr: 203.0.113.0/24", 1, "no flow records in the period; n1: did not answer"))
	connect(t, probe{from: b.byName["client"], to: b.byName["api"], port: tcp(443)})
	scenario.Eventually(t, time.Minute, "n2 has a record", func() error {
		return preview("cidr: 203.0.113.0/24", policycmd.ExitIncomplete, "Missing")
	})
}

// burst connects to port 443 of shop/web from consecutive addresses of 198.18.0.0/21, and returns the last one.
func (b *bed) burst(t *testing.T, clients int) netip.Addr {
	web, outside := b.byName["web"], b.byName["client"]
	shell(t, b.Node("n3"), "ip route add local 198.18.0.0/21 dev lo")
	shell(t, b.Node("n1"), fmt.Sprint("ip route add 198.18.0.0/21 via ", outside.addrs[0]))

	target := netip.AddrPortFrom(web.addrs[0], 443).String()
	var listener net.Listener
	must(t, web.do(func() (err error) {
		listener, err = net.Listen("tcp", target)
		return err
	}))
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()

	source := netip.MustParseAddr("198.18.0.0")
	for range clients {
		source = source.Next()
		dialer := net.Dialer{Timeout: time.Minute, LocalAddr: &net.TCPAddr{IP: source.AsSlice()}}
		must(t, outside.do(func() error {
			conn, err := dialer.Dial("tcp", target)
			if err != nil {
				return err
			}
			defer conn.Close()
			_, err = io.Copy(io.Discard, conn)
			return err
		}))
	}
	return source
}
