package fabric

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

// Update is a message to the page. The first has the full state, and later ones have changes.
type Update struct {
	All      bool      `json:"all,omitempty"` // replaces all earlier state
	Nodes    []Node    `json:"nodes,omitempty"`
	Gone     []string  `json:"gone,omitempty"` // deleted nodes
	Flows    []Flow    `json:"flows,omitempty"`
	Log      []Event   `json:"log,omitempty"`
	Troubles []Trouble `json:"troubles"` // the full list, or null if unchanged
	Services []Service `json:"services"` // the full list, or null if unchanged
	Flaps    []Flap    `json:"flaps"`    // the full list, or null if unchanged
}

// Node is the page's view of a node.
type Node struct {
	Name     string          `json:"name"`
	Rack     string          `json:"rack"`
	Waiting  bool            `json:"waiting,omitempty"` // the agent has not reported yet
	Silent   string          `json:"silent,omitempty"`
	Severity status.Severity `json:"severity,omitempty"` // highest severity of its faults
	Drained  bool            `json:"drained,omitempty"`
	Version  string          `json:"version"`
	Troubles []string        `json:"troubles,omitempty"`
	Blocks   []netip.Prefix  `json:"blocks,omitempty"`
	Pods     int             `json:"pods"`
	Fields   []status.Row    `json:"fields,omitempty"`
	Peers    []Peer          `json:"peers,omitempty"` // routers, and mesh peers whose session is unhealthy
	Mesh     int             `json:"mesh,omitempty"`  // number of healthy mesh sessions

	Address   string `json:"address,omitempty"`
	Reflector string `json:"reflector,omitempty"` // route reflector cluster ID

	Uplinks []status.UplinkOutline `json:"uplinks,omitempty"`
}

// Peer is a BGP session.
type Peer struct {
	Address string    `json:"address"`
	Name    string    `json:"name"` // the BGPPeer, or the node
	ASN     uint32    `json:"asn"`
	Node    bool      `json:"node,omitempty"`
	State   string    `json:"state"`
	Since   time.Time `json:"since,omitzero"`
	Note    string    `json:"note,omitempty"`

	PeerNode string `json:"peerNode,omitempty"` // the node that has Address, also outside the mesh
	Pod      string `json:"pod,omitempty"`      // the local pod that has Address
	Flapping bool   `json:"flapping,omitempty"`
}

// Trouble is a fault with the nodes that have it.
type Trouble struct {
	Severity status.Severity `json:"severity"`
	Text     string          `json:"text"`
	Nodes    []string        `json:"nodes"`
	Reasons  []string        `json:"reasons,omitempty"` // why the sessions dropped
	Loss     *Loss           `json:"loss,omitempty"`
}

// Service is an advertised Service prefix.
type Service struct {
	Prefix string   `json:"prefix"`
	Names  string   `json:"names,omitempty"`
	Nodes  []string `json:"nodes"`
}

// Flow is a flow that policy denied.
type Flow struct {
	ID       string    `json:"id"`
	Node     string    `json:"node"` // node that denied it
	From     string    `json:"from"`
	To       string    `json:"to"`
	FromNode string    `json:"fromNode,omitempty"`
	ToNode   string    `json:"toNode,omitempty"`
	Port     string    `json:"port"`
	Ask      string    `json:"ask,omitempty"` // query for explain
	Staged   bool      `json:"staged,omitempty"`
	Times    int       `json:"times"`
	Last     time.Time `json:"last"`
	Why      string    `json:"why"`
}

// Event is an entry of the page's event log.
type Event struct {
	At    time.Time `json:"at"`
	Nodes []string  `json:"nodes"`
	Text  string    `json:"text"`
}

// maxFlows is the maximum number of flows in one Update.
const maxFlows = 300

// maxEvents is the number of past events that a new client receives.
const maxEvents = 200

// flush returns the changes since its last call.
func (s *State) flush() Update {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := Update{Log: s.log, Flows: s.flowList(s.flows)}
	for _, name := range slices.Sorted(maps.Keys(s.dirty)) {
		if n := s.nodes[name]; n != nil {
			u.Nodes = append(u.Nodes, s.view(n))
		} else if name != "" {
			u.Gone = append(u.Gone, name)
		}
	}
	troubles, services := s.troubles(), s.services()
	if !slices.EqualFunc(troubles, s.lastSent.Troubles, func(a, b Trouble) bool {
		return a.Text == b.Text && slices.Equal(a.Nodes, b.Nodes) && slices.Equal(a.Reasons, b.Reasons) && reflect.DeepEqual(a.Loss, b.Loss)
	}) {
		u.Troubles, s.lastSent.Troubles = troubles, troubles
	}
	if !slices.EqualFunc(services, s.lastSent.Services, func(a, b Service) bool {
		return a.Prefix == b.Prefix && a.Names == b.Names && slices.Equal(a.Nodes, b.Nodes)
	}) {
		u.Services, s.lastSent.Services = services, services
	}
	if s.flapsChanged {
		u.Flaps = s.flaps()
	}
	s.events = append(s.events, s.log...)
	s.events = s.events[max(0, len(s.events)-maxEvents):]
	s.log, s.flapsChanged = nil, false
	clear(s.dirty)
	clear(s.flows)
	return u
}

// snapshot returns the full state.
func (s *State) snapshot() Update {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := Update{All: true, Troubles: s.troubles(), Services: s.services(), Flaps: s.flaps(), Log: slices.Clone(s.events)}
	flows := map[string]struct{}{}
	for _, name := range s.nodeNames() {
		u.Nodes = append(u.Nodes, s.view(s.nodes[name]))
		for key := range s.nodes[name].Denied {
			flows[name+" "+key] = struct{}{}
		}
	}
	u.Flows = s.flowList(flows)
	return u
}

func (s *State) view(n *node) Node {
	out := Node{
		Name: n.name, Rack: s.rackOf(n), Waiting: !n.reported, Silent: n.Unreachable, Drained: n.Drain != nil, Version: n.Version,
		Blocks: n.Blocks, Mesh: n.Nodes, Fields: n.Fields, Address: n.address, Reflector: n.reflector, Uplinks: n.uplinks(),
	}
	names := map[string]struct{}{}
	for _, p := range n.Pods {
		names[p] = struct{}{}
	}
	out.Pods = len(names)
	for _, t := range n.ownTroubles() {
		out.Severity, out.Troubles = max(out.Severity, t.Severity), append(out.Troubles, t.Text)
	}
	for _, a := range slices.SortedFunc(maps.Keys(n.Peers), netip.Addr.Compare) {
		p := n.Peers[a]
		if p.State != established {
			out.Severity = max(out.Severity, status.SessionDown)
		} else if p.Note != "" {
			out.Severity = max(out.Severity, status.Warned)
		}
		name := p.Resource
		if isMesh(p) {
			name = cmp.Or(s.at[a.String()], a.String())
		}
		out.Peers = append(out.Peers, Peer{
			Address: a.String(), Name: name, ASN: p.ASN, Node: isMesh(p), State: p.State, Since: p.Since, Note: p.Note,
			PeerNode: s.at[a.String()], Pod: n.Pods[a], Flapping: n.history[a].flapping(),
		})
	}
	for _, h := range n.history {
		if h.flapping() {
			out.Severity = max(out.Severity, status.Warned)
		}
	}
	if n.Unreachable != "" {
		out.Severity = Silent
	}
	return out
}

// Silent is the severity of a node whose agent does not respond.
const Silent = status.NotReady + 1

// services returns the advertised Service prefixes. The caller holds mu.
func (s *State) services() []Service {
	type key struct {
		prefix netip.Prefix
		names  string
	}
	found := map[key][]string{}
	for name, n := range s.nodes {
		for p, names := range n.Services {
			found[key{p, names}] = append(found[key{p, names}], name)
		}
	}
	out := make([]Service, 0, len(found))
	for k, nodes := range found {
		slices.Sort(nodes)
		out = append(out, Service{strings.TrimSuffix(strings.TrimSuffix(k.prefix.String(), "/32"), "/128"), k.names, nodes})
	}
	slices.SortFunc(out, func(a, b Service) int { return cmp.Or(cmp.Compare(a.Names, b.Names), cmp.Compare(a.Prefix, b.Prefix)) })
	return out
}

// flowList returns the flows with the given keys, newest first. The caller holds mu.
func (s *State) flowList(keys map[string]struct{}) []Flow {
	out := make([]Flow, 0, len(keys))
	for id := range keys {
		name, key, _ := strings.Cut(id, " ")
		n := s.nodes[name]
		if n == nil {
			continue
		}
		f, ok := n.Denied[key]
		if !ok {
			continue
		}
		v := Flow{ID: id, Node: name, Port: f.Protocol, Staged: f.Staged, Times: f.Times, Last: f.Last, Why: f.Why}
		v.From, v.FromNode = s.owner(f.Source, f.From)
		v.To, v.ToNode = s.owner(f.Destination, f.To)
		if v.ToNode == "" {
			v.To = cmp.Or(f.DestinationName(), v.To)
		}
		v.Ask = f.Source.String() + " " + f.Destination.String()
		switch {
		case f.ICMPType != nil:
			v.Port = fmt.Sprintf("%s type %d", f.Protocol, *f.ICMPType)
		case f.Port != 0:
			v.Port = fmt.Sprintf("%s %d", f.Protocol, f.Port)
			v.Ask = f.Source.String() + " " + netip.AddrPortFrom(f.Destination, f.Port).String() + " " + f.Protocol
		}
		if f.DNS != nil && f.DNS.Remedy != "" {
			v.Why += ". Remedy: " + f.DNS.Remedy
		}
		out = append(out, v)
	}
	slices.SortFunc(out, func(a, b Flow) int { return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.ID, b.ID)) })
	return out[:min(len(out), maxFlows)]
}

// owner returns the display name and the node of an address. The caller holds mu.
func (s *State) owner(a netip.Addr, name string) (string, string) {
	p, known := s.pods[a]
	if !known {
		return cmp.Or(name, a.String()), s.at[a.String()]
	}
	return cmp.Or(name, p.name), p.node
}
