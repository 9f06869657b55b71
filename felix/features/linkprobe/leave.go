package linkprobe

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// firstBackOff doubles with each repetition within forgetAfter. A left uplink must be clean for the back-off. If the
	// node returns earlier, it waits for the back-off before it leaves again.
	firstBackOff = 2 * time.Minute
	maxDoublings = 5
	forgetAfter  = 24 * time.Hour
	// maxLoopLoss is the number of lost probes that a clean uplink may have in one window. An uplink that cannot be
	// measured is not clean, unless it is down or missing and was left over forgetAfter ago.
	maxLoopLoss = 1
	deadLoss    = 0.9
	// settleTime is the time after leaving or returning in which the routes move, and the probes follow them.
	settleTime = 30 * time.Second
	// maxUnprobed is how long an uplink stays left without probes. The other nodes then forget the claim.
	maxUnprobed = time.Minute
)

// leaveState is saved in Config.File.
type leaveState struct {
	// Fault is set from the claim until the return, and Sessions while an uplink is left or drained.
	Fault    *status.LinkFault `json:"fault,omitempty"`
	Sessions []netip.Addr      `json:"sessions,omitempty"`
	Claimed  time.Time         `json:"claimed,omitzero"`
	// Left is the last time at which the node left an uplink, and Repetitions the number of recent times before that.
	Left        time.Time `json:"left,omitzero"`
	Repetitions int       `json:"repetitions,omitempty"`
	// Before is the node's loss before it left, and Peers are the peers that have replied since.
	Before float64  `json:"before,omitempty"`
	Peers  []string `json:"peers,omitempty"`
	// Retry is the earliest time for leaving again, and Returned the reason for the last return.
	Retry    time.Time `json:"retry,omitzero"`
	Returned string    `json:"returned,omitempty"`
	// Drained excludes Fault.
	Drained *status.DrainedUplink `json:"drained,omitempty"`
}

// leaver leaves at most one uplink of the node.
type leaver struct {
	cfg Config
	nat sourceNAT
	leaveState
	losses   losses
	lossy    time.Time         // the last loss on the left uplink
	failed   time.Time         // the last return after leaving had failed
	refusals map[string]string // why a fault is not left, by its ID
	warning  string            // set while the left uplink still carries traffic
}

// peers is the node's exchange.
type peers interface {
	Claim(since time.Time) (older int)
	Looped() status.ProbeCount
	Carries(link string) (out, in bool)
	TakeLoss(expected []string) (loss float64, measured bool)
}

// sourceNAT is a snat.Table.
type sourceNAT interface {
	Add(addr netip.Addr, links []string)
	Masquerades(link string) bool
}

func loadLeaver(cfg Config, nat sourceNAT) leaver {
	l := leaver{cfg: cfg, nat: nat}
	if rundir.LoadJSON(filepath.Join(cfg.RunDir, leftFile), &l.leaveState) != nil {
		l.leaveState = leaveState{} // the probes find a lossy uplink again
	}
	if l.left() && l.Peers == nil { // release 0.6.0 saved only the loss of the uplink itself
		l.Before = l.Fault.Loss / 2
	}
	return l
}

func (l *leaver) left() bool { return l.Fault != nil && len(l.Sessions) > 0 }

// avoided returns the uplink that is left or drained, or "".
func (l *leaver) avoided() string {
	switch {
	case l.Drained != nil:
		return l.Drained.Interface
	case l.left():
		return l.Fault.Interface
	}
	return ""
}

func (l *leaver) backOff() time.Duration {
	return firstBackOff << min(max(l.Repetitions, 0), maxDoublings)
}

// update takes the result of a diagnosis.
func (l *leaver) update(now time.Time, v *view, p peers, limit int) {
	if l.left() {
		l.stayOrReturn(now, v, p, limit)
	}
	l.forgive(now, v)
	l.refusals = map[string]string{}
	var chosen *status.LinkFault
	for _, f := range v.Faults {
		f.Interface = v.uplinkOf(f.LinkCause)
		l.refusals[f.ID()] = l.refusal(now, &f, v)
		if l.refusals[f.ID()] == "" && (chosen == nil || f.Loss > chosen.Loss) {
			chosen = &f
		}
	}
	if l.left() {
		return
	}
	if chosen != nil && l.Fault == nil {
		l.Claimed = now
	}
	l.Fault = chosen
	switch {
	case chosen == nil:
	case p.Claim(l.Claimed) >= limit:
		l.refusals[chosen.ID()] = fmt.Sprintf("the cluster's limit of %d is reached (annotation link-probes-max-left)", limit)
	case now.Sub(l.Claimed) < exchange.ClaimDelay:
		l.refusals[chosen.ID()] = "the node is checking the cluster's limit"
	default:
		l.leave(now, v)
	}
}

func (l *leaver) leave(now time.Time, v *view) {
	l.Repetitions++
	if now.Sub(l.Left) > forgetAfter {
		l.Repetitions = 0
	}
	l.Left = now
	l.lossy = now
	l.Before = l.losses.typical()
	l.losses = nil
	l.Peers = slices.Clone(v.Peers)
	sessions := v.uplink(l.Fault.Interface).Sessions
	l.cfg.Log.Warn("leaving a lossy uplink", "interface", l.Fault.Interface, "sessions", sessions, "hold", l.backOff())
	l.apply(sessions)
}

// stayOrReturn ignores sessions that are down. BGP then uses the left uplink by itself.
func (l *leaver) stayOrReturn(now time.Time, v *view, p peers, limit int) {
	own, looped := v.uplink(l.Fault.Interface), p.Looped()
	removed := own.Interface == "" && now.Sub(l.Left) > forgetAfter
	measured := own.Out.Probes > 0 || looped.Probes > 0 || removed
	// An uplink that delivers nothing to the node loops no probes. Nor do some routers, so the time is limited.
	dead := l.Fault.Loss > deadLoss && l.Fault.Direction != status.DirectionOut && looped.Probes == 0 && now.Sub(l.Left) < time.Hour
	if !measured || dead || l.lossy.IsZero() || v.suspected(own) || looped.Lost > maxLoopLoss {
		l.lossy = now
	}
	switch {
	case now.Sub(l.lossy) >= l.backOff():
		l.giveUp("the uplink is clean", now.Add(settleTime))
	case p.Claim(l.Claimed) >= limit:
		l.giveUp("the cluster's limit was exceeded", now.Add(l.backOff()))
	case l.losses.reach(l.lossIfUsed(own, looped)):
		l.failed = now
		l.Repetitions += failurePenalty
		l.giveUp("leaving did not lower the loss", now.Add(l.backOff()))
	default:
		if now.Sub(l.Left) >= settleTime {
			l.warning = remainingTraffic(l.Fault.Interface, p)
		}
		if l.Peers == nil { // release 0.6.0 saved none
			l.Peers = v.Silent
		}
		l.Peers = slices.Compact(slices.Sorted(slices.Values(slices.Concat(l.Peers, v.Peers))))
		l.addSessions(own.Sessions)
	}
}

// addSessions also avoids the sessions that have come up later.
func (l *leaver) addSessions(sessions []netip.Addr) {
	for _, session := range sessions {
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

// giveUp ends a claim, and returns to a left uplink until retry or later.
func (l *leaver) giveUp(reason string, retry time.Time) {
	left, name := l.left(), l.avoided()
	l.Fault = nil
	l.refusals = nil
	l.warning = ""
	if left {
		l.cfg.Log.Info("returning to an uplink", "interface", name, "reason", reason, "hold", max(time.Until(retry), 0).Round(time.Second))
		l.Retry = retry
		l.Returned = reason
		l.losses = nil
		l.apply(nil)
	}
}

// disable returns to a left uplink, and ends the back-off.
func (l *leaver) disable() {
	l.giveUp("leaving was disabled", time.Time{})
	if !l.Retry.IsZero() {
		l.Retry = time.Time{}
		l.apply(l.Sessions)
	}
}

func (l *leaver) apply(sessions []netip.Addr) {
	l.Sessions = sessions
	if err := rundir.SaveJSON(filepath.Join(l.cfg.RunDir, leftFile), l.leaveState); err != nil {
		l.cfg.Log.Warn("cannot save the left uplink; the next agent starts with the earlier state", "error", err)
	}
	l.cfg.Agent.LeaveRouters(sessions)
}

// addStatus keeps the fault of a left uplink as it was diagnosed, because the peers' probes no longer arrive there.
func (l *leaver) addStatus(st *status.Links) {
	for i := range st.Faults {
		st.Faults[i].NotLeft = l.refusals[st.Faults[i].ID()]
	}
	if !l.left() {
		return
	}
	kept := *l.Fault
	kept.Left = true
	// The remaining flows through the router can look like a path beyond it.
	st.Faults = slices.DeleteFunc(st.Faults, func(f status.LinkFault) bool {
		return f.ID() == kept.ID() || f.Kind == status.CausePath && f.Router.IsValid() && f.Router == kept.Router
	})
	st.Faults = append(st.Faults, kept)
	(&view{Links: st}).uplink(kept.Interface).Left = l.Left
}
