// Package diagnostics serves the dataplane's diagnostic queries: applied policies, denied flows, and the simulation of a
// packet. It only reads the kernel.
package diagnostics

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/felix/diagnostics/capacity"
	"github.com/causeway-net/causeway/felix/diagnostics/denied"
	"github.com/causeway-net/causeway/felix/diagnostics/dnscause"
	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/diagnostics/hop"
	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/enforce"
	"github.com/causeway-net/causeway/felix/routing/route"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
)

// Host returns the node's current state.
type Host interface {
	Snapshot() *model.Snapshot
	// Endpoints returns the attached pods.
	Endpoints() []model.Endpoint
	// Guards returns the encapsulated traffic that the node accepts, for IPv4 and IPv6.
	Guards() [2]model.EncapGuard
	// Uplinks returns the names of the links that lead to other nodes.
	Uplinks() []string
	Features() []features.Feature
	// BestPeers returns the BGP peers whose paths to a prefix are in use.
	BestPeers(context.Context, netip.Prefix) []netip.Addr
}

// Config holds the parts that the diagnostics read. All fields are required.
type Config struct {
	Log    *slog.Logger
	Node   string
	Policy *enforce.Enforcer
	Routes *route.Table
	Tables *capacity.Monitor
	Host   Host
	DNS    dnscause.Learner
	Marks  policy.Marks
}

// Diagnostics serves the queries.
type Diagnostics struct {
	cfg      Config
	denied   *denied.Log
	listener *denied.Listener
	firewall firewall.Checker
	bypasses firewall.Cache[fault.List]
	probes   firewall.Cache[[]string]
	nflog    bool
	drops    reversePathDrops
	loans    unroutedLoans
}

// New returns the diagnostics of a dataplane.
func New(cfg Config) *Diagnostics {
	d := &Diagnostics{cfg: cfg, denied: denied.NewLog(cfg.Policy.Rules), firewall: firewall.Checker{IgnoredTables: ignoredTables}}
	d.denied.DNS = cfg.DNS
	d.listener = denied.NewListener(cfg.Log, d.denied, nil)
	d.drops.uplinks = cfg.Host.Uplinks
	d.nflog = d.listener.Supported()
	return d
}

// HasNFLOG reports whether the kernel can deliver denied packets.
func (d *Diagnostics) HasNFLOG() bool { return d.nflog }

// Listener returns the task that receives denied packets.
func (d *Diagnostics) Listener() *denied.Listener { return d.listener }

// DropWatcher returns the task that watches the drops of a strict rp_filter, and of the blocks' blackhole routes.
func (d *Diagnostics) DropWatcher() task.Task {
	return task.Func("felix/diag/drops", func(ctx context.Context) error {
		for {
			d.drops.sample()
			d.sampleLoans()
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(dropsInterval):
			}
		}
	})
}

// AddHandlers sets the status server's handlers of /policy, /trace, /denied, /dns, /hop and /find.
func (d *Diagnostics) AddHandlers(to *status.Config) {
	host, list := d.cfg.Host, d.cfg.Host.Features()
	node := hop.New(hop.Config{
		Name: d.cfg.Node, Policy: d.cfg.Policy, Routes: d.cfg.Routes, IgnoredTables: ignoredTables,
		Snapshot: host.Snapshot, ReceivedFrom: host.BestPeers, Guards: host.Guards, Tables: d.cfg.Tables.Tables, Attached: host.Endpoints,
		Marks: d.cfg.Marks, Label: d.cfg.Policy.Label, DNS: d.cfg.DNS, Explainers: features.All[features.Explainer](list),
		Egress: features.Find[hop.Egress](list), Balancer: features.Find[hop.Balancer](list), NAT: features.Find[hop.NAT](list),
	})
	to.Policy, to.Explain, to.Denied, to.Hop, to.Find = d.Policies, d.Trace, d.Denied, node.Evaluate, node.Find
	to.DNSNames = d.DNSNames
}
