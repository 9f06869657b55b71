package pools

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/fabric"
	"github.com/causeway-net/causeway/test/topology/operator"
)

// allocations is the content of the IPAMBlocks.
type allocations struct {
	owners  map[netip.Prefix]string
	handles map[netip.Addr]string
	nodes   map[netip.Addr]string
}

func (w *walk) readAllocations() (allocations, error) {
	out := allocations{map[netip.Prefix]string{}, map[netip.Addr]string{}, map[netip.Addr]string{}}
	blocks, err := operator.Blocks(w.Fabric)
	for _, b := range blocks {
		cidr := netip.MustParsePrefix(b.Spec.CIDR)
		out.owners[cidr] = strings.TrimPrefix(*b.Spec.Affinity, "host:")
		addr := cidr.Addr()
		for _, i := range b.Spec.Allocations {
			if i != nil && b.Spec.Attributes[*i].HandleID != nil {
				out.handles[addr] = *b.Spec.Attributes[*i].HandleID
				out.nodes[addr] = b.Spec.Attributes[*i].ActiveOwnerAttrs[ipam.AttrNode]
			}
			addr = addr.Next()
		}
	}
	return out, err
}

// lingers reports whether a pool is deleted and still has blocks. An agent that has seen the pool applies its last
// settings to them, and a restarted agent does not.
func (all allocations) lingers(p *pool) bool {
	return p.deleted && slices.ContainsFunc(slices.Collect(maps.Keys(all.owners)), p.cidr.Overlaps)
}

// hasPodIn reports whether a node has a pod in a pool.
func (w *walk) hasPodIn(n *lab.Node, p *pool) bool {
	return slices.ContainsFunc(w.Pods, func(pod *lab.Pod) bool { return pod.Node() == n && p.cidr.Contains(pod.Address(p.cidr.Addr().Is6())) })
}

// poolOf returns the pool of an address, also a deleted one, or nil.
func (w *walk) poolOf(a netip.Addr) *pool {
	for _, p := range w.pools {
		if p.cidr.Contains(a) {
			return p
		}
	}
	return nil
}

// deviceAddresses returns the device of each address that a node has from the pools.
func (w *walk) deviceAddresses(n *lab.Node) (map[netip.Addr]string, error) {
	links, err := n.Addresses()
	out := map[netip.Addr]string{}
	for device, prefixes := range links {
		for _, p := range prefixes {
			if w.poolOf(p.Addr()) != nil {
				out[p.Addr()] = device
			}
		}
	}
	return out, err
}

// compare returns the first difference between the kernels, IPAM and the pools.
func (w *walk) compare(ctx context.Context) error {
	all, err := w.readAllocations()
	if err != nil {
		return err
	}
	if err := w.comparePods(ctx, all); err != nil {
		return err
	}
	for _, n := range w.Agents() {
		for _, check := range []func(context.Context, *lab.Node, allocations) error{w.compareTunnels, w.compareRoutes, w.compareNAT} {
			if err := check(ctx, n, all); err != nil {
				return fmt.Errorf("%s: %w", n, err)
			}
		}
	}
	return w.ping(ctx, all)
}

// comparePods checks that each pod has kept its addresses, and that no other address or unusable block is held.
func (w *walk) comparePods(ctx context.Context, all allocations) error {
	rest := maps.Clone(all.handles)
	for _, p := range w.Pods {
		shown, err := p.Exec(ctx, "ip", "-br", "address")
		if err != nil {
			return err
		}
		for _, a := range p.Addresses {
			if !strings.Contains(shown, a.String()) || rest[a.Addr()] != "causeway."+p.ContainerID {
				return fmt.Errorf("%s of %s has the handle %q, and the pod has:\n%s", a, p, rest[a.Addr()], shown)
			}
			delete(rest, a.Addr())
		}
	}
	for a, handle := range rest {
		p := w.poolOf(a)
		stash := strings.HasPrefix(handle, ipam.StashPrefix) && !p.deleted && !p.disabled && !w.reserved.Contains(a)
		if !stash && !strings.Contains(handle, "-tunnel-addr-") {
			return fmt.Errorf("%s has the handle %q", a, handle)
		}
	}
	for block := range all.owners {
		p := w.poolOf(block.Addr())
		if (p.deleted || p.disabled) && !slices.ContainsFunc(slices.Collect(maps.Keys(all.handles)), block.Contains) {
			return fmt.Errorf("the empty block %s of the pool %s remains", block, p.name)
		}
	}
	return nil
}

// carries reports whether a pool uses a tunnel.
func (w *walk) carries(p *pool, t model.Tunnel) bool {
	switch {
	case p.deleted || p.cidr.Addr().Is4() != t.Is4():
		return false
	case t == model.TunnelIPIP:
		return p.ipip != "Never"
	case t < model.Tunnels:
		return p.vxlan != "Never"
	}
	return w.encrypted
}

// compareTunnels checks that the devices have exactly the addresses that IPAM has for them.
func (w *walk) compareTunnels(ctx context.Context, n *lab.Node, all allocations) error {
	got, err := w.deviceAddresses(n)
	if err != nil {
		return err
	}
	st, err := fabric.Status(ctx, n)
	if err != nil {
		return err
	}
	want := map[netip.Addr]string{}
	for t := range model.Tunnel(model.AddressedTunnels) {
		// WireGuard has a device for each family with a pool, or with a block of a deleted pool.
		hasBlock := slices.ContainsFunc(slices.Collect(maps.Keys(all.owners)), func(b netip.Prefix) bool { return b.Addr().Is4() == t.Is4() })
		needed := slices.ContainsFunc(w.pools, func(p *pool) bool { return w.carries(p, t) }) || t >= model.Tunnels && w.encrypted && hasBlock
		count := 0
		for a, handle := range all.handles {
			if handle != ipam.TunnelHandle(t, n.Name()) {
				continue
			}
			count++
			want[a] = t.Device()
			p := w.poolOf(a)
			if !needed && !slices.ContainsFunc(w.pools, all.lingers) || count > 1 || p.deleted && !w.hasPodIn(n, p) {
				return fmt.Errorf("IPAM still has %s for %s", a, t.Device())
			}
		}
		if needed && count == 0 && operator.Problem(st, "needs an address", t.Device()) != nil {
			return fmt.Errorf("%s has no address and no problem", t.Device())
		}
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("the devices have %v, and IPAM has %v", got, want)
	}
	return nil
}

// deviceTo returns the device of the routes to other nodes' addresses in a pool, or "" if they have no routes.
func deviceTo(p *pool) string {
	switch {
	case p.vxlan == "Always" && p.cidr.Addr().Is4():
		return "vxlan.calico"
	case p.vxlan == "Always":
		return "vxlan-v6.calico"
	case p.withheld && p.vxlan == "Never":
		return ""
	case p.ipip == "Always":
		return "tunl0"
	}
	return "eth1"
}

// lacksTunnelAddress reports whether a pool uses an IPv4 tunnel for which a node has no address.
func (w *walk) lacksTunnelAddress(node string, all allocations) bool {
	handles := slices.Collect(maps.Values(all.handles))
	for _, t := range []model.Tunnel{model.TunnelIPIP, model.TunnelVXLAN4} {
		needed := slices.ContainsFunc(w.pools, func(p *pool) bool { return w.carries(p, t) })
		if needed && !slices.Contains(handles, ipam.TunnelHandle(t, node)) {
			return true
		}
	}
	return false
}

var awaitedNodes = regexp.MustCompile(`^the tunnel device on (.*);`)

// awaited returns the nodes that n's status lists as awaited, and whose tunnel device has no address. The IPv4 routes
// to them keep their previous path for up to 5 minutes.
func (w *walk) awaited(ctx context.Context, n *lab.Node, all allocations) ([]string, error) {
	st, err := fabric.Status(ctx, n)
	if err != nil {
		return nil, err
	}
	match := awaitedNodes.FindStringSubmatch(st.Encapsulation.Waiting)
	if match == nil {
		return nil, nil
	}
	return slices.DeleteFunc(strings.Split(match[1], ", "), func(node string) bool { return !w.lacksTunnelAddress(node, all) }), nil
}

// compareRoutes checks the blackholes and the routes to blocks, and that each host route leads to the address's holder.
func (w *walk) compareRoutes(ctx context.Context, n *lab.Node, all allocations) error {
	want := map[netip.Prefix]string{}
	for block, owner := range all.owners {
		p := w.poolOf(block.Addr())
		if owner == n.Name() {
			want[block] = "blackhole"
		} else if !p.deleted && deviceTo(p) != "" {
			want[block] = deviceTo(p)
		}
	}
	got := map[netip.Prefix]string{}
	for _, v6 := range []bool{false, true} {
		routes, err := operator.RoutesOf(ctx, n, v6)
		if err != nil {
			return err
		}
		for _, r := range routes.Ours() {
			a := r.Prefix.Addr()
			local := all.nodes[a] == n.Name() && strings.HasPrefix(r.Device, model.WorkloadPrefix)
			remote := all.nodes[a] != "" && all.nodes[a] != n.Name() && r.Device == deviceTo(w.poolOf(a))
			switch {
			case r.Type == "blackhole":
				got[r.Prefix] = r.Type
			case all.lingers(w.poolOf(a)):
			case !r.Prefix.IsSingleIP() || !local && !remote:
				got[r.Prefix] = r.Device
			}
		}
	}
	awaited, err := w.awaited(ctx, n, all)
	if err != nil {
		return err
	}
	keepsPath := func(p netip.Prefix, _ string) bool {
		holder := all.owners[p]
		if p.IsSingleIP() {
			holder = all.nodes[p.Addr()]
		}
		return p.Addr().Is4() && slices.Contains(awaited, holder)
	}
	maps.DeleteFunc(got, keepsPath)
	maps.DeleteFunc(want, keepsPath)
	if !maps.Equal(got, want) {
		return fmt.Errorf("the routes are %v, want %v", got, want)
	}
	return nil
}

var natRule = regexp.MustCompile(`(?m)^-A cali-(?:POSTROUTING|nat-outgoing) (-[sd] (\S+))`)

// compareNAT checks the sources and the exempt destinations of natOutgoing.
func (w *walk) compareNAT(ctx context.Context, n *lab.Node, all allocations) error {
	for v6, tool := range map[bool]string{false: "iptables-save", true: "ip6tables-save"} {
		var want, exempt, got []string
		for _, p := range w.pools {
			if p.deleted || p.cidr.Addr().Is6() != v6 {
				continue
			}
			exempt = append(exempt, "-d "+p.cidr.String())
			if p.nat {
				want = append(want, "-s "+p.cidr.String())
			}
		}
		rules, err := n.Exec(ctx, tool, "-t", "nat")
		if err != nil {
			return err
		}
		for _, match := range natRule.FindAllStringSubmatch(rules, -1) {
			if !all.lingers(w.poolOf(netip.MustParsePrefix(match[2]).Addr())) {
				got = append(got, match[1])
			}
		}
		if strings.Contains(rules, "-A cali-POSTROUTING -s") {
			want = append(want, exempt...)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("natOutgoing has %v, want %v", got, want)
		}
	}
	return nil
}

// ping checks that all pods of a routed pool reach each other.
func (w *walk) ping(ctx context.Context, all allocations) error {
	waiting := false
	for _, n := range w.Agents() {
		awaited, err := w.awaited(ctx, n, all)
		if err != nil {
			return err
		}
		waiting = waiting || len(awaited) > 0
	}
	for _, p := range w.pools {
		if p.deleted || deviceTo(p) == "" {
			continue
		}
		if waiting && p.withheld && p.cidr.Addr().Is4() {
			continue // the pool may have had no previous path
		}
		var pods []traffic.Endpoint
		for _, pod := range w.Pods {
			if a := pod.Address(p.cidr.Addr().Is6()); p.cidr.Contains(a) {
				pods = append(pods, traffic.Endpoint{Space: pod, Addrs: []netip.Addr{a}})
			}
		}
		if failed := traffic.PingAll(ctx, pods, pods, traffic.PingConfig{}).Failed(); len(failed) > 0 {
			return fmt.Errorf("pool %s: %s", p.name, failed)
		}
	}
	return nil
}
