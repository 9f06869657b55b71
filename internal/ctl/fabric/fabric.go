// Package fabric serves a live web page of a cluster: racks, nodes, BGP sessions, blocks, Service addresses and denied
// flows. It runs on the operator's machine and queries the agents through package fleet, only while the page is open.
package fabric

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/status"
)

// node is the last known state of a node.
type node struct {
	name    string
	labels  map[string]string
	address string // with prefix length
	status.Outline
	reported bool
	findings []status.Trouble // why other nodes cannot reach its pods

	reflector string                         // route reflector cluster ID
	history   map[netip.Addr]*sessionHistory // by peer; only sessions with recent outages
}

// pod is the owner of a pod address.
type pod struct{ name, node string }

// State is the combined state of all agents. It is safe for concurrent use.
type State struct {
	rackLabel string
	changed   chan struct{} // capacity 1; signals that flush has changes

	mu     sync.Mutex
	err    error // error from listing the nodes
	nodes  map[string]*node
	at     map[string]string // node names by address
	pods   map[netip.Addr]pod
	events []Event // the newest flushed events, for new clients
	// Changes since the last flush.
	dirty        map[string]bool // by node name; false if the node was deleted
	flows        map[string]struct{}
	log          []Event
	flapsChanged bool
	lastSent     Update // Troubles and Services as last returned by flush
}

// NewState returns an empty State. Nodes are grouped by the value of the label rack.
func NewState(rack string) *State {
	return &State{
		rackLabel: rack, changed: make(chan struct{}, 1), nodes: map[string]*node{}, at: map[string]string{}, pods: map[netip.Addr]pod{},
		dirty: map[string]bool{}, flows: map[string]struct{}{},
	}
}

// touch marks a node as changed. The caller holds mu.
func (s *State) touch(name string) {
	s.dirty[name] = s.nodes[name] != nil
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// nodeNames returns the sorted node names. The caller holds mu.
func (s *State) nodeNames() []string { return slices.Sorted(maps.Keys(s.nodes)) }

// setNodes replaces the list of nodes, or records the error from listing them.
func (s *State) setNodes(nodes []fleet.Node, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err = err; err != nil {
		s.touch("")
		return
	}
	exists := map[string]bool{}
	oldAt := s.at
	s.at = map[string]string{}
	for _, n := range nodes {
		exists[n.Name] = true
		address := n.Annotations[watch.AnnotationIPv4Address]
		if address == "" {
			address = n.Annotations[watch.AnnotationIPv6Address]
		}
		for _, key := range []string{watch.AnnotationIPv4Address, watch.AnnotationIPv6Address} {
			bare, _, _ := strings.Cut(n.Annotations[key], "/")
			if a, err := netip.ParseAddr(bare); err == nil {
				s.at[a.String()] = n.Name
			}
		}
		reflector := n.Annotations[watch.AnnotationRouteReflectorClusterID]
		old := s.nodes[n.Name]
		if old == nil {
			old = &node{name: n.Name, history: map[netip.Addr]*sessionHistory{}}
			s.nodes[n.Name] = old
		} else if old.address == address && old.reflector == reflector && maps.Equal(old.labels, n.Labels) {
			continue
		}
		old.labels, old.address, old.reflector = n.Labels, address, reflector
		s.touch(n.Name)
	}
	readdressed := !maps.Equal(oldAt, s.at) // changes which peers are nodes
	for name, n := range s.nodes {
		if !exists[name] {
			s.forgetPods(n)
			delete(s.nodes, name)
			s.flapsChanged = true
			s.touch(name)
		} else if readdressed {
			s.touch(name)
		}
	}
}

func (s *State) forgetPods(n *node) {
	for a := range n.Pods {
		if s.pods[a].node == n.name {
			delete(s.pods, a)
		}
	}
}

// setOutline stores a node's outline and logs its changes.
func (s *State) setOutline(name string, o *status.Outline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.nodes[name]
	if n == nil {
		return
	}
	if n.reported {
		for _, text := range status.DescribeChanges(&n.Outline, o) {
			s.logEvent(name, text)
		}
		s.recordOutages(n, o, time.Now())
	}
	for key, f := range o.Denied {
		if old, known := n.Denied[key]; !known || !old.Last.Equal(f.Last) {
			s.flows[name+" "+key] = struct{}{}
		}
	}
	s.forgetPods(n)
	for a, p := range o.Pods {
		s.pods[a] = pod{p, name}
	}
	n.Outline, n.reported = *o, true
	s.touch(name)
}

// setUnreachable records that a node's agent does not respond.
func (s *State) setUnreachable(name string, why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.nodes[name]
	if n == nil || why == nil || n.Unreachable == why.Error() {
		return
	}
	if n.Unreachable == "" {
		s.logEvent(name, "does not answer: "+why.Error())
	}
	n.Unreachable, n.reported = why.Error(), true
	s.touch(name)
}

// logEvent records an event. Identical events of several nodes are merged until the next flush. The caller holds mu.
func (s *State) logEvent(name, text string) {
	if i := slices.IndexFunc(s.log, func(e Event) bool { return e.Text == text }); i >= 0 {
		s.log[i].Nodes = append(s.log[i].Nodes, name)
		return
	}
	s.log = append(s.log, Event{At: time.Now(), Nodes: []string{name}, Text: text})
}
