package offload_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/offload/flowtable"
	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

var enabled = model.Felix{FlowOffload: true, FlowOffloadLinks: "^eth"}

// startOffload runs an Offload on a node with three pods. It returns nil in the parent of the test's own process.
func startOffload(t *testing.T, change ...func(*flowtable.Config)) (o *flowtable.Offload, pods openPods, remote *host) {
	if !kerneltest.HasFlowtable() {
		t.Skip("this kernel has no flowtable; run make test-vm")
	}
	if !sandbox.ReexecTest(t) {
		return nil, nil, nil
	}
	pods, remote = newOpenNode(t)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	cfg := flowtable.Config{Env: features.Env{Log: log, Resync: 2 * time.Second}, Policy: pods, Forbidden: 1 << 20}
	for _, f := range change {
		f(&cfg)
	}
	o = flowtable.New(cfg)
	o.Set(&model.Snapshot{Felix: enabled})
	runTask(t, o.Run)
	return o, pods, remote
}

// runTask runs a task until the test ends.
func runTask(t *testing.T, run func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
}

// TestPaths checks that connections are offloaded with NAT and through tunnels, and that they follow route changes.
func TestPaths(t *testing.T) {
	o, pods, remote := startOffload(t)
	if o == nil {
		return
	}
	routed := slices.Concat(dial(t, pods[0], remote), dial(t, remote, pods[0]))
	all := slices.Concat(routed, dial(t, pods[0], pods[1]),
		dial(t, pods[0], pods[1], addresses("10.96.0.1", "fd96::1")...), dial(t, pods[0], remote, addresses("10.96.0.2", "fd96::2")...))
	await(t, fastPath, all...)
	if st := o.ReadStatus(t.Context()); st.Pods != 3 || !slices.Equal(st.Interfaces, []string{"eth1", "eth2"}) || st.Connections == nil || *st.Connections != len(all) {
		t.Errorf("status %+v, want 3 pods, 2 uplinks and %d connections", st, len(all))
	}
	for _, c := range all { // fragments, and segments larger than the MTU
		must(t, c.echo(20000, sandbox.Slow(wait.Timeout)))
	}

	// The remote host accepts the pods' packets only on the link that the routes select.
	only := func(link string) { acceptOnly(t, remote, link) }
	const toRemote, toPods = "route replace 10.9.0.0/24 %s\nroute replace fd09::/64 %s", "route replace 10.0.0.0/24 %s\nroute replace fd00::/64 %s"
	t.Log("a multipath route loses a next hop, and the replies still use that link")
	ip(t, self, toRemote, "nexthop via 10.1.1.2 nexthop via 10.1.2.2", "nexthop via fd01:1::2 nexthop via fd01:2::2")
	for _, c := range routed {
		must(t, c.echo(8, sandbox.Slow(wait.Timeout)))
	}
	ip(t, self, "route replace 10.9.0.0/24 via 10.1.2.2\nroute delete fd09::/64 via fd01:1::2")
	only("eth2")
	await(t, halfFastPath, routed...)

	t.Log("idle connections keep their conntrack entries after such an offload")
	o.Flush()
	wait.Eventually(t, func() string {
		_, err := conntrack.NewTable().RestoreTimeouts(t.Context())
		must(t, err)
		entries := sandbox.Run(t, "conntrack", "-L", "-p", "tcp", "--dport", fmt.Sprint(routed[0].port))
		if seconds, _ := strconv.Atoi(strings.Fields(entries)[2]); seconds < 3600 {
			return entries
		}
		return ""
	})

	t.Log("more specific routes appear")
	ip(t, remote.ns, toPods, "via 10.1.2.1", "via fd01:2::1")
	await(t, fastPath, routed...)
	ip(t, remote.ns, toPods, "via 10.1.1.1", "via fd01:1::1")
	ip(t, self, "route add 10.9.0.1 via 10.1.1.2\nroute add fd09::1 via fd01:1::2")
	only("eth1")
	await(t, fastPath, routed...)
	ip(t, self, "route delete 10.9.0.1\nroute delete fd09::1")

	t.Log("VXLAN")
	const vxlan = "link add vxlan.calico up type vxlan id 4096 dstport 4789 remote 10.1.1.%d\naddress add 10.2.0.%d/24 dev vxlan.calico\naddress add fd02::%[2]d/64 dev vxlan.calico"
	ip(t, self, vxlan, 2, 1)
	ip(t, remote.ns, vxlan, 1, 2)
	ip(t, self, toRemote, "via 10.2.0.2", "via fd02::2")
	ip(t, remote.ns, toPods, "via 10.2.0.1", "via fd02::1")
	only("vxlan.calico")
	await(t, fastPath, routed...)

	t.Log("IPIP")
	sandbox.Run(t, "modprobe", "ipip")
	ip(t, self, "link set tunl0 up\nroute replace 10.9.0.0/24 via 10.1.1.2 dev tunl0 onlink")
	ip(t, remote.ns, "link set tunl0 up\nroute replace 10.0.0.0/24 via 10.1.1.1 dev tunl0 onlink")
	only("tunl0")
	wait.Until(t, "the status has tunl0", func() bool {
		st := o.Status()
		return slices.Contains(st.Interfaces, "tunl0") || st.Excluded["tunl0"] != ""
	})
	path := uint64(fastPath)
	if err := o.Err(); o.Status().Excluded["tunl0"] != "" {
		if path = normalPath; !strings.Contains(fmt.Sprint(err), "no effect on IPIP") || !strings.Contains(sandbox.Run(t, "cat", "/proc/kallsyms"), "ipip_fill_forward_path") {
			t.Errorf("tunl0 is excluded, with the error %v", err)
		}
	}
	await(t, path, routed[0], routed[1], routed[4], routed[5])
}

// TestNeighbourLoss removes the next hops of offloaded connections, as the kernel's garbage collection does. The other
// ends have static entries, so that their requests do not restore the node's.
func TestNeighbourLoss(t *testing.T) {
	o, pods, remote := startOffload(t)
	if o == nil {
		return
	}
	conns := slices.Concat(dial(t, pods[0], remote), dial(t, pods[0], pods[1]))
	await(t, fastPath, conns...)
	for _, h := range []*host{pods[0], pods[1], remote} {
		sandbox.In(t, h.ns, "sh", "-ec", "ip neighbour | grep -o '.* lladdr [0-9a-f:]*' | while read -r entry; do ip neighbour replace $entry nud permanent; done")
	}
	for range 2 {
		sandbox.Run(t, "ip", "neighbour", "flush", "all")
		awaitOpen(t, conns...)
		await(t, fastPath, conns...)
	}
	if st := o.Status(); st.Flushes != 0 || o.Err() != nil {
		t.Errorf("status %+v, error %v", st, o.Err())
	}
}

// TestMembers checks which links join and leave the flowtable, and the repair of the table.
func TestMembers(t *testing.T) {
	o, pods, _ := startOffload(t)
	if o == nil {
		return
	}
	conns := slices.Concat(dial(t, pods[0], pods[1]), dial(t, pods[1], pods[0]))
	await(t, fastPath, slices.Concat(conns, dial(t, pods[0], pods[2]))...)

	t.Log("a deleted pod costs no flush")
	ip(t, self, "link delete %s", pods[2].link)
	wait.Until(t, "the pod has left the table", func() bool { return o.Status().Pods == 2 })
	if st := o.Status(); st.Flushes != 0 {
		t.Errorf("status %+v", st)
	}
	o.Set(&model.Snapshot{Felix: model.Felix{FlowOffload: true}})

	t.Log("the CNI plugin bandwidth limits a pod")
	for _, qdisc := range []string{"root tbf rate 1gbit burst 1mb latency 25ms", "ingress"} {
		await(t, fastPath, conns...)
		feed(t, self, "qdisc add dev cali2 "+qdisc, "tc", "-batch", "-")
		wait.Until(t, "the pod is excluded", func() bool { return o.Status().Excluded["cali2"] != "" })
		await(t, normalPath, conns...)
		feed(t, self, "qdisc delete dev cali2 "+strings.Fields(qdisc)[0], "tc", "-batch", "-")
	}

	t.Log("another program changes the table")
	await(t, fastPath, conns...)
	list := func() []string {
		return slices.Sorted(slices.Values(strings.FieldsFunc(sandbox.Run(t, "nft", "-s", "list", "ruleset"), func(r rune) bool { return strings.ContainsRune(" ,\t\n", r) })))
	}
	want := list()
	for _, change := range []string{
		"delete table inet %s", "flush chain inet %s add-flow", "flush set inet %s pods6", "add table inet %s { flags dormant; }",
		`add element inet %s pods4 { "cali1" . 10.0.0.77 }`, "add flowtable inet %s established { hook ingress priority 0; devices = { eth1 }; counter; }",
	} {
		sandbox.Run(t, "nft", fmt.Sprintf(change, owned.Flowtable.Name))
		wait.Until(t, "the repair of "+change, func() bool { return slices.Equal(list(), want) })
		await(t, fastPath, conns...)
	}

	t.Log("a burst of flushes deletes the table at most once a second")
	began, before := time.Now(), o.Status().Flushes
	for range 200 {
		o.Flush()
		must(t, conns[0].echo(8, sandbox.Slow(wait.Timeout)), conns[1].echo(8, sandbox.Slow(wait.Timeout)))
	}
	wait.Until(t, "the first flush", func() bool { return o.Status().Flushes > before })
	await(t, fastPath, conns...)
	if n, limit := o.Status().Flushes-before, uint64(time.Since(began)/time.Second)+1; n > limit {
		t.Errorf("%d flushes, want 1 to %d", n, limit)
	}

	t.Log("more links than the kernel accepts in one message")
	o.Set(&model.Snapshot{Felix: model.Felix{}})
	sysctl(t, self, "ipv6/conf/default/disable_ipv6=1")
	var many strings.Builder
	for i := range 256 {
		fmt.Fprintf(&many, "link add many%d up type dummy\n", i)
	}
	ip(t, self, "%s", &many)
	o.Set(&model.Snapshot{Felix: model.Felix{FlowOffload: true, FlowOffloadLinks: "^many"}})
	wait.Until(t, "all links are in the flowtable", func() bool { return len(o.ReadStatus(t.Context()).Interfaces) == 256 })
}

// TestReset checks that a RST arrives although conntrack has missed so much data that its sequence number seems old.
func TestReset(t *testing.T) {
	o, pods, _ := startOffload(t)
	if o == nil {
		return
	}
	wait.Until(t, "the flowtable exists", func() bool { return o.Status().Inactive == "" })
	var listener net.Listener
	var client net.Conn
	must(t, sandbox.Do(pods[1].ns, func() (err error) { listener, err = net.Listen("tcp", ":80"); return err }))
	defer listener.Close()
	must(t, sandbox.Do(pods[0].ns, func() (err error) { client, err = net.Dial("tcp", "10.0.0.2:80"); return err }))
	defer client.Close()
	server, err := listener.Accept()
	must(t, err)
	defer server.Close()
	const chunk, chunks = 1 << 20, 2100
	go func() {
		data := make([]byte, chunk)
		for range chunks {
			if _, err := client.Write(data); err != nil {
				return
			}
		}
	}()
	raw, err := server.(*net.TCPConn).SyscallConn()
	must(t, err)
	buf, left := make([]byte, chunk), int64(chunk*chunks)
	must(t, raw.Read(func(fd uintptr) bool {
		for left > 0 {
			n, _, err := unix.Recvfrom(int(fd), buf, unix.MSG_TRUNC) // discards the data without a copy
			if err != nil || n == 0 {
				return !errors.Is(err, unix.EAGAIN)
			}
			left -= int64(n)
		}
		return true
	}))
	must(t, client.(*net.TCPConn).SetLinger(0), client.Close(), server.SetDeadline(time.Now().Add(sandbox.Slow(wait.Timeout))))
	if _, err := server.Read(buf); left != 0 || !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("%d bytes are missing; the next read returned %v, want a reset", left, err)
	}
}

// TestIPVS checks that connections through IPVS keep working. The flowtable cannot apply their translation.
func TestIPVS(t *testing.T) {
	o, pods, _ := startOffload(t)
	if o == nil {
		return
	}
	direct := dial(t, pods[0], pods[1])
	sandbox.Run(t, "modprobe", "ip_vs_rr")
	sysctl(t, self, "ipv4/vs/conntrack=1")
	ip(t, self, "address add 10.97.0.1/32 dev lo")
	const service = "-A -%[1]s 10.97.0.1:%[2]d -s rr\n-a -%[1]s 10.97.0.1:%[2]d -r 10.0.0.2 -m\n"
	port := 7000 + lastPort.Load()
	feed(t, self, strings.TrimSpace(fmt.Sprintf(service, "t", port+1)+fmt.Sprintf(service, "u", port+2)), "ipvsadm", "-R")
	served := dial(t, pods[0], pods[1], addresses("10.97.0.1", "::")[0])
	await(t, halfFastPath, served...) // IPVS forwards the client's packets through the hooks input and output
	await(t, fastPath, direct...)
	await(t, halfFastPath, served...)
	if st := o.ReadStatus(t.Context()); st.Connections == nil || *st.Connections != len(direct) {
		t.Errorf("status %+v, want %d connections", st, len(direct))
	}
}
