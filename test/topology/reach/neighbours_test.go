package reach

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// The scripts run on the first node. $POD and $LOCAL are its pods, $REMOTE is another node's, and $NODE its own address.
// $ip and $ipt are ip and iptables for the IP family.
const (
	prepareNeighbours = `ip link add vpn0 up type veth peer name vpn1; ip link set vpn1 up
for ipt in iptables ip6tables; do for table in raw mangle; do for hook in PREROUTING OUTPUT; do
	$ipt -t $table -N X-$hook; $ipt -t $table -A $hook -j X-$hook
done; done; done`
	removeNeighbours = `while $ip rule del protocol 7; do :; done; $ip route flush table 52
for table in raw mangle; do $ipt -t $table -F X-PREROUTING; $ipt -t $table -F X-OUTPUT; done
nft delete table inet other; ip link del nodelocaldns; true`
	helpers = `rule() { $ip rule add protocol 7 "$@"; }; vpn() { $ip route add default dev vpn0 table 52; }
`

	tailscale = `rule pref 5210 fwmark 0x80000/0xff0000 lookup main; rule pref 5250 fwmark 0x80000/0xff0000 unreachable; rule pref 5270 lookup 52
$ipt -t mangle -A X-PREROUTING -m conntrack --ctstate ESTABLISHED,RELATED -j CONNMARK --restore-mark --nfmask 0xff0000 --ctmask 0xff0000
`
	wgQuick = `vpn; rule pref 501 not fwmark 51820 lookup 52; rule pref 500 lookup main suppress_prefixlength 0
nft 'table inet other { chain pre { type filter hook prerouting priority -150; meta l4proto udp meta mark set ct mark; }
	chain post { type filter hook postrouting priority -150; meta l4proto udp mark 51820 ct mark set mark; }; }'`
	// nodeLocalDNS has the device and the raw rules of node-cache. 10.96.1.2 is also a Service.
	nodeLocalDNS = `ip link add nodelocaldns type bridge
for a in 169.254.20.10 10.96.1.2; do ip address add $a/32 dev nodelocaldns; for p in tcp udp; do
	iptables -t raw -A X-PREROUTING -p $p -d $a --dport 80 -j NOTRACK
	iptables -t raw -A X-OUTPUT -p $p -s $a --sport 80 -j NOTRACK
	iptables -t raw -A X-OUTPUT -p $p -d $a --dport 80 -j NOTRACK
done; done`
)

// isolating returns a policy that isolates the pods of the namespace shop in both directions, with these egress rules.
func isolating(egress string) string {
	return "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: lock, namespace: shop}, " +
		"spec: {podSelector: {}, policyTypes: [Ingress, Egress], egress: [" + egress + "]}}\n"
}

// neighbour is the configuration of another program, and the connections to try with it. A connection is
// "FROM PROTOCOL TO PORT VERDICT", followed by the texts that explain must print, each after a bar.
type neighbour struct {
	name, script, policy string
	v6                   bool
	connections          []string
}

var neighbours = []neighbour{
	{name: "Tailscale", script: tailscale, connections: []string{"POD tcp LOCAL 8080 passes", "POD udp REMOTE 80 passes", "NODE tcp POD 8080 passes"}},
	{name: "an exit node", script: tailscale + "vpn", v6: true, connections: []string{
		"POD tcp LOCAL 8080 stops|ip rule 5270 (from all lookup 52)|instead of the interface of Pod good/good-n1|add throw",
	}},
	{name: "wg-quick", script: wgQuick, connections: []string{
		"POD udp REMOTE 80 passes|selected by the foreign ip rule 500 (from all lookup main suppress_prefixlength 0)",
	}},
	{name: "source routing", script: "$ip route add 10.10.0.0/24 dev eth1 table 52; vpn; rule pref 500 from $NODE lookup 52", connections: []string{
		"NODE tcp PEER 8080 passes", "POD tcp NODE 8080 stops|ip rule 500 (from 10.10.0.11 lookup 52)|add throw 10.244.0.0/16 table 52",
	}},
	{name: "selectors", script: `rule pref 500 from $REMOTE ipproto tcp dport 8080 goto 510; rule pref 501 oif vpn0 prohibit; rule pref 502 tos 0x10 prohibit
rule pref 503 uidrange 1000-2000 to $POD prohibit; rule pref 504 to $POD ipproto tcp dport 8000-9999 prohibit; rule pref 510 nop`, connections: []string{
		"REMOTE tcp POD 8080 passes", "POD tcp NODE 8080 passes", "REMOTE tcp POD 9090 stops|ip rule 504|dport 8000-9999 prohibit) rejects",
	}},
	{name: "marks", script: `rule pref 500 fwmark 3/3 blackhole
$ipt -t mangle -A X-PREROUTING -p tcp --dport 9090 -j MARK --or-mark 1
nft "table inet other { chain pre { type filter hook prerouting priority -140; ip6 saddr $POD meta mark set mark or 2; }; }"`, v6: true, connections: []string{
		"LOCAL tcp REMOTE 9090 passes", "POD tcp REMOTE 9090 stops|ip rule 500 (from all fwmark 0x3/0x3 blackhole)|table inet other, chain pre sets the mark 0x3",
	}},
	{name: "the mark of a connection", script: `rule pref 500 fwmark 1/1 prohibit
$ipt -t mangle -A X-PREROUTING -p tcp --dport 9090 -j CONNMARK --or-mark 1; $ipt -t mangle -A X-OUTPUT -j CONNMARK --restore-mark`, connections: []string{
		"POD tcp NODE 8080 passes", "POD tcp NODE 9090 stops|ip rule 500",
	}},
	{name: "NodeLocal DNS", script: nodeLocalDNS, policy: isolating("{to: [{ipBlock: {cidr: 169.254.20.10/32}}]}, {to: [{namespaceSelector: {}}]}"), connections: []string{
		"POD udp 169.254.20.10 80 passes", "POD tcp 169.254.20.10 80 passes", "LOCAL tcp 10.96.1.2 80 passes|is not translated|node n1", "NODE tcp 10.96.1.2 80 passes|node n1",
		"POD tcp 10.96.1.2 80 stops|isolated by KubernetesNetworkPolicy shop/lock|allow 10.96.1.2:80 by address",
	}},
	{name: "untracked pods", policy: isolating("{}"), script: `nft 'table inet other { chain pre { type filter hook prerouting priority -300; udp dport 80 notrack; udp sport 80 notrack; }; }'
$ipt -t raw -A X-PREROUTING -p tcp -m multiport --dports 80,8080 -j CT --notrack; $ipt -t raw -A X-PREROUTING -p tcp --sport 9090 -j NOTRACK`, connections: []string{
		"LOCAL udp FAR 80 passes", "POD udp LOCAL 80 stops|the reply is evaluated as a new connection", "POD tcp 10.96.1.1 80 stops|is not translated, because",
		"POD tcp LOCAL 8080 stops|dropped as invalid", "POD tcp LOCAL 9090 stops|dropped as invalid",
	}},
	{name: "a pod's own address", policy: isolating(""), connections: []string{
		"POD tcp POD 8080 passes|stays in the pod", "POD tcp POD 8099 stops|nothing listens", "POD tcp LOCAL 8080 stops",
	}},
	{name: "translation", policy: isolating("{to: [{namespaceSelector: {}}], ports: [{port: 80}]}"), connections: []string{
		"POD tcp 10.96.1.1 80 stops|after the translation of 10.96.1.1:80|NetworkPolicy shop/lock, egress rule 0, would allow it without",
		"LOCAL tcp 10.96.1.2 80 stops|On n2 workload ingress|after the translation of 10.96.1.2:80 on n1",
	}},
}

// neighbours compares explain with real connections beside other programs' routing rules, marks and NOTRACK rules.
func (f *fabric) neighbours(t *testing.T) {
	node := f.places[f.pods]
	places := map[string]place{"POD": f.places[0], "LOCAL": f.places[1], "REMOTE": f.places[2], "FAR": f.places[3], "NODE": node, "PEER": f.places[f.pods+1]}
	mustRun(t, node.node, "set -e\n"+prepareNeighbours)
	t.Cleanup(func() { f.manifests.Write(t, "policies.yaml", "") })
	for _, name := range []string{"LOCAL", "REMOTE", "FAR"} {
		places[name].answerUDP(t, ":80")
	}
	node.listen(t, 80)
	for _, n := range neighbours {
		t.Run(n.name, func(t *testing.T) {
			env := map[bool]string{false: "ip=ip ipt=iptables", true: "ip='ip -6' ipt=ip6tables"}[n.v6]
			for name, p := range places {
				env += fmt.Sprintf(" %s=%s", name, p.addr(n.v6))
			}
			f.manifests.Write(t, "policies.yaml", n.policy)
			defer mustRun(t, node.node, env+"\n"+removeNeighbours)
			mustRun(t, node.node, "set -e; "+env+"\n"+helpers+n.script)
			if n.script == nodeLocalDNS {
				node.answerUDP(t, "169.254.20.10:80")
			}
			for _, c := range n.connections {
				f.check(t, places, n.v6, c)
			}
		})
	}
	t.Run("clusterCIDR", f.clusterCIDR)
}

var throwRoute = regexp.MustCompile(`ip route add throw \S+ table \d+`)

// check tries one connection of a neighbour. If the remedy is a throw route, it also checks problems and the remedy.
func (f *fabric) check(t *testing.T, places map[string]place, v6 bool, connection string) {
	t.Helper()
	texts := strings.Split(connection, "|")
	var (
		from, network, name string
		port                uint16
		want                explain.Verdict
	)
	if _, err := fmt.Sscan(texts[0], &from, &network, &name, &port, &want); err != nil {
		t.Fatal(err)
	}
	to, err := netip.ParseAddr(name)
	if err != nil {
		to = places[name].addr(v6)
	}
	c := explain.Connection{From: places[from].addr(v6).String(), To: to.String(), Port: port, Protocol: map[string]uint8{"tcp": model.ProtocolTCP, "udp": model.ProtocolUDP}[network]}
	ctx, text := scenario.Context(t, time.Minute), ""
	scenario.Eventually(t, time.Minute, connection, func() error {
		answers, err := explain.TraceConnection(ctx, f, c)
		if err != nil {
			return err
		}
		text = fmt.Sprint(answers[0].Text())
		if answers[0].Verdict != want || slices.ContainsFunc(texts[1:], func(s string) bool { return !strings.Contains(text, s) }) {
			return fmt.Errorf("explain says %s", text)
		}
		if err := places[from].exchange(ctx, network, netip.AddrPortFrom(to, port), want == explain.Passes); (err == nil) != (want == explain.Passes) {
			return fmt.Errorf("the real connection has the result %v", err) //nolint:errorlint // err may be nil
		}
		return nil
	})
	if remedy := throwRoute.FindString(text); remedy != "" {
		f.wantWarning(t, "from reaching this node's pods")
		mustRun(t, places["NODE"].node, remedy)
		f.check(t, places, v6, strings.Replace(texts[0], "stops", "passes", 1))
	}
}

// wantWarning waits for a warning of the first node.
func (f *fabric) wantWarning(t *testing.T, want string) {
	t.Helper()
	scenario.Eventually(t, time.Minute, "the warning "+want, func() error {
		st, err := status.Fetch(t.Context(), socket(f.places[0].node))
		if err == nil && !strings.Contains(strings.Join(st.Warnings, "\n"), want) {
			return fmt.Errorf("the warnings are %q", st.Warnings)
		}
		return err
	})
}

// clusterCIDR checks that problems and explain name a pool outside of kube-proxy's range.
func (f *fabric) clusterCIDR(t *testing.T) {
	f.manifests.Write(t, "policies.yaml", "{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: later}, spec: {cidr: 10.99.0.0/20, assignmentMode: Manual}}\n")
	f.wantWarning(t, "IPPool later (10.99.0.0/20) is not within kube-proxy's clusterCIDR 10.244.0.0/16")
	const rule = " KUBE-SERVICES ! -s 10.99.0.0/20 -d 10.96.1.2 -j KUBE-MARK-MASQ"
	mustRun(t, f.places[0].node, "iptables -t nat -I"+rule)
	defer mustRun(t, f.places[0].node, "iptables -t nat -D"+rule)
	f.check(t, map[string]place{"POD": f.places[0]}, false, "POD tcp 10.96.1.2 80 passes|(10.244.0.0/16) is outside its clusterCIDR 10.99.0.0/20. Remedy")
}

// answerUDP returns each datagram to its sender until the test ends.
func (p place) answerUDP(t *testing.T, address string) {
	var c net.PacketConn
	if err := p.do(func() (err error) { c, err = net.ListenPacket("udp", address); return err }); err != nil {
		t.Fatalf("%s: %v", p.name, err)
	}
	t.Cleanup(func() { c.Close() })
	go func() {
		for b := make([]byte, 1); ; {
			_, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = c.WriteTo(b, from) // the client reports a missing reply
		}
	}()
}

// exchange connects to a server and reads its reply. If that is expected to work, the timeout allows for a busy machine.
func (p place) exchange(ctx context.Context, network string, to netip.AddrPort, expected bool) error {
	deadline := time.Now().Add(map[bool]time.Duration{false: 150 * time.Millisecond, true: 5 * time.Second}[expected])
	return p.do(func() error {
		d := net.Dialer{Deadline: deadline}
		if network == "tcp" {
			d.LocalAddr = &net.TCPAddr{IP: p.addr(to.Addr().Is6()).AsSlice()}
		}
		c, err := d.DialContext(ctx, network, to.String())
		if err != nil {
			return err
		}
		defer c.Close()
		if err = c.SetDeadline(deadline); err == nil && network == "udp" {
			_, err = c.Write([]byte{0})
		}
		if err == nil {
			_, err = c.Read(make([]byte, 1))
		}
		return err
	})
}
