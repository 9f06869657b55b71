package main

import (
	"context"
	"net/netip"
	"slices"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/node/nodestatus"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
)

// statusTasks returns the status server and the liveness probes.
func (a *agent) statusTasks() []task.Task {
	collector := &status.Collector{
		Node: a.o.nodeName, Version: version, Started: time.Now(),
		// Unlike the CNI STATUS, this fails while policy cannot be read or written. It has no effect on the Node.
		Ready: status.All(a.data.Healthy, a.ipam.Operational, a.felix.Healthy),
		Parts: []status.Part{a.data.Source, a.ipam, a.felix, a.bgp, a.flows, otherParts{a}},
	}
	probes := slices.Concat(a.felix.Probes(), a.bgp.Probes(), []task.Probe{task.Responds("ipam", a.ipam.Ready), {Name: "cni", Check: a.cni.Ping}})
	if a.announce != nil {
		probes = append(probes, task.Responds("announce", a.announce.Status))
	}
	liveness := task.NewLiveness(probes...)
	cfg := status.Config{
		Socket: a.run.Path(rundir.AgentSocket), Health: a.o.healthAddress, Metrics: a.o.metricsAddress, Exporter: a.metrics,
		Read: collector.Status, Ready: collector.Ready, Live: liveness.Err,
		Service: a.bgp.ExplainService, Routes: a.explainRoutes, Drain: a.drain.SetCommand, Flows: a.flows,
		RotateKeys: status.All(a.data.Reachable, a.felix.RotateKeys),
	}
	a.felix.AddHandlers(&cfg)
	cfg.Outline = func() status.Outline {
		st, denied := collector.Summary(), cfg.Denied()
		outline := status.OutlineOf(&st, &denied)
		outline.Services = a.bgp.AdvertisedServices()
		return outline
	}
	return []task.Task{status.NewServer(cfg), liveness}
}

// otherParts reports for the small parts that do not implement status.Part.
type otherParts struct{ *agent }

func (o otherParts) AddStatus(st *status.Status, _ bool) {
	if o.data.clients != nil {
		network, notifications := o.node.Status(), o.announce.Status()
		st.Network, st.Policy.Announcements = &network, &notifications
	}
	if o.o.supervised != nil {
		current := o.o.supervised.Status()
		st.Takeover = &current
	}
}

func (o otherParts) Faults() fault.List {
	out := slices.Concat(o.cni.Faults(), o.pods.faults(o.ipam), o.metrics.Faults())
	if o.conflist != nil {
		out = append(out, o.conflist.Faults()...)
	}
	if o.announce != nil {
		out = append(out, o.announce.Faults()...)
	}
	return out
}

// explainRoutes joins the BGP state of routes with their state in the kernel.
func (a *agent) explainRoutes(ctx context.Context, q model.RouteQuery) (status.RouteList, error) {
	var inKernel []netip.Prefix
	if !q.Peer.IsValid() {
		inKernel = a.felix.RoutePrefixes(q)
	}
	list, err := a.bgp.ExplainRoutes(ctx, q, inKernel)
	for i := range list.Routes {
		list.Routes[i].Kernel = a.felix.ExplainRoute(list.Routes[i].Prefix)
	}
	return list, err
}

// nodeStatusFacts collects the content of a CalicoNodeStatus.
func (a *agent) nodeStatusFacts(ctx context.Context, classes []v3.NodeStatusClass) (f *nodestatus.Facts, err error) {
	speaker, peers, ok := a.bgp.Sessions()
	if !ok {
		return nil, nodestatus.ErrStarting
	}
	f = &nodestatus.Facts{Version: version + "+gobgp" + release.Library("github.com/osrg/gobgp/v3"), Speaker: speaker, Peers: peers, Global: map[string]bool{}}
	for _, p := range a.felix.Snapshot().Peers {
		f.Global[p.Name] = p.Node == "" && p.NodeSelector == nil
	}
	if !slices.Contains(classes, v3.NodeStatusClassRoutes) {
		return f, nil
	}
	f.Table, f.Omitted = a.felix.ListRoutes(nodestatus.MaxRoutes)
	var learned []netip.Prefix
	for _, r := range f.Table {
		if r.Owner == model.OwnerBGP || r.Type == "" {
			learned = append(learned, r.Prefix)
		}
	}
	if len(learned) > 0 {
		f.Learned, err = a.bgp.Learned(ctx, learned)
	}
	return f, err
}
