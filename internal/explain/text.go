package explain

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Timeout is the time limit for tracing a connection across all nodes.
const Timeout = time.Minute

// Text is an Answer formatted for display.
type Text struct {
	Connection string  `json:"connection"`
	Verdict    Verdict `json:"verdict"`
	Summary    string  `json:"said"` // the verdict as a phrase
	Trips      []Lines `json:"trips"`
	More       int     `json:"more,omitempty"` // backends that were not traced
}

// Lines is a Trip formatted for display.
type Lines struct {
	Troubles []string `json:"troubles,omitempty"` // drops with their remedies, and silent MTU drops
	Steps    []Line   `json:"steps"`
}

// Line is one table row of a path.
type Line struct {
	Direction string `json:"way"`
	Node      string `json:"node"`
	Where     string `json:"where"`
	Verdict   string `json:"verdict"`
	Why       string `json:"why"`
}

// Text formats the answer for display.
func (a *Answer) Text() Text {
	out := Text{Connection: a.Packet.String() + a.owners(), Verdict: a.Verdict, Summary: a.headline(), More: a.More}
	if a.Name != "" {
		out.Connection += " (" + a.Name + ")"
	}
	for i := range a.Trips {
		var l Lines
		l.add("request", a.Trips[i].Request)
		l.add("reply", a.Trips[i].Reply)
		out.Trips = append(out.Trips, l)
	}
	return out
}

// onNode prefixes a finding with its node, if it has one.
func onNode(on, node, text string) string {
	if node == "" {
		return text
	}
	return on + " " + node + " " + text
}

func (l *Lines) add(name string, way *Path) {
	if way != nil {
		l.addFindings(way)
		l.addSteps(name, way)
	}
}

func (l *Lines) addFindings(way *Path) {
	for _, leg := range way.Legs {
		if leg.Tunnel != nil {
			l.addFindings(leg.Tunnel)
		}
		if leg.Hop == nil {
			continue
		}
		for _, s := range leg.Hop.Steps {
			if s.Verdict == Passes && !s.Noteworthy {
				continue
			}
			text := s.What
			if s.Remedy != "" {
				text += ". Remedy: " + s.Remedy
			}
			l.Troubles = append(l.Troubles, onNode("On", leg.Hop.Node, text))
		}
	}
	if way.Lost != "" {
		l.Troubles = append(l.Troubles, fmt.Sprintf("Packets of more than %d bytes are lost on the way to %s: %s. Remedy: set the same MTU on both ends of the link", way.MTU, way.To, way.Lost))
	}
}

func (l *Lines) addSteps(name string, way *Path) {
	for _, leg := range way.Legs {
		switch {
		case leg.Tunnel != nil:
			l.addSteps(name+", encapsulated", leg.Tunnel)
		case leg.Hop == nil:
			l.Steps = append(l.Steps, Line{name, "-", "-", "not checked", leg.Unchecked})
		default:
			for _, s := range leg.Hop.Steps {
				l.Steps = append(l.Steps, Line{name, cmp.Or(leg.Hop.Node, "-"), s.Place, string(s.Verdict), cmp.Or(s.Brief, s.What)})
			}
			if leg.Hop.Mesh != "" {
				l.Steps = append(l.Steps, Line{name, leg.Hop.Node, placeMesh, "not checked", leg.Hop.Mesh})
			}
			if leg.Hop.Unchecked != "" {
				l.Steps = append(l.Steps, Line{name, leg.Hop.Node, PlaceSocket, "not checked", leg.Hop.Unchecked})
			}
			if leg.Hop.End != "" {
				l.Steps = append(l.Steps, Line{name, leg.Hop.Node, "to", string(leg.Hop.Verdict()), strings.TrimSpace(leg.Hop.End)})
			}
		}
	}
}
