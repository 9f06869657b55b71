package status

import (
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

// The effects of the faults that are no warnings.
const (
	EffectPacketLoss = "Packet loss"
	EffectNotApplied = "Not applied"
	EffectIgnored    = "Ignored"
)

var (
	faultNotApplied = fault.Declare("object-not-applied", fault.Warning,
		"An object is invalid, or conflicts with another one. Its last valid version stays applied, if there is one.",
		"Correct the field that the message names.").HasAlert("CausewayObjectNotInForce")
	faultIgnored = fault.Declare("field-ignored", fault.Info,
		"An object is applied, but one of its fields has no effect.", "Correct or remove the field that the message names.")
	faultPacketLoss = fault.Declare("packet-loss", fault.Warning,
		"Link probes have located a loss of packets.", "Check the cable, port or router that the message names.").HasAlert("CausewayPacketLoss")
	faultMetrics = fault.Declare("metrics-not-served", fault.Warning,
		"The agent does not serve its metrics on the configured port.", "Free the port, or configure only one.")
)

// ProblemFault returns a problem with an object as a fault.
func ProblemFault(p model.Problem) fault.Fault {
	kind, effect := faultNotApplied, EffectNotApplied
	if p.Ignored {
		kind, effect = faultIgnored, EffectIgnored
	}
	if specific := fault.Lookup(p.Code); specific != nil {
		kind = specific
	}
	f := kind.New(p.Object.String(), p.String())
	f.Effect = effect
	return f
}

// LossFault returns a description of lost packets as a fault.
func LossFault(text string) fault.Fault {
	f := faultPacketLoss.New(fault.ThisNode, text)
	f.Effect = EffectPacketLoss
	return f
}

// AddFaults appends warnings.
func (s *Status) AddFaults(faults fault.List) {
	s.Faults = append(s.Faults, faults...)
	s.Warnings = append(s.Warnings, faults.Messages()...)
}

// foldFaults adds the packet loss and the problems to s.Faults, and folds them.
func (s *Status) foldFaults() {
	var all fault.List
	for _, f := range s.LinkFaults() {
		all = append(all, LossFault(f.String()))
	}
	all = append(all, s.Faults...)
	for _, p := range s.Problems {
		all = append(all, ProblemFault(p))
	}
	for i := range all {
		if all[i].Object == fault.ThisNode {
			all[i].Object = "Node " + s.Node
		}
	}
	s.Faults = all.Fold()
}

// AllFaults returns s.Faults. For an agent of release 0.6.0 or earlier it derives them, and the warnings have no code.
func (s Status) AllFaults() fault.List {
	if len(s.Faults) == 0 {
		for _, text := range s.Warnings {
			s.Faults = append(s.Faults, fault.Fault{Effect: fault.EffectWarning, Message: text})
		}
		s.foldFaults()
	}
	return s.Faults
}

// Faults reports why the metrics are not served.
func (e *Exporter) Faults() (out fault.List) {
	out.AddErr(faultMetrics, "", e.Err())
	return out
}
