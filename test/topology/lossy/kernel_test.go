package lossy

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestLongKernel needs bonding and fq_codel, which `make test-vm` has. n1 has a bond of two links to the switch.
func TestLongKernel(t *testing.T) {
	t.Parallel()
	f := scenario.Up(t, "one-subnet", func(o *lab.Options) { o.NoAgents = true })
	const addBond = "ip link add bond0 type bond mode balance-xor xmit_hash_policy layer3+4"
	if _, err := f.Node("n1").Exec(t.Context(), "sh", "-c", addBond); err != nil {
		t.Skipf("this kernel has no bonding: %v", err)
	}
	sandbox.Run(t, "ip", "link", "add", "eth9", "netns", f.Node("n1").NetNS(), "type", "veth", "peer", "eth9", "netns", f.Node("sw").NetNS())
	const enslave = "for m in eth1 eth9; do ip address flush dev $m; ip link set $m down; ip link set $m master bond0; done; ip link set bond0 up"
	b := &bed{Fabric: f, t: t, manifests: operator.ManifestsOf(f)}
	b.sh("sw", addBond+"; "+enslave+" master br0")
	b.sh("n1", enslave+"; ip address add 10.10.0.11/24 dev bond0; ip address add fd00:10:10::11/64 dev bond0")
	for _, n := range b.Agents() {
		kerneltest.Must(t, n.Start(t.Context()))
	}
	b.probeOneSubnet()

	t.Log("fq_codel drops packets on both members")
	b.sh("n1", `for m in eth1 eth9; do tc qdisc add dev $m root handle 1: tbf rate 1mbit burst 5000 limit 30000
		tc qdisc add dev $m parent 1:1 fq_codel limit 40; done`)
	s := scenario.Stream(t.Context(), t, traffic.Config{From: b.Node("n1"), To: b.Node("n2"), Target: netip.MustParseAddr("10.10.0.12"), Flows: 32, Size: 1400, PPS: 150})
	b.quiet(window)
	if r := s.Stop(); r.Lost == 0 {
		t.Errorf("the bond was not saturated: %s", r)
	}
	b.sh("n1", "tc qdisc delete dev eth1 root; tc qdisc delete dev eth9 root")
	b.awaitIdle()

	// The bond must hash the probes to both members.
	for _, member := range []string{"eth1", "eth9"} {
		b.sh("sw", "nft 'table netdev loss { chain loss { type filter hook ingress device "+member+" priority 0; numgen random mod 10 0 drop; }; }'")
		b.awaitOnlyUplink("n1/bond0", out)
		b.sh("sw", "nft delete table netdev loss")
		eachSecond.Succeeds(t, func() error { return b.statuses().idle() })
	}
}
