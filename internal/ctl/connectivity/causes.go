package connectivity

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// diagnosis is the cause of one failure. node is where the fault is. The texts omit the names and addresses of the
// test's pods, so that the report can merge equal causes.
type diagnosis struct {
	verdict             Verdict
	node, cause, remedy string
}

func (d diagnosis) on(node string) diagnosis {
	d.node = node
	return d
}

// fromMTU describes a path that passes small packets only.
func (e *evidence) fromMTU(c *check) diagnosis {
	cause := fmt.Sprintf("the pods' MTU is %d, but the largest packet that passes has %d bytes", c.MTU, c.Largest)
	if mtu := e.nodes[c.to.node].status.MTU; mtu > 0 && mtu < c.MTU && c.Largest >= mtu {
		return diagnosis{PathMTU, c.to.node, fmt.Sprintf("%s: this node's pods have MTU %d", cause, mtu), "set the same MTU on the uplinks of all nodes, and restart the pods"}
	}
	remedy := fmt.Sprintf("raise the MTU of the links between the nodes by %d, or lower it on the nodes' uplinks and restart the pods", c.MTU-c.Largest)
	if c.Reporter.IsValid() {
		return diagnosis{PathMTU, c.from.node, fmt.Sprintf("%s; %s rejects larger ones", cause, c.Reporter), remedy}
	}
	return diagnosis{PathMTU, c.from.node, cause + "; larger ones are dropped without an ICMP error", remedy}
}

// fromBGP returns why the receiver's block has no route, or the sender's block for the replies. It returns the zero
// value if BGP shows no cause.
func (e *evidence) fromBGP(c *check) diagnosis {
	if c.kind == PodToService || c.from.node == c.to.node {
		return diagnosis{}
	}
	ends := [][2]*pod{{c.to, c.from}}
	if c.kind == PodToPod {
		ends = append(ends, [2]*pod{c.from, c.to})
	}
	for _, end := range ends {
		owner, other := end[0], end[1]
		inBlock := func(b netip.Prefix) bool { return b.Contains(c.family.pick(owner.addrs)) }
		for _, x := range e.findings[owner.node] {
			if !slices.ContainsFunc(x.Blocks, inBlock) || !slices.Contains(x.From, other.node) {
				continue
			}
			verdict := NoRoute
			if x.AtRouter() {
				verdict = RouterLacksRoute
			}
			return diagnosis{verdict, owner.node, "other nodes cannot reach its pods: " + x.Cause, x.Remedy}
		}
	}
	return diagnosis{}
}

// fromSessions returns a session that is down and that the check needs, or the zero value.
func (e *evidence) fromSessions(c *check) diagnosis {
	for _, end := range [][2]*pod{{c.to, c.from}, {c.from, c.to}} {
		other := fleet.NodeAddresses(e.nodes[end[1].node].status)
		var down *status.Peer
		for _, p := range e.nodes[end[0].node].status.Peers {
			direct := slices.Contains(other, p.Address)
			if p.Pod != "" || p.Resource == status.Mesh && !direct || familyOf(p.Address) != c.family && !p.Address.IsLinkLocalUnicast() {
				continue
			}
			if p.State == "Established" && !direct {
				down = nil
				break
			}
			if p.State != "Established" && down == nil {
				down = &p
			}
		}
		if down != nil {
			return diagnosis{NoRoute, end[0].node, fmt.Sprintf("the BGP session with %s (%s) is down: %s", down.Address, down.Resource, cmp.Or(down.Error, "state "+down.State)),
				"compare address, AS numbers and password on both ends, and allow TCP port 179; kubectl causeway peers shows all sessions"}
		}
	}
	return diagnosis{}
}

// verdicts maps the place of a step that drops a packet to its verdict.
var verdicts = map[string]Verdict{"policy": Policy, "firewall": Firewall, "tunnel": Tunnel, explain.PlaceService: NoServiceProxy, "route": NoRoute}

// testObject matches the name of a pod or of the Service.
var testObject = regexp.MustCompile(namePrefix + `\w+/` + objectName + `(-\d+)?`)

// prediction is what explain found on the paths of a packet and its reply.
type prediction struct {
	drop   diagnosis       // the first step that drops the packet, or the zero value
	doubt  string          // the first step that may drop it
	tunnel *explain.Tunnel // the first one, or nil
}

func predict(a *explain.Answer) (p prediction) {
	if a != nil {
		for _, trip := range a.Trips {
			p.addPath(trip.Request, false)
			p.addPath(trip.Reply, false)
		}
	}
	return p
}

func (p *prediction) addPath(path *explain.Path, encapsulated bool) {
	if path == nil {
		return
	}
	for _, leg := range path.Legs {
		if p.addPath(leg.Tunnel, true); leg.Hop == nil {
			continue
		}
		if leg.Hop.Next != nil {
			p.tunnel = cmp.Or(p.tunnel, leg.Hop.Next.Tunnel)
		}
		for _, s := range leg.Hop.Steps {
			s.What = testObject.ReplaceAllString(s.What, namePrefix+"*/"+objectName)
			switch {
			case s.Verdict == explain.Stops && p.drop.verdict == "":
				p.drop = fromStep(s, encapsulated).on(leg.Hop.Node)
			case s.Verdict == explain.Unknown && (s.Place != "route" || strings.Contains(s.What, "foreign")):
				// The other doubts about routes concern the routers, which the trace has tested.
				p.doubt = cmp.Or(p.doubt, fmt.Sprintf("on %s, %s", leg.Hop.Node, s.What))
			}
		}
	}
}

func fromStep(s explain.Step, encapsulated bool) diagnosis {
	d := diagnosis{verdict: cmp.Or(verdicts[s.Place], Lost), cause: s.What, remedy: cmp.Or(s.Remedy, "kubectl causeway explain shows the path between two pods of these nodes")}
	switch {
	case encapsulated: // the remedy names the nodes' addresses
		d.verdict, d.cause = Tunnel, "the encapsulated packet is blocked: "+d.cause
	case d.verdict == Firewall:
		d.remedy = "let the host's firewall accept packets from and to the CIDRs of the IPPools"
	case d.verdict == Policy:
		d.remedy = "correct the policy; if it is intended, exempt pods with the label " + Label + " from it to test the rest of the network"
	}
	return d
}

// fromTunnel describes encapsulated packets that no node drops and that do not arrive.
func fromTunnel(c *check, t *explain.Tunnel) diagnosis {
	what := fmt.Sprintf("IP protocol %d", t.Outer.Protocol)
	if t.Outer.Protocol == model.ProtocolUDP {
		what = fmt.Sprintf("UDP port %d", t.Outer.Port)
	}
	return diagnosis{Tunnel, c.from.node, fmt.Sprintf("packets through %s are lost between the nodes", t.Device),
		"allow " + what + " between the nodes' addresses, in routers, firewalls and security groups"}
}

// fromTrace locates a loss outside the nodes. It prefers the traces from nodes: routers can send ICMP errors to a node
// even if they lack all pod routes, and the direction that fails identifies the block without a route.
func (e *evidence) fromTrace(c *check) diagnosis {
	if c.kind == PodToPod {
		for _, k := range []checkKey{{NodeToPod, c.family, c.from, c.to}, {NodeToPod, c.family, c.to, c.from}} {
			if other := e.checks[k]; other != nil && !other.Passed() && !other.Trace.Arrived {
				c = other
				break
			}
		}
	}
	to, hops := &e.nodes[c.to.node].status, c.Trace.Hops
	if c.kind == PodToPod && len(hops) > 0 {
		hops = hops[1:] // the sender's node
	}
	switch {
	case c.kind == NodeToPod && !c.family.pick(fleet.NodeAddresses(e.nodes[c.from.node].status)).IsValid():
		return diagnosis{NoRoute, c.from.node, fmt.Sprintf("the node has no %s address", c.family), "give it one, or exclude the node from the IPPool of that family"}
	case c.TCP || c.UDP > 0 || c.Trace.Arrived:
		return diagnosis{Lost, c.to.node, "a route to its pods exists, but packets are lost on the way (" + symptom(c) + ")",
			"check the access lists, ECMP paths and return routes of the routers, and eBPF or tc filters on the nodes"}
	case !slices.ContainsFunc(to.Adverts, func(p netip.Prefix) bool { return p.Contains(c.address) }):
		return diagnosis{NoRoute, c.to.node, "the node does not advertise the pod's block, and no static route leads to it",
			"remove disableBGPExport from the IPPool, or add static routes"}
	}
	const remedy = "check that the routers accept and propagate the node's blocks (kubectl causeway routes BLOCK lists the peers that receive them), and their access lists; or set vxlanMode: CrossSubnet in the IPPool"
	switch own := fleet.NodeAddresses(e.nodes[c.from.node].status); {
	case c.Reporter.IsValid() && !slices.Contains(own, c.Reporter):
		return diagnosis{RouterLacksRoute, c.to.node, fmt.Sprintf("the router %s reports that its pods are unreachable", c.Reporter), remedy}
	case len(hops) > 0 && !slices.Contains(own, hops[len(hops)-1]):
		return diagnosis{RouterLacksRoute, c.to.node, fmt.Sprintf("packets to its pods are lost at or after the router %s", hops[len(hops)-1]), remedy}
	}
	return diagnosis{Lost, c.from.node, "packets leave the node, and the next hop does not respond",
		"check the link, the first router's pod routes, and filters for foreign source addresses, such as a cloud's source check; or set vxlanMode: Always in the IPPool"}
}
