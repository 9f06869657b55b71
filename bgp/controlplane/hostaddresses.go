package controlplane

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/hostaddr"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/status"
)

// hostAddressQueryTimeout limits the query of the speaker for the status.
const hostAddressQueryTimeout = 2 * time.Second

// withHostAddresses adds the healthy host addresses to the Service routes. Both change without a change of the peers.
func (c *ControlPlane) withHostAddresses(adverts []bgp.Advert) []bgp.Advert {
	var changes []bgp.Change
	for _, prefix := range c.hostAddresses.Healthy() {
		// A node that re-advertised the route with itself as the next hop would return the packets to its router.
		changes = append(changes, bgp.Change{Advert: bgp.Advert{Prefix: prefix, LocalOnly: true}})
	}
	if len(changes) == 0 {
		return adverts
	}
	return bgp.Apply(adverts, changes)
}

// hostAddressStatus returns the state of each host address. It queries the speaker if one is healthy.
func (c *ControlPlane) hostAddressStatus() []status.HostAddress {
	reports, _ := c.hostAddresses.Reports()
	var out []status.HostAddress
	for _, r := range reports {
		st := status.HostAddress{Address: r.Address, Healthy: r.Local, Error: r.Error}
		if r.Local {
			var err error
			if st.Peers, err = c.receivers(r.Prefix()); err != nil {
				st.Error = err.Error()
			}
		}
		out = append(out, st)
	}
	return out
}

// receivers returns the peers to which a host address is advertised, or an error if there is none. It omits other nodes
// if their import policy rejects the route.
func (c *ControlPlane) receivers(prefix netip.Prefix) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(context.Background(), hostAddressQueryTimeout)
	defer cancel()
	reasons, err := c.speaker.Explain(ctx, []netip.Prefix{prefix}, netip.Addr{})
	if err != nil {
		return nil, fmt.Errorf("the BGP speaker cannot be queried: %w", err)
	}
	var peers []netip.Addr
	if route := reasons[prefix]; route != nil {
		for _, group := range route.Advertised {
			if group.Advertised {
				peers = append(peers, group.Peers...)
			}
		}
	}
	if len(peers) == 0 {
		return nil, fmt.Errorf("no peer receives it; see `causewayctl peers` and `causewayctl routes %s`", prefix.Addr())
	}
	rejecting := c.plan.rejectingNodes(prefix)
	peers = slices.DeleteFunc(peers, func(peer netip.Addr) bool { return rejecting[peer] })
	if len(peers) == 0 {
		return nil, fmt.Errorf("only nodes receive it, and they reject it; peer with a router, or add %s to the BGPConfiguration's annotation pass-on-routes", prefix)
	}
	slices.SortFunc(peers, netip.Addr.Compare)
	return peers, nil
}

// rejectingNodes returns the peers that are nodes, unless prefix is a cluster route.
func (p *plan) rejectingNodes(prefix netip.Prefix) map[netip.Addr]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.speaker == nil || slices.ContainsFunc(p.speaker.Exchange.Inside, prefix.Overlaps) {
		return nil
	}
	nodes := map[netip.Addr]bool{}
	for i := range p.speaker.Peers {
		peer := &p.speaker.Peers[i]
		nodes[peer.Addr] = peer.Node != ""
	}
	return nodes
}

func (c *ControlPlane) hostAddressWarnings() (out fault.List) {
	if _, err := c.hostAddresses.Reports(); err != nil {
		out.AddErr(faultHostAddress, "host addresses are not advertised: ", err)
		return out
	}
	for _, st := range c.hostAddressStatus() {
		object := fmt.Sprint("host address ", st.Address)
		connecting := st.Healthy && time.Since(c.started) < addressesTimeout
		if st.Error != "" && !connecting {
			out.Addf(faultHostAddress, object, "%s is not advertised: %s", object, st.Error)
		}
		for _, conflict := range hostaddr.Conflicts(st.Address, c.snapshot(), c.cfg.Host.Addresses()) {
			out.Addf(faultHostAddressConflict, object, "%s %s", object, conflict)
		}
	}
	return out
}
