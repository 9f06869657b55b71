// Package migration runs the routing of docs/guides/migration.md: Causeway beside a network with flannel's bridge, routes and
// masquerading rules.
package migration

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

const variables = "OLD=10.244.0.0/16 NEW=10.245.0.0/16\n"

// flannel configures node $N as flanneld --ip-masq does, without the routes to other nodes.
const flannel = `sysctl -qw net.ipv4.conf.all.rp_filter=2
ip link add cni0 up type bridge
ip address add 10.244.$N.1/24 dev cni0
ip link add flannel.1 address 02:00:00:00:00:0$N up type vxlan id 1 dstport 8472 local 10.10.0.1$N dev eth1 nolearning
ip address add 10.244.$N.0/32 dev flannel.1
rule() { iptables -t nat -A FLANNEL-POSTRTG "$@"; }
iptables -t nat -N FLANNEL-POSTRTG
iptables -t nat -A POSTROUTING -j FLANNEL-POSTRTG
rule -s 10.244.$N.0/24 -d $OLD -j RETURN
rule -d 10.244.$N.0/24 -j RETURN
rule -s $OLD -j MASQUERADE
rule -d $OLD -j MASQUERADE
`

// backends add the route to node $P.
var backends = map[string]string{
	"host-gw": "ip route replace 10.244.$P.0/24 via 10.10.0.1$P dev eth1\n",
	"vxlan": `bridge fdb replace 02:00:00:00:00:0$P dev flannel.1 dst 10.10.0.1$P
ip neighbour replace 10.244.$P.0 lladdr 02:00:00:00:00:0$P dev flannel.1
ip route replace 10.244.$P.0/24 via 10.244.$P.0 dev flannel.1 onlink
`,
}

// documented returns the lines of the page that begin with one of the prefixes.
func documented(t *testing.T, prefixes ...string) (out string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/guides/migration.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, prefix := range prefixes {
		_, rest, found := strings.Cut(string(page), "    "+prefix)
		if !found {
			t.Fatalf("docs/guides/migration.md has no line that begins with %q", prefix)
		}
		line, _, _ := strings.Cut(rest, "\n")
		out += prefix + line + "\n"
	}
	return out
}

// TestFlannel_Slow keeps a pod of the old network on n1, and moves n2 to Causeway.
func TestFlannel_Slow(t *testing.T) {
	f := scenario.Up(t, "one-subnet")
	ctx := scenario.Context(t, time.Minute)
	n1, n2, sw := f.Node("n1"), f.Node("n2"), f.Node("sw")
	sh := func(n *lab.Node, script string) {
		t.Helper()
		if out, err := n.Exec(ctx, "sh", "-ec", variables+script); err != nil {
			t.Fatalf("%s: %v\n%s", n.Name(), err, out)
		}
	}
	both := func(script string) {
		t.Helper()
		sh(n1, "N=1 P=2\n"+script)
		sh(n2, "N=2 P=1\n"+script)
	}
	both(flannel)
	sh(sw, "ip address add 10.10.0.98/24 dev br0")
	old, err := n1.NewSandbox(ctx, "old", lab.PodOptions{})
	if err != nil {
		t.Fatal(err)
	}
	sh(n1, "ip link add veth0 up master cni0 mtu 1450 type veth peer name eth0 mtu 1450 netns "+old.NetNS())
	if out, err := old.Exec(ctx, "sh", "-ec", "ip link set eth0 up; ip address add 10.244.1.2/24 dev eth0; ip route add default via 10.244.1.1"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	m := operator.ManifestsOf(f)
	m.Remove(t, "bgp.yaml")
	objects := documented(t, "{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: old}",
		"{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: new}", "{apiVersion: projectcalico.org/v3, kind: BGPConfiguration")
	m.Write(t, "pools.yaml", strings.NewReplacer("\n", "\n---\n", "$OLD", "10.244.0.0/16", "$NEW", "10.245.0.0/16").Replace(objects))
	// Before the agent listens, the DEL after a failed ADD fails too, and the pod's name stays in use.
	scenario.Eventually(t, 0, "n2 is ready for pods", func() error { return n2.CNIStatus(ctx) })
	var moved *lab.Pod
	scenario.Eventually(t, 0, "a pod in the new pool", func() error {
		if moved, err = n2.AddPod(ctx, "moved", lab.PodOptions{}); err != nil || netip.MustParsePrefix("10.245.0.0/16").Contains(moved.Address(false)) {
			return err
		}
		return errors.Join(fmt.Errorf("its address is %s", moved.Address(false)), n2.DeletePod(ctx, "moved"))
	})

	oldIP, movedIP := netip.MustParseAddr("10.244.1.2"), moved.Address(false)
	atOld, atMoved, outside := operator.Listen(t, old, oldIP), operator.Listen(t, moved, movedIP), operator.Listen(t, sw, netip.MustParseAddr("10.10.0.98"))
	arrives := func(what string, at *operator.Receiver, from *lab.Pod, source netip.Addr) {
		t.Helper()
		scenario.Eventually(t, 0, what, func() error { return at.From(ctx, from, source) })
	}
	both(backends["vxlan"])
	arrives("flannel masquerades without the exception", atOld, moved, netip.MustParseAddr("10.244.2.0"))

	both(documented(t, "iptables -t nat -I"))
	for _, backend := range []string{"host-gw", "vxlan"} {
		both(backends[backend])
		arrives(backend+": from the new network", atOld, moved, movedIP)
		arrives(backend+": from the old network", atMoved, old, oldIP)
		scenario.Eventually(t, 0, backend+": replies", func() error { return errors.Join(operator.Ping(ctx, old, movedIP), operator.Ping(ctx, moved, oldIP)) })
		arrives("flannel masquerades to the outside", outside, old, netip.MustParseAddr("10.10.0.11"))
		arrives("Causeway masquerades to the outside", outside, moved, netip.MustParseAddr("10.10.0.12"))
	}

	denied := operator.Listen(t, moved, movedIP)
	m.Write(t, "policy.yaml", fmt.Sprintf("{apiVersion: projectcalico.org/v3, kind: GlobalNetworkPolicy, metadata: {name: border}, spec: {ingress: "+
		"[{action: Allow, protocol: UDP, source: {nets: [%s/32]}, destination: {ports: [%d]}}]}}", oldIP, atMoved.At.Port()))
	scenario.Eventually(t, 0, "policy drops the old pod's other packets", func() error {
		if denied.From(ctx, old, oldIP) == nil {
			return errors.New("a packet arrived")
		}
		return nil
	})
	arrives("policy allows the old pod's address", atMoved, old, oldIP)
}
