package metallb

import (
	"cmp"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	bgpPort = 179
	// minHoldTime is the lowest hold time that Causeway proposes.
	minHoldTime = 90 * time.Second
	// passwordSecret is the Secret that agents may read by default.
	passwordSecret = "bgp-secrets"
)

func (c *converter) writePeer(o *Object, spec *peerSpec) {
	out := &v3.BGPPeer{TypeMeta: typeMeta(v3.KindBGPPeer), ObjectMeta: objectMeta(namePrefix + o.Key.Name)}
	out.Spec = v3.BGPPeerSpec{
		NodeSelector:  "!has(" + speakerLabel + ")",
		SourceAddress: v3.SourceAddressNone, // the kernel selects it, as in MetalLB
		Filters:       []string{out.Name},
	}
	if nodes := anyOf(c.parseSelectors(o, ".spec.nodeSelectors", spec.NodeSelectors)); nodes != "" {
		out.Spec.NodeSelector += " && (" + nodes + ")"
	}
	c.setAddress(o, spec, &out.Spec)
	c.setASNumbers(o, spec, &out.Spec)
	if spec.VRF != "" {
		c.refuse(o, ".spec.vrf", "has no equivalent; keep MetalLB for this peer, or remove the field to peer in the default VRF")
	}
	if spec.BFDProfile != "" && !c.has("BFDProfile", spec.BFDProfile) {
		c.refuse(o, ".spec.bfdProfile", "is %q, and these files have no valid BFDProfile of that name; add it", spec.BFDProfile)
	}
	if c.refused(o) {
		return
	}
	c.setSession(o, spec, out)
	c.Objects = append(c.Objects, c.filter(o, out.Spec.LocalASNumber == nil), out)
}

func (c *converter) setAddress(o *Object, spec *peerSpec, out *v3.BGPPeerSpec) {
	addr, err := netip.ParseAddr(spec.PeerAddress)
	switch {
	case spec.Interface != "" && spec.PeerAddress != "":
		c.refuse(o, ".spec.interface", "is set together with peerAddress; remove one of them")
	case spec.Interface != "":
		out.PeerInterface = spec.Interface
		if cmp.Or(spec.PeerPort, bgpPort) != bgpPort {
			c.refuse(o, ".spec.peerPort", "has no equivalent with an interface; use the port %d", bgpPort)
		}
	case err != nil:
		c.refuse(o, ".spec.peerAddress", "is %q; must be an IP address", spec.PeerAddress)
	case cmp.Or(spec.PeerPort, bgpPort) == bgpPort:
		out.PeerIP = addr.String()
	default:
		out.PeerIP = netip.AddrPortFrom(addr, spec.PeerPort).String()
	}
	// The converted peer could replace an existing session, and its filter would then remove the routes to pods.
	for _, existing := range c.cluster.Peers {
		theirs := &existing.Spec
		switch {
		case existing.Labels[originLabel] != "": // an earlier conversion
		case addr.IsValid() && addr == peerAddress(theirs.PeerIP), spec.Interface != "" && spec.Interface == theirs.PeerInterface:
			c.refuse(o, "", "has the router of the existing BGPPeer %s, whose sessions will carry the Service routes; convert without this peer", existing.Name)
		case theirs.PeerDefaultGateway != "" && !spec.EBGPMultiHop:
			c.refuse(o, "", "may be a default gateway of the existing BGPPeer %s, whose sessions will carry the Service routes; "+
				"if so, convert without this peer, and otherwise without %[1]s", existing.Name)
		}
	}
}

// peerAddress returns the address of a peerIP, which may have a port.
func peerAddress(text string) netip.Addr {
	addr, _ := netip.ParseAddr(text)
	withPort, _ := netip.ParseAddrPort(text)
	return cmp.Or(addr, withPort.Addr())
}

// setASNumbers leaves LocalASNumber nil for iBGP, which works only in the nodes' own AS.
func (c *converter) setASNumbers(o *Object, spec *peerSpec, out *v3.BGPPeerSpec) {
	local := cmp.Or(spec.LocalASN, spec.MyASN)
	out.ASNumber = spec.PeerASN
	if spec.DynamicASN == "internal" {
		out.ASNumber = spec.MyASN
	}
	internal := out.ASNumber == local
	if !internal {
		out.LocalASNumber = &local
	}
	nodes := c.clusterASN()
	switch {
	case spec.MyASN == 0:
		c.refuse(o, ".spec.myASN", "is missing; set the nodes' AS number")
	case out.ASNumber == 0 && (spec.DynamicASN != "external" || spec.Interface == ""):
		c.refuse(o, ".spec.peerASN", "is missing; set the router's AS number, because dynamicASN: external has an equivalent only with an interface")
	case internal && nodes == 0:
		c.note(o, ".spec.myASN", "is %d, and iBGP needs the nodes in that AS; compare it with asNumber of the BGPConfiguration", local)
	case internal && nodes != local:
		c.refuse(o, ".spec.myASN", "is %d, but iBGP needs the nodes' own AS, %d; first set asNumber of the BGPConfiguration to %[1]d, which restarts all sessions", local, nodes)
	case !internal && nodes != 0 && nodes == out.ASNumber:
		c.refuse(o, ".spec.peerASN", "is %d, which is the nodes' own AS; first set asNumber of the BGPConfiguration to %d, which restarts all sessions", nodes, local)
	case nodes == 0 && out.ASNumber == watch.DefaultASN:
		c.note(o, ".spec.peerASN", "is %d, which is Causeway's default for the nodes; the BGPConfiguration needs another asNumber, such as %d", out.ASNumber, local)
	}
}

// clusterASN returns the AS number of the nodes, or 0 if it is unknown.
func (c *converter) clusterASN() uint32 {
	switch b := c.cluster.Configuration; {
	case b == nil:
		return 0
	case b.Spec.ASNumber == nil:
		return watch.DefaultASN
	default:
		return *b.Spec.ASNumber
	}
}

// setSession converts the timers, the password and BFD, and reports the other settings of the session.
func (c *converter) setSession(o *Object, spec *peerSpec, out *v3.BGPPeer) {
	keepalive := cmp.Or(spec.KeepaliveTime.Duration, spec.HoldTime.Duration/3).Truncate(time.Second)
	if keepalive != 0 {
		out.Spec.KeepaliveTime = &metav1.Duration{Duration: keepalive}
	}
	hold := cmp.Or(spec.HoldTime.Duration, 3*keepalive)
	if proposed := max(minHoldTime, 3*keepalive); hold != 0 && hold != proposed {
		c.note(o, ".spec.holdTime", "is %s, but Causeway proposes %s; set the shorter time on the router, or use BFD", hold, proposed)
	}
	if spec.ConnectTime.Duration != 0 {
		c.note(o, ".spec.connectTime", "has no equivalent; Causeway retries at its own interval")
	}
	if spec.RouterID != "" {
		c.note(o, ".spec.routerID", "has no equivalent; the router ID is the node's IPv4 address")
	}
	if spec.SourceAddress != "" {
		c.note(o, ".spec.sourceAddress", "has no equivalent; the session starts from the source address of the route to the peer, or with sourceAddress: UseNodeIP from the node's address")
	}
	if spec.DualStackAddressFamily && spec.Interface == "" {
		c.note(o, ".spec.dualStackAddressFamily", "has no equivalent; add a BGPPeer with the router's address of the other family")
	}
	if spec.Password != "" || spec.PasswordSecret.Name != "" {
		out.Spec.Password = &v3.BGPPassword{SecretKeyRef: &corev1.SecretKeySelector{Key: out.Name}}
		out.Spec.Password.SecretKeyRef.Name = passwordSecret
		field := ".spec.password"
		if spec.Password == "" {
			field = ".spec.passwordSecret"
		}
		c.note(o, field, "is not copied; store the password under the key %s of the Secret %s in the agents' namespace", out.Name, passwordSecret)
	}
	if spec.BFDProfile != "" {
		out.Annotations[watch.AnnotationDetection] = "BFD" // unlike failureDetectionMode, it includes multihop peers
		c.note(o, ".spec.bfdProfile", "needs Causeway's BFD process; apply deploy/bfd.yaml, or set the Helm value bfd.enabled")
	}
}

// writeBFD converts the timers of a BFDProfile, for the nodes of the peers that use it.
func (c *converter) writeBFD(o *Object, spec *bfdSpec) {
	var nodes []labels.Selector
	for peer, p := range all[peerSpec](c) {
		switch {
		case p.BFDProfile != o.Key.Name:
		case len(p.NodeSelectors) == 0:
			nodes = append(nodes, labels.Everything())
		default:
			nodes = append(nodes, c.parseSelectors(peer, ".spec.nodeSelectors", p.NodeSelectors)...)
		}
	}
	if len(nodes) == 0 {
		c.note(o, "", "is not converted, because no BGPPeer uses it")
		return
	}
	if spec.EchoMode {
		c.note(o, ".spec.echoMode", "has no equivalent; only the control packets detect a failure")
	}
	if spec.EchoInterval != 0 {
		c.note(o, ".spec.echoInterval", "has no equivalent; Causeway has no echo function")
	}
	if spec.PassiveMode {
		c.note(o, ".spec.passiveMode", "has no equivalent; the node starts the BFD session")
	}
	if spec.MinimumTTL != 0 {
		c.note(o, ".spec.minimumTtl", "has no equivalent; only single-hop packets must have a certain TTL")
	}
	defaults := model.DefaultBFDTimers
	timers := v3.BFDInterface{
		MatchPattern:        "*",
		MinimumRecvInterval: &metav1.Duration{Duration: cmp.Or(time.Duration(spec.ReceiveInterval)*time.Millisecond, defaults.Receive)},
		MinimumSendInterval: &metav1.Duration{Duration: cmp.Or(time.Duration(spec.TransmitInterval)*time.Millisecond, defaults.Send)},
		Multiplier:          int(cmp.Or(spec.DetectMultiplier, defaults.Multiplier)),
	}
	out := &v3.BFDConfiguration{TypeMeta: typeMeta(v3.KindBFDConfiguration), ObjectMeta: objectMeta(namePrefix + o.Key.Name)}
	out.Spec = v3.BFDConfigurationSpec{NodeSelector: anyOf(nodes), Interfaces: []v3.BFDInterface{timers}}
	c.Objects = append(c.Objects, out)
	c.note(o, "", "will apply to all BFD sessions of its peers' nodes, unless a BFDConfiguration with an earlier name matches; to limit it, set matchPattern to an interface")
}
