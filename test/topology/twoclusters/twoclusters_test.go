// Package twoclusters runs two clusters below the same ToRs. The scenarios run in order, and each restores the fabric.
package twoclusters

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

func TestTwoClusters_Slow(t *testing.T) {
	f := &fabric{scenario.UpWithLongHoldTime(t, "two-clusters")}
	f.AddPods(t, 1)
	f.WaitEstablished(t, time.Minute)
	for _, s := range []struct {
		name string
		run  func(*testing.T, *fabric)
	}{
		{"01 each reaches pods and Services of the other by routes alone", routes},
		{"02 an unused Service address does not loop", unused},
		{"03 policies name the ranges of the other", policies},
		{"04 natOutgoing skips destinations in pools", sources},
		{"05 both have a VXLAN with the same number", tunnels},
	} {
		if !t.Run(s.name, func(t *testing.T) { s.run(t, f) }) {
			t.FailNow() // later scenarios depend on this one
		}
	}
}

type fabric struct{ *scenario.Fabric }

var families = []bool{false, true}

// manifests returns the manifest directory of a cluster.
func (f *fabric) manifests(cluster string) operator.Manifests {
	return operator.Manifests(f.Shared("manifests-" + cluster))
}

func (f *fabric) pod(node string) *lab.Pod { return f.Node(node).Pods()[0] }

// service returns the address of a cluster's Service "web". All nodes of the cluster have that address.
func service(cluster string, v6 bool) netip.Addr {
	switch {
	case v6:
		return netip.MustParseAddr("2001:db8:" + cluster + "::7")
	case cluster == "a":
		return netip.MustParseAddr("198.51.100.7")
	}
	return netip.MustParseAddr("203.0.113.7")
}

// node returns the address of the cluster's node in rack 1.
func node(cluster string, v6 bool) netip.Addr {
	last := map[string]string{"a": "11", "b": "12"}[cluster]
	if v6 {
		return netip.MustParseAddr("fd00:70:1::" + last)
	}
	return netip.MustParseAddr("10.70.1." + last)
}

var other = map[string]string{"a": "b", "b": "a"}

func routes(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, time.Minute)
	f.PodsTalk(t, time.Minute)
	for own, far := range other {
		n := f.Node(own + "1")
		st := operator.Status(t, n)
		if err := operator.NoProblems(st); err != nil {
			t.Error(err)
		}
		for _, v6 := range families {
			scenario.Eventually(t, time.Minute, "routes of "+n.Name(), func() error {
				rs, err := operator.RoutesOf(ctx, n, v6)
				if err != nil {
					return err
				}
				// The other cluster's node is on the same subnet, so the ToR keeps it as the next hop.
				if err := rs.Via(operator.BlocksOf(operator.Status(t, f.Node(far+"1")), v6)[0], node(far, v6)); err != nil {
					return err
				}
				a := service(far, v6)
				return rs.Via(netip.PrefixFrom(a, a.BitLen()), node(far, v6))
			})
			// The server must see the pod's own address, although the pod's pool has natOutgoing.
			pod := f.pod(own + "1")
			receiver := operator.Listen(t, f.Node(far+"1"), service(far, v6))
			scenario.Eventually(t, time.Minute, "source address at the Service", func() error { return receiver.From(ctx, pod, pod.Address(v6)) })
			for _, pod := range []*lab.Pod{pod, f.pod(own + "2")} {
				if err := operator.Ping(ctx, pod, service(far, v6)); err != nil {
					t.Errorf("%s and the Service of cluster %s: %v", pod, far, err)
				}
			}
		}
	}
}

// unused checks that packets to an unused Service address do not loop. The nodes advertise the whole range to the ToR,
// and have a default route to the ToR.
func unused(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, time.Minute)
	n := f.Node("a1")
	for _, v6 := range families {
		bits := 24
		if v6 {
			bits = 64
		}
		own, err := service("a", v6).Prefix(bits)
		if err != nil {
			t.Fatal(err)
		}
		rs, err := operator.RoutesOf(ctx, n, v6)
		if err == nil {
			err = rs.Via(own)
		}
		if err != nil {
			t.Error(err)
		}
		out, err := f.Node("b1").Exec(ctx, "ping", "-c1", "-W1", service("a", v6).Next().String())
		if err == nil || strings.Contains(out+err.Error(), "exceeded") {
			t.Errorf("ping to an unused Service address: %v\n%s", err, out)
		}
	}
}

// rule denies ingress from cluster b's pods and egress to cluster b's Services.
const rule = `apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: other-cluster}
spec:
  selector: all()
  types: [Ingress, Egress]
  ingress:
    - {action: Deny, source: {nets: ["10.245.0.0/16"]}}
    - {action: Deny, source: {nets: ["fd00:10:245::/64"]}}
    - {action: Allow}
  egress:
    - {action: Deny, destination: {nets: ["203.0.113.0/24"]}}
    - {action: Deny, destination: {nets: ["2001:db8:b::/64"]}}
    - {action: Allow}
`

func policies(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, time.Minute)
	m := f.manifests("a")
	m.Write(t, "policy.yaml", rule)
	a1, a2, b1 := f.pod("a1"), f.pod("a2"), f.pod("b1")
	for _, v6 := range families {
		for _, forbidden := range []struct {
			from *lab.Pod
			to   netip.Addr
		}{{b1, a1.Address(v6)}, {a1, service("b", v6)}} {
			scenario.Eventually(t, time.Minute, "the policy", func() error {
				if operator.Ping(ctx, forbidden.from, forbidden.to) == nil {
					return fmt.Errorf("%s still reaches %s", forbidden.from, forbidden.to)
				}
				return nil
			})
		}
		for _, allowed := range []struct {
			from *lab.Pod
			to   netip.Addr
		}{{a2, a1.Address(v6)}, {a1, b1.Address(v6)}, {b1, service("a", v6)}} {
			if err := operator.Ping(ctx, allowed.from, allowed.to); err != nil {
				t.Error(err)
			}
		}
	}
	m.Remove(t, "policy.yaml")
	f.PodsTalk(t, time.Minute)
}

// sources checks that natOutgoing masquerades traffic to the other cluster unless an IPPool covers its ranges.
func sources(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, time.Minute)
	m := f.manifests("a")
	pools := m.Read(t, "cluster-b.yaml")
	a1, b1 := f.pod("a1"), f.pod("b1")
	for _, named := range []bool{false, true} {
		if m.Remove(t, "cluster-b.yaml"); named {
			m.Write(t, "cluster-b.yaml", pools)
		}
		for _, v6 := range families {
			want := node("a", v6)
			if named {
				want = a1.Address(v6)
			}
			pod, web := operator.Listen(t, b1, b1.Address(v6)), operator.Listen(t, f.Node("b1"), service("b", v6))
			scenario.Eventually(t, time.Minute, fmt.Sprintf("pools cover the other cluster: %t: source address at its pod", named), func() error { return pod.From(ctx, a1, want) })
			scenario.Eventually(t, time.Minute, fmt.Sprintf("pools cover the other cluster: %t: source address at its Service", named), func() error { return web.From(ctx, a1, want) })
		}
	}
}

func tunnels(t *testing.T, f *fabric) {
	for own := range other {
		m := f.manifests(own)
		m.Restore(t, "pools.yaml")
		m.Write(t, "pools.yaml", strings.ReplaceAll(m.Read(t, "pools.yaml"), "  natOutgoing: true\n", "  natOutgoing: true\n  vxlanMode: Always\n"))
	}
	ctx := scenario.Context(t, time.Minute)
	for own, far := range other {
		n := f.Node(own + "1")
		operator.Await(t, time.Minute, n, "tunnels", func(status.Status) error {
			for _, v6 := range families {
				rs, err := operator.RoutesOf(ctx, n, v6)
				if err != nil {
					return err
				}
				for _, route := range []struct{ to, device string }{{own, map[bool]string{false: "vxlan.calico", true: "vxlan-v6.calico"}[v6]}, {far, "eth1"}} {
					block := operator.BlocksOf(operator.Status(t, f.Node(route.to+"2")), v6)[0]
					if at := rs.At(block); len(at) != 1 || at[0].Device != route.device {
						return fmt.Errorf("%s should be behind %s: %v", block, route.device, at)
					}
				}
			}
			return nil
		})
	}
	f.PodsTalk(t, time.Minute)
}
