package controlplane

import (
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// parts are the plan's inputs and its output. The methods are called with plan.mu held.
type parts interface {
	// discovered returns the routers that were found on unnumbered links, by link name.
	discovered() map[string]bgp.Router
	// defaultGateways returns the gateways of the node's default routes, if a BGPPeer needs them.
	defaultGateways() []bgp.Gateway
	// discovering reports whether more peers may be found soon, on unnumbered links or among the pods.
	discovering() bool
	// serviceRoutes returns the Service routes to advertise, sorted by prefix.
	serviceRoutes() []bgp.Advert
	// drained reports whether peers should prefer other nodes.
	drained() bool
	// apply configures the speaker. snap is the snapshot from which s was computed.
	apply(s *bgp.Speaker, snap *model.Snapshot)
}

// plan computes the speaker's desired state from the snapshot and the node's local state. It is safe for concurrent use.
type plan struct {
	log   *slog.Logger
	node  string
	dir   *rundir.Dir
	host  Host
	parts parts

	mu         sync.Mutex      // guards the fields below
	snap       *model.Snapshot // nil before the first
	links      []bgp.Link      // read only if a BGPFilter names an interface
	hostRoutes []netip.Addr
	migrating  map[netip.Addr]model.Preference
	peering    []model.Workload // the pods that are peers
	pools      pastPools
	down       downSessions
	gateways   gatewaySessions
	egress     []model.EgressHold // sorted by address
	uplinks    downSessions       // of the speaker's EgressRouters
	left       []netip.Addr       // the routers on lossy uplinks, sorted
	wasLeft    []netip.Addr       // follows left after detourDelay
	problems   []model.Problem
	warnings   fault.List
	speaker    *bgp.Speaker // the desired state without Service routes; nil if the snapshot lacks this node
	adverts    []bgp.Advert // the applied routes, with Service routes
	applied    bool         // parts.apply was called
	awaited    []string     // unnumbered links and default routes on which no router was found yet
	synced     bool
	postponed  bool // stale routes stay, because the configuration was incomplete at the sync
	cold       bool // the node has booted, and may lack the routes that a holder needs
}

// newPlan returns a plan that applies nothing before the first snapshot.
func newPlan(log *slog.Logger, node string, dir *rundir.Dir, host Host, parts parts) *plan {
	p := &plan{log: log, node: node, dir: dir, host: host, parts: parts}
	p.pools.load(dir.Path("pools"))
	p.down.load(dir.Path("sessions-down"))
	p.gateways.load(dir.Path("gateway-sessions"), time.Now())
	p.egress = rundir.LoadList(dir.Path(egressFile), parseHold)
	p.uplinks.load(dir.Path("egress-uplinks-down"))
	return p
}

func (p *plan) set(snap *model.Snapshot) {
	links, err := p.readLinks(snap)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.snap = snap
	if err != nil {
		p.log.Error("cannot read the links that BGPFilters name; the previous ones stay", "error", err)
	} else {
		p.links = links
	}
	p.update()
}

// readLinks reads the node's links if a BGPFilter names an interface.
func (p *plan) readLinks(snap *model.Snapshot) ([]bgp.Link, error) {
	if !bgp.FiltersMatchInterface(snap.Filters) {
		return nil, nil
	}
	nets, err := p.host.Networks()
	var out []bgp.Link
	for _, name := range slices.Sorted(maps.Keys(nets)) {
		out = append(out, bgp.Link{Name: name, Nets: nets[name]})
	}
	return out, err
}

func (p *plan) setHostRoutes(addrs []netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hostRoutes = addrs
	p.update()
}

// workloadsChanged recomputes the desired state if the set of peering pods changed.
func (p *plan) workloadsChanged() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.snap != nil && (!p.applied || !reflect.DeepEqual(p.peering, p.peeringPods())) {
		p.update()
	}
}

func (p *plan) peeringPods() []model.Workload {
	return bgp.PeeringWorkloads(p.snap, p.node, func() []model.Workload {
		pods, _ := p.host.Workloads()
		return pods
	})
}

// recompute reads all inputs again and applies the result.
func (p *plan) recompute() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.update()
}

// servicesChanged applies the current Service routes without recomputing the peers (I8).
func (p *plan) servicesChanged() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.speaker == nil {
		p.update()
		return
	}
	p.apply()
}

func (p *plan) update() {
	if p.snap == nil {
		return
	}
	if p.dir.Restarted() && !p.applied && p.parts.discovering() {
		return // wait for peer discovery, or the previous agent's routes from these peers are pruned as stale (I3)
	}
	p.pools.add(p.snap, p.log)
	p.peering = p.peeringPods()
	speaker, problems := bgp.Desired(bgp.Input{
		Snapshot: p.snap, Node: p.node, Local: p.hostRoutes, Known: p.pools.known, Links: p.links,
		Routers: p.parts.discovered(), Addresses: p.host.Addresses(), Workloads: p.peering, Egress: p.egress,
		Gateways: p.parts.defaultGateways(), GatewaySessions: p.gateways.GatewaySessions, Migrating: p.migrating,
	})
	for _, problem := range problems {
		if !slices.Contains(p.problems, problem) {
			p.log.Warn("BGP configuration", "problem", problem.String())
		}
	}
	p.problems, p.speaker = problems, speaker
	if speaker == nil {
		return // pods may still run on a node whose Node object is gone, so the speaker keeps its state (I3, I4)
	}
	p.applied, p.awaited = true, speaker.Awaited
	p.dir.MarkStarted()
	speaker.GracefulShutdown = p.parts.drained()
	p.apply()
}

// apply adds the current Service routes to the desired state and applies it.
func (p *plan) apply() {
	s := *p.speaker
	if s.GracefulShutdown || p.cold || p.isolated() {
		s.DemoteEgress()
	}
	var oversized []string
	s.Adverts, oversized = bgp.WithoutOversized(bgp.WithServices(p.snap, s.Adverts, p.parts.serviceRoutes()))
	p.warnings = nil
	p.warnings.Add(faultOversized, fault.ThisNode, oversized...)
	s.Adverts = bgp.WithSessionsDown(s.Adverts, p.down.routers)
	p.warnings.Add(faultSameAddress, fault.ThisNode, s.LeaveRouters(p.left, p.wasLeft)...)
	p.adverts = s.Adverts
	p.parts.apply(&s, p.snap)
}

// uncarried returns a warning if no session is configured for a family of the node's pods.
func (p *plan) uncarried() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.speaker == nil {
		return nil
	}
	return bgp.Uncarried(p.snap, p.node, p.speaker)
}

func (p *plan) reachesRouter() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.speaker == nil || bgp.ReachesRouter(p.snap, p.node, p.speaker)
}

type planStatus struct {
	problems []model.Problem
	warnings fault.List
	adverts  []netip.Prefix
	egress   []netip.Prefix // the adverts that are egress addresses
	withheld []netip.Prefix // the Service routes that are not advertised because of their size
	awaited  []string       // unnumbered links and default routes on which no router was found yet
	synced   bool           // the speaker has been in sync with its peers once
}

func (p *plan) status() planStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	st := planStatus{problems: p.problems, warnings: p.warnings, awaited: p.awaited, synced: p.synced}
	if p.speaker != nil {
		st.egress = p.speaker.Egress
	}
	for _, a := range p.adverts {
		if !a.Prefix.IsSingleIP() || p.speaker == nil || p.speaker.Unadvertised[a.Prefix.Addr()] == (model.Problem{}) {
			st.adverts = append(st.adverts, a.Prefix)
		}
	}
	if len(p.warnings) > 0 {
		for _, a := range p.parts.serviceRoutes() {
			if _, found := slices.BinarySearchFunc(st.adverts, a.Prefix, bgp.ComparePrefix); !found {
				st.withheld = append(st.withheld, a.Prefix)
			}
		}
	}
	return st
}
