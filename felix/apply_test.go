package felix

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

// otherParts implements the dataplane's dependencies and records the host routes.
type otherParts struct {
	mu         sync.Mutex
	hostRoutes []netip.Addr
}

func (*otherParts) Endpoints() []model.Endpoint                          { return nil }
func (*otherParts) Lost() []model.Endpoint                               { return nil }
func (*otherParts) SetTunnels([]model.Tunnel)                            {}
func (*otherParts) HasPods() bool                                        { return false }
func (*otherParts) Needs(bool, func(model.ServiceID) bool) bool          { return true }
func (*otherParts) SetInterfaces(map[string][]netip.Addr)                {}
func (*otherParts) SetEgress([]model.EgressHold)                         {}
func (*otherParts) UnadvertisedEgress(netip.Addr) string                 { return "" }
func (*otherParts) SetMigrating(map[netip.Addr]model.Preference)         {}
func (*otherParts) HasTargetRoute(context.Context, netip.Addr) bool      { return false }
func (*otherParts) Routers() []model.Router                              { return nil }
func (*otherParts) LeaveRouters([]netip.Addr)                            {}
func (*otherParts) PublishKeys([2]model.WireGuardEnd) error              { return nil }
func (*otherParts) PublishEgressPorts(string) error                      { return nil }
func (*otherParts) WorkloadsChanged()                                    {}
func (*otherParts) BestPeers(context.Context, netip.Prefix) []netip.Addr { return nil }

func (o *otherParts) SetHostRoutes(addrs []netip.Addr) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.hostRoutes = addrs
}

// newDataplane builds a whole Dataplane in the test's network namespace, on a host with one uplink.
func newDataplane(t *testing.T, parts *otherParts) *Dataplane {
	t.Helper()
	for _, line := range []string{"link add eth0 type veth peer name tor", "link set eth0 up", "link set tor up", "address add 192.0.2.1/24 dev eth0"} {
		sandbox.Run(t, append([]string{"ip"}, strings.Fields(line)...)...)
	}
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	dir, err := rundir.Lock(t.TempDir(), log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(dir.Close)
	d, err := New(Config{Log: log, Node: "a", RunDir: dir, StateDir: t.TempDir(), IPAM: parts, Datastore: parts})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func runTasks(t *testing.T, d *Dataplane) {
	done := make(chan error)
	go func() { done <- task.RunStages(t.Context(), d.cfg.Log, d.FeatureTasks(), d.Tasks()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func testSnapshot() *model.Snapshot {
	snap := &model.Snapshot{
		Revision: 1,
		Nodes:    []model.Node{{Name: "a", IPv4: netip.MustParsePrefix("192.0.2.1/24")}},
		Pools:    []model.Pool{{CIDR: netip.MustParsePrefix("10.0.0.0/24"), BlockSize: 26, NATOutgoing: true}},
		Blocks:   []model.Block{{CIDR: netip.MustParsePrefix("10.0.0.0/26"), Node: "a"}},
	}
	snap.BGP.Services.ClusterIPs = []netip.Prefix{netip.MustParsePrefix("10.96.0.0/16")}
	return snap
}

// TestApplyOrder checks the state that each consumer of a snapshot can rely on.
func TestApplyOrder(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	parts := new(otherParts)
	d := newDataplane(t, parts)
	var once sync.Once
	var calls []string
	first := func(snap *model.Snapshot) {
		calls = append(calls, "first")
		once.Do(func() {
			if d.Snapshot() != snap {
				t.Error("Snapshot does not return the snapshot that the consumers receive")
			}
			if len(d.workloads.own) != 1 || d.workloads.nat == nil {
				t.Error("IPAM can assign an address before its block and NAT are set")
			}
			if backend := d.filter.Backend(); backend != "" {
				t.Errorf("the consumers waited for the selection of the backend %s", backend)
			}
		})
	}
	d.Connect(Consumers{BGP: parts, Snapshots: []func(*model.Snapshot){first, func(*model.Snapshot) { calls = append(calls, "second") }}})
	d.reapply()
	if len(calls) > 0 {
		t.Errorf("a link change before the first snapshot called %v", calls)
	}
	d.Set(testSnapshot())
	if d.filter.Backend() == "" {
		t.Error("the first snapshot selected no backend")
	}
	d.reapply()
	if want := []string{"first", "second", "first", "second"}; !slices.Equal(calls, want) {
		t.Errorf("calls %v, want %v", calls, want)
	}
}

// TestDataplane runs all parts together on a real kernel, from the first snapshot to Cleanup.
func TestDataplane(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	parts := new(otherParts)
	d := newDataplane(t, parts)
	t.Run("running", func(t *testing.T) {
		var attached []model.Endpoint
		d.Connect(Consumers{BGP: parts, Attached: func(ep model.Endpoint) { attached = append(attached, ep) }})
		runTasks(t, d)
		if d.Ready() == nil {
			t.Error("ready before the first snapshot")
		}
		d.Set(testSnapshot())
		d.SetPolicy(&watch.PolicyUpdate{})
		sandbox.Until(t, "readiness", func() bool { return d.Healthy() == nil })

		pod := endpoint("x", "10.0.0.200") // borrowed from another node's block
		sandbox.Run(t, "ip", "link", "add", pod.HostInterface, "up", "type", "veth", "peer", "name", "pod")
		sandbox.Run(t, "ip", "link", "set", "pod", "up")
		if err := d.Attach(t.Context(), pod); err != nil {
			t.Fatal(err)
		}
		if err := d.Check(t.Context(), pod); err != nil {
			t.Error(err)
		}
		if len(attached) != 1 || !slices.Equal(parts.hostRoutes, pod.Addresses) {
			t.Errorf("attached %v, host routes %v", attached, parts.hostRoutes)
		}
		learned := model.Route{Prefix: netip.MustParsePrefix("10.0.0.64/26"), NextHops: []model.NextHop{{Addr: netip.MustParseAddr("192.0.2.2")}}}
		d.FIB().Update(model.RouteUpdate{Set: []model.Route{learned}})
		for _, want := range []string{"blackhole 10.0.0.0/26", "blackhole 10.96.0.0/16", "10.0.0.64/26 via 192.0.2.2", "10.0.0.200 dev calix"} {
			sandbox.Until(t, "route "+want, func() bool { return strings.Contains(sandbox.Run(t, "ip", "route"), want) })
		}
		var st status.Status
		if d.AddStatus(&st, true); st.Snapshot != 1 || st.MTU != 1500 || len(st.Blocks) != 1 || st.Policy.Endpoints != 1 || st.Policy.Backend == "" {
			t.Errorf("status %+v", st)
		}
	})
	done, err := Cleanup(t.Context(), d.cfg.Log, "")
	if routes := sandbox.Run(t, "ip", "route", "show", "proto", "82"); err != nil || routes != "" || len(done) < 2 {
		t.Errorf("Cleanup returned %q, %v and left the routes %q", done, err, routes)
	}
}

// The speaker keeps advertising a podCIDR while the Node is missing. Without the blackhole, packets would loop.
func TestPodCIDRWithoutNode(t *testing.T) {
	routes, snap, podCIDR := newFakeRoutes(), testSnapshot(), netip.MustParsePrefix("10.0.0.0/25")
	w := newWorkloads(workloadsConfig{Node: "a", Routes: routes, Policy: newFakePolicy(), Outside: func([]netip.Addr) {}, NAT: noNAT}, nil)
	nodes := snap.Nodes
	for _, step := range []struct {
		nodes   []model.Node
		podCIDR netip.Prefix
		want    bool
	}{{nodes, podCIDR, true}, {nil, netip.Prefix{}, true}, {nodes, netip.Prefix{}, false}} {
		snap.Nodes, snap.Pools[0].PodCIDR = step.nodes, step.podCIDR
		w.Set(snap)
		if _, got := routes.have[model.OwnerBlock][podCIDR]; got != step.want {
			t.Errorf("%+v: the blackhole exists: %t", step, got)
		}
	}
}
