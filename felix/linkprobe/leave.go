package linkprobe

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/linkprobe/exchange"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// firstHold is how long a left uplink must be clean. It doubles for each repetition within forgetAfter.
	firstHold    = 2 * time.Minute
	maxDoublings = 5
	forgetAfter  = 24 * time.Hour
	// maxLoopLoss is the number of lost probes that a clean uplink may have in one window.
	maxLoopLoss = 1
	// settleTime is the time after leaving or returning in which the routes move, and the probes follow them.
	settleTime = 30 * time.Second
	// maxUnprobed is how long an uplink stays left without probes. The other nodes then forget the claim.
	maxUnprobed = time.Minute
)

// leaveState is saved in Config.File.
type leaveState struct {
	// Fault is set from the claim until the return, and Sessions while the uplink is left.
	Fault    *status.LinkFault `json:"fault,omitempty"`
	Sessions []netip.Addr      `json:"sessions,omitempty"`
	Claimed  time.Time         `json:"claimed,omitzero"`
	// Left is the last time at which the node left an uplink, and Repetitions the number of recent times before that.
	Left        time.Time `json:"left,omitzero"`
	Repetitions int       `json:"repetitions,omitempty"`
}

// leaver leaves at most one uplink of the node.
type leaver struct {
	cfg Config
	nat sourceNAT
	leaveState
	lossy    time.Time         // the last loss on the left uplink
	returned time.Time         // the last return
	refusals map[string]string // why an uplink is not left, by its name
	warning  string            // set while the left uplink still carries traffic
}

// peers is the node's exchange.
type peers interface {
	Claim(since time.Time) (older int)
	Looped() status.ProbeCount
	Carries(link string) (out, in bool)
	Isolated() bool
}

// sourceNAT is a snat.Table.
type sourceNAT interface {
	Add(addr netip.Addr, links []string)
	Masquerades(link string) bool
}

func loadLeaver(cfg Config, nat sourceNAT) leaver {
	l := leaver{cfg: cfg, nat: nat}
	data, err := os.ReadFile(cfg.File)
	if err != nil || json.Unmarshal(data, &l.leaveState) != nil {
		l.leaveState = leaveState{} // the probes find a lossy uplink again
	}
	return l
}

func (l *leaver) left() bool { return l.Fault != nil && len(l.Sessions) > 0 }

func (l *leaver) leftInterface() string {
	if !l.left() {
		return ""
	}
	return l.Fault.Interface
}

func (l *leaver) hold() time.Duration { return firstHold << min(max(l.Repetitions, 0), maxDoublings) }

// update takes the result of a diagnosis.
func (l *leaver) update(now time.Time, st *status.Links, p peers, limit int) {
	l.refusals = map[string]string{}
	if l.left() {
		l.stayOrReturn(now, st, p, limit)
		return
	}
	var chosen *status.LinkFault
	for i := range st.Faults {
		f := &st.Faults[i]
		if f.Kind != status.CauseUplink {
			continue
		}
		l.refusals[f.Interface] = l.refusal(f, st)
		if l.refusals[f.Interface] == "" && (chosen == nil || f.Loss > chosen.Loss) {
			chosen = f
		}
	}
	if chosen != nil && l.Fault == nil {
		l.Claimed = now
	}
	l.Fault = chosen
	switch {
	case chosen == nil:
	case p.Claim(l.Claimed) >= limit:
		l.refusals[chosen.Interface] = fmt.Sprintf("the cluster's limit of %d is reached (annotation link-probes-max-left)", limit)
	case now.Sub(l.Claimed) < exchange.ClaimDelay:
		l.refusals[chosen.Interface] = "the node is checking the cluster's limit"
	case now.Sub(l.returned) < settleTime:
		l.refusals[chosen.Interface] = "the node has just returned to an uplink"
	default:
		l.leave(now, uplink(st, chosen.Interface).Sessions)
	}
}

func (l *leaver) leave(now time.Time, sessions []netip.Addr) {
	l.Repetitions++
	if now.Sub(l.Left) > forgetAfter {
		l.Repetitions = 0
	}
	l.Left = now
	l.lossy = now
	l.cfg.Log.Warn("leaving a lossy uplink", "interface", l.Fault.Interface, "sessions", sessions, "hold", l.hold())
	l.apply(sessions)
}

// stayOrReturn ignores sessions that are down. BGP then uses the left uplink by itself.
func (l *leaver) stayOrReturn(now time.Time, st *status.Links, p peers, limit int) {
	name := l.Fault.Interface
	own := uplink(st, name)
	removed := own.Interface == "" && now.Sub(l.Left) > forgetAfter
	measured := own.Out.Probes > 0 || p.Looped().Probes > 0 || removed
	if !measured || l.lossy.IsZero() || suspected(own, l.cfg.Node, st) || p.Looped().Lost > maxLoopLoss {
		l.lossy = now
	}
	worse := func(f status.LinkFault) bool {
		affected := func(u status.Uplink) bool { return names(f.LinkCause, &u, l.cfg.Node) }
		return f.Loss > l.Fault.Loss/2 && !affected(*own) && slices.ContainsFunc(st.Uplinks, affected)
	}
	reason := ""
	switch {
	case now.Sub(l.lossy) >= l.hold():
		reason = "it is clean"
	case p.Claim(l.Claimed) >= limit:
		reason = "the cluster's limit is exceeded"
	case slices.ContainsFunc(st.Faults, worse) && len(goodUplinks(name, l.cfg.Node, st)) == 0:
		reason = "the other uplinks are lossy too"
	case p.Isolated():
		reason = "the other uplinks reach no peer"
	}
	if reason != "" {
		l.returned = now
		l.giveUp(reason)
		return
	}
	if now.Sub(l.Left) >= settleTime {
		l.warning = remainingTraffic(name, p)
	}
	for _, session := range own.Sessions {
		if !slices.Contains(l.Sessions, session) {
			l.apply(append(slices.Clone(l.Sessions), session))
		}
	}
}

// remainingTraffic returns a warning if routes still lead through the left uplink, or "".
func remainingTraffic(name string, p peers) string {
	switch out, in := p.Carries(name); {
	case out:
		return "the node has left " + name + ", but still sends through it: a route is static, or no other router advertises it"
	case in:
		return "the node has left " + name + ", but still receives through it: its router has a static route, or no other path to the node"
	}
	return ""
}

// giveUp ends a claim, and returns to a left uplink.
func (l *leaver) giveUp(reason string) {
	name := l.leftInterface()
	l.Fault = nil
	l.refusals = nil
	l.warning = ""
	if name != "" {
		l.cfg.Log.Info("returning to an uplink", "interface", name, "reason", reason)
		l.apply(nil)
	}
}

func (l *leaver) apply(sessions []netip.Addr) {
	l.Sessions = sessions
	data, err := json.Marshal(l.leaveState)
	if err == nil {
		err = rundir.Save(l.cfg.File, data)
	}
	if err != nil {
		l.cfg.Log.Warn("cannot save the left uplink; the next agent starts with the earlier state", "error", err)
	}
	l.cfg.Leave(sessions)
}

// addStatus keeps the fault of a left uplink as it was diagnosed, because the peers' probes no longer arrive there.
func (l *leaver) addStatus(st *status.Links) {
	for i := range st.Faults {
		f := &st.Faults[i]
		f.NotLeft = l.refusals[f.Interface]
		if l.left() && f.Kind == status.CauseUplink {
			f.NotLeft = "the node has left " + l.Fault.Interface + " already"
		}
	}
	if !l.left() {
		return
	}
	kept := *l.Fault
	kept.Left = true
	st.Faults = append(slices.DeleteFunc(st.Faults, samePlace(&kept)), kept)
	uplink(st, kept.Interface).Left = l.Left
}
