package controlplane

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

var discard = slog.New(slog.DiscardHandler)

// fakeHost is a host with one link and no pods.
type fakeHost struct {
	linksErr   error
	podQueries int
}

func (h *fakeHost) Networks() (map[string][]netip.Prefix, error) {
	return map[string][]netip.Prefix{"eth0": {netip.MustParsePrefix("192.0.2.0/24")}}, h.linksErr
}
func (h *fakeHost) Addresses() map[string][]netip.Addr                     { return nil }
func (h *fakeHost) LinkTo(_, _ netip.Addr) (string, error)                 { return "eth0", nil }
func (h *fakeHost) Workloads() ([]model.Workload, bool)                    { h.podQueries++; return nil, true }
func (h *fakeHost) SetUnnumberedLinks([]string)                            {}
func (h *fakeHost) SetPeeringPods(map[netip.Addr]string, []model.LinkAddr) {}

// rig is a plan with fake parts.
type rig struct {
	*plan
	fakeHost
	applied   *bgp.Speaker // the last desired state
	draining  bool
	searching bool
	routes    []bgp.Advert
	defaults  []bgp.Gateway
}

func (r *rig) discovered() map[string]bgp.Router       { return nil }
func (r *rig) defaultGateways() []bgp.Gateway          { return r.defaults }
func (r *rig) discovering() bool                       { return r.searching }
func (r *rig) serviceRoutes() []bgp.Advert             { return r.routes }
func (r *rig) drained() bool                           { return r.draining }
func (r *rig) apply(s *bgp.Speaker, _ *model.Snapshot) { r.applied = s }

// runDir opens a run directory as a starting agent does. It releases the lock, so that a test can start the next agent.
func runDir(t *testing.T, path string) *rundir.Dir {
	t.Helper()
	dir, err := rundir.Lock(path, discard)
	if err != nil {
		t.Fatal(err)
	}
	dir.Close()
	return dir
}

func newRig(t *testing.T, path string) *rig {
	t.Helper()
	r := &rig{}
	r.plan = newPlan(discard, "n1", runDir(t, path), &r.fakeHost, r)
	return r
}

func testSnapshot() *model.Snapshot {
	return &model.Snapshot{
		Revision: 2,
		Nodes:    []model.Node{{Name: "n1", IPv4: netip.MustParsePrefix("192.0.2.1/24")}},
		Blocks:   []model.Block{{CIDR: netip.MustParsePrefix("10.0.0.0/26"), Node: "n1"}},
		Pools:    []model.Pool{{CIDR: netip.MustParsePrefix("10.0.0.0/16"), BlockSize: 26}},
		BGP:      model.BGPConfig{ASN: 64512, ListenPort: 179},
	}
}

// TestNodeLost checks that deleting the Node object closes no session (I4).
func TestNodeLost(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.recompute()
	if st := r.status(); r.applied != nil || len(st.problems) != 0 {
		t.Errorf("before the first snapshot: %+v, %+v", r.applied, st)
	}
	noNode := &model.Snapshot{Revision: 1}
	for n, step := range []struct {
		snap     *model.Snapshot
		adverts  int
		problems int
	}{{noNode, 0, 1}, {testSnapshot(), 1, 0}, {noNode, 1, 1}, {testSnapshot(), 1, 0}} {
		was := r.applied
		r.set(step.snap)
		st := r.status()
		if len(st.adverts) != step.adverts || len(st.problems) != step.problems || (r.applied != was) != (step.problems == 0) {
			t.Errorf("step %d: speaker %+v, %+v", n, r.applied, st)
		}
	}
}

// TestRestarting checks that the next agent uses graceful restart only after peers were configured.
func TestRestarting(t *testing.T) {
	path := t.TempDir()
	r := newRig(t, path)
	if r.set(&model.Snapshot{Revision: 1}); runDir(t, path).Restarted() {
		t.Error("a restart is detected although no speaker was configured")
	}
	if r.set(testSnapshot()); r.dir.Restarted() || !runDir(t, path).Restarted() {
		t.Error("only the next agent must detect a restart")
	}
}

// TestInputs checks that links, drain and host routes reach the desired state.
func TestInputs(t *testing.T) {
	r := newRig(t, t.TempDir())
	snap := testSnapshot()
	snap.Filters = []model.BGPFilter{{Name: "f", ExportV4: []model.FilterRule{{Interface: "eth0"}}}}
	r.set(snap)
	r.linksErr = errors.New("not now")
	r.set(snap)
	if len(r.links) != 1 {
		t.Errorf("a read error dropped the links: %+v", r.links)
	}
	r.draining = true
	r.setHostRoutes([]netip.Addr{netip.MustParseAddr("10.0.9.9")})
	if !r.applied.GracefulShutdown || len(r.status().adverts) != 2 {
		t.Errorf("%+v, %+v", r.applied, r.status())
	}
}

// TestServicesChanged checks that a change of Service routes reads no other input.
func TestServicesChanged(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.servicesChanged()
	if r.applied != nil {
		t.Errorf("before the first snapshot: %+v", r.applied)
	}
	r.set(testSnapshot())
	queries := r.podQueries
	for _, routes := range [][]bgp.Advert{{{Prefix: netip.MustParsePrefix("192.0.2.9/32")}}, nil} {
		r.routes = routes
		r.servicesChanged()
		if want := 1 + len(routes); len(r.applied.Adverts) != want || len(r.status().adverts) != want || r.podQueries != queries {
			t.Errorf("%+v, %+v, %d queries of the pods", r.applied, r.status(), r.podQueries-queries)
		}
	}
	r.set(&model.Snapshot{Revision: 3}) // without the Node
	was := r.applied
	if r.servicesChanged(); r.applied != was {
		t.Errorf("applied without a Node: %+v", r.applied)
	}
}

// TestSynced checks that the previous agent's routes stay while the configuration is incomplete (I4).
func TestSynced(t *testing.T) {
	r := newRig(t, t.TempDir())
	snap := testSnapshot()
	for _, unknown := range []bool{true, false} {
		snap.BGP.Unknown = unknown
		r.set(snap)
		if r.markSynced() == unknown || !r.status().synced {
			t.Errorf("configuration unknown: %v", unknown)
		}
	}
}

// TestSearching checks that a restarted agent configures the speaker only after peer discovery (I3).
func TestSearching(t *testing.T) {
	dir := t.TempDir()
	for _, restarted := range []bool{false, true} {
		r := newRig(t, dir)
		r.searching = true
		r.set(testSnapshot())
		if configured := r.applied != nil; configured == restarted {
			t.Errorf("restarted %t: the speaker was configured: %t", restarted, configured)
		}
		r.searching = false
		r.recompute()
		if r.applied == nil {
			t.Errorf("restarted %t: the speaker was never configured", restarted)
		}
	}
}

// TestTooManyCommunities checks that the limit applies to the sum of all sources, and affects no other route (I6).
func TestTooManyCommunities(t *testing.T) {
	communities := func(prefix string, count int) (out []string) {
		for n := range count {
			out = append(out, fmt.Sprint(prefix, 1000+n))
		}
		return out
	}
	r, snap, service := newRig(t, t.TempDir()), testSnapshot(), netip.MustParsePrefix("198.51.100.1/32")
	snap.BGP.PrefixCommunities = []model.PrefixCommunities{{CIDR: netip.MustParsePrefix("0.0.0.0/0"), Communities: communities("1:", 300)}}
	r.set(snap)
	for _, step := range []struct{ large, adverts int }{{101, 1}, {100, 2}} {
		r.routes = []bgp.Advert{{Prefix: service, Communities: communities("1:1:", step.large)}}
		r.servicesChanged()
		st := r.status()
		if len(r.applied.Adverts) != step.adverts || len(st.adverts) != step.adverts || len(st.withheld) != 2-step.adverts ||
			strings.Contains(fmt.Sprint(st.warnings), service.String()) != (step.adverts == 1) {
			t.Errorf("%d large communities: %+v", step.large, st)
		}
	}
}
