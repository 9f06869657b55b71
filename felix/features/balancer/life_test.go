package balancer

import (
	"errors"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/internal/model"
)

// state lists the node's objects. With "-a" it has the handles of the rules, which change with each write.
func (n *node) state(option string) string {
	return n.lab.sh(n.ns, `{ nft -s -t %s list ruleset | sed 's/comment "[^"]*"//; s/{ //; s/ }//'; ip -o link | cut -d' ' -f2-5
for f in -4 -6; do ip $f rule; ip $f route show table all | grep 7180 || true; ip $f neigh show nud permanent; done; } | sort`, option)
}

func TestRestart(t *testing.T) {
	l := newLab(t, endpoints{"r", "r", "", ""})
	connections := l.open(10, "tcp", "udp")
	l.set(endpoints{"r", "t", "r", ""})
	n := l.nodes[0]
	before := n.state("-a")
	n.stop()
	l.useEverywhere(connections)

	n.start()
	for _, snap := range []*model.Snapshot{{}, {Nodes: l.snap.Nodes, Saved: true}, {Nodes: l.snap.Nodes, BGP: model.BGPConfig{Unknown: true}}, l.snap} {
		n.Set(snap)
		if err := n.applied(); !errors.Is(err, errWaiting) || len(n.Faults().Messages()) != 1 {
			t.Errorf("without the Services: %v, %q", err, n.Faults().Messages())
		}
	}
	n.stop()
	n.run()
	must(t, n.apply(t.Context(), true))
	if after := n.state("-a"); after != before {
		t.Errorf("the restart has changed\n%s\nto\n%s", before, after)
	}
	l.useEverywhere(connections)
}

// TestFirstRules stops a new agent after its first write, before any member has replied.
func TestFirstRules(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	flows := l.open(10, "udp")
	l.set(endpoints{"r", "r", "", ""})
	n := l.nodes[0]
	n.stop()
	l.sh(n.ns, "nft flush ruleset")
	l.sh(l.nodes[1].ns, "sysctl -qw net.ipv4.icmp_echo_ignore_all=1 net.ipv6.icmp.echo_ignore_all=1")
	n.start()
	n.Set(l.snap)
	n.SetService(serviceID, n.service())
	n.ServicesInSync()
	_ = n.applied()
	n.stop()
	l.use(flows)
	if entries := l.sh(n.ns, "cat /proc/net/nf_conntrack"); strings.Contains(entries, "sport=8080") {
		t.Errorf("the node has taken flows of another one:\n%s", entries)
	}
}

func TestRepair(t *testing.T) {
	l := newLab(t, endpoints{"r", "r", "", ""})
	connections := l.open(10, "tcp")
	n := l.nodes[0]
	want := n.state("")
	for _, damage := range []string{
		"nft delete table ip causeway-balancer", "(echo flush ruleset; nft list table inet host) | nft -f -",
		"nft flush chain ip6 causeway-balancer balance", "nft delete table ip6 causeway-balancer-guard",
		"ip link delete balance.cali", "ip link set balance.cali down", "ip route flush table 7180", "ip -6 route flush table 7180",
		"ip rule delete table 7180", "ip neigh flush dev balance.cali nud permanent",
		"(echo flush ruleset; nft list ruleset) | nft -f -", // it also shows that nft(8) can load the rules
	} {
		l.sh(n.ns, "%s", damage)
		wait.Eventually(t, func() string {
			got := n.state("")
			return when(got != want, "after %s:\n%s\nwant:\n%s", damage, got, want)
		})
		l.settle()
		l.use(connections)
	}
	l.sh(n.ns, "nft flush map ip causeway-balancer owners")
	wait.Until(t, "the owners", func() bool { return strings.Contains(l.sh(n.ns, "nft list map ip causeway-balancer owners"), "jump") })
}

func (n *node) removed() bool {
	state := n.state("")
	state = strings.ReplaceAll(state, "causeway-balancer-guard", "")
	return !strings.Contains(state, "balance") && !strings.Contains(state, "7180")
}

func TestObstacles(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	n := l.nodes[0]
	refuses := func(remedy string) {
		t.Helper()
		wait.Until(t, remedy, func() bool { return strings.Contains(strings.Join(n.Faults().Messages(), "\n"), remedy) && n.removed() })
	}
	n.hostEndpoints.Store(&[]string{"*", "eth0"})
	n.Changed()
	refuses("add one with interfaceName balance.cali")
	n.hostEndpoints.Store(&[]string{"*", "balance.cali", "eth0"})
	l.settle()
	l.open(1, "tcp")

	l.sh(n.ns, "ip link add kube-ipvs0 type bridge")
	refuses("delete the link kube-ipvs0")
	l.sh(n.ns, "ip link delete kube-ipvs0")
	l.settle()
	l.open(1, "tcp")
}

// TestMissingModule_Slow lacks a module for the second range, at the start and when that range is added.
func TestMissingModule_Slow(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	n := l.nodes[0]
	missing := errors.New("no nft_dup_ipv6")
	n.stop()
	n.checkModule = func(feature nft.Feature, f nft.Family) error {
		if feature == nft.Dup && f == nft.IP6 {
			return missing
		}
		return nil
	}
	n.run()
	onlyIPv4 := *l.snap
	onlyIPv4.BGP.Balancer.Ranges = l.snap.BGP.Balancer.Ranges[:1]
	for range 2 {
		n.Set(l.snap)
		wait.Until(t, "the refusal", func() bool { return errors.Is(n.applied(), missing) && n.removed() })
		n.Set(&onlyIPv4)
		l.settle()
		_, err := l.dial("tcp", clientAddr(0)[ipv4], replyTimeout())
		must(t, err)
	}
}

// TestForeignRules_Slow adds the rules of wg-quick, which have no priority and precede the balancer's.
func TestForeignRules_Slow(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "r", ""})
	l.sh(l.nodes[0].ns, `ip link add vpn up type veth; ip route add 10.0.0.0/16 via 10.0.0.1; ip route add fd00::/32 via fd00::1
for f in -4 -6; do ip $f route add default dev vpn table 51820; ip $f rule add not fwmark 51820 table 51820; ip $f rule add table main suppress_prefixlength 0; done`)
	l.open(10, "tcp")
	l.nodes[1].stop()
	l.sh(l.nodes[1].ns, "ip link delete balance.cali")
	l.open(10, "tcp") // the probes must still use the tunnel
}

func TestOtherPort(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	connections := l.open(2, "tcp", "udp")
	snap := *l.snap
	snap.BGP.Balancer.Port = 7200
	for _, n := range l.nodes {
		n.Set(&snap)
	}
	l.settle()
	l.use(connections)
	if out := l.sh(l.nodes[0].ns, "ss -Hlun"); !strings.Contains(out, ":7200") || strings.Contains(out, ":7180") {
		t.Errorf("sockets:\n%s", out)
	}
}
