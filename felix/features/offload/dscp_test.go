package offload_test

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func dscp(value string) map[string]string {
	return map[string]string{"qos.projectcalico.org/dscp": value}
}

var counted = regexp.MustCompile(`packets (\d+)`)

// arrives calls send. It returns an error unless the host receives packets from the source, all of which satisfy match.
// In match, IP stands for the family.
func arrives(t *testing.T, at *host, sources []netip.Addr, match string, send func()) error {
	script := "flush ruleset\nadd table inet seen\nadd chain inet seen in { type filter hook input priority 0 ; }\nadd rule inet seen in icmpv6 type 133-137 accept\n"
	for i, family := range []string{"ip", "ip6"} {
		script += fmt.Sprintf("add rule inet seen in %[1]s saddr %[2]s %[3]s counter accept\nadd rule inet seen in %[1]s saddr %[2]s counter\n",
			family, sources[i], strings.ReplaceAll(match, "IP", family))
	}
	feed(t, at.ns, script, "nft", "-f", "-")
	send()
	out := sandbox.In(t, at.ns, "nft", "list", "ruleset")
	for i, m := range counted.FindAllStringSubmatch(out, -1) {
		if (m[1] == "0") != (i%2 == 1) {
			return fmt.Errorf("want only packets with %s:\n%s", match, out)
		}
	}
	return nil
}

// TestDSCP runs the whole dataplane with natOutgoing. Connections are offloaded if the kernel has a flowtable.
func TestDSCP(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	remote, node := newNode(t), &host{ns: self, addrs: addresses("10.1.1.1", "fd01:1::1")}
	a := &agent{}
	a.start(t)
	snap := *a.Snapshot()
	snap.Pools = []model.Pool{{CIDR: netip.MustParsePrefix("10.0.0.0/24"), NATOutgoing: true}, {CIDR: netip.MustParsePrefix("fd00::/64"), NATOutgoing: true}}
	a.Set(&snap)
	client, other := a.addPod(t, 1), a.addPod(t, 2)
	conns := dial(t, client, remote)
	if kerneltest.HasFlowtable() {
		await(t, fastPath, conns...)
	} else {
		sandbox.SkipFeature(t, "flowtable")
	}
	awaitValue := func(value string) {
		t.Helper()
		wait.Succeeds(t, func() error {
			return arrives(t, remote, node.addrs, "IP dscp "+value, func() { awaitOpen(t, conns...) })
		})
	}
	// The sender sets DSCP 8 and ECN 1.
	ping := func(from, to *host, sources []netip.Addr, value string) error {
		return arrives(t, to, sources, "IP ecn 1 IP dscp "+value, func() {
			for _, addr := range to.addrs {
				feed(t, from.ns, "", "ping", "-c1", "-W60", "-Q0x21", addr.String())
			}
		})
	}
	noTable := func() bool {
		exists, err := owned.DSCP.Exists()
		must(t, err)
		return !exists
	}

	t.Log("established connections follow the annotation")
	for _, value := range []string{"ef", "63", "0"} {
		a.setPod(client, dscp(value))
		awaitValue(value)
	}
	for _, c := range conns {
		c.Close()
	}
	wait.Succeeds(t, func() error { return ping(client, remote, node.addrs, "0") })
	must(t, ping(client, other, client.addrs, "8"))
	must(t, ping(other, remote, node.addrs, "8"))

	t.Log("an invalid value is ignored")
	a.setPod(client, dscp("64"))
	wait.Until(t, "the table is removed", noTable)
	must(t, ping(client, remote, node.addrs, "8"))

	t.Log("a HostEndpoint's value applies to the node's packets, and not to masqueraded ones")
	hep := &v3.HostEndpoint{ObjectMeta: metav1.ObjectMeta{Name: "a", Annotations: dscp("CS6")}, Spec: v3.HostEndpointSpec{
		Node: "a", InterfaceName: "eth1", ExpectedIPs: []string{"10.1.1.1", "fd01:1::1"}, Profiles: []string{"projectcalico-default-allow"},
	}}
	a.policies.Set(watch.Check(hep, options))
	wait.Succeeds(t, func() error { return ping(node, remote, node.addrs, "48") })
	must(t, ping(client, remote, node.addrs, "8"))
	hep.Spec.Node = "b"
	a.policies.Set(watch.Check(hep, options))
	wait.Until(t, "the table is removed", noTable)

	t.Log("ADD waits for the table, which outlives the agent")
	late := newPod(t, 3)
	a.setPod(late, dscp("AF11"))
	a.policies.Flush()
	must(t, a.Attach(t.Context(), late.endpoint()))
	a.stop()
	must(t, ping(late, remote, node.addrs, "10"))
}
