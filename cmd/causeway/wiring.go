package main

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/bgp/controlplane"
	"github.com/causeway-net/causeway/cni-plugin/install"
	"github.com/causeway-net/causeway/cni-plugin/server"
	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/flows/recorder"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/node"
	"github.com/causeway-net/causeway/internal/datastore/node/nodestatus"
	"github.com/causeway-net/causeway/internal/datastore/node/podannotations"
	"github.com/causeway-net/causeway/internal/datastore/watch/source"
	"github.com/causeway-net/causeway/internal/drain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/ipam"
)

// agent holds the parts of the node's agent. It only connects them.
type agent struct {
	o   options
	log *slog.Logger
	run *rundir.Dir

	data     *datastore
	pods     *inventory
	ipam     *ipam.Allocator
	felix    *felix.Dataplane
	flows    *recorder.Recorder
	drain    *drain.Drain
	bgp      *controlplane.ControlPlane
	cni      *server.Server
	metrics  *status.Exporter
	node     *node.Reporter         // nil without Kubernetes
	announce *announce.Announcer    // nil without Kubernetes
	annotate *podannotations.Writer // nil without --pod-annotations
	conflist *install.Conflist      // nil without --cni-conf-dir
}

// newAgent builds all parts and runs none. Each step needs the steps before it. stopping is closed when the agent is
// signalled to stop, and not when a task fails.
func newAgent(o options, log *slog.Logger, run *rundir.Dir, stopping <-chan struct{}) (*agent, error) {
	data, err := openDatastore(o, log, run)
	if err != nil {
		return nil, err
	}
	a := &agent{o: o, log: log, run: run, data: data, pods: &inventory{node: o.nodeName, procSys: o.procSys, clients: data.clients}}
	for _, step := range []func() error{a.newIPAM, a.newDataplane, func() error { return a.newBGP(stopping) }, a.newKubernetesParts, a.newCNI} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	policy, denials := a.felix.FlowSources()
	a.flows = recorder.New(recorder.Config{
		Log: log, Node: o.nodeName, StateDir: o.stateDir, RunDir: run.Path(), ProcSys: o.procSys,
		Policy: policy, Names: policy, Denials: denials, ForbiddenMark: policy.Marks().Forbidden,
	})
	a.metrics = status.NewExporter(log, o.metricsAddress)
	consumers := felix.Consumers{BGP: a.bgp, Publisher: data, Snapshots: []func(*model.Snapshot){a.ipam.Set, a.bgp.Set, a.metrics.Set, a.flows.Set, processLevel.Set}}
	consumers.Bypassed = a.flows.AddBypass
	subscriber := source.Subscriber{Dataplane: a.felix, Services: []source.Services{a.felix.Balancer(), a.bgp}}
	if data.clients != nil {
		consumers.Node, consumers.Attached, consumers.Snapshots = a.node, a.announce.Announce, append(consumers.Snapshots, a.announce.Set)
		consumers.Publisher = a.node
		subscriber.OwnNode = a.node.SetNode
		subscriber.AnnotatedPod = a.announce.Annotated
		subscriber.AnnounceKey = func(key []byte) {
			a.announce.SetKey(key)
			a.felix.SetSharedKey(key)
		}
	}
	if a.annotate != nil {
		subscriber.LocalPodsChanged = a.annotate.Changed
	}
	a.felix.Connect(consumers)
	data.Subscribe(subscriber)
	return a, nil
}

func (a *agent) newIPAM() (err error) {
	cfg := a.data.ipam
	cfg.Node, cfg.Log, cfg.JournalDir, cfg.BackupDir = a.o.nodeName, a.log, a.o.stateDir, a.run.Path("endpoints")
	cfg.Links, cfg.Identify, cfg.Known, cfg.LeakGrace = a.pods.links, a.pods.identify, a.pods.claimants, a.data.LeakGrace
	// The dataplane is built from the allocator's journal, so it does not exist yet.
	cfg.Tunnels = func(addrs [model.AddressedTunnels]netip.Addr) { a.felix.SetTunnelAddresses(addrs) }
	cfg.InKernel = felix.MayHaveAddress
	cfg.Recovered = func(eps []model.Endpoint) { a.felix.Recovered(eps) }
	cfg.Superseded = func(key model.AttachmentKey) { a.felix.Supersede(key) }
	cfg.OwnerRecovered = func(ep model.Endpoint) { a.felix.AdoptMachine(ep) }
	cfg.HostRouted = controlplane.HostRouted
	if a.data.clients != nil {
		cfg.PodEvent = func(namespace, name, uid, kind, reason, note string) {
			a.node.PodEvent(namespace, name, uid, kind, reason, note)
		}
	}
	a.ipam, err = ipam.New(cfg)
	return err
}

func (a *agent) newDataplane() (err error) {
	cfg := felix.Config{
		Log: a.log, Node: a.o.nodeName, RunDir: a.run, StateDir: a.o.stateDir, ProcSys: a.o.procSys, Resync: a.o.resync,
		ServiceProxy: a.data.clients != nil || a.o.proxyURL() != "", IPAM: a.ipam, Datastore: a.data.Source, Unidentified: veth.Unidentified,
		Takeover: a.o.takeoverOpen(), FlowOffload: a.o.flowOffload, Holders: a.ipam, Machines: a.data.Source,
	}
	if a.o.iptablesBackend != "auto" {
		cfg.IPTablesBackend = a.o.iptablesBackend
	}
	if cfg.IPv4, cfg.IPv6, err = a.o.addressMethods(); err != nil {
		return err
	}
	a.felix, err = felix.New(cfg)
	return err
}

func (a *agent) newBGP(stopping <-chan struct{}) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	a.drain, err = drain.New(drain.Config{
		Log: a.log, File: a.run.Path("drain"), Changed: a.drainChanged,
		Replaced: func() bool { return a.node != nil && a.node.Replaced() },
	})
	if err != nil {
		return err
	}
	a.bgp, err = controlplane.New(controlplane.Config{
		Log: a.log, Node: a.o.nodeName, RunDir: a.run, FIB: a.felix.FIB(), Host: a.felix.Host(), Drain: a.drain,
		ProxyHealth: a.o.proxyURL(), HasProxyRules: felix.HasKubeProxyRules, RouteProtocol: felix.RouteProtocol, Balancer: a.felix.Balancer(),
		Speaker: child.Config{Exe: exe, Args: []string{"speaker"}, UID: a.o.speakerUID, GID: a.o.speakerUID, AllowWrites: a.o.allowWrites, TCPAddr: a.o.gobgpTCP},
		Leaves: func(ctx context.Context) bool {
			select {
			case <-stopping:
			default:
				return false // a task failed, and the next agent takes over
			}
			if a.node != nil && a.node.AwaitShutdown(ctx) {
				a.drain.Set(drain.Shutdown, true)
			}
			return a.drain.ShouldWithdraw()
		},
	})
	return err
}

// drainChanged is called when a drain begins, and with an empty reason when it ends.
func (a *agent) drainChanged(reason drain.Reason) {
	a.bgp.Recompute()
	switch {
	case a.node == nil:
	case reason == "":
		a.node.NodeEvent(corev1.EventTypeNormal, node.ReasonDrainEnded, "this node's routes are advertised with their normal preference again")
	default:
		a.node.NodeEvent(corev1.EventTypeNormal, node.ReasonDraining, "this node's routes are advertised with the lowest preference, requested by "+string(reason))
	}
}

// newKubernetesParts builds the writer of the Node object and the pod address notifications.
func (a *agent) newKubernetesParts() (err error) {
	if a.data.clients == nil {
		return nil
	}
	a.announce, err = announce.New(announce.Config{Node: a.o.nodeName, Port: a.o.announcePort, Log: a.log, Deliver: a.data.SetRemotePod})
	if err != nil {
		return err
	}
	cfg := node.Config{
		Clients: a.data.clients, Node: a.o.nodeName, Log: a.log, Restarted: a.run.Restarted(), AfterCalico: a.o.supervised != nil,
		Ready: status.All(a.ready(), a.bgp.Reachable), Policy: a.felix.PolicyErr, Subnet: a.felix.Subnet,
		ShutsDown: func(now bool) { a.drain.Set(drain.Shutdown, now) }, AutoHostEndpoints: a.data.AutoHostEndpoints,
		Uninstalling: func(now bool) { a.drain.Set(drain.Uninstall, now) },
	}
	if cfg.IPv4, cfg.IPv6, err = a.o.addressMethods(); err != nil {
		return err
	}
	a.node, err = node.New(cfg)
	return err
}

// ready returns the check for the CNI STATUS. A failure makes the Node NotReady, so only faults that stop every ADD
// count. Full pools do not.
func (a *agent) ready() status.Check {
	return status.All(a.data.Ready, a.ipam.Operational, a.felix.Ready)
}

func (a *agent) newCNI() (err error) {
	cfg := server.Config{
		Socket: a.run.Path(rundir.CNISocket), Log: a.log, IPAM: a.ipam, Dataplane: a.felix, Ready: a.ready(), MTU: a.felix.PodMTU,
		Resync: a.o.resync, ProcSys: a.o.procSys, AllowIPForwarding: a.o.podForwarding, SourceGrants: a.felix.SourceGrants(),
	}
	if a.data.clients != nil {
		cfg.Workload = a.data.Source.Pod
	}
	if a.o.podAnnotations {
		a.annotate = podannotations.New(podannotations.Config{Log: a.log, Clients: a.data.clients, Pods: a.data.LocalPods, Endpoints: a.ipam.Endpoints})
		cfg.Changed = a.annotate.Changed
	}
	if a.o.cniConfDir != "" {
		a.conflist = install.NewConflist(a.o.cniConfDir, cfg.Socket, cfg.Ready, a.log)
		a.conflist.Alias, a.conflist.BinDir = a.o.cniConfAlias, a.o.cniChainDir
		if a.node != nil {
			a.conflist.Runtime = a.node.ContainerRuntime
		}
	}
	a.cni, err = server.New(cfg)
	return err
}

// stages returns the tasks in the order in which they stop. An ADD in flight needs routes, rules, addresses and the
// datastore until it completes.
func (a *agent) stages() [][]task.Task {
	rest := slices.Concat(a.felix.Tasks(), a.bgp.Tasks(), a.data.Tasks(), a.statusTasks(), []task.Task{task.Func("ipam", a.ipam.Run), a.run, a.flows})
	if a.data.clients != nil {
		rest = append(rest, a.node, a.announce, nodestatus.New(nodestatus.Config{
			Clients: a.data.clients, Node: a.o.nodeName, Log: a.log, Facts: a.nodeStatusFacts, Event: a.node.WarningEvent, WhileUsed: a.data.WhileUsed,
		}))
	}
	if a.annotate != nil {
		rest = append(rest, a.annotate)
	}
	if a.conflist != nil {
		rest = append(rest, a.conflist)
	}
	return [][]task.Task{{a.cni}, {a.bgp.Speaker()}, a.felix.FeatureTasks(), rest}
}
