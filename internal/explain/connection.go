package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// Place is a source or destination: a pod, a node, a Service or any other address.
type Place struct {
	Name string `json:"name"`
	// Node is the node that hosts it. It is empty for a Service and for an address outside the cluster.
	Node      string       `json:"node,omitempty"`
	Addresses []netip.Addr `json:"addresses"`
	Ports     []Port       `json:"ports,omitempty"` // set only for a Service
	// Endpoints are the backend addresses of a Service. It is empty if they are unknown or Unserved is set.
	Endpoints []netip.Addr `json:"endpoints,omitempty"`
	// Unserved explains why a Service has no usable backend. It is nil if there is one, or if that is unknown.
	Unserved *Step `json:"unserved,omitempty"`
	// External has the LoadBalancer addresses and external IPs of a Service, which a client outside the cluster uses.
	External []netip.Addr `json:"external,omitempty"`
	// Pending is set for a LoadBalancer Service that has no such address yet.
	Pending bool `json:"pending,omitempty"`
	// Owner is the workload that keeps the addresses, if they are persistent. Absent is set while it has no pod.
	Owner  string `json:"owner,omitempty"`
	Absent bool   `json:"absent,omitempty"`
}

// Port is a port of a Service.
type Port struct {
	Protocol uint8  `json:"protocol"`
	Port     uint16 `json:"port"`
}

// ErrNotFound is returned when a name cannot be resolved.
var ErrNotFound = errors.New("no pod, Service or node has this name: specify NAMESPACE/POD, NAMESPACE/SERVICE, a node or an address")

// ErrNotLocal replaces ErrNotFound in a Fabric of one node.
var ErrNotLocal = errors.New("no local pod and no node has this name: use its address, or run kubectl causeway explain")

// Connection is the connection to explain, as given on the command line.
type Connection struct {
	From, To string // NAMESPACE/NAME of a pod or Service, a node's name, or an address; To may be a DNS name
	Protocol uint8  // 0 means TCP if there is a port, otherwise ICMP echo
	Port     uint16 // 0 means a Service's first port, or ICMP echo for other destinations
}

// ParseTo parses "B" or "B:PORT". An IPv6 address with a port must be in brackets.
func ParseTo(text string) (name string, port uint16, err error) {
	if a, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return a.String(), 0, nil
	}
	name, number, ok := cutLast(text, ":")
	if !ok {
		return text, 0, nil
	}
	n, err := strconv.ParseUint(number, 10, 16)
	if err != nil || n == 0 {
		return "", 0, fmt.Errorf("%q: the port must be a number from 1 to 65535", text)
	}
	return strings.Trim(name, "[]"), uint16(n), nil
}

func cutLast(s, sep string) (before, after string, ok bool) {
	if i := strings.LastIndex(s, sep); i >= 0 {
		return s[:i], s[i+len(sep):], true
	}
	return s, "", false
}

// TraceConnection traces a connection once for each IP family in which both ends have an address.
func TraceConnection(ctx context.Context, f Fabric, c Connection) ([]*Answer, error) {
	from, err := f.Find(ctx, c.From)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.From, err)
	}
	if from.Absent {
		return nil, fmt.Errorf("%s: the address is kept for %s, which has no pod: start it first", c.From, from.Owner)
	}
	to, name, err := findDestination(ctx, f, from, c.To)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.To, err)
	}
	if len(from.Ports) > 0 {
		return nil, fmt.Errorf("%s is a Service, which cannot be a source: specify one of its pods", c.From)
	}
	if err := c.setDefaults(to); err != nil {
		return nil, err
	}
	if from.Node == "" && len(to.External) > 0 {
		to.Addresses = to.External
	}
	var out []*Answer
	for _, v6 := range []bool{false, true} {
		a, b := ofFamily(from, v6), ofFamily(to, v6)
		if !a.IsValid() || !b.IsValid() {
			continue
		}
		p := Packet{From: a, To: b, Protocol: c.Protocol, Port: c.Port}
		switch {
		case p.Port != 0:
			p.FromPort = EphemeralPort
		case p.Protocol == 0 && v6:
			p.Protocol = model.ProtocolICMPv6
		case p.Protocol == 0:
			p.Protocol = model.ProtocolICMP
		}
		if to.Absent {
			out = append(out, absentDestination(p, to))
			continue
		}
		answer, err := Follow(ctx, f, from.Node, p)
		if err != nil {
			return nil, err
		}
		answer.FromOwner, answer.ToOwner = from.Owner, to.Owner
		if len(to.Ports) > 0 {
			answer.checkService(cmp.Or(from.Node, answer.Trips[0].Entry), to)
		}
		if name != "" {
			answer.setName(name, to.Addresses)
		}
		out = append(out, answer)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("%s has the addresses %v and %s has %v: they have no IP family in common", c.From, from.Addresses, c.To, to.Addresses)
	}
	return out, nil
}

// checkService compares the traced paths with the Service's endpoints. If no rule translated the Service address, the
// trace followed ordinary routes, which is misleading. It is then replaced by one step with the cause.
func (a *Answer) checkService(node string, service Place) {
	if node == "" { // no node advertises the address
		if service.Pending {
			h := &Hop{}
			h.Stop(PlaceService, "kubectl causeway service "+strings.TrimPrefix(service.Name, "Service ")+" shows why", "%s has no LoadBalancer address yet", service.Name)
			a.Trips[0].Request.Legs = slices.Insert(a.Trips[0].Request.Legs, 0, Leg{Hop: h})
			a.Verdict, a.Trips[0].Request.Verdict = Stops, Stops
		}
		return
	}
	for i := range a.Trips {
		t := &a.Trips[i]
		at, first := cmp.Or(t.Entry, node), t.Request.firstHop()
		switch {
		case t.Owner != "": // kube-proxy has no part in it
		case t.Request.To != a.To:
			t.Request.flagStaleBackend(at, service)
		case first != nil && first.Untracked: // the node answers at the address, as for NodeLocal DNSCache, or reports the cause
		case service.Unserved != nil:
			t.replace(&Hop{Node: at, Steps: []Step{*service.Unserved}})
		case first != nil && !slices.ContainsFunc(first.Steps, func(s Step) bool { return s.Place == PlaceService }):
			t.untranslated(at, service.Name)
		}
	}
	a.Verdict = ofBackends(a.Trips)
}

// firstHop returns the result of the first node that was queried, or nil.
func (w *Path) firstHop() *Hop {
	for _, l := range w.Legs {
		if l.Hop != nil && l.Hop.Node != "" {
			return l.Hop
		}
	}
	return nil
}

// replace replaces the trip by one hop that drops the packet.
func (t *Trip) replace(h *Hop) {
	t.Request, t.Reply = &Path{Packet: t.Request.Packet, Verdict: Stops, Legs: []Leg{{Hop: h}}}, nil
}

// untranslated replaces the trip by the finding that the node has no rule for a Service.
func (t *Trip) untranslated(node, service string) {
	h := &Hop{Node: node}
	h.Stop(PlaceService, "check that kube-proxy runs on this node, and that the Service has this port", "no kube-proxy rule forwards the packet to a pod of %s", service)
	t.replace(h)
}

// flagStaleBackend adds a warning if kube-proxy's rules lead to a pod that is no longer an endpoint of the Service.
func (w *Path) flagStaleBackend(node string, service Place) {
	if len(service.Endpoints) == 0 || slices.Contains(service.Endpoints, w.To) {
		return
	}
	h := &Hop{Node: node}
	h.Warn("Service", "check that kube-proxy runs on this node, and read its log", "kube-proxy's rules are stale: %s is no longer an endpoint of %s", w.To, service.Name)
	w.Legs, w.Verdict = append([]Leg{{Hop: h}}, w.Legs...), worst(w.Verdict, Unknown)
}

// EphemeralPort is the default source port, the first dynamic port of RFC 6335 section 6.
const EphemeralPort = 49152

// setDefaults sets the port and protocol, from the Service's ports if the destination is one.
func (c *Connection) setDefaults(to Place) error {
	has := func(p Port) bool { return p.Port == c.Port && (c.Protocol == 0 || c.Protocol == p.Protocol) }
	switch i := slices.IndexFunc(to.Ports, has); {
	case len(to.Ports) == 0:
	case c.Port == 0:
		c.Protocol, c.Port = to.Ports[0].Protocol, to.Ports[0].Port
	case i < 0:
		return fmt.Errorf("%s has no such port: it has %s", to.Name, portList(to.Ports))
	default:
		c.Protocol = to.Ports[i].Protocol
	}
	if c.Protocol == 0 && c.Port != 0 {
		c.Protocol = model.ProtocolTCP
	}
	return nil
}

func portList(ports []Port) string {
	var out []string
	for _, p := range ports {
		name := map[uint8]string{model.ProtocolTCP: "TCP", model.ProtocolUDP: "UDP", model.ProtocolSCTP: "SCTP"}[p.Protocol]
		out = append(out, fmt.Sprintf("%s %d", name, p.Port))
	}
	return strings.Join(out, ", ")
}

func ofFamily(p Place, v6 bool) netip.Addr {
	for _, a := range p.Addresses {
		if a.Is6() == v6 {
			return a
		}
	}
	return netip.Addr{}
}
