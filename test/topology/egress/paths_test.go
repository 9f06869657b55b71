package egress

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func sources(t *testing.T, f *fabric) {
	for _, n := range f.Agents() {
		own := nodeAddresses(t, n)
		awaitSource(t, f.clients[n.Name()], public, egressAddress)
		awaitSource(t, f.addOther(t, n), public, own)
		awaitSource(t, n, public, own)
		for _, to := range partner {
			scenario.Eventually(t, time.Minute, "ping", func() error { return operator.Ping(t.Context(), f.clients[n.Name()], to) })
		}
	}
	// The egress addresses accept no connection, and send no reset, although the holder listens on the port.
	serve(t, f.Node("n1"), portSource, writeSource)
	awaitUnreachable(t, f.server.node, egressAddress, portSource)
}

func notSteered(t *testing.T, f *fabric) {
	for _, n := range f.Agents() {
		serve(t, n, portSource, writeSource)
		serve(t, f.addOther(t, n), portSource, writeSource)
		serve(t, f.clients[n.Name()], portSource, writeSource)
	}
	for _, client := range f.clients {
		own := addressesOf(client)
		for _, n := range f.Agents() {
			awaitSource(t, client, addressesOf(f.clients[n.Name()]), own)
			awaitSource(t, client, addressesOf(f.addOther(t, n)), own)
			if n == client.Node() {
				awaitSource(t, client, nodeAddresses(t, n), own)
			} else { // natOutgoing
				awaitSource(t, client, nodeAddresses(t, n), nodeAddresses(t, client.Node()))
			}
		}
		for i, to := range own {
			must(t, f.server.node.Do(func() error {
				d := net.Dialer{Timeout: lab.Slow(time.Minute), LocalAddr: &net.TCPAddr{IP: public[i].AsSlice()}}
				c, err := d.Dial("tcp", netip.AddrPortFrom(to, portSource).String())
				if err != nil {
					return fmt.Errorf("from the server to %s: %w", client, err)
				}
				defer c.Close()
				_, err = readSource(c, time.Minute)
				return err
			}))
		}
	}
}

// tools logs the output, which the manual quotes.
func tools(t *testing.T, f *fabric) {
	client := f.clients["n3"]
	for _, c := range []struct {
		node, command string
		want          []string
	}{
		{"n3", "causewayctl egress", []string{egressAddress[0].String(), egressAddress[1].String(), "default/partner", "n1", "n2"}},
		{"n1", "causewayctl egress", []string{egressAddress[0].String(), "default/partner"}},
		{"n3", fmt.Sprintf("causewayctl explain %s %s:%d", client.Address(false), partner[0], portSource), []string{egressAddress[0].String(), "n1"}},
		{"n3", fmt.Sprintf("causewayctl explain %s [%s]:%d", client.Address(true), partner[1], portSource), []string{egressAddress[1].String(), "n1"}},
		{"n1", "curl -sS --unix-socket /run/causeway/agent.sock http://agent/metrics | grep ^causeway_egress", []string{egressAddress[0].String()}},
	} {
		out := sh(t, f.Node(c.node), "set -f; %s", c.command)
		t.Logf("%s# %s\n%s", c.node, c.command, out)
		for _, word := range c.want {
			if !strings.Contains(out, word) {
				t.Errorf("the output lacks %q", word)
			}
		}
	}
	for _, n := range f.Agents() {
		operator.Await(t, time.Minute, n, "no problems and no warnings", func(st status.Status) error {
			if len(st.Problems)+len(st.Warnings) > 0 {
				return fmt.Errorf("%v %q", st.Problems, st.Warnings)
			}
			return nil
		})
	}
}

// policy allows only one port of partner, and only from the pods' own addresses. It allows no ingress, and does not
// name the tunnel.
func policy(t *testing.T, f *fabric) {
	rule := func(from string, to netip.Addr) string {
		return fmt.Sprintf(`{action: Allow, protocol: TCP, source: {nets: ["%s"]}, destination: {nets: ["%s"], ports: [%d]}}`, from, netip.PrefixFrom(to, to.BitLen()), portSource)
	}
	f.manifests.Write(t, "policy.yaml", fmt.Sprintf("{apiVersion: projectcalico.org/v3, kind: GlobalNetworkPolicy, metadata: {name: partner}, "+
		"spec: {selector: all(), types: [Ingress, Egress], egress: [%s, %s]}}\n", rule("10.244.0.0/16", partner[0]), rule("fd00:10:244::/64", partner[1])))
	for _, client := range f.clients {
		awaitUnreachable(t, client, public, portSource)
		awaitUnreachable(t, client, partner, portEcho)
		awaitSource(t, client, partner, egressAddress)
	}
	f.manifests.Remove(t, "policy.yaml")
	for _, client := range f.clients {
		awaitSource(t, client, public, egressAddress)
	}
}

// hostEndpoints closes all nodes, except for their failsafe ports. A drain shows that the probes still pass.
func hostEndpoints(t *testing.T, f *fabric) {
	var text strings.Builder
	for _, n := range f.Agents() {
		fmt.Fprintf(&text, "---\n{apiVersion: projectcalico.org/v3, kind: HostEndpoint, metadata: {name: %s}, spec: {node: %[1]s, interfaceName: '*'}}\n", n)
	}
	f.manifests.Write(t, "hosts.yaml", text.String())
	for _, n := range f.Agents() {
		awaitUnreachable(t, n, public, portSource)
	}
	drain.under(1).run(t, f)
	f.manifests.Remove(t, "hosts.yaml")
	for _, n := range f.Agents() {
		awaitSource(t, n, public, nodeAddresses(t, n))
	}
}

// pathMTU sends full-sized packets through the tunnel, and then through a narrower path beyond the holder.
func pathMTU(t *testing.T, f *fabric) {
	largePackets(t, f)
	spine := f.Node("spine")
	for _, to := range partner {
		sh(t, spine, "ip route add %s dev eth3 mtu lock 1300", to)
		defer sh(t, spine, "ip route delete %s", to)
	}
	largePackets(t, f)
}

// largePackets exchanges a megabyte by TCP, and UDP datagrams of the size of the MTU and larger, from each client.
func largePackets(t *testing.T, f *fabric) {
	for _, client := range f.clients {
		for _, to := range partner {
			must(t, echo(client, "tcp", to, 1<<20, time.Minute))
			for _, size := range []int{1452, 4000} {
				// Path MTU discovery costs one datagram for each narrower link and direction.
				scenario.Eventually(t, time.Minute, "a large datagram", func() error { return echo(client, "udp", to, size, 200*time.Millisecond) })
			}
		}
	}
}

func echo(from *lab.Pod, network string, to netip.Addr, size int, timeout time.Duration) error {
	c, err := dial(from, network, to, portEcho, timeout)
	if err != nil {
		return err
	}
	defer c.Close()
	sent, received := make([]byte, size), make([]byte, size)
	_, _ = rand.Read(sent)
	if err := c.SetDeadline(time.Now().Add(lab.Slow(timeout))); err != nil {
		return err
	}
	go func() { _, _ = c.Write(sent) }() // the read fails after an error
	if _, err := io.ReadFull(c, received); err != nil || !bytes.Equal(sent, received) {
		return errors.Join(err, fmt.Errorf("%d bytes by %s from %s to %s did not return", size, network, from, to))
	}
	return nil
}

// noHolder makes the gateway select no node, while connections are open.
func noHolder(t *testing.T, f *fabric) {
	f.startLoad(t, 1)
	f.manifests.Edit(t, "gateway.yaml", `egress: "true"`, `egress: "nowhere"`)
	for _, client := range f.clients {
		awaitBlocked(t, client, "")
	}
	f.manifests.Edit(t, "gateway.yaml", `egress: "nowhere"`, `egress: "true"`)
	f.awaitHealthy(t)
}

// switchOff must be the last scenario, because the clients' traffic to partner would now have their nodes' addresses.
func switchOff(t *testing.T, f *fabric) {
	for _, client := range f.clients {
		must(t, client.Node().DeletePod(t.Context(), client.Name)) // with the sockets of earlier scenarios
	}
	f.manifests.Remove(t, "gateway.yaml")
	f.manifests.Edit(t, "felix.yaml", "EnabledPerNamespaceOrPerPod", "Disabled")
	for _, n := range f.Agents() {
		scenario.Eventually(t, time.Minute, n.Name()+" has no objects of egress addresses", func() error {
			left := sh(t, n, `{ ip rule; ip -6 rule; } | grep -v -E 'lookup (local|main|default)$' || true
				ip -o link | grep -v -E '^[0-9]+: (lo|eth1|cali[0-9a-f]{11})[:@]' || true
				{ nft list tables; ip route show table all; ip -6 route show table all; } | grep -E 'egress|table [0-9]|198.51.100|2001:db8:e:' || true`)
			if left != "" {
				return errors.New(left)
			}
			return nil
		})
		f.addClient(t, n)
		awaitSource(t, f.clients[n.Name()], public, nodeAddresses(t, n))
	}
}
