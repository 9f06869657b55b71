package supervisor

import (
	"context"
	"errors"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/source"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
)

// observer takes the dataplane's place while no agent runs. The datastore's source saves each snapshot, from which an
// agent can start BGP without the API server.
type observer struct{ *host }

func (o observer) Set(snap *model.Snapshot)    { o.snap.Store(snap) }
func (observer) SetPolicy(*watch.PolicyUpdate) {}
func (observer) SetEgress(*model.EgressUpdate) {}

// ReferencesRead keeps the policies from being saved, because the pods that they select are not watched. An agent
// without the API server leaves Felix's rules in place.
func (observer) ReferencesRead() bool { return false }

func (o observer) AddStatus(st *status.Status, _ bool) {
	current := o.status()
	st.Takeover, st.Passive = &current, true
	if snap := o.snap.Load(); snap != nil {
		st.Snapshot = snap.Revision
		st.AddProblems(snap.Problems)
		for _, p := range snap.Pools {
			st.Pools = append(st.Pools, status.Pool{Name: p.Name, CIDR: p.CIDR, Disabled: p.Disabled})
		}
		for _, b := range snap.Blocks {
			if b.Node == o.Node {
				st.Blocks = append(st.Blocks, b.CIDR)
			}
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if st.Endpoints = o.lastLinked; len(st.Endpoints) > 0 {
		st.MTU = st.Endpoints[0].MTU
	}
}

func (o observer) Faults() (out fault.List) {
	o.mu.Lock()
	defer o.mu.Unlock()
	out.Add(faultObstacle, fault.ThisNode, o.status().Problems...)
	out.Add(faultLeaked, fault.ThisNode, o.lastAudit.notes...)
	return out
}

var errPassive = errors.New("Calico runs this node; see `kubectl causeway takeover status`")

func (h *host) observe(ctx context.Context, state *takeover.State) error {
	o := observer{h}
	collector := &status.Collector{
		Node: h.Node, Version: h.Version, Started: h.started, Parts: []status.Part{o},
		Ready: func() error { return errors.New("the ConfigMap " + takeover.ConfigMap + " was not read yet") },
	}
	tasks := []task.Task{h.RunDir}
	if state != nil {
		clients, err := h.clients(state)
		if err != nil {
			return err
		}
		data, err := source.New(source.Config{
			Log: h.Log, Name: "kubernetes", Node: h.Node, SecretNamespace: h.Namespace, RunDir: h.RunDir, Clients: clients, PodInterface: veth.PodHostName,
		})
		if err != nil {
			return err
		}
		data.Subscribe(source.Subscriber{Dataplane: o})
		collector.Ready, collector.Parts, tasks = data.Ready, append(collector.Parts, data), append(tasks, data.Tasks()...)
	}
	return task.Run(ctx, h.Log, append(tasks, status.NewServer(status.Config{
		Socket: h.RunDir.Path(rundir.AgentSocket), Health: h.HealthAddress, Metrics: h.MetricsAddress,
		Read: collector.Status, Ready: collector.Ready, Live: func() error { return nil },
		Outline: func() status.Outline {
			st := collector.Summary()
			return status.OutlineOf(&st, &status.Denied{})
		},
		Policy: func(context.Context) status.PolicyDetail { return status.PolicyDetail{} },
		Denied: func() status.Denied { return status.Denied{} },
		Routes: func(context.Context, model.RouteQuery) (status.RouteList, error) {
			return status.RouteList{}, errPassive
		},
		Explain: func(context.Context, status.Question) ([]status.Answer, error) { return nil, errPassive },
		Drain:   func(bool) error { return errPassive },
	}))...)
}
