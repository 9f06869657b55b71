package fabric

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/status"
)

// Loss has the parts of the topology that can be the cause of a packet loss. A session is "NODE ADDRESS".
type Loss struct {
	Rate    string   `json:"rate"`
	Nodes   []string `json:"nodes,omitempty"`
	Wires   []string `json:"wires,omitempty"`   // the sessions on a lossy uplink
	Routers []string `json:"routers,omitempty"` // sessions with a lossy router
	// Beyond is the kind of a cause that has no session with a node. Paths has sessions with the routers next to it.
	Beyond string       `json:"beyond,omitempty"`
	Hops   []netip.Addr `json:"hops,omitempty"`
	Paths  []string     `json:"paths,omitempty"`
}

// ownTroubles returns the node's troubles without packet loss, whose cause may be elsewhere.
func (n *node) ownTroubles() []status.Trouble {
	return slices.DeleteFunc(slices.Concat(n.findings, n.Troubles), func(t status.Trouble) bool {
		return slices.ContainsFunc(n.Links.Faults, func(f status.LinkFault) bool { return f.Headline() == t.Text })
	})
}

// uplinks returns the recent loss and latency of each uplink.
func (n *node) uplinks() (out []status.UplinkOutline) {
	if n.Unreachable != "" {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(n.Links.Uplinks)) {
		out = append(out, n.Links.Uplinks[name])
	}
	return out
}

// losses returns one Trouble for each packet loss. The caller holds mu.
func (s *State) losses() (out []Trouble) {
	faults := map[string][]status.LinkFault{}
	for name, n := range s.nodes {
		if n.Unreachable == "" && len(n.Links.Faults) > 0 {
			faults[name] = n.Links.Faults
		}
	}
	for _, f := range status.MergeLinkFaults(faults) {
		loss := &Loss{Rate: status.Percent(f.Loss)}
		if len(f.Alternatives) > 0 {
			loss.Rate += "?"
		}
		for _, c := range f.Causes() {
			s.locate(c, loss)
		}
		text := strings.Replace(f.Headline(), "packet", "Packet", 1)
		out = append(out, Trouble{Severity: status.Warned, Text: text, Nodes: f.ReportedBy, Reasons: []string{f.String()}, Loss: loss})
	}
	return out
}

// locate adds a cause to loss.
func (s *State) locate(c status.LinkCause, loss *Loss) {
	switch {
	case c.Kind == status.CauseNode:
		loss.Nodes = append(loss.Nodes, c.Node)
	case c.Kind == status.CauseUplink:
		loss.Nodes = append(loss.Nodes, c.Node)
		if n := s.nodes[c.Node]; n != nil {
			loss.Wires = append(loss.Wires, n.sessions(c.Interface, c.Router)...)
		}
	case c.Kind == status.CauseRouter && c.Router.IsValid():
		loss.Routers = append(loss.Routers, s.sessionsWith(c.Router)...)
	default:
		loss.Beyond = c.Kind
		loss.Hops = append(loss.Hops, c.Hops...)
		loss.Paths = slices.Concat(loss.Paths, s.sessionsWith(c.Router), s.sessionsWith(c.FarRouter))
	}
}

// sessionsWith returns all sessions with a router, which can have another address for each node.
func (s *State) sessionsWith(router netip.Addr) (out []string) {
	for _, n := range s.nodes {
		out = append(out, n.sessions("", router)...)
	}
	slices.Sort(out)
	return out
}

// sessions returns the sessions on an interface. If iface is empty, it returns those with the router.
func (n *node) sessions(iface string, router netip.Addr) (out []string) {
	for name, u := range n.Links.Uplinks {
		onlyRouter := len(u.Routers) == 1 && u.Routers[0] == router
		for _, a := range u.Sessions {
			if name == iface || iface == "" && (onlyRouter || a == router) {
				out = append(out, n.name+" "+a.String())
			}
		}
	}
	slices.Sort(out)
	return out
}
