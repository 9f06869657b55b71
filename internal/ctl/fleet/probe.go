package fleet

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/causeway-net/causeway/internal/ctl/probe"
	"github.com/causeway-net/causeway/internal/ctl/reach"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
	"github.com/causeway-net/causeway/internal/status"
)

// ProbeContainer is the name that the container of a pod in ProbeFromPod must have.
const ProbeContainer = container

// ProbeFromNode sends probes from a node's own network namespace.
func (f *Fleet) ProbeFromNode(ctx context.Context, n Node, r probe.Request) ([]probe.Result, error) {
	return f.probe(ctx, n.agent, r)
}

// ProbeFromPod sends probes from a pod that runs the agent's image.
func (f *Fleet) ProbeFromPod(ctx context.Context, namespace, pod string, r probe.Request) ([]probe.Result, error) {
	return f.probe(ctx, agent{pod: pod, namespace: namespace, timeoutCause: kubeletBlocked}, r)
}

func (f *Fleet) probe(ctx context.Context, a agent, r probe.Request) (out []probe.Result, err error) {
	other := *f
	other.cfg.Each += r.Timeout()
	if err = other.query(ctx, a, r.Args(), &out); err == nil && len(out) != len(r.Targets) {
		err = fmt.Errorf("the response has %d results for %d targets", len(out), len(r.Targets))
	}
	return out, err
}

// confirm sends the probes for the findings, and returns the findings that they do not refute.
func (f *Fleet) confirm(ctx context.Context, statuses map[string]status.Status, findings []reach.Finding) ([]reach.Finding, error) {
	probes := map[string][]reach.Probe{}
	for _, p := range reach.New(statuses).Probes(findings) {
		probes[p.From] = append(probes[p.From], p)
	}
	if len(probes) == 0 {
		return findings, nil
	}
	// A node that cannot probe, such as one with an older agent, refutes nothing.
	results, _, err := forAll(ctx, f, func(a agent) ([]probe.Result, error) {
		var r probe.Request
		for _, p := range probes[a.node] {
			r.Targets = append(r.Targets, probe.Target{To: netip.AddrPortFrom(p.Pod, probe.Port), TraceOnly: true, Node: NodeAddresses(statuses[p.Owner])})
		}
		if len(r.Targets) == 0 {
			return nil, nil
		}
		return f.probe(ctx, a, r)
	})
	arrived := map[reach.Probe]bool{}
	for node, list := range results {
		for i, r := range list {
			arrived[probes[node][i]] = r.Trace.Arrived
		}
	}
	return reach.Confirm(findings, arrived), err
}

// NodeAddresses returns the addresses that a node reports.
func NodeAddresses(st status.Status) (out []netip.Addr) {
	if st.Network != nil {
		for _, a := range st.Network.Addresses {
			out = append(out, a.Addr())
		}
	}
	return out
}

// IsForbidden reports whether a query failed because RBAC denies pods/exec.
func IsForbidden(err error) bool { return err != nil && err.Error() == errForbidden.Error() }

// CoreV1 returns the client for the core API group.
func (f *Fleet) CoreV1() builtin.CoreV1 { return f.clients.Core.CoreV1() }

// AgentPod returns the namespace and the name of a node's agent pod.
func (f *Fleet) AgentPod(n Node) (namespace, name string) { return n.agent.namespace, n.agent.pod }
