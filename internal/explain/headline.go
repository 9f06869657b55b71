package explain

import (
	"fmt"
	"slices"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// findings are the results of all paths of an Answer that qualify its verdict, each without duplicates.
type findings struct {
	doubts    []string // steps that may drop the packet, and nodes that could not be queried
	unchecked []string // segments and sockets that no node can inspect
	refused   []string // ports on which nothing listens
	egress    []string // egress addresses that the destination sees
	dropped   bool     // a step other than the socket drops a packet
	mtu       int      // the smallest size above which packets are lost silently, or 0
}

func appendNew(list []string, text string) []string {
	if text == "" || slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

func (f *findings) add(p *Path) {
	if p == nil {
		return
	}
	if p.Lost != "" && (f.mtu == 0 || p.MTU < f.mtu) {
		f.mtu = p.MTU
	}
	for _, leg := range p.Legs {
		switch {
		case leg.Unreachable:
			f.doubts = appendNew(f.doubts, leg.Unchecked)
		case leg.Hop != nil:
			f.addHop(leg.Hop)
		default:
			f.unchecked = appendNew(f.unchecked, leg.Unchecked)
			f.add(leg.Tunnel)
		}
	}
}

func (f *findings) addHop(h *Hop) {
	f.unchecked = appendNew(appendNew(f.unchecked, h.Mesh), h.Unchecked)
	for _, s := range h.Steps {
		switch {
		case s.Verdict == Unknown:
			f.doubts = appendNew(f.doubts, onNode("on", h.Node, s.What))
		case s.Verdict == Stops && s.Place == PlaceSocket:
			f.refused = appendNew(f.refused, s.What)
		case s.Verdict == Stops:
			f.dropped = true
		}
	}
}

// firstOf returns the first text and counts the others.
func firstOf(list []string) string {
	if len(list) == 1 {
		return list[0]
	}
	return fmt.Sprintf("%s (and %d more)", list[0], len(list)-1)
}

// headline returns the verdict as a phrase. It names the first doubt, and never claims success if there is one.
func (a *Answer) headline() string {
	var f findings
	for _, t := range a.Trips {
		f.add(t.Request)
		f.add(t.Reply)
		if t.Egress.IsValid() {
			f.egress = appendNew(f.egress, t.Egress.String())
		}
	}
	someStop := slices.ContainsFunc(a.Trips, func(t Trip) bool { return t.Verdict() == Stops })
	switch {
	case a.Verdict == Stops && len(f.refused) > 0 && !f.dropped:
		return "is refused: " + firstOf(f.refused) + a.untraced()
	case a.Verdict == Stops:
		return "does not arrive" + a.untraced()
	case someStop && len(a.Entries) > 1:
		return "depends on the selected node and backend"
	case someStop:
		return "depends on the selected backend"
	case len(f.doubts) > 0:
		return "uncertain: " + firstOf(f.doubts)
	}
	text := map[Verdict]string{Passes: "arrives", Unknown: "passes all checked steps"}[a.Verdict]
	if len(f.egress) > 0 {
		text += " with the source " + firstOf(f.egress)
	}
	if f.mtu > 0 {
		text += fmt.Sprintf(", but packets of more than %d bytes are lost", f.mtu)
	}
	if len(f.unchecked) > 0 {
		text += "; not checked: " + firstOf(f.unchecked)
	}
	return text + a.untraced()
}

// untraced describes the nodes and backends that the verdict does not cover, or returns "".
func (a *Answer) untraced() (text string) {
	if more := len(a.Entries) - maxEntries; more > 0 {
		text += "; not traced: " + plural.Count(more, "more advertising node", "more advertising nodes")
	}
	if a.MoreAddresses > 0 {
		text += "; not traced: " + plural.Count(a.MoreAddresses, "more address", "more addresses")
	}
	if a.More > 0 {
		text += "; not traced: " + plural.Count(a.More, "more backend", "more backends")
	}
	return text
}
