package analysis

import (
	"iter"
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// scannedPorts is the number of unanswered ports of one destination from which all flows to it count as a scan.
	scannedPorts = 10
	// scannedTargets is the number of unanswered flows of one source from which those flows count as a scan.
	scannedTargets = 20
)

// party is a workload, or one address of any other end.
type party struct {
	name
	addr netip.Addr
}

func parties(x flows.End) iter.Seq[party] {
	return func(yield func(party) bool) {
		if x.Type == flows.Workload || anonymous(x) {
			yield(party{name: nameOf(x.Identity)})
			return
		}
		for _, a := range x.Addresses {
			if !yield(party{nameOf(x.Identity), a}) {
				return
			}
		}
	}
}

type edge struct {
	from, to party
	port     flows.Port
}

// evidence sums the records of an edge.
type evidence struct {
	ingress, egress bool // the namespace needs a rule of this direction
	answered, more  bool
	forward         bool      // a record is known not to be reversed
	arrived, denied time.Time // the last time
	omitted         string    // the reason for which the edge gets no rule
}

// findEdges returns the flows that meet the policies of a namespace, and decides which of them to allow.
func findEdges(records []flows.Record, namespace string, deleted func(namespace string) bool) map[edge]*evidence {
	edges, servers := map[edge]*evidence{}, findListeners(records)
	for i := range records {
		r := &records[i]
		egress := r.Source.Type == flows.Workload && r.Source.Namespace == namespace
		ingress := r.Dest.Type == flows.Workload && r.Dest.Namespace == namespace
		if r.Source.Type == flows.Node && r.Source.Name == r.Node || r.SNAT && r.Reporter != flows.Dst {
			ingress = false // a node always reaches its own pods, and another node's pod has a record of its own
		}
		if !egress && !ingress {
			continue
		}
		for from := range parties(r.Source) {
			for to := range parties(r.Dest) {
				key := edge{from, to, r.Port}
				if edges[key] == nil {
					edges[key] = &evidence{}
				}
				v := edges[key]
				v.ingress, v.egress, v.forward = v.ingress || ingress, v.egress || egress, v.forward || !servers.reversed(r)
				v.add(r)
			}
		}
	}
	ports, targets := map[[2]party]int{}, map[party]int{}
	for e, v := range edges {
		if v.forward && !v.answered {
			if e.to.kind != flows.Node { // replicas may each send to their own node
				targets[e.from]++
			}
			if ports[[2]party{e.from, e.to}]++; e.port.Other {
				ports[[2]party{e.from, e.to}] = scannedPorts
			}
		}
	}
	for e, v := range edges {
		switch {
		case ports[[2]party{e.from, e.to}] >= scannedPorts, !v.answered && targets[e.from] >= scannedTargets:
			v.omitted = "looks like a scan"
		case deleted(e.from.namespace) || deleted(e.to.namespace):
			v.omitted = "the namespace was deleted"
		default:
			v.omitted = v.objection(e)
		}
	}
	return edges
}

func (v *evidence) add(r *flows.Record) {
	if r.Denied {
		v.denied = later(v.denied, r.Last)
		return
	}
	answered := r.Answered && (!r.Port.Other || 2*r.Established >= r.Started)
	v.answered = v.answered || answered
	v.more = v.more || r.Source.More && r.Source.Type != flows.Workload || r.Dest.More && r.Dest.Type != flows.Workload
	// A source's node also records the attempts that the destination's node denies.
	if r.Reporter == flows.Dst || r.SNAT || r.Dest.Type != flows.Workload {
		v.arrived = later(v.arrived, r.Last)
	}
}

func (v *evidence) objection(e edge) string {
	switch {
	case !v.denied.IsZero() && !v.arrived.After(v.denied):
		return "denied when last seen"
	case !v.forward:
		return Midstream.Text()
	case e.port.Other:
		return UnknownPort.Text()
	case anonymous(flows.End{Identity: e.from.identity()}) || anonymous(flows.End{Identity: e.to.identity()}):
		return UnknownEnd.Text()
	case e.port.Protocol != model.ProtocolTCP && e.port.Protocol != model.ProtocolUDP && e.port.Protocol != model.ProtocolSCTP, e.port.Number == 0:
		return "NetworkPolicy has only ports of TCP, UDP and SCTP; use a Calico policy"
	case !v.answered && e.port.Protocol != model.ProtocolUDP:
		return "no connection was established"
	}
	return ""
}
