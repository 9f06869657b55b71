package reach

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// kubeProxy installs the rules of kube-proxy's iptables mode. %s is replaced by the rules of the Services.
const kubeProxy = `iptables-restore --noflush <<'EOF'
*nat
:KUBE-SERVICES - [0:0]
:KUBE-MARK-MASQ - [0:0]
:KUBE-POSTROUTING - [0:0]
-A PREROUTING -j KUBE-SERVICES
-A OUTPUT -j KUBE-SERVICES
-A POSTROUTING -j KUBE-POSTROUTING
-A KUBE-POSTROUTING -m mark ! --mark 0x4000/0x4000 -j RETURN
-A KUBE-POSTROUTING -j MASQUERADE --random-fully
-A KUBE-MARK-MASQ -j MARK --or-mark 0x4000
%sCOMMIT
EOF
ip route replace 10.96.0.0/16 dev eth1`

// serviceRules returns kube-proxy's rules for a Service on port 80 with the given backends.
func serviceRules(vip netip.Addr, pods ...netip.AddrPort) string {
	var b strings.Builder
	fmt.Fprintf(&b, "-A KUBE-SERVICES ! -s 10.244.0.0/16 -d %s/32 -p tcp -m tcp --dport 80 -j KUBE-MARK-MASQ\n", vip)
	fmt.Fprintf(&b, ":KUBE-SVC-%[1]s - [0:0]\n-A KUBE-SERVICES -d %[1]s/32 -p tcp -m tcp --dport 80 -j KUBE-SVC-%[1]s\n", vip)
	for i, pod := range pods {
		chain, chosen := fmt.Sprintf("KUBE-SEP-%s-%d", vip, i), ""
		if left := len(pods) - i; left > 1 {
			chosen = fmt.Sprintf("-m statistic --mode random --probability %f ", 1/float64(left))
		}
		fmt.Fprintf(&b, `:%[1]s - [0:0]
-A KUBE-SVC-%[2]s %[3]s-j %[1]s
-A %[1]s -s %[4]s/32 -j KUBE-MARK-MASQ
-A %[1]s -p tcp -m tcp -j DNAT --to-destination %[5]s
`, chain, vip, chosen, pod.Addr(), pod)
	}
	return b.String()
}

// serve replaces the Service rules on all nodes.
func (f *fabric) serve(t *testing.T, rules string) {
	t.Helper()
	for _, n := range f.Agents() {
		if out, err := n.Exec(scenario.Context(t, time.Minute), "sh", "-ec", fmt.Sprintf(kubeProxy, rules)); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
}

// oneEach creates one Service for each pod.
func (f *fabric) oneEach(t *testing.T) {
	var rules strings.Builder
	for i, pod := range f.places[:f.pods] {
		vip := netip.AddrFrom4([4]byte{10, 96, 1, byte(i)})
		f.fronts = append(f.fronts, place{name: "Service of " + pod.name, addrs: []netip.Addr{vip}, node: pod.node, behind: pod.addr(false)})
		rules.WriteString(serviceRules(vip, netip.AddrPortFrom(pod.addr(false), ports[0])))
	}
	f.serve(t, rules.String())
}

// translated checks explain with routes and rules that match an address before or after NAT: the Service's or the
// backend's, and the client's or the masqueraded one.
func (f *fabric) translated(t *testing.T) {
	f.manifests.Write(t, "policies.yaml", "")
	pod, node, service := f.places[0], f.places[f.pods], f.fronts[2]
	names := strings.NewReplacer("SERVICE", service.addr(false).String(), "BACKEND", service.behind.String(),
		"CLIENT", node.addr(false).String(), "PEER", f.places[f.pods+1].addr(false).String())
	const table, untable = "nft 'table inet other { chain c { type filter hook %s drop; }; }'", "nft delete table inet other"
	for _, w := range []struct{ do, undo string }{
		{"ip route add blackhole SERVICE", "ip route del SERVICE"},
		{"ip route add throw SERVICE", "ip route del SERVICE"},
		{"ip rule add to SERVICE prohibit", "ip rule del to SERVICE prohibit"},
		{fmt.Sprintf(table, "prerouting priority -10; ip daddr BACKEND"), untable},
		{fmt.Sprintf(table, "prerouting priority -200; ip daddr BACKEND"), untable},
		{fmt.Sprintf(table, "output priority -200; ip daddr SERVICE"), untable},
		{"iptables -t raw -I OUTPUT -d BACKEND -j DROP", "iptables -t raw -D OUTPUT -d BACKEND -j DROP"},
		{"iptables -t raw -A PREROUTING -s BACKEND -d CLIENT -j DROP", "iptables -t raw -D PREROUTING -s BACKEND -d CLIENT -j DROP"},
		{"ip route add blackhole PEER", "ip route del PEER"},
	} {
		run := func(command string) {
			if _, err := node.exec(scenario.Context(t, time.Minute), "sh", "-ec", names.Replace(command)); err != nil {
				t.Fatal(err)
			}
		}
		run(w.do)
		for _, from := range []place{node, pod} {
			f.agree(t, []string{w.do}, attempt{from: from, to: service, port: 80})
		}
		run(w.undo)
	}
	f.PodsTalk(t, time.Minute)
}

// services checks a Service with two backends on two nodes, from another pod, from a backend and from a node. It then
// blocks one backend, which must make the verdict Unknown.
func (f *fabric) services(t *testing.T) {
	f.manifests.Write(t, "policies.yaml", "")
	vip := place{name: "10.96.0.1", addrs: []netip.Addr{netip.MustParseAddr("10.96.0.1")}}
	one, two := f.places[2], f.places[4]
	f.serve(t, serviceRules(vip.addrs[0], netip.AddrPortFrom(one.addr(false), ports[0]), netip.AddrPortFrom(two.addr(false), ports[1])))
	for _, from := range []place{f.places[0], one, f.places[f.pods]} {
		a := attempt{from: from, to: vip, port: 80}
		for range 2 { // both backends are reachable, so the choice does not matter
			f.agree(t, nil, a)
		}
		answer, err := f.query(scenario.Context(t, time.Minute), a)
		if err != nil || len(answer.Trips) != 2 {
			t.Fatalf("%s: %v %+v, want paths to two pods", a, err, answer)
		}
	}
	ctx := scenario.Context(t, time.Minute)
	if _, err := two.node.Exec(ctx, "nft", fmt.Sprintf("table inet other { chain c { type filter hook forward priority 0; ip daddr %s drop; }; }", two.addr(false))); err != nil {
		t.Fatal(err)
	}
	a := attempt{from: f.places[0], to: vip, port: 80}
	answer, err := f.query(ctx, a)
	if err != nil || answer.Verdict != explain.Unknown || answer.Trips[0].Verdict() != explain.Passes || answer.Trips[1].Verdict() != explain.Stops {
		t.Errorf("one of two pods is closed: %v %s", err, describe(answer))
	}
	for seen := map[bool]bool{}; len(seen) < 2; { // each backend is chosen with probability 1/2
		seen[a.arrives(ctx, false)] = true
	}
	if _, err := two.node.Exec(ctx, "nft", "delete table inet other"); err != nil {
		t.Fatal(err)
	}
}

// prints checks the output of `causewayctl explain` on one node, which covers only that node's part of the path.
func (f *fabric) prints(t *testing.T) {
	to := f.places[2].addr(false)
	out, err := f.Node("n1").Exec(scenario.Context(t, time.Minute), "causewayctl", "explain", f.places[0].name, fmt.Sprintf("%s:8080", to))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{fmt.Sprintf("> %s:8080: uncertain: node n2: not queried", to), " via 10.10.0.12 dev ", "run kubectl causeway explain to include other nodes"} {
		if !strings.Contains(out, want) {
			t.Errorf("causewayctl explain lacks %q:\n%s", want, out)
		}
	}
	t.Logf("\n%s", out)
}
