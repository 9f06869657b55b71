package campaign

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// flowFaults need Setup.Flows. They excuse no packet.
var flowFaults = []faultKind{
	{"flow-sysctl-reset", false, func(ctx context.Context, f *fault) error {
		const set = "sysctl -w net.netfilter.nf_conntrack_"
		return f.damage(ctx, set+"events=0", set+"acct=0", set+"timestamp=0")
	}},
	{"flow-file-damaged", false, func(ctx context.Context, f *fault) error {
		const newest = " $(ls -t " + stateDir + "/flows/*.flows | head -1)"
		return f.damage(ctx, "rm"+newest, "truncate -c -s 100"+newest)
	}},
}

// countedProbe is a series of new connections that its node must record.
type countedProbe struct {
	*probe
	taken []traffic.Packet // of all rounds
}

// connectCounted adds the probes to portCounted, from each client to the next node.
func (ps *probes) connectCounted(ctx context.Context) error {
	for _, to := range ps.hosts {
		if err := ps.serve(ctx, to.open, portCounted); err != nil {
			return err
		}
		for _, address := range to.open.Addresses {
			p := newProbe(traffic.NewConnections, ps.senders(to)[1], to, to.open.Name, netip.AddrPortFrom(address.Addr(), portCounted))
			ps.all, ps.counted = append(ps.all, p), append(ps.counted, &countedProbe{probe: p})
		}
	}
	return nil
}

// checkFlows compares the records of the whole run with the probes. packets are those of the round that began at since.
func (b *testbed) checkFlows(ctx context.Context, packets []packet, since time.Time) error {
	if !b.Flows {
		return nil
	}
	for _, c := range b.probes.counted {
		for _, p := range packets {
			if p.probe == c.probe {
				c.taken = append(c.taken, p.Packet)
			}
		}
	}
	var all []*flows.Segment
	for _, h := range b.hosts {
		segments, err := query.Segments(ctx, h.node.Path("/run/causeway/agent.sock"), url.Values{"since": {flows.Retention.String()}})
		if err != nil {
			return fmt.Errorf("flow records of %s: %w", h, err)
		}
		all = append(all, segments...)
	}
	report := flows.Join(all, flows.Directory{})
	var errs []error
	var total connectionCount
	for _, c := range b.probes.counted {
		n := c.count(report)
		if n.recorded < n.required || n.recorded > n.sent {
			errs = append(errs, fmt.Errorf("flow records of %s: %+v; gaps: %v", c, n, gapsOf(report, c.from)))
		}
		total = connectionCount{total.sent + n.sent, total.required + n.required, total.recorded + n.recorded}
	}
	fmt.Fprintf(b.Out, "flow records have %d of %d connections, of which %d arrived outside the gaps\n", total.recorded, total.sent, total.required)
	for _, h := range b.hosts {
		errs = append(errs, checkVerdicts(report, h, b.probes.counted[0].taken[0].Sent.Add(lab.Slow(time.Second)), since))
	}
	return errors.Join(errs...)
}

// gapsOf returns the gaps in which a node may have missed new connections.
func gapsOf(report *flows.Report, h *host) []flows.Gap {
	return slices.DeleteFunc(slices.Clone(report.Gaps), func(g flows.Gap) bool {
		return g.Node != h.String() || g.Kind == flows.Sampled || g.Kind == flows.LostEnds
	})
}

// connectionCount counts a probe's connections. required are those that arrived, and were sent outside the gaps.
type connectionCount struct{ sent, required, recorded int }

func (c *countedProbe) count(report *flows.Report) connectionCount {
	n, gaps := connectionCount{sent: len(c.taken) + len(c.Packets(time.Now()))}, gapsOf(report, c.from)
	for _, p := range c.taken {
		if p.Arrived && !slices.ContainsFunc(gaps, func(g flows.Gap) bool {
			return !p.Last.Before(g.From) && !p.Sent.Truncate(time.Millisecond).After(g.To)
		}) {
			n.required++
		}
	}
	for _, r := range report.Records {
		if r.Source.Name == c.from.client.Name && r.Reporter == flows.Src && r.Port.Number == portCounted && r.IPv6 == c.Target.Addr().Is6() && !r.Denied {
			n.recorded += int(r.Started)
		}
	}
	return n
}

// checkVerdicts fails if a node names the wrong policy or verdict for the probes between clients and servers, or lacks
// recent records of both verdicts. A packet that met damaged rules names no policy.
func checkVerdicts(report *flows.Report, h *host, began, since time.Time) error {
	recent := map[bool]bool{}
	for _, r := range report.Records {
		if r.Node != h.String() || r.Source.Namespace != "client" || r.Dest.Namespace != "server" || r.Port.Number < portAllowed || r.Port.Number >= portSwitched {
			continue
		}
		// The client's record has the decisions of both ends if a server on its node has just been deleted.
		consistent := r.Denied == slices.ContainsFunc(r.Decisions, func(d flows.Decision) bool { return d.Denied })
		for _, d := range r.Decisions {
			if d.Reason != flows.ByRule && d.Reason != flows.ByTier && d.Reason != flows.ByDefault {
				continue
			}
			// A new pod is blocked while the pods of other nodes are outdated (docs/reference/scale.md).
			if d.Pending() && !d.Egress && strings.HasPrefix(r.Dest.Name, "transient-") {
				continue
			}
			// Before the probes began, the servers' policy may have lacked a client's address.
			early := r.Denied && d.Reason == flows.ByTier && r.Last.Before(began)
			policy := choose(d.Egress, "client", "server")
			denied := r.Port.Number == choose[uint16](d.Egress, portEgressDenied, portDenied)
			if !consistent || d.Denied != denied && !early || d.Policy.Name != policy && d.Reason != flows.ByTier {
				return fmt.Errorf("%s recorded %s > %s %s at %s with denied = %t: %s", h, r.Source.Title(), r.Dest.Title(), r.Port, r.Last.Format(clock), r.Denied, r.Decisions)
			}
			recent[r.Denied] = recent[r.Denied] || r.Last.After(since)
		}
	}
	if !recent[false] || !recent[true] {
		return fmt.Errorf("%s has allowed records of this round: %t, and denied ones: %t", h, recent[false], recent[true])
	}
	return nil
}
