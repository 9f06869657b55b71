package controlplane

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/gobgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// ExplainRoutes returns the BGP state of the prefixes that match q, and of the prefixes in more.
func (c *ControlPlane) ExplainRoutes(ctx context.Context, q model.RouteQuery, more []netip.Prefix) (status.RouteList, error) {
	var out status.RouteList
	prefixes, err := c.speaker.Prefixes(ctx, q)
	if errors.Is(err, gobgp.ErrNoPeer) {
		return out, err
	}
	prefixes = slices.Concat(prefixes, more)
	unselected := ""
	if q.Prefix.IsSingleIP() {
		unselected = c.services.SelectionProblem(q.Prefix.Addr())
	}
	if unselected != "" {
		prefixes = append(prefixes, q.Prefix)
	}
	slices.SortFunc(prefixes, bgp.ComparePrefix)
	if prefixes = slices.Compact(prefixes); len(prefixes) > status.MaxRoutes {
		out.More, prefixes = len(prefixes)-status.MaxRoutes, prefixes[:status.MaxRoutes]
	}
	var reasons map[netip.Prefix]*model.RouteReasons
	if err == nil {
		reasons, err = c.speaker.Explain(ctx, prefixes, q.Peer)
	}
	if err != nil {
		out.Incomplete = "the BGP speaker cannot be queried: " + err.Error()
	}
	origins := c.origins()
	for _, p := range prefixes {
		r := model.RouteReasons{Prefix: p}
		if known := reasons[p]; known != nil {
			r = *known
		}
		if r.Origin != "" {
			r.Origin = cmp.Or(origins[p], "a path that was added through the gobgp API, or is about to be withdrawn")
		}
		if p == q.Prefix {
			r.Unselected = unselected
		}
		out.Routes = append(out.Routes, r)
	}
	return out, nil
}

// origins describes why this node originates each of its prefixes.
func (c *ControlPlane) origins() map[netip.Prefix]string {
	own := map[netip.Prefix]string{}
	plan := c.plan.status()
	for _, p := range plan.adverts {
		own[p] = "an address in use here, outside of this node's blocks"
	}
	for _, p := range plan.egress {
		own[p] = "an egress address that this node holds"
	}
	for _, ad := range c.services.Adverts() {
		if own[ad.Prefix] != "" {
			own[ad.Prefix] = "a Service"
			if !ad.Prefix.IsSingleIP() {
				own[ad.Prefix] = "a range of Services"
			}
		}
	}
	for _, p := range c.hostAddresses.Healthy() {
		own[p] = "a host address whose health check passes"
	}
	for _, p := range c.snapshot().Pools {
		if own[p.PodCIDR] != "" {
			own[p.PodCIDR] = "a podCIDR of this node"
		}
	}
	for _, b := range c.snapshot().Blocks {
		if p := b.CIDR.Masked(); b.Node == c.cfg.Node && own[p] != "" {
			own[p] = "a block of this node"
		}
	}
	return own
}

// BestPeers returns the peers whose paths to a prefix are in use. It returns nil if the speaker cannot be queried.
func (c *ControlPlane) BestPeers(ctx context.Context, p netip.Prefix) (peers []netip.Addr) {
	reasons, err := c.speaker.Explain(ctx, []netip.Prefix{p}, netip.Addr{})
	if err != nil || reasons[p] == nil {
		return nil
	}
	for _, r := range reasons[p].Received {
		if r.Best && !r.NotInstalled {
			peers = append(peers, r.Peer)
		}
	}
	return peers
}

// ExplainService reports whether and to which peers each address of a Service is advertised.
func (c *ControlPlane) ExplainService(id model.ServiceID) []model.ServiceRoute {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return c.services.Report(id, func(prefixes []netip.Prefix) (map[netip.Prefix]*model.RouteReasons, error) {
		return c.speaker.Explain(ctx, prefixes, netip.Addr{})
	})
}

// Learned returns the received paths of the prefixes. It returns nil while no speaker runs.
func (c *ControlPlane) Learned(ctx context.Context, prefixes []netip.Prefix) (map[netip.Prefix][]model.ReceivedRoute, error) {
	paths, err := c.speaker.Learned(ctx, prefixes)
	if errors.Is(err, gobgp.ErrNoSpeaker) {
		return nil, nil
	}
	return paths, err
}

// startupTimeout limits how long Sessions waits for the first sync.
const startupTimeout = 30 * time.Second

// Sessions returns the speaker and its peers. ok is false shortly after the agent's start, while the sessions are
// still coming up.
func (c *ControlPlane) Sessions() (speaker status.Speaker, peers []status.Peer, ok bool) {
	s := c.speaker.Glance()
	speaker, peers = speakerStatus(s)
	return speaker, peers, !s.Wanted || s.Synced || time.Since(c.started) >= startupTimeout
}
