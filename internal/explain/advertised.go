package explain

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// Advertiser is a Fabric that can trace a client outside the cluster to an address that no node has, such as the
// address of a LoadBalancer Service.
type Advertiser interface {
	// Advertisements returns the nodes' routes that cover an address.
	Advertisements(context.Context, netip.Addr) (Advertisements, error)
	// WhyNotAdvertised returns the NAMESPACE/NAME of the Service that has an address, and by node the reason why the
	// node does not advertise it. Both are empty if they are unknown.
	WhyNotAdvertised(context.Context, netip.Addr) (service string, reasons map[string]string)
}

// Advertisements has the routes that cover one address.
type Advertisements struct {
	Routes      map[string][]model.RouteReasons // by node
	Unreachable map[string]string               // the error, by node
	// NodeAddresses has the addresses of the nodes, to distinguish them from routers. Optional.
	NodeAddresses map[netip.Addr]bool
}

// entries returns the longest prefix that a node originates and sends to a peer, and the nodes that do so. Routers
// prefer that prefix.
func (ads *Advertisements) entries() (prefix netip.Prefix, nodes []string) {
	for _, node := range slices.Sorted(maps.Keys(ads.Routes)) {
		for _, r := range ads.Routes[node] {
			if r.Origin == "" || len(peersOf(&r)) == 0 || r.Prefix.Bits() < prefix.Bits() {
				continue
			}
			if r.Prefix != prefix {
				prefix, nodes = r.Prefix, nil
			}
			nodes = append(nodes, node)
		}
	}
	return prefix, nodes
}

// peersOf returns the peers to which a route was sent.
func peersOf(r *model.RouteReasons) (peers []netip.Addr) {
	for _, to := range r.Advertised {
		if to.Advertised {
			peers = append(peers, to.Peers...)
		}
	}
	return peers
}

// reachesRouter reports whether any node, such as a route reflector, sends a covering route to a peer that is not a node.
func (ads *Advertisements) reachesRouter() bool {
	for _, routes := range ads.Routes {
		for i := range routes {
			if slices.ContainsFunc(peersOf(&routes[i]), func(a netip.Addr) bool { return !ads.NodeAddresses[a] }) {
				return true
			}
		}
	}
	return false
}

// withheld returns, by node, why a route that the node originates is sent to no peer.
func (ads *Advertisements) withheld() map[string]string {
	out := map[string]string{}
	for node, routes := range ads.Routes {
		for _, r := range routes {
			switch {
			case r.Origin == "":
			case len(r.Advertised) == 0:
				out[node] = fmt.Sprintf("%s is sent to no peer: the node has no BGP session for its IP family", r.Prefix)
			default:
				out[node] = fmt.Sprintf("%s is sent to no peer: %s", r.Prefix, r.Advertised[0].Why)
			}
		}
	}
	return out
}

// unselected returns why the node selectors of the address leave no node that serves it, or "".
func (ads *Advertisements) unselected() string {
	for _, node := range slices.Sorted(maps.Keys(ads.Routes)) {
		for _, r := range ads.Routes[node] {
			if r.Unselected != "" {
				return r.Unselected
			}
		}
	}
	return ""
}

// addUnreachable appends the nodes that could not be queried to a path. They may advertise the address too.
func (ads *Advertisements) addUnreachable(p *Path) {
	if nodes := slices.Sorted(maps.Keys(ads.Unreachable)); len(nodes) > 0 {
		p.addUnreachable(firstOf(nodes), ads.Unreachable[nodes[0]])
	}
}

// maxEntries is the maximum number of advertising nodes that are traced. They share maxEntryTrips trips.
const (
	maxEntries    = 5
	maxEntryTrips = 10
)

// followAdvertised traces a packet from outside the cluster at the nodes that advertise its destination.
func followAdvertised(ctx context.Context, f Fabric, p Packet) (*Answer, error) {
	advertiser, ok := f.(Advertiser)
	if !ok {
		return nil, nothingToTrace(p)
	}
	ads, err := advertiser.Advertisements(ctx, p.To)
	if err != nil {
		return nil, fmt.Errorf("find the nodes that advertise %s: %w", p.To, err)
	}
	prefix, nodes := ads.entries()
	if len(nodes) == 0 {
		service, reasons := advertiser.WhyNotAdvertised(ctx, p.To)
		return notAdvertised(ctx, f, p, &ads, service, reasons)
	}
	out := &Answer{Packet: p, Entries: nodes}
	traced := nodes[:min(len(nodes), maxEntries)]
	limit := min(maxBackends, maxEntryTrips/len(traced))
	for i, node := range traced {
		before := len(out.Trips)
		out.follow(ctx, f, start{node: node, outside: true, limit: limit, offset: i * limit})
		for j := before; j < len(out.Trips); j++ {
			t := &out.Trips[j]
			t.Entry = node
			if h := t.Request.firstHop(); h != nil && t.Owner == "" && h.Next != nil && t.Request.To == p.To && h.Verdict() == Passes {
				t.untranslated(node, "the Service at "+netip.AddrPortFrom(p.To, p.Port).String())
				continue
			}
			if l := &t.Request.Legs[0]; l.Unchecked != "" {
				l.Unchecked += ", which advertises " + prefix.String()
			}
		}
	}
	first := out.Trips[0].Request
	if !ads.reachesRouter() {
		h := &Hop{}
		h.Warn("BGP", "add a BGPPeer for the client's router", "%s is advertised only to other nodes, so the client needs a static route to it", prefix)
		first.Legs, first.Verdict = slices.Insert(first.Legs, 0, Leg{Hop: h}), worst(first.Verdict, Unknown)
	}
	if why := ads.unselected(); why != "" {
		h := &Hop{}
		h.Warn("BGP", "see kubectl causeway problems", "%s", why)
		first.Legs = slices.Insert(first.Legs, 0, Leg{Hop: h})
		first.Verdict = worst(first.Verdict, Unknown)
	}
	ads.addUnreachable(first)
	out.Verdict = ofBackends(out.Trips)
	return out, nil
}

func nothingToTrace(p Packet) error {
	return fmt.Errorf("neither %s nor %s is on a node of the cluster, so there is nothing to trace", p.From, p.To)
}

// notAdvertised returns the answer for an address that no node advertises. It fails for an address that is unrelated to
// the cluster.
func notAdvertised(ctx context.Context, f Fabric, p Packet, ads *Advertisements, service string, reasons map[string]string) (*Answer, error) {
	why := ads.withheld()
	if service == "" && len(why) == 0 && ads.unselected() == "" && !hasServiceRules(ctx, f, ads, p) {
		return nil, nothingToTrace(p)
	}
	maps.Copy(why, reasons)
	reason := "it is in no range of the BGPConfiguration, kube-proxy is unhealthy, or its Service has traffic policy Local and no ready endpoint"
	if len(why) > 0 {
		reason = byReason(why)
	}
	reason = cmp.Or(ads.unselected(), reason)
	remedy := fmt.Sprintf("see kubectl causeway service %s. If another system routes the address, explain a node's address and the node port instead", cmp.Or(service, "NAMESPACE/NAME"))
	h := &Hop{}
	if len(ads.Unreachable) == 0 {
		h.Stop("BGP", remedy, "no node advertises %s: %s", p.To, reason)
	} else {
		h.Warn("BGP", remedy, "no node that was queried advertises %s: %s", p.To, reason)
	}
	path := &Path{Packet: p, Verdict: h.Verdict(), Legs: []Leg{{Hop: h}}}
	ads.addUnreachable(path)
	return &Answer{Packet: p, Verdict: path.Verdict, Trips: []Trip{{Request: path}}}, nil
}

// hasServiceRules reports whether kube-proxy on the first node has a rule for the packet.
func hasServiceRules(ctx context.Context, f Fabric, ads *Advertisements, p Packet) bool {
	nodes := slices.Sorted(maps.Keys(ads.Routes))
	if len(nodes) == 0 {
		return false
	}
	h, err := f.Hop(ctx, nodes[0], HopRequest{Packet: p})
	return err == nil && (len(h.Backends) > 0 || len(h.Owners) > 0 || slices.ContainsFunc(h.Steps, func(s Step) bool { return s.Place == PlaceService && s.Verdict == Stops }))
}

// byReason lists the distinct reasons, each with its nodes.
func byReason(byNode map[string]string) string {
	nodes := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		nodes[byNode[node]] = append(nodes[byNode[node]], node)
	}
	var out []string
	for _, why := range slices.Sorted(maps.Keys(nodes)) {
		out = append(out, onNode("on", firstOf(nodes[why]), why))
	}
	return strings.Join(out, "; ")
}
