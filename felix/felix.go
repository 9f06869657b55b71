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

	"github.com/causeway-net/causeway/felix/balancer"
	"github.com/causeway-net/causeway/felix/capacity"
	"github.com/causeway-net/causeway/felix/diag"
	"github.com/causeway-net/causeway/felix/diag/firewall"
	"github.com/causeway-net/causeway/felix/dnspolicy"
	"github.com/causeway-net/causeway/felix/egress"
	"github.com/causeway-net/causeway/felix/enforce"
	"github.com/causeway-net/causeway/felix/flowtable"
	"github.com/causeway-net/causeway/felix/iptables"
	"github.com/causeway-net/causeway/felix/link"
	"github.com/causeway-net/causeway/felix/linkprobe"
	"github.com/causeway-net/causeway/felix/migration"
	"github.com/causeway-net/causeway/felix/overlay"
	"github.com/causeway-net/causeway/felix/packetfilter"
	"github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/felix/serviceguard"
	"github.com/causeway-net/causeway/felix/tunnel"
	"github.com/causeway-net/causeway/felix/tunnel/probe"
	"github.com/causeway-net/causeway/felix/wireguard"
	"github.com/causeway-net/causeway/felix/workload/dscp"
	"github.com/causeway-net/causeway/felix/workload/limits"
	"github.com/causeway-net/causeway/felix/workload/peering"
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
	// FlowOffload enables the flowtable on detected uplinks. Optional: FelixConfiguration decides.
	FlowOffload bool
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
	// WorkloadsChanged is called when a local pod or its labels may have changed.
	WorkloadsChanged()
	// BestPeers returns the peers whose paths to a prefix are in use.
	BestPeers(context.Context, netip.Prefix) []netip.Addr
}

// Services advertises the addresses of Services.
type Services interface {
	SetService(model.ServiceID, *model.Service)
	ServicesInSync()
}

// NodeAnnotations publishes this node's addresses to the other nodes.
type NodeAnnotations interface {
	SetAddresses(v4, v6 netip.Prefix)
	SetTunnels([model.Tunnels]model.TunnelEnd)
}

// Consumers are the parts of the agent that receive the dataplane's output.
type Consumers struct {
	BGP BGP // required
	// Services is required if the dataplane receives Services.
	Services Services
	// Sessions is required if link probes can be enabled.
	Sessions Sessions
	// Snapshots are called in order with each snapshot, after the dataplane has completed it with the node's detected
	// addresses and subnets and has programmed the routes of its blocks.
	Snapshots []func(*model.Snapshot)
	// Node is optional.
	Node NodeAnnotations
	// Keys publishes this node's public WireGuard keys. It is required if WireGuard can be enabled.
	Keys func([2]model.WireGuardEnd) error
	// EgressPorts publishes this node's claim of source ports. It is required if egress addresses can be enabled.
	EgressPorts func(claim string) error
	// Unadvertised returns why no router receives the route of a held egress address, or "". Optional.
	Unadvertised func(netip.Addr) string
	// MachineRoutes is required with Config.Machines.
	MachineRoutes MachineRoutes
	// Attached is called when a pod's routes and policy are in the kernel. Optional.
	Attached func(model.Endpoint)
}

// Dataplane programs the node's kernel.
type Dataplane struct {
	cfg       Config
	to        Consumers
	started   time.Time
	inherited bool // pods were running when the agent started
	nflog     bool // the kernel has nfnetlink_log

	routes    *route.Table
	links     *link.Uplinks
	tunnels   *tunnel.Devices
	overlay   *overlay.Overlay
	wireguard *wireguard.Encryption
	egress    *egress.Egress
	balancer  *balancer.Balancer
	prober    *linkprobe.Prober
	filter    *packetfilter.Filter
	policy    *enforce.Enforcer
	names     *dnspolicy.Learner
	workloads *workloads
	limits    *limits.Limits
	dscp      *dscp.Marker
	offload   *flowtable.Offload
	peering   *peering.Addresses
	sources   *peering.Sources
	guard     *serviceguard.Guard
	tables    *capacity.Monitor
	diag      *diag.Diagnostics
	firewall  hostFirewall

	remotePrefixes firewall.Cache[[]netip.Prefix]

	exemptions exemptions
	migrations *migration.Migrations
	sharedKey  atomic.Pointer[[]byte]

	applying sync.Mutex                     // held while a snapshot is applied; guards received
	received *model.Snapshot                // as the datastore delivered it
	applied  atomic.Pointer[model.Snapshot] // received, completed by the links
}

// New builds the dataplane and restores the pods of the previous agent. It changes nothing in the kernel.
func New(cfg Config) (*Dataplane, error) {
	d := &Dataplane{cfg: cfg, started: time.Now()}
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
	d.tables, d.guard = capacity.New(cfg.Log, cfg.ProcSys), serviceguard.New(cfg.Log, cfg.Resync)
	restored, lost := cfg.IPAM.Endpoints(), cfg.IPAM.Lost()
	if err := d.buildPolicy(slices.Concat(restored, lost)); err != nil {
		return nil, err
	}
	if err := d.buildLinks(); err != nil {
		return nil, err
	}
	d.buildEgress()
	d.buildBalancer()
	d.buildProber()
	d.workloads = newWorkloads(workloadsConfig{
		Node: cfg.Node, Routes: d.routes, Rules: []ruleset{d.filter, d.wireguard}, Policy: podRules{d.policy, d.egress}, NAT: d.filter.SetNAT,
		Outside: func(addrs []netip.Addr) {
			d.wireguard.SetLocal(addrs)
			d.to.BGP.SetHostRoutes(addrs)
		},
		Preferences: func(routes map[netip.Addr]model.Preference) { d.to.MachineRoutes.SetMigrating(routes) },
	}, restored, lost...)
	d.buildMigrations(restored)
	return d, nil
}

// buildPolicy builds the parts that filter packets. running are the pods of the previous agent.
func (d *Dataplane) buildPolicy(running []model.Endpoint) error {
	cfg := &d.cfg
	marks, err := chooseMarks(cfg)
	if err != nil {
		return err
	}
	d.names = dnspolicy.New(dnspolicy.Config{
		Log: cfg.Log, StateDir: cfg.StateDir, Resync: cfg.Resync,
		Allowed: func(a netip.Addr) { d.policy.ReconsiderCut(a) },
		Resume:  func() { d.policy.Resume() },
	})
	d.policy, err = enforce.New(enforce.Config{
		Log: cfg.Log, Marks: marks, Objects: cfg.Datastore.HasPods(), Needs: cfg.Datastore.Needs, Names: d.names,
		Routed: d.routes.Wait, Moved: d.workloadsChanged, Unidentified: cfg.Unidentified, Marked: func() { d.offload.Flush() },
	})
	if err != nil {
		return err
	}
	d.diag = diag.New(diag.Config{
		Log: cfg.Log, Node: cfg.Node, Policy: d.policy, Routes: d.routes, Tables: d.tables, Host: diagHost{d}, DNS: d.names, Marks: marks,
		NATSource: func(link string, v6 bool) netip.Addr { return d.prober.NATSource(link, v6) },
		Uplinks:   func() []string { return d.links.Names() },
	})
	d.nflog = d.diag.HasNFLOG()
	filter := packetfilter.Config{
		Log: cfg.Log, Policy: d.policy, Marks: marks, Resync: cfg.Resync, StateDir: cfg.StateDir,
		IPTables: iptables.Backend(cfg.IPTablesBackend), NFLOG: d.nflog, Calico: cfg.Takeover,
	}
	for _, ep := range running {
		filter.Known = append(filter.Known, ep.HostInterface)
	}
	if d.filter, err = packetfilter.New(filter); err != nil {
		return err
	}
	d.limits = limits.New(cfg.Log, cfg.Resync, d.policy.Limits)
	d.dscp = dscp.New(cfg.Log, cfg.Resync, d.policy.DSCP)
	d.offload = flowtable.New(flowtable.Config{
		Log: cfg.Log, Policy: d.policy, Forbidden: marks.Forbidden, Resync: cfg.Resync, ProcSys: cfg.ProcSys,
		Steered: egress.ClientMarks, Multipath: d.routes.MultipathLinks, Always: cfg.FlowOffload,
	})
	d.peering = peering.New(cfg.Log, cfg.Resync)
	d.sources = peering.NewSources(cfg.Log, cfg.RunDir.Path("pod-routes"), d.policy.Grant)
	return nil
}

// buildLinks builds the parts that manage uplinks and tunnels.
func (d *Dataplane) buildLinks() (err error) {
	cfg := &d.cfg
	d.tunnels = tunnel.New(tunnel.Config{Log: cfg.Log, Resync: cfg.Resync, ProcSys: cfg.ProcSys, NATFile: cfg.RunDir.Path("vxlan-nat")})
	addresses := &tunnelRequests{set: cfg.IPAM.SetTunnels}
	d.wireguard = wireguard.New(wireguard.Config{
		Log: cfg.Log, Node: cfg.Node, StateDir: cfg.StateDir, ProcSys: cfg.ProcSys, Resync: cfg.Resync, Takeover: cfg.Takeover,
		Addresses: addresses.of(byWireGuard), Ports: d.policy.SetTunnelPorts, Publish: func(ends [2]model.WireGuardEnd) error { return d.to.Keys(ends) },
	})
	d.overlay, err = overlay.New(overlay.Config{
		Log: cfg.Log, Node: cfg.Node, Routes: d.routes, Devices: d.tunnels, Probes: new(probe.Prober), Restarted: cfg.RunDir.Restarted(),
		Addresses: addresses.of(byOverlay), Guard: d.filter.SetGuard, Guarded: d.filter.Guard.Wait,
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

// DNSPolicy returns the task that holds DNS answers. It must stop before the other tasks.
func (d *Dataplane) DNSPolicy() task.Task { return d.names }

// Tasks returns the dataplane's other long-running tasks.
func (d *Dataplane) Tasks() []task.Task {
	return append(d.filter.Tasks(), d.routes, d.prober.Beside(d.links), d.migrations.Beside(d.peering), d.limits, d.dscp, d.offload, d.balancer.Beside(d.guard), d.egress.Beside(d.tunnels), d.wireguard.Beside(d.overlay), d.policy, d.tables, d.diag.Listener(), d.diag.DropWatcher())
}
