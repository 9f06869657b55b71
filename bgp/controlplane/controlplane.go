// Package controlplane is the front of the node's BGP. It builds and owns the speaker, the advertisement of Services,
// the discovery of peers and BFD. It changes the kernel only through the interfaces FIB and Host.
package controlplane

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/bfd/control"
	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/bgp/gateway"
	"github.com/causeway-net/causeway/bgp/gobgp"
	"github.com/causeway-net/causeway/bgp/hostaddr"
	"github.com/causeway-net/causeway/bgp/services"
	"github.com/causeway-net/causeway/bgp/unnumbered"
	"github.com/causeway-net/causeway/bgp/watchdog"
	"github.com/causeway-net/causeway/internal/drain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
)

// FIB is the kernel's route table.
type FIB interface {
	// Update applies a change of the learned routes.
	Update(model.RouteUpdate)
	// Replace replaces all routes of model.OwnerBGP or model.OwnerPeer.
	Replace(model.Owner, []model.Route)
	// InSync marks an owner's routes as complete, so that its stale routes can be removed.
	InSync(model.Owner)
	// ByGateway returns the learned routes in the kernel that have a single next hop, by gateway.
	ByGateway() map[netip.Addr][]netip.Prefix
	// NextHops returns the next hops of a learned route, and for each one whether the kernel uses it.
	NextHops(netip.Prefix) map[model.NextHop]bool
	// HasLearned reports whether the kernel has any learned route.
	HasLearned() bool
	// Avoid removes the next hops through the given neighbours from all routes.
	Avoid([]netip.Addr)
	// GuardGateways sets the default gateways, whose addresses no learned route may divert.
	GuardGateways([]netip.Addr)
	// SetServiceAddress sets whether a Service uses an address of an advertised range.
	SetServiceAddress(addr netip.Addr, inUse bool)
}

// Host is the node's links and pods.
type Host interface {
	// Networks reads the networks of the links, by link name.
	Networks() (map[string][]netip.Prefix, error)
	// Addresses returns the addresses of the links, by link name.
	Addresses() map[string][]netip.Addr
	// LinkTo returns the link that has the address local and the subnet of neighbour, or "".
	LinkTo(neighbour, local netip.Addr) (string, error)
	// Workloads returns the local pods whose labels are known, and reports whether those are all pods.
	Workloads() ([]model.Workload, bool)
	// SetUnnumberedLinks sets the links on which peers are discovered.
	SetUnnumberedLinks([]string)
	// SetPeeringPods sets the pods that are peers (address to link), and the node's peering addresses on their links.
	SetPeeringPods(pods map[netip.Addr]string, local []model.LinkAddr)
}

// Balancer is the node's load balancer.
type Balancer interface {
	// WhenReady calls ready when the node may advertise Services. All Services must have been read.
	WhenReady(ready func())
	// Failed reports whether the routers should avoid this node for the balanced addresses.
	Failed() bool
}

// Config holds the control plane's settings and dependencies. A field is required unless it is marked optional.
type Config struct {
	Log    *slog.Logger
	Node   string
	RunDir *rundir.Dir
	FIB    FIB
	Host   Host
	// RouteProtocol is the protocol number of the FIB's routes.
	RouteProtocol uint8
	// Drain holds the reasons to drain the node. Call Recompute when they change.
	Drain *drain.Drain
	// Speaker configures the speaker's process. New sets its Log, RunDir and Ports.
	Speaker child.Config
	// ProxyHealth is the URL of the service proxy's health check. Optional: Services are advertised without a check.
	ProxyHealth string
	// HasProxyRules reports whether the kernel has kube-proxy's rules of one family. Optional.
	HasProxyRules func(ctx context.Context, v6 bool) (bool, error)
	Balancer      Balancer // optional
	// Leaves is called when the speaker is about to stop. If it returns true, the routes are withdrawn first. Otherwise
	// the peers keep them for the next agent. Optional.
	Leaves func(context.Context) bool
}

const (
	// labelsTimeout limits how long a restarted agent waits for the labels of pods that may be peers.
	labelsTimeout = 10 * time.Second
	// addressesTimeout is how long after the start a missing peer is not reported. During an install, the agents are
	// still publishing their nodes' addresses.
	addressesTimeout = 10 * time.Second
	// leaveTimeout limits the graceful shutdown. The agent's pod has a grace period of 15 s.
	leaveTimeout = drain.ConvergenceDelay + 4*time.Second
)

// ControlPlane runs BGP on one node.
type ControlPlane struct {
	cfg     Config
	started time.Time

	plan     *plan
	speaker  *gobgp.Reconciler
	services *services.Announcer
	routers  *unnumbered.Finder
	gateways *gateway.Finder
	watchdog *watchdog.Watchdog

	hostAddresses *hostaddr.Monitor
	cutOff        cutOff
	cutOffTask    *task.OnDemand
	demoted       atomic.Bool // the last result of Balancer.Failed

	snap     atomic.Pointer[model.Snapshot]
	bfdPeers atomic.Pointer[map[netip.Addr]bool] // the peers that have BFD enabled
}

// New builds the control plane. The speaker starts when the tasks run and a snapshot has this node.
func New(cfg Config) (*ControlPlane, error) {
	c := &ControlPlane{cfg: cfg, started: time.Now()}
	c.snap.Store(&model.Snapshot{})
	c.bfdPeers.Store(&map[netip.Addr]bool{})
	c.plan = newPlan(cfg.Log, cfg.Node, cfg.RunDir, cfg.Host, planParts{c})
	c.cutOffTask = task.NewOnDemand(task.Func("cut-off", c.watchCutOff))
	c.plan.cold = !cfg.RunDir.Restarted()
	c.routers = unnumbered.New(cfg.Log, c.plan.recompute)
	c.gateways = gateway.New(gateway.Config{Log: cfg.Log, File: cfg.RunDir.Path("gateways.json"), Protocol: cfg.RouteProtocol, Changed: c.plan.recompute})
	c.speaker = gobgp.New(gobgp.Config{
		Log: cfg.Log, Restarting: cfg.RunDir.Restarted(), AbsentFile: cfg.RunDir.Path("absent-peers"),
		Start: c.startSpeaker, Synced: c.speakerSynced, Changed: func() { c.watchdog.Poke() },
		Routes: cfg.FIB.Update, Installed: cfg.FIB.ByGateway, NextHops: cfg.FIB.NextHops,
		Replace: func(routes []model.Route) { cfg.FIB.Replace(model.OwnerBGP, routes) },
	})
	c.watchdog = watchdog.New(watchdog.Config{
		Log: cfg.Log, Socket: cfg.RunDir.Path(control.DirName, control.SocketName),
		Established: c.speaker.Established, Reset: c.speaker.ResetDeadPeer, Avoid: cfg.FIB.Avoid,
	})
	c.hostAddresses = hostaddr.NewMonitor(cfg.Log, cfg.RunDir.Path(hostaddr.DirName), c.plan.servicesChanged)
	var err error
	c.services, err = services.New(services.Config{
		Node: cfg.Node, Log: cfg.Log, Health: cfg.ProxyHealth, File: cfg.RunDir.Path("services.json"),
		Changed: c.plan.servicesChanged, HasRules: cfg.HasProxyRules, Addresses: cfg.Host.Addresses, InUse: cfg.FIB.SetServiceAddress,
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Set applies a snapshot.
func (c *ControlPlane) Set(snap *model.Snapshot) {
	c.snap.Store(snap)
	if self := snap.Node(c.cfg.Node); self != nil { // a deleted Node changes nothing (I4)
		c.cfg.FIB.Replace(model.OwnerPeer, bgp.PeerRoutes(snap, c.cfg.Node))
		c.cfg.FIB.InSync(model.OwnerPeer)
		c.cfg.Drain.Set(drain.Annotation, self.Drain)
	}
	c.services.SetSnapshot(snap)
	c.setCutOff(&snap.BGP)
	links := bgp.Uplinks(snap, c.cfg.Node)
	c.routers.Set(links)
	c.cfg.Host.SetUnnumberedLinks(links)
	c.followGateways(snap)
	c.plan.set(snap)
	c.resumePruning()
}

func (c *ControlPlane) snapshot() *model.Snapshot { return c.snap.Load() }

// SetService sets a Service, or deletes it if svc is nil.
func (c *ControlPlane) SetService(id model.ServiceID, svc *model.Service) { c.services.Set(id, svc) }

// ServicesInSync is called when all Services were read.
func (c *ControlPlane) ServicesInSync() {
	if c.cfg.Balancer == nil {
		c.services.InSync()
	} else {
		c.cfg.Balancer.WhenReady(c.services.InSync)
	}
}

// SetHostRoutes sets the pod addresses that lie outside this node's advertised blocks.
func (c *ControlPlane) SetHostRoutes(addrs []netip.Addr) { c.plan.setHostRoutes(addrs) }

// WorkloadsChanged is called when a local pod or its labels may have changed.
func (c *ControlPlane) WorkloadsChanged() { c.plan.workloadsChanged() }

// Recompute reads all inputs again and applies the result.
func (c *ControlPlane) Recompute() { c.plan.recompute() }

// Speaker returns the task of the speaker. It must stop before the dataplane's tasks and those of Tasks.
func (c *ControlPlane) Speaker() task.Task { return task.Func(c.speaker.String(), c.runSpeaker) }

// Tasks returns the control plane's other tasks.
func (c *ControlPlane) Tasks() []task.Task {
	return []task.Task{
		c.routers, c.gateways, c.cutOffTask, c.services, c.watchdog, task.Func("labels", c.expireLabelsWait),
		task.Func("sessions", func(ctx context.Context) error { return c.plan.watchSessions(ctx, c.speaker.Established) }),
		c.hostAddresses,
	}
}

// runSpeaker runs the speaker until ctx is cancelled. If the node leaves the fabric, the speaker first withdraws its
// routes.
func (c *ControlPlane) runSpeaker(ctx context.Context) error {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer context.AfterFunc(ctx, func() {
		defer stop()
		if c.cfg.Leaves != nil && c.cfg.Leaves(running) {
			leaving, cancel := context.WithTimeout(running, leaveTimeout)
			defer cancel()
			c.speaker.Leave(leaving, drain.ConvergenceDelay)
		}
	})()
	return c.speaker.Run(running)
}

func (c *ControlPlane) startSpeaker(ctx context.Context) (gobgp.Instance, error) {
	cfg := c.cfg.Speaker
	cfg.Log, cfg.RunDir = c.cfg.Log, c.cfg.RunDir.Path()
	cfg.Ports.Listen, cfg.Ports.Connect = c.speaker.Ports()
	return child.Start(ctx, cfg)
}

// speakerSynced is called when all peers have sent End-of-RIB or timed out.
func (c *ControlPlane) speakerSynced() {
	c.pruneStaleRoutes()
	time.AfterFunc(egressWarmUp, c.plan.warmedUp)
}

// expireLabelsWait configures the speaker after labelsTimeout, without the pods whose labels are still unknown.
func (c *ControlPlane) expireLabelsWait(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-time.After(labelsTimeout):
		c.plan.recompute()
		<-ctx.Done()
	}
	return nil
}

// planParts connects the plan with the other parts of the control plane.
type planParts struct{ *ControlPlane }

func (p planParts) discovered() map[string]bgp.Router { return p.routers.Routers() }
func (p planParts) serviceRoutes() []bgp.Advert       { return p.withHostAddresses(p.serviceAdverts()) }

func (p planParts) drained() bool {
	reasons, _ := p.cfg.Drain.Reasons()
	return len(reasons) > 0
}

func (p planParts) discovering() bool {
	if p.routers.Searching() {
		return true
	}
	selectsPods := slices.ContainsFunc(p.snapshot().Peers, func(peer model.BGPPeer) bool { return peer.WorkloadSelector != nil })
	if !selectsPods || time.Since(p.started) >= labelsTimeout {
		return false
	}
	_, complete := p.cfg.Host.Workloads()
	return !complete
}

func (p planParts) apply(s *bgp.Speaker, snap *model.Snapshot) {
	p.cfg.Host.SetPeeringPods(s.Pods(), s.PeeringAddresses()) // a pod needs the peering address before its session
	p.guardGateways()
	p.speaker.Set(s)
	p.configureBFD(s, snap)
}
