package ipam_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
)

// withPodCIDRs returns a node's snapshot with one podCIDR pool of each family.
func withPodCIDRs(node string, blockSize int, podCIDRs ...string) *model.Snapshot {
	use, opt := map[string]string{watch.AnnotationUsePodCIDR: "true"}, watch.Options{Node: node}
	var in watch.Input
	for _, o := range []metav1.Object{
		&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node}, Spec: corev1.NodeSpec{PodCIDRs: podCIDRs}},
		&v3.IPPool{ObjectMeta: metav1.ObjectMeta{Name: "four", Annotations: use}, Spec: v3.IPPoolSpec{CIDR: "10.0.0.0/16", BlockSize: blockSize, IPIPMode: v3.EncapAlways}},
		&v3.IPPool{ObjectMeta: metav1.ObjectMeta{Name: "six", Annotations: use}, Spec: v3.IPPoolSpec{CIDR: "fd00::/48"}},
	} {
		in.Objects = append(in.Objects, watch.Sourced{Object: watch.Check(o, opt)})
	}
	return watch.Build(in, opt)
}

func (b *box) wantProblem(text string) {
	b.t.Helper()
	if got := b.Problems(); (len(got) == 0) != (text == "") || !strings.Contains(fmt.Sprint(got), text) {
		b.t.Errorf("problems: %v, want %q", got, text)
	}
}

func TestPodCIDRFills(t *testing.T) {
	for _, blockSize := range []int{27, 29, 31, 32} {
		store := ipamtest.NewStore()
		open(t, "n2", store, withPodCIDRs("n2", blockSize, "10.0.2.0/27")).add(req("lender"))
		b := open(t, "n1", store, withPodCIDRs("n1", blockSize, "fd00:0:0:1::/64", "10.0.1.0/27"))
		b.SetTunnels([]model.Tunnel{model.TunnelIPIP})
		b.flush()
		for i := 2; i < 31; i++ {
			if got, want := b.add(req(fmt.Sprint(i))), []string{fmt.Sprint("10.0.1.", i), fmt.Sprintf("fd00:0:0:1::%x", i)}; !slices.Equal(got, want) {
				t.Fatalf("/%d: got %v, want %v", blockSize, got, want)
			}
		}
		if _, err := b.Assign(ctx, req("last")); !errors.Is(err, ipam.ErrExhausted) || !strings.Contains(fmt.Sprint(b.Faults().Messages()), "the podCIDR 10.0.1.0/27 is full") {
			t.Errorf("/%d: %v; warnings: %v", blockSize, err, b.Faults().Messages())
		}
		if got := b.Tunnels()[model.TunnelIPIP].String(); got != "10.0.1.1" {
			t.Errorf("/%d: the tunnel has %s", blockSize, got)
		}
		for addr, want := range map[string]error{"10.0.1.31": ipam.ErrReserved, "10.0.2.20": ipam.ErrNotInPool} {
			r := req("static")
			r.Addresses = []netip.Addr{netip.MustParseAddr(addr)}
			if _, err := b.Assign(ctx, r); !errors.Is(err, want) {
				t.Errorf("/%d, %s: %v", blockSize, addr, err)
			}
		}
		b.wantProblem("")
	}
}

func TestUnusablePodCIDR(t *testing.T) {
	for podCIDR, want := range map[string]string{"": "--allocate-node-cidrs", "10.9.0.0/24": "does not contain the podCIDR 10.9.0.0/24", "10.0.1.0/28": ".spec.blockSize 28"} {
		b := open(t, "n1", ipamtest.NewStore(), withPodCIDRs("n1", 26, podCIDR))
		if _, err := b.Assign(ctx, req("a")); !errors.Is(err, ipam.ErrNoPool) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", podCIDR, err)
		}
		b.wantProblem(want)
		b.Set(withPodCIDRs("n1", 26, "10.0.1.0/24", "fd00::/64"))
		b.add(req("a"))
		b.wantProblem("")
	}
}

// TestPodCIDRMoves registers n1 again with another podCIDR while its pod runs. n2 gets the old podCIDR.
func TestPodCIDRMoves(t *testing.T) {
	store := ipamtest.NewStore()
	n1 := open(t, "n1", store, withPodCIDRs("n1", 24, "10.0.1.0/24"))
	n1.SetTunnels([]model.Tunnel{model.TunnelIPIP})
	old := n1.add(req("old"))[0]
	n1.flush()
	n1.Set(withPodCIDRs("n1", 24, "10.0.2.0/24"))
	got := n1.add(req("new"))[0]
	n1.flush()
	if tunnel := n1.Tunnels()[model.TunnelIPIP].String(); got != "10.0.2.2" || tunnel != "10.0.2.1" || handle(t, store, old) != "net.old" {
		t.Errorf("new pod %s, tunnel %s, old pod's handle %q", got, tunnel, handle(t, store, old))
	}

	n2 := open(t, "n2", store, withPodCIDRs("n2", 24, "10.0.1.0/24", "fd00::/64"))
	n2.flush()
	n2.wantProblem("blocks of another node")
	if _, err := n2.Assign(ctx, req("a")); !errors.Is(err, ipam.ErrExhausted) {
		t.Errorf("in the block of n1: %v", err)
	}
	if _, err := n1.Release(ctx, "old", ""); err != nil {
		t.Fatal(err)
	}
	n1.flush()
	n2.add(req("a"))
	n2.flush()
	n2.wantProblem("")

	// I4: the node keeps a stash although it has no further block to claim.
	n2.client.Kill()
	n2.add(req("during an outage"))
}

// A pool that is created again from its old file lacks the annotation.
func TestRequestForPodCIDR(t *testing.T) {
	snap := withPodCIDRs("n1", 26, "10.0.1.0/24")
	snap.Pools[0].UsePodCIDR, snap.Pools[0].PodCIDR = false, netip.Prefix{}
	b, r := open(t, "n1", ipamtest.NewStore(), snap), req("a")
	r.PodCIDR = true
	if _, err := b.Assign(ctx, r); !errors.Is(err, ipam.ErrNoPool) || !strings.Contains(err.Error(), "pool four: the network configuration has usePodCidr") {
		t.Errorf("without the annotation: %v", err)
	}
	b.Set(withPodCIDRs("n1", 26, "10.0.1.0/24"))
	if got := b.add(r)[0]; got != "10.0.1.2" {
		t.Errorf("with the annotation: %s", got)
	}
}

// TestPodCIDRInLargePool annotates a pool with so many blocks that their names are read only hourly.
func TestPodCIDRInLargePool(t *testing.T) {
	store, plain := ipamtest.NewStore(), func(node string) *model.Snapshot {
		snap := withPodCIDRs(node, 32)
		snap.Pools, snap.IPAM.MaxBlocksPerHost = snap.Pools[:1], 1000
		snap.Pools[0].UsePodCIDR = false
		return snap
	}
	other, b := open(t, "n2", store, plain("n2")), open(t, "n1", store, plain("n1"))
	claim := func(first, n int) {
		for i := first; i < first+n; i++ {
			r := req(fmt.Sprint(i))
			r.Addresses = []netip.Addr{netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})}
			other.add(r)
		}
	}
	claim(10<<8, 520)
	b.add(req("a"))
	b.flush()
	claim(1<<8+9, 1)
	b.Set(withPodCIDRs("n1", 32, "10.0.1.0/24", "fd00::/64"))
	b.flush()
	b.wantProblem("blocks of another node, such as 10.0.1.9/32")
}
