package offload_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features/offload/flowtable"
	"github.com/causeway-net/causeway/felix/routing/route"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
	"github.com/causeway-net/causeway/test/sandbox"
)

// routeByMark marks the packets of the first pod, and routes them through eth2. The routing table has no route to pods.
func routeByMark(t *testing.T) {
	t.Helper()
	feed(t, self, `table inet marks { chain marks { type filter hook prerouting priority -150; iifname cali1 meta mark set 0x2; }; }`, "nft", "-f", "-")
	ip(t, self, "route add default via 10.1.2.2 table 100\nroute add ::/0 via fd01:2::2 table 100")
	for _, family := range []string{"-4", "-6"} {
		sandbox.Run(t, "ip", family, "rule", "add", "fwmark", "0x2", "table", "100")
	}
}

// replyThrough makes the remote host send to the pods through the link with that number.
func replyThrough(t *testing.T, remote *host, link int) {
	t.Helper()
	ip(t, remote.ns, "route replace 10.0.0.0/24 via 10.1.%[1]d.1\nroute replace fd00::/64 via fd01:%[1]d::1", link)
}

// acceptOnly makes the remote host drop the pods' packets on its other links.
func acceptOnly(t *testing.T, remote *host, link string) {
	t.Helper()
	feed(t, remote.ns, fmt.Sprintf("flush ruleset; table inet only { chain input { type filter hook input priority 0; "+
		"iifname != %[1]s ip saddr 10.0.0.0/24 drop; iifname != %[1]s ip6 saddr fd00::/64 drop; }; }", link), "nft", "-f", "-")
}

// TestRuleForMark checks that replies do not take the route that a rule selects for the pod's own packets.
func TestRuleForMark(t *testing.T) {
	o, pods, remote := startOffload(t)
	if o == nil {
		return
	}
	checkRuleForMark(t, pods, remote)
}

// TestWithoutFib is TestRuleForMark on a kernel that refuses the route lookups. It unloads a module, which only the
// virtual machine permits.
func TestWithoutFib(t *testing.T) {
	if os.Getenv("CAUSEWAY_TEST_VM") == "" {
		t.Skip("this test unloads a module; run make test-vm")
	}
	t.Run("alone", testWithoutFib) // the package's parallel tests wait for this subtest
}

func testWithoutFib(t *testing.T) {
	o, pods, remote := startOffload(t, withMultipath(t), func(*flowtable.Config) {
		const file = "/etc/modprobe.d/without-fib.conf"
		must(t, os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte("install nft_fib_inet /bin/false\n"), 0o644))
		t.Cleanup(func() { os.Remove(file) })
		wait.Succeeds(t, func() error { return exec.Command("modprobe", "-r", "nft_fib_inet").Run() })
	})
	if o == nil {
		return
	}
	awaitMultipath(t, o)
	if rules := sandbox.Run(t, "nft", "list", "ruleset"); strings.Contains(rules, " fib ") {
		t.Fatalf("the kernel has accepted these rules:\n%s", rules)
	}
	checkRuleForMark(t, pods, remote)
}

func checkRuleForMark(t *testing.T, pods openPods, remote *host) {
	routeByMark(t)
	replyThrough(t, remote, 2)
	acceptOnly(t, remote, "eth2")
	conns := dial(t, pods[0], remote)
	await(t, fastPath, slices.Concat(conns[:2], dial(t, pods[1], pods[2]))...)
	await(t, normalPath, conns[2:]...)
}

const bothUplinks = "route replace 10.9.0.0/24 nexthop via 10.1.1.2 nexthop via 10.1.2.2\nroute replace fd09::/64 nexthop via fd01:1::2 nexthop via fd01:2::2"

// withMultipath routes to the remote host through both uplinks, and connects a route table as the agent does.
func withMultipath(t *testing.T) func(*flowtable.Config) {
	return func(cfg *flowtable.Config) {
		ip(t, self, bothUplinks)
		routes, err := route.New(route.Config{Log: cfg.Log, Owners: []model.Owner{model.OwnerBGP}})
		must(t, err)
		runTask(t, routes.Run)
		wait.Until(t, "the routes were read", routes.Ready)
		cfg.Multipath = routes.MultipathLinks
		cfg.Steered = numbers.EgressMarks
	}
}

func awaitMultipath(t *testing.T, o *flowtable.Offload, want ...string) {
	t.Helper()
	wait.Until(t, fmt.Sprint("the multipath links are ", want), func() bool {
		st := o.ReadStatus(t.Context())
		return st.Inactive == "" && slices.Equal(st.Multipath, want)
	})
}

// TestMultipath checks that both directions are offloaded on the uplink that the fabric chooses, if the routes permit it.
func TestMultipath(t *testing.T) {
	o, pods, remote := startOffload(t, withMultipath(t))
	if o == nil {
		return
	}
	awaitMultipath(t, o, "eth1", "eth2")
	// Hosts save and load their whole ruleset.
	feed(t, remote.ns, regexp.MustCompile(`devices = .*`).ReplaceAllString(sandbox.Run(t, "nft", "list", "ruleset"), ""), "nft", "--check", "-f", "-")
	var conns []*conn
	for _, link := range []int{2, 1} { // the node's own hash selects only one of them
		replyThrough(t, remote, link)
		conns = slices.Concat(dial(t, pods[0], remote), dial(t, remote, pods[0]))
		await(t, fastPath, conns...)
	}

	t.Log("the route to one host does not use the uplink of its replies")
	ip(t, self, "route add 10.9.0.1 via 10.1.2.2\nroute add fd09::1 via fd01:2::2")
	acceptOnly(t, remote, "eth2")
	await(t, normalPath, conns[:2]...)
	await(t, halfFastPath, conns[2:4]...)
	replyThrough(t, remote, 2)
	await(t, fastPath, conns...)
	ip(t, self, "route delete 10.9.0.1\nroute delete fd09::1")
	sandbox.In(t, remote.ns, "nft", "flush", "ruleset")
	await(t, fastPath, conns...)

	t.Log("a reply does not offload a connection that policy forbids")
	forbidden := dial(t, pods[2], remote)[0]
	await(t, fastPath, forbidden)
	sandbox.Run(t, "conntrack", "-U", "-s", "10.0.0.3", "-m", fmt.Sprint(1<<20))
	o.Flush()
	await(t, normalPath, forbidden)
	await(t, fastPath, conns...)
	await(t, normalPath, forbidden)

	t.Log("a reply does not offload a connection whose other direction the rules of egress addresses drop")
	feed(t, self, `table inet client { chain client { type filter hook prerouting priority -90; ip daddr 10.0.0.2 meta mark set 0xfe800000; }; }`, "nft", "-f", "-")
	client := dial(t, remote, pods[1])[0]
	sandbox.Run(t, "nft", "add rule inet client client iifname cali2 drop")
	if client.echo(8, time.Second) == nil {
		t.Error("the pod's packet has bypassed the rule")
	}

	t.Log("two gateways on one link stay in use")
	ip(t, self, "route add 10.8.0.0/24 nexthop via 10.1.1.2 nexthop via 10.1.1.3")
	awaitMultipath(t, o, "eth2")
	ip(t, self, "route delete 10.8.0.0/24")
	replyThrough(t, remote, 1)
	awaitMultipath(t, o, "eth1", "eth2")
	await(t, fastPath, conns...)

	t.Log("a routing rule selects the other uplink")
	routeByMark(t)
	awaitMultipath(t, o)
	acceptOnly(t, remote, "eth2")
	await(t, halfFastPath, conns[:2]...)
	await(t, normalPath, conns[2:4]...)
}

// TestDetectedUplinks checks Config.Always, also with a VLAN and with a next hop that changes its MAC address.
func TestDetectedUplinks(t *testing.T) {
	o, pods, remote := startOffload(t, func(cfg *flowtable.Config) { cfg.Always = true })
	if o == nil {
		return
	}
	awaitInterfaces := func(want ...string) {
		t.Helper()
		wait.Until(t, fmt.Sprint("the interfaces are ", want), func() bool { return slices.Equal(o.Status().Interfaces, want) })
	}
	const vlan = "link add fabric up link eth2 type vlan id 7\naddress add 10.1.7.%[1]d/24 dev fabric\naddress add fd01:7::%[1]d/64 dev fabric"
	ip(t, self, vlan, 1)
	ip(t, remote.ns, vlan, 2)
	ip(t, self, "link add docker0 up type bridge\nlink add anycast up type dummy\nlink add vpn up type vxlan id 1 dstport 8472")
	o.Set(&model.Snapshot{Felix: model.Felix{}})
	awaitInterfaces("eth1", "eth2", "fabric")
	conns := dial(t, pods[0], remote)
	await(t, fastPath, conns...)

	ip(t, self, "route replace 10.9.0.0/24 via 10.1.7.2\nroute replace fd09::/64 via fd01:7::2")
	replyThrough(t, remote, 7)
	acceptOnly(t, remote, "fabric")
	await(t, fastPath, conns...)
	for _, c := range conns {
		must(t, c.echo(20000, sandbox.Slow(wait.Timeout)))
	}
	sysctl(t, remote.ns, "ipv4/conf/fabric/arp_notify=1", "ipv6/conf/fabric/ndisc_notify=1")
	ip(t, remote.ns, "link set fabric address 02:00:00:00:00:07")
	awaitOpen(t, conns...)
	await(t, fastPath, conns...)

	o.Set(&model.Snapshot{Felix: model.Felix{FlowOffloadLinks: "^eth1"}})
	awaitInterfaces("eth1")
	o.Set(&model.Snapshot{FelixUnknown: true})
	awaitInterfaces()
}

// TestBridgeOverVLAN checks that connections leave such an uplink with their route.
func TestBridgeOverVLAN(t *testing.T) {
	o, pods, remote := startOffload(t)
	if o == nil {
		return
	}
	const addresses = "address add 10.1.7.%[1]d/24 dev fabric\naddress add fd01:7::%[1]d/64 dev fabric"
	const routes = "route replace 10.9.0.0/24 via 10.1.%[1]d.2\nroute replace fd09::/64 via fd01:%[1]d::2"
	ip(t, self, "link add fabric up type bridge\nlink add port up link eth2 master fabric type vlan id 7\n"+addresses, 1)
	ip(t, remote.ns, "link add fabric up link eth2 type vlan id 7\n"+addresses, 2)
	ip(t, self, routes, 7)
	replyThrough(t, remote, 7)
	o.Set(&model.Snapshot{Felix: model.Felix{FlowOffload: true, FlowOffloadLinks: "^(eth2|fabric)$"}})
	wait.Until(t, "the pattern applies", func() bool {
		interfaces := o.Status().Interfaces
		return slices.Contains(interfaces, "eth2") && !slices.Contains(interfaces, "eth1")
	})
	conns := dial(t, pods[0], remote)
	for range 3 { // the offload begins after the first reply
		awaitOpen(t, conns...)
	}

	ip(t, self, routes, 1)
	replyThrough(t, remote, 1)
	acceptOnly(t, remote, "eth1")
	awaitOpen(t, conns...)
}
