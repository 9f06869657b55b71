package conntrack

import (
	"strings"

	"github.com/causeway-net/causeway/felix/policy/trace"
)

// Evaluation is the result of the rules for the first packet of a connection.
type Evaluation struct {
	trace.Result
	// In and Out are the interfaces towards remote ends. They are set only if a host endpoint names an interface.
	In, Out string
}

// Evaluate traces a packet. It derives missing interfaces from the addresses. The outer packets of tunnels between nodes
// are allowed without a stage.
func (j *Judge) Evaluate(p trace.Packet, fromHost, toHost bool) Evaluation {
	j.mu.Lock()
	defer j.mu.Unlock()
	if p.In == "" {
		p.In = j.side(p.Src, fromHost)
	}
	if p.Out == "" {
		p.Out = j.side(p.Dst, toHost)
	}
	if j.encapsulates(&p) {
		return Evaluation{Result: trace.Result{Allowed: true}}
	}
	uplink := func(name string) string {
		if !j.links || name == elsewhere || strings.HasPrefix(name, trace.WorkloadPrefix) {
			return ""
		}
		return name
	}
	return Evaluation{trace.Trace(j.prog, p), uplink(p.In), uplink(p.Out)}
}

// Generation returns a number that changes with the rules. beyondPods reports whether rules also apply to connections
// without a local pod's address.
func (j *Judge) Generation() (generation uint64, beyondPods bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.generation, j.hosts || len(j.granted) > 0
}

// Packet returns the first packet of the connection, without interfaces.
func (f *Flow) Packet() trace.Packet {
	p := trace.Packet{
		Src: f.Source.Addr(), Dst: f.Destination.Addr(), SrcPort: f.Source.Port(), DstPort: f.Destination.Port(),
		Protocol: f.Protocol, ICMPType: f.ICMPType, ICMPCode: f.ICMPCode,
	}
	if f.First != f.Destination {
		p.FirstDst, p.FirstDstPort = f.First.Addr(), f.First.Port()
	}
	return p
}
