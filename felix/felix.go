// Package felix is the front of the node's dataplane. It builds and owns everything that programs the kernel: routes,
// links, tunnels, the packet filter, policy, pods' limits, and the diagnostics that read them.
package felix

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/diagnostics"
	"github.com/causeway-net/causeway/felix/diagnostics/capacity"
	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/balancer"
	"github.com/causeway-net/causeway/felix/features/dnspolicy"
	"github.com/causeway-net/causeway/felix/features/egress"
	"github.com/causeway-net/causeway/felix/features/linkprobe"
	"github.com/causeway-net/causeway/felix/features/migration"
	"github.com/causeway-net/causeway/felix/features/offload"
	"github.com/causeway-net/causeway/felix/features/peering"
	"github.com/causeway-net/causeway/felix/features/wireguard"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/enforce"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/policy/packetfilter"
	"github.com/causeway-net/causeway/felix/routing/link"
	"github.com/causeway-net/causeway/felix/routing/overlay"
	"github.com/causeway-net/causeway/felix/routing/route"
	"github.com/causeway-net/causeway/felix/routing/tunnel"
	"github.com/causeway-net/causeway/felix/routing/tunnel/probe"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
)

// Config holds the dataplane's settings and dependencies. A field is required unless it is marked optional.
type Config struct {
	Log      *slog.Logger
	Node     string
	RunDir   *rundir.Dir
	StateDir string
	// ProcSys is the directory of the host's sysctls. Optional: /proc/sys.
	ProcSys string
	// Resync is the interval of full reads of the kernel. Optional: each reconciler has a default.
	Resync time.Duration
	// IPTablesBackend is "legacy" or "nft". Optional: FelixConfiguration or detection decides.
	IPTablesBackend string
	// IPv4 and IPv6 select how the node's addresses are detected. Optional: the Node object has them.
	IPv4, IPv6 nodeaddr.Method
	// FlowOffload enables the offload on detected uplinks. Optional: FelixConfiguration decides.
	FlowOffload OffloadMode
	// ServiceProxy is set if a proxy such as kube-proxy translates the addresses of Services on this node.
	ServiceProxy bool
	// Unidentified reports whether a restored endpoint belongs to an unknown pod, whose traffic is dropped. Optional.
	Unidentified func(model.Endpoint) bool
	// Takeover is set while the cluster is being taken over from Calico. The dataplane then uses nftables beside the
	// rules of Calico's Felix, and removes those once it enforces policy. Call AdoptRoutes first.
	Takeover bool

	IPAM      IPAM
	Datastore Datastore
	// Holders and Machines are required if pods can belong to virtual machines.
	Holders  migration.Holders
	Machines migration.Machines
}

// OffloadMode selects the path of the flow offload.
type OffloadMode = offload.Mode

// IPAM is the address allocator.
type IPAM interface {
	// Endpoints returns the attached pods.
	Endpoints() []model.Endpoint
	// Lost returns the running pods that the journal lacks.
	Lost() []model.Endpoint
	// SetTunnels requests an address for each tunnel. The result arrives through Dataplane.SetTunnelAddresses.
	SetTunnels([]model.Tunnel)
}

// Datastore is the source of the policy updates.
type Datastore interface {
	// HasPods reports whether the datastore has Pod and Namespace objects.
	HasPods() bool
	// Needs requests the remote pods and Services that the applied policies select, and reports whether they were read.
	Needs(pods bool, service func(model.ServiceID) bool) bool
	// SetInterfaces sets the addresses of the host's interfaces.
	SetInterfaces(map[string][]netip.Addr)
}

// BGP is the BGP control plane.
type BGP interface {
	// SetHostRoutes sets the pod addresses that lie outside this node's advertised blocks.
	SetHostRoutes([]netip.Addr)
	// SetEgress sets the egress addresses for which this node is ready to translate.
	SetEgress([]model.EgressHold)
	// UnadvertisedEgress returns why no router receives the route of a held egress address, or "".
	UnadvertisedEgress(netip.Addr) string
	// SetMigrating sets the preferences of the host routes to persistent addresses.
	SetMigrating(map[netip.Addr]model.Preference)
	// HasTargetRoute reports whether the route of a migration's target was received.
	HasTargetRoute(context.Context, netip.Addr) bool
	// Routers returns the established sessions with routers.
	Routers() []model.Router
	// LeaveRouters gives the paths of some sessions the lowest preference, in both directions.
	LeaveRouters([]netip.Addr)
	// WorkloadsChanged is called when a local pod or its labels may have changed.
	WorkloadsChanged()
	// BestPeers returns the peers whose paths to a prefix are in use.
	BestPeers(context.Context, netip.Prefix) []netip.Addr
}

// Publisher publishes the values of this node that the features of other nodes need.
type Publisher interface {
	PublishKeys([2]model.WireGuardEnd) error
	PublishEgressPorts(claim string) error
}

// NodeAnnotations publishes this node's addresses to the other nodes.
type NodeAnnotations interface {
	SetAddresses(v4, v6 netip.Prefix)
	SetTunnels([model.Tunnels]model.TunnelEnd)
}

// Consumers are the parts of the agent that receive the dataplane's output.
type Consumers struct {
	BGP       // required
	Publisher // required
	// Snapshots are called in order with each snapshot, after the dataplane has completed it with the node's detected
	// addresses and subnets and has programmed the routes of its blocks.
	Snapshots []func(*model.Snapshot)
	// Node is optional.
	Node NodeAnnotations
	// Attached is called when a pod's routes and policy are in the kernel. Optional.
	Attached func(model.Endpoint)
	// Bypassed receives the offloaded packets that conntrack has not counted. It is required with Config.FlowOffload.
	Bypassed func(conntrack.Bypass)
}

// Dataplane programs the node's kernel.
type Dataplane struct {
	cfg       Config
	to        Consumers
	started   time.Time
	inherited bool // pods were running when the agent started

	routes    *route.Table
	links     *link.Uplinks
	tunnels   *tunnel.Devices
	overlay   *overlay.Overlay
	addresses *tunnelRequests
	filter    *packetfilter.Filter
	policy    *enforce.Enforcer
	workloads *workloads
	sources   *peering.Sources
	tables    *capacity.Monitor
	diag      *diagnostics.Diagnostics

	agent      *agent
	features   *features.Runner
	wireguard  *wireguard.Encryption
	egress     *egress.Egress
	balancer   *balancer.Balancer
	prober     *linkprobe.Prober
	names      *dnspolicy.Learner
	offload    offload.Path
	peering    *peering.Addresses
	migrations *migration.Migrations

	remotePrefixes firewall.Cache[[]netip.Prefix]
	sharedKey      atomic.Pointer[[]byte]

	applying sync.Mutex                     // held while a snapshot is applied; guards received
	received *model.Snapshot                // as the datastore delivered it
	applied  atomic.Pointer[model.Snapshot] // received, completed by the links
}

// New builds the dataplane and restores the pods of the previous agent. It changes nothing in the kernel.
func New(cfg Config) (*Dataplane, error) {
	d := &Dataplane{cfg: cfg, started: time.Now()}
	d.agent = &agent{Consumers: &d.to, d: d, exempt: map[string]bool{}}
	d.applied.Store(&model.Snapshot{})
	links, err := PodLinks(route.DefaultProtocol)
	if err != nil {
		return nil, err
	}
	d.inherited = len(links) > 0
	d.routes, err = route.New(route.Config{
		Log: cfg.Log, Resync: cfg.Resync,
		Owners: []model.Owner{model.OwnerWorkload, model.OwnerBlock, model.OwnerTunnel, model.OwnerPeer, model.OwnerBGP, model.OwnerService},
	})
	if err != nil {
		return nil, err
	}
	d.tables = capacity.New(cfg.Log, cfg.ProcSys)
	env := features.Env{
		Log: cfg.Log, Node: cfg.Node, StateDir: cfg.StateDir, RunDir: cfg.RunDir.Path(), ProcSys: cfg.ProcSys, Resync: cfg.Resync, Takeover: cfg.Takeover,
	}
	d.names = dnspolicy.New(env, d.agent)
	restored, lost := cfg.IPAM.Endpoints(), cfg.IPAM.Lost()
	if err := d.buildPolicy(slices.Concat(restored, lost)); err != nil {
		return nil, err
	}
	if err := d.buildLinks(); err != nil {
		return nil, err
	}
	var list []features.Feature
	for _, f := range featureList {
		list = append(list, f.build(d, env))
	}
	d.features = features.NewRunner(cfg.Node, list...)
	d.workloads = newWorkloads(workloadsConfig{
		Node: cfg.Node, Routes: d.routes, Rules: []ruleset{d.filter, d.wireguard}, Policy: podRules{d.policy, d.egress}, NAT: d.filter.SetNAT,
		Outside: func(addrs []netip.Addr) {
			d.wireguard.SetLocal(addrs)
			d.to.BGP.SetHostRoutes(addrs)
		},
		Preferences: func(routes map[netip.Addr]model.Preference) { d.to.BGP.SetMigrating(routes) },
	}, restored, lost...)
	d.migrations.Attach(restored...)
	return d, nil
}

// buildPolicy builds the parts that filter packets. running are the pods of the previous agent.
func (d *Dataplane) buildPolicy(running []model.Endpoint) error {
	cfg := &d.cfg
	marks, err := chooseMarks(cfg)
	if err != nil {
		return err
	}
	d.policy, err = enforce.New(enforce.Config{
		Log: cfg.Log, Marks: marks, Objects: cfg.Datastore.HasPods(), Needs: cfg.Datastore.Needs, Names: d.names,
		Routed: d.routes.Wait, Moved: d.workloadsChanged, Unidentified: cfg.Unidentified, Marked: d.agent.FlushOffload,
	})
	if err != nil {
		return err
	}
	d.diag = diagnostics.New(diagnostics.Config{Log: cfg.Log, Node: cfg.Node, Policy: d.policy, Routes: d.routes, Tables: d.tables, Host: d.agent, DNS: d.names, Marks: marks})
	filter := packetfilter.Config{
		Log: cfg.Log, Policy: d.policy, Marks: marks, Resync: cfg.Resync, StateDir: cfg.StateDir,
		IPTables: iptables.Backend(cfg.IPTablesBackend), NFLOG: d.diag.HasNFLOG(), Calico: cfg.Takeover,
	}
	for _, ep := range running {
		if ep.Wired() { // an interrupted ADD leaves a pod without a link
			filter.Known = append(filter.Known, ep.HostInterface)
		}
	}
	if d.filter, err = packetfilter.New(filter); err != nil {
		return err
	}
	d.sources = peering.NewSources(cfg.Log, cfg.RunDir.Path("pod-routes"), d.policy.Grant)
	return nil
}

// buildLinks builds the parts that manage uplinks and tunnels.
func (d *Dataplane) buildLinks() (err error) {
	cfg := &d.cfg
	d.tunnels = tunnel.New(tunnel.Config{Log: cfg.Log, Resync: cfg.Resync, ProcSys: cfg.ProcSys, NATFile: cfg.RunDir.Path("vxlan-nat")})
	d.addresses = &tunnelRequests{set: cfg.IPAM.SetTunnels}
	d.overlay, err = overlay.New(overlay.Config{
		Log: cfg.Log, Node: cfg.Node, Routes: d.routes, Devices: d.tunnels, Probes: new(probe.Prober), Restarted: cfg.RunDir.Restarted(),
		Addresses: d.addresses.of(byOverlay), Guard: d.filter.SetGuard, Guarded: d.filter.Guard.Wait,
		KernelRoutes: func() ([]model.Route, error) { return overlay.KernelRoutes(route.DefaultProtocol) },
	})
	if err != nil {
		return err
	}
	d.links = link.New(link.Config{
		Log: cfg.Log, Resync: cfg.Resync, ProcSys: cfg.ProcSys, IPv4: cfg.IPv4, IPv6: cfg.IPv6,
		OnChange: d.setNodeAddresses, Moved: d.reapply, Changed: d.setMTU, Interfaces: cfg.Datastore.SetInterfaces, Tunnels: d.filter.Guard.SetHost,
	})
	return nil
}

// Connect sets the consumers. It must be called once, before the first snapshot and before the tasks run.
func (d *Dataplane) Connect(to Consumers) { d.to = to }

// FeatureTasks returns the tasks of the features. They must stop before those of Tasks, because held DNS answers wait
// for the packet filter.
func (d *Dataplane) FeatureTasks() []task.Task { return d.features.Tasks() }

// Tasks returns the dataplane's other long-running tasks.
func (d *Dataplane) Tasks() []task.Task {
	return append(d.filter.Tasks(), d.routes, d.links, d.tunnels, d.overlay, d.policy, d.tables, d.diag.Listener(), d.diag.DropWatcher())
}
