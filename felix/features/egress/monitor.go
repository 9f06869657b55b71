package egress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/text/plural"
)

const (
	monitorInterval = time.Second
	// lastingChecks is the number of consecutive checks after which a fault is reported. A failover takes fewer.
	lastingChecks = 3
	// recentChecks is the number of checks for which a dropped packet counts as recent.
	recentChecks = 30
)

// monitor finds the faults that no pass of the loop reports, and counts the connections. It belongs to one goroutine.
type monitor struct {
	*session
	counter portCounter

	outages  streaks[netip.Addr]
	failures streaks[string] // by the reason
	unported streaks[string] // by the address
	routes   streaks[family] // of a holder's missing routes
	replies  map[netip.Addr]replyCheck
	blocked  uint64 // the counter of the packets of blocked pods
	recent   int    // the remaining checks for which its last increase is recent
}

// streaks has the number of consecutive checks that have found each fault.
type streaks[K comparable] map[K]int

// lasting records the faults of one check, and returns those that have lasted.
func (s *streaks[K]) lasting(found map[K]string) map[K]string {
	next, out := streaks[K]{}, map[K]string{}
	for key, text := range found {
		if next[key] = (*s)[key] + 1; next[key] >= lastingChecks {
			out[key] = text
		}
	}
	*s = next
	return out
}

func (m *monitor) run(ctx context.Context) {
	m.counter = portCounter{Egress: m.Egress, table: m.flows.table, counted: time.Now()}
	for {
		select {
		case <-ctx.Done():
			m.mu.Lock()
			defer m.mu.Unlock()
			m.Egress.outages, m.Egress.warnings = nil, nil
			return
		case <-time.After(monitorInterval): // not a ticker: a probe needs a whole interval, also after a stall
		}
		if err := m.cfg.Within(func() error { return m.check(ctx) }); err != nil && ctx.Err() == nil {
			m.cfg.Log.Debug("cannot check the egress addresses", "error", err)
		}
	}
}

func (m *monitor) check(ctx context.Context) error {
	m.mu.Lock()
	r, used := m.report, map[netip.Addr]bool{}
	for _, p := range m.in.pods {
		for _, rule := range p.rules {
			used[rule.Via] = true
		}
	}
	m.mu.Unlock()

	var errs []error
	found := map[netip.Addr]string{}
	for addr := range used {
		if r.addresses[addr].via == "" {
			continue
		}
		why, err := m.outage(&r, addr)
		if errs = append(errs, err); why != "" {
			found[addr] = why
		}
	}
	if len(used) > 0 {
		errs = append(errs, m.readBlocked())
	}
	asHolder, err := m.checkHolder(&r)
	errs = append(errs, err)
	m.publish(m.outages.lasting(found), found, asHolder)
	if r.ports != nil && len(r.ports.Confirmed()) > 0 {
		opened, err := sumCounters(chainPorts)
		if errs = append(errs, err); err == nil {
			errs = append(errs, m.counter.check(ctx, *r.ports, opened, time.Now()))
		}
	}
	return errors.Join(errs...)
}

// outage returns why an address does not work for this node's pods, or "". It sends the next probe through the tunnel.
func (m *monitor) outage(r *report, addr netip.Addr) (why string, err error) {
	a, v := r.addresses[addr], r.views[familyOf(addr)]
	switch {
	case a.active == "":
		return fmt.Sprintf("no holder of %s replies to probes; check the holders' problems, and that the routers accept the address", addr), nil
	case a.via == v.self:
		return m.cfg.Agent.UnadvertisedEgress(addr), nil
	case r.ports == nil || r.ports.Active.Size == 0 || v.addresses[addr].keepsSources:
		return "", nil
	}
	replied, err := m.stacks[v.family].prober.probeTunnel(addr, alias(v.family, r.ports.Active), a.slot)
	return when(!replied, "%s, the holder of %s, does not reply through the tunnel; check its problems, and that UDP port %d passes between the nodes", a.via, addr, v.config.Port), err
}

func (m *monitor) readBlocked() error {
	n, err := sumCounters("drop-blocked")
	if m.recent = max(m.recent-1, 0); err == nil {
		if n > m.blocked {
			m.recent = recentChecks
		}
		m.blocked = n
	}
	return err
}

// publish stores the outages, the warnings of a holder, and one warning for each reason for which pods are blocked.
func (m *monitor) publish(lasting, found map[netip.Addr]string, asHolder fault.List) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Egress.outages = lasting
	pods, failures, unported := map[string][]string{}, map[string]string{}, map[string]string{}
	for _, p := range m.in.pods {
		for _, r := range p.effectiveRules() {
			why := m.Egress.blocked(p, r)
			if why == "" {
				why = found[r.Via] // so that the warning is not delayed a second time
			}
			// A selection that blocks all families has its own problem. One family may be blocked on purpose, and unused.
			if why != "" && (r.Blocked == "" || !p.known || m.recent > 0 && len(m.in.problems) == 0) {
				pods[why] = append(pods[why], p.String())
			}
			if v := m.report.views[familyOf(r.To.Addr())]; v != nil && v.addresses[r.Via].keepsSources {
				unported[r.Via.String()] = fmt.Sprintf("a holder of %s has published no source ports, so a failover can mix up the connections of pods; upgrade or start the controller and the holders' agents", r.Via)
			}
		}
	}
	for why, names := range pods {
		slices.Sort(names)
		failures[why] = fmt.Sprintf("the outgoing connections of %s fail: %s", plural.List(slices.Compact(names), 3), why)
	}
	out := asHolder
	out.Add(faultPodsFail, fault.ThisNode, slices.Collect(maps.Values(m.failures.lasting(failures)))...)
	for addr, text := range m.unported.lasting(unported) {
		out.Add(faultNoPorts, "egress address "+addr, text)
	}
	slices.SortFunc(out, func(a, b fault.Fault) int { return cmp.Compare(a.Message, b.Message) })
	m.Egress.warnings = out
}
