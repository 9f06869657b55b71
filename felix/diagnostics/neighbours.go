package diagnostics

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/diagnostics/hop"
	"github.com/causeway-net/causeway/felix/diagnostics/lookup"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// clusterCIDRWarnings reports the pools whose pods kube-proxy on this node does not recognize as pods.
func (d *Diagnostics) clusterCIDRWarnings(ctx context.Context) (out []string) {
	snap := d.cfg.Host.Snapshot()
	for _, cidr := range d.firewall.ClusterCIDRs(ctx) {
		for _, pool := range poolsOutside(cidr, snap.Pools, snap.Node(d.cfg.Node), d.cfg.Host.Endpoints()) {
			out = append(out, fmt.Sprintf("IPPool %s (%s) is not within kube-proxy's clusterCIDR %s: kube-proxy masquerades its pods' connections to Services, "+
				"so backends and their policies see the node's address; %s", pool.Name, pool.CIDR, cidr, hop.RemedyClusterCIDR))
		}
	}
	return out
}

// poolsOutside returns the pools from which a pod of the node has, or can get, an address outside of cidr.
func poolsOutside(cidr netip.Prefix, pools []model.Pool, node *model.Node, pods []model.Endpoint) []model.Pool {
	return slices.DeleteFunc(slices.Clone(pools), func(p model.Pool) bool {
		if p.CIDR.Addr().Is4() != cidr.Addr().Is4() || cidr.Bits() <= p.CIDR.Bits() && cidr.Contains(p.CIDR.Addr()) {
			return true
		}
		assigns := !p.Disabled && p.Allows(model.UseWorkload) && (p.NodeSelector == nil || node != nil && p.NodeSelector.Matches(node.Labels))
		return !assigns && !slices.ContainsFunc(pods, func(pod model.Endpoint) bool {
			return slices.ContainsFunc(pod.Addresses, func(a netip.Addr) bool { return p.CIDR.Contains(a) && !cidr.Contains(a) })
		})
	})
}

// routingWarnings reports foreign routing rules that cut the node off from its pods, or that bypass WireGuard or the
// tunnel of egress addresses.
func routingWarnings(snap *model.Snapshot, self string, pods []model.Endpoint) (out []string, err error) {
	node := snap.Node(self)
	if node == nil {
		return nil, nil
	}
	k, err := lookup.Open()
	if err != nil {
		return nil, err
	}
	defer k.Close()
	for family, own := range []netip.Addr{node.Address(false), node.Address(true)} {
		pod, addr := samplePod(pods, family)
		if !own.IsValid() || pod == nil {
			continue
		}
		rules, err := k.Rules(own)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(rules, (*lookup.Rule).Foreign) {
			continue
		}
		unbound, err := k.Route(netip.Addr{}, addr, "") // it has the source of the kubelet's probes
		if err != nil {
			return nil, err
		}
		for _, from := range []netip.Addr{own, cmp.Or(unbound.Source, own)} {
			w, err := k.Lookup(lookup.Flow{From: from, To: addr})
			if err != nil {
				return nil, err
			}
			if w.Cause.Foreign() && w.Name != pod.HostInterface {
				out = append(out, fmt.Sprintf("the foreign %s keeps packets from %s from reaching this node's pods; "+
					"if the rule has a table, run ip route add throw POOL table TABLE; causewayctl explain %[2]s POD shows the remedy", w.Cause.Rule, from))
				break
			}
		}
		fromPod := lookup.Flow{From: addr, In: pod.HostInterface}
		out = append(out, bypassedWireGuard(k, rules, snap, self, fromPod), bypassedEgress(k, rules, fromPod))
	}
	return slices.Compact(slices.DeleteFunc(out, func(text string) bool { return text == "" })), nil
}

// samplePod returns an attached pod and its address of an IP family, or nil.
func samplePod(pods []model.Endpoint, family int) (*model.Endpoint, netip.Addr) {
	for i := range pods {
		for _, a := range pods[i].Addresses {
			if pods[i].Wired() && !pods[i].Standby && model.FamilyIndex(a.Is6()) == family {
				return &pods[i], a
			}
		}
	}
	return nil, netip.Addr{}
}

// bypassedWireGuard describes a foreign rule that routes a pod's packets to another node before WireGuard's rule, or
// returns "". That needs a configured priority, or a foreign one below 2: otherwise felix/features/wireguard moves its rule ahead.
func bypassedWireGuard(k *lookup.Kernel, rules []*lookup.Rule, snap *model.Snapshot, self string, f lookup.Flow) string {
	earlier := hop.BeforeWireGuard(rules)
	if !snap.Felix.WireGuard.Device(model.FamilyIndex(f.From.Is6())).Enabled || len(earlier) == 0 {
		return ""
	}
	for _, b := range snap.Blocks {
		if b.Node == "" || b.Node == self || b.CIDR.Addr().Is6() != f.From.Is6() {
			continue
		}
		f.To = b.CIDR.Addr()
		w, err := k.Lookup(f)
		if err != nil { // the pod may be gone
			return ""
		}
		if w.Cause.Foreign() && slices.Contains(earlier, w.Cause.Rule.Priority) {
			cause, remedy := hop.Precedes(w.Cause.Rule, "wireguardRoutingRulePriority")
			return fmt.Sprintf("pod traffic to other nodes does not enter WireGuard, because %s; %s", cause, remedy)
		}
	}
	return ""
}

// bypassedEgress describes a foreign rule that takes a pod's packets to any outside address before the rules of egress
// addresses, or returns "".
func bypassedEgress(k *lookup.Kernel, rules []*lookup.Rule, f lookup.Flow) string {
	i := slices.IndexFunc(rules, func(r *lookup.Rule) bool {
		return r.Own() && r.Mark != 0 && r.Table != numbers.WireGuardTable && r.Table != unix.RT_TABLE_MAIN
	})
	if i < 0 {
		return ""
	}
	f.Mark = rules[i].Mark | numbers.WireGuardMark
	f.To = netip.MustParseAddr(map[bool]string{true: "203.0.113.254", false: "2001:db8:ffff::1"}[f.From.Is4()]) // RFC 5737, RFC 3849
	w, err := k.Lookup(f)
	if err != nil || !w.Cause.Foreign() || w.Cause.Rule.Priority > rules[i].Priority { // the pod may be gone
		return ""
	}
	cause, remedy := hop.Precedes(w.Cause.Rule, "egressIPRoutingRulePriority")
	return fmt.Sprintf("the connections of pods with egress addresses are dropped, because %s; %s", cause, remedy)
}
