package linkprobe

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultNoResults = fault.Declare("link-probes-down", fault.Warning,
		"Continuous link probes do not run, or no other node replies.",
		"Check the Secret causeway-announce, and that the network passes the probes' UDP port.").CausedBy("bgp-no-session").HasAlert("CausewayLinkProbesDown")
	faultDeadPath = fault.Declare("path-dead", fault.Warning,
		"A routed path to another node delivers no packet.", "Check the routers on that path.").HasAlert("CausewayDeadPaths")
	faultLeaving = fault.Declare("uplink-leave-failed", fault.Warning,
		"The node has tried to leave a lossy uplink, without success.", "Repair the link that the packet loss names.")
	faultNAT = fault.Declare("uplink-nat-failed", fault.Warning,
		"The source NAT that lets connections survive a change of uplink is missing.",
		"Install the kernel module that the message names. The agent retries.")
	faultDrained = fault.Declare("uplink-drained", fault.Info,
		"An operator has drained an uplink.", "Restore it with causewayctl drain --uplink NAME --undo.")
)

// Faults returns the reason why continuous probes have no results, their dead flows, and the failures of leaving.
func (p *Prober) Faults() (out fault.List) {
	out.AddErr(faultNAT, "link probes: source NAT: ", p.nat.Err())
	if d := p.Drained(); d != nil {
		out.Add(faultDrained, "link "+d.Interface, d.String())
	}
	st := p.Status()
	if st == nil || !st.Continuous {
		return out
	}
	add := func(kind *fault.Kind, texts ...string) {
		for _, text := range texts {
			if text != "" {
				out.Add(kind, fault.ThisNode, "link probes: "+text)
			}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	add(faultNoResults, st.Error, p.session.silence())
	add(faultLeaving, p.leaver.warning)
	add(faultDeadPath, st.DeadPaths...)
	return out
}
