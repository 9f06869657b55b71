package supervisor

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
	"github.com/causeway-net/causeway/test/sandbox"
)

// The IPv4 podCIDR has five addresses for pods.
var podCIDRs = []netip.Prefix{netip.MustParsePrefix("10.1.0.0/29"), netip.MustParsePrefix("fd00:1::/64")}

// hostLocalNode is a node whose Calico uses the real host-local.
type hostLocalNode struct {
	t     *testing.T
	h     *host
	r     record
	store *ipamtest.Store
	pods  []pod
}

func newHostLocalNode(t *testing.T) *hostLocalNode {
	h, r := testHost(t, "")
	h.hostLocalDir, r.State.Calico.Env, r.State.Calico.CNI.Network = t.TempDir(), map[string]string{"USE_POD_CIDR": "true"}, "net"
	uses := []model.Use{model.UseWorkload, model.UseTunnel}
	h.snap.Store(&model.Snapshot{
		Revision: 1, Nodes: []model.Node{{Name: "n1", PodCIDRs: podCIDRs}}, IPAM: model.IPAMConfig{AutoAllocateBlocks: true},
		Pools: []model.Pool{
			{Name: "four", CIDR: netip.MustParsePrefix("10.1.0.0/16"), BlockSize: 30, AllowedUses: uses, UsePodCIDR: true, PodCIDR: podCIDRs[0], IPIPMode: model.EncapAlways},
			{Name: "six", CIDR: netip.MustParsePrefix("fd00:1::/48"), BlockSize: 122, AllowedUses: uses, UsePodCIDR: true, PodCIDR: podCIDRs[1]},
		},
	})
	n := &hostLocalNode{t: t, h: h, r: r, store: ipamtest.NewStore()}
	clearLinks := func() { // the kernel removes the links of a deleted namespace later
		links, err := podLinks()
		must(t, err)
		for _, l := range links {
			_ = exec.Command("ip", "link", "del", l.name).Run()
		}
	}
	clearLinks()
	t.Cleanup(clearLinks)
	return n
}

func (n *hostLocalNode) plugin(command, name string) ([]byte, error) {
	cmd := exec.Command(filepath.Join(sandbox.Bin(), "host-local"))
	cmd.Env = []string{"CNI_COMMAND=" + command, "CNI_CONTAINERID=c-" + name, "CNI_IFNAME=eth0", "CNI_NETNS=/run/netns/none", "CNI_PATH=/"}
	cmd.Stdin = strings.NewReader(fmt.Sprintf(`{"cniVersion":"1.0.0","name":"net","ipam":{"dataDir":%q,"ranges":[[{"subnet":%q}],[{"subnet":%q}]]}}`, n.h.hostLocalDir, podCIDRs[0], podCIDRs[1]))
	return cmd.Output()
}

// wire fails if another pod has one of the addresses.
func (n *hostLocalNode) wire(name string, addresses ...netip.Addr) {
	calicoPod(n.t, name, addresses[0].String(), addresses[1].String())
	n.pods = append(n.pods, pod{Namespace: "ns", Name: name, Addresses: addresses})
}

func (n *hostLocalNode) unwire(name string) {
	sandbox.Run(n.t, "ip", "link", "del", veth.PodHostName("ns", name))
	n.pods = slices.DeleteFunc(n.pods, func(p pod) bool { return p.Name == name })
}

func (n *hostLocalNode) add(names ...string) {
	for _, name := range names {
		var result struct {
			IPs []struct{ Address netip.Prefix }
		}
		out, err := n.plugin("ADD", name)
		if err != nil || json.Unmarshal(out, &result) != nil {
			n.t.Fatalf("ADD %s: %v: %s", name, err, out)
		}
		n.wire(name, result.IPs[0].Address.Addr(), result.IPs[1].Address.Addr())
	}
}

func (n *hostLocalNode) perform(steps ...step) {
	for _, s := range steps {
		must(n.t, n.h.perform(n.t.Context(), s, n.r, view{podsKnown: true, pods: n.pods}))
	}
}

// agent calls f with the agent's allocator, and then compares the blocks with the pods.
func (n *hostLocalNode) agent(f func(*ipam.Allocator)) {
	a, err := ipam.New(ipam.Config{Node: "n1", Log: n.h.Log, Store: n.store, JournalDir: n.h.StateDir, BackupDir: n.h.RunDir.Path(backupDir)})
	must(n.t, err)
	defer a.Close()
	a.Set(n.h.snap.Load())
	f(a)
	must(n.t, a.HandBack(n.t.Context()))
	want := map[string]int{"blocks": 3, "ipip-tunnel-addr-n1": 1}
	for _, p := range n.pods {
		want["net.c-"+p.Name] = 2
	}
	if got := handles(n.t, n.store); got != fmt.Sprint(want) || len(a.Problems()) > 0 {
		n.t.Errorf("the blocks have %s, want %v; problems: %v", got, want, a.Problems())
	}
}

// checkFiles compares host-local's files with the pods.
func (n *hostLocalNode) checkFiles() {
	n.t.Helper()
	want := map[netip.Addr]model.AttachmentKey{}
	for _, p := range n.pods {
		for _, addr := range p.Addresses {
			want[addr] = model.AttachmentKey{ContainerID: "c-" + p.Name, IfName: "eth0"}
		}
	}
	if got, err := n.h.hostLocal(n.r.State.Calico).Read(); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		n.t.Errorf("host-local has %v, %v; want %v", got, err, want)
	}
}

func TestHostLocal(t *testing.T) {
	n := newHostLocalNode(t)
	n.add("leaked", "stays", "deleted")
	n.unwire("leaked")
	n.perform(divertCNI, adoptPods, adoptPods)
	if out, err := n.plugin("ADD", "early"); err == nil {
		t.Fatalf("host-local assigns addresses on a taken node: %s", out)
	}
	n.agent(func(a *ipam.Allocator) {
		n.unwire("deleted")
		_, err := a.Release(t.Context(), "c-deleted", "eth0")
		must(t, err)
		for _, name := range []string{"a", "b"} {
			ep, err := a.Assign(t.Context(), model.AddressRequest{Key: model.AttachmentKey{ContainerID: "c-" + name, IfName: "eth0"}, Network: "net", Namespace: "ns", Pod: name})
			must(t, err)
			n.wire(name, ep.Addresses...)
			ep.HostInterface = veth.PodHostName("ns", name)
			must(t, a.Wired(t.Context(), ep))
		}
	})
	n.perform(adoptPods) // after a revert that was abandoned before restore-cni
	n.agent(func(*ipam.Allocator) {})

	n.perform(restoreCNI)
	n.checkFiles()
	n.unwire("a")
	_, err := n.plugin("DEL", "a")
	must(t, err)
	n.add("c", "d", "e") // fills the podCIDR, so one of them gets the address of a
	n.perform(restoreCNI)
	n.checkFiles()

	n.perform(divertCNI, adoptPods) // the journal and the blocks still have a
	n.agent(func(*ipam.Allocator) {})
	n.perform(finish)
	n.pods = nil
	n.checkFiles()
}

func TestHostLocalLostFiles(t *testing.T) {
	n := newHostLocalNode(t)
	n.add("a")
	n.perform(divertCNI, adoptPods)
	for _, path := range []string{n.h.hostLocalDir, filepath.Join(n.h.StateDir, "journal"), n.h.RunDir.Path(backupDir)} {
		must(t, os.RemoveAll(path))
	}
	n.perform(returnRoutes, restoreCNI)
	n.checkFiles()

	must(t, os.RemoveAll(n.h.hostLocalDir))
	result, _ := n.h.compare(t.Context(), n.r, view{podsKnown: true, pods: n.pods}, true)
	if seen := fmt.Sprint(n.h.auditor.seen); result.pending == "" || !strings.Contains(seen, "has no allocation in host-local's files") {
		t.Errorf("standby reports %+v, %s", result, seen)
	}
}
