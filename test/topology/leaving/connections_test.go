package leaving

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// nodePort has the rules with which kube-proxy forwards a NodePort to another node's pod.
const nodePort = `table inet nodeport {
	chain in {
		type nat hook prerouting priority -100
		meta nfproto ipv4 tcp dport 30080 meta mark set meta mark | 0x4000 dnat ip to %s:80
		meta nfproto ipv6 tcp dport 30080 meta mark set meta mark | 0x4000 dnat ip6 to [%s]:80
	}
	chain out {
		type nat hook postrouting priority 100
		meta mark & 0x4000 != 0 meta mark set meta mark ^ 0x4000 masquerade fully-random
	}
}`

// connections are long connections through the uplinks of n1: between pods, with natOutgoing, and to a NodePort.
type connections struct {
	prober traffic.Prober
	probes []*traffic.Probe
}

func connect(t *testing.T, f *scenario.Fabric) *connections {
	t.Helper()
	c := &connections{}
	near, far, spine := f.Node("n1").Pods()[0], f.Node("n2").Pods()[0], f.Node("spine")
	_, err := f.Node("n1").Exec(t.Context(), "nft", fmt.Sprintf(nodePort, far.Address(false), far.Address(true)))
	must(t, err)
	add := func(name string, mode traffic.Mode, from traffic.Space, source, to netip.Addr, port uint16) {
		for range 8 { // enough for both uplinks
			c.probes = append(c.probes, &traffic.Probe{
				Mode: mode, From: from, Source: source, To: name, Target: netip.AddrPortFrom(to, port), Interval: 50 * time.Millisecond,
			})
		}
	}
	must(t, c.prober.ServeTCP(t.Context(), far, 80))
	must(t, c.prober.ServeTCP(t.Context(), spine, 80))
	must(t, c.prober.ServeUDP(t.Context(), traffic.Server{At: far, Port: 80}))
	for _, addrs := range [][2]string{{"203.0.113.1", "10.0.0.11"}, {"2001:db8::1", "fd00::11"}} {
		outside, node := netip.MustParseAddr(addrs[0]), netip.MustParseAddr(addrs[1])
		must(t, c.prober.ServeUDP(t.Context(), traffic.Server{At: spine, Address: outside, Port: 80}))
		for _, mode := range []traffic.Mode{traffic.TCPFlow, traffic.UDPFlow} {
			add("pod", mode, near, netip.Addr{}, far.Address(node.Is6()), 80)
			add("natOutgoing", mode, near, netip.Addr{}, outside, 80)
		}
		add("NodePort", traffic.TCPFlow, spine, outside, node, 30080)
	}
	must(t, c.prober.Start(t.Context(), c.probes...))
	must(t, traffic.AwaitReplies(t.Context(), c.probes...))
	return c
}

// losses lets the connections run for two more seconds. It returns an error if a packet since the last call has no reply.
func (c *connections) losses(t *testing.T) error {
	time.Sleep(2 * time.Second)
	end := time.Now()
	c.prober.Settle(t.Context(), end, 2*time.Second, c.probes...)
	flows := map[string]int{}
	total := 0
	for _, p := range c.probes {
		packets := p.Take(end)
		if lost, _ := traffic.Loss(packets); lost > 0 || len(packets) == 0 {
			flows[fmt.Sprint(p.To, " ", p.Mode, " ", p.Target)]++
			total += lost
		}
	}
	if len(flows) > 0 {
		return fmt.Errorf("%d packets are lost; affected flows: %v", total, flows)
	}
	return nil
}
