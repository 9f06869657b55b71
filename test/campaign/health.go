package campaign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// level is the health of a node. Each level includes the ones before it.
type level int

const (
	down      level = iota
	ready           // the agent is Ready, has its datastore, and has applied all policies
	converged       // all BGP and BFD sessions are up, and the routes are in the kernels of the node and the ToRs
)

// sessions is the number of BGP sessions of a node: two ToRs, two families.
const sessions = 4

// change is the moment at which a node reached a level.
type change struct {
	at    time.Time
	level level
}

// health is the timeline of a node's level.
type health struct {
	node *lab.Node
	tors []*lab.Node
	bfd  bool

	mu        sync.Mutex
	changes   []change
	reports   []problemReport // of the current round
	links     linkHistory
	sampled   time.Time // start of the last query
	reason    error     // why the node is not converged
	earlier   error     // the last reason, with its time
	disturbed int       // faults that disable the agent right now
	epoch     int       // counts the beginnings of such faults
}

// monitor polls the agent's status until ctx is canceled.
func (h *health) monitor(ctx context.Context) {
	for ctx.Err() == nil {
		h.mu.Lock()
		epoch, began := h.epoch, time.Now()
		h.mu.Unlock()
		query, cancel := context.WithTimeout(ctx, lab.Slow(time.Second))
		st, err := fabric.Status(query, h.node)
		cancel()
		reported := problemReport{time.Now(), problemsOf(st, err)}
		now := down
		if err == nil {
			now, err = levelOf(st, h.bfd)
		}
		if now == converged {
			if err = h.routedByToRs(st); err != nil {
				now = ready
			}
		}
		h.mu.Lock()
		if h.disturbed == 0 && h.epoch == epoch {
			h.set(now)
		}
		if err != nil {
			h.earlier = fmt.Errorf("at %s: %w", began.Format(clock), err)
		}
		h.links.add(st.Links)
		h.sampled, h.reason, h.reports = began, err, append(h.reports, reported)
		h.mu.Unlock()
		sleep(ctx, lab.Slow(250*time.Millisecond))
	}
}

func levelOf(st status.Status, bfd bool) (level, error) {
	switch {
	case !st.Ready:
		return down, errors.New(st.NotReady)
	case st.Source.Error != "":
		return down, errors.New(st.Source.Error)
	case st.Source.PodsOutdated:
		return down, errors.New(st.Source.PodsFault)
	case !st.Policy.Synced || st.Policy.Waiting || st.Policy.Error != "":
		return down, fmt.Errorf("policy is not applied: %s %s", st.Policy.Missing, st.Policy.Error)
	case st.DNSPolicy != nil && (!st.DNSPolicy.Learning || len(st.DNSPolicy.Servers) == 0):
		return down, errors.New("DNS answers are not read")
	case len(st.Peers) != sessions:
		return ready, fmt.Errorf("%d peers, want %d", len(st.Peers), sessions)
	}
	for _, p := range st.Peers {
		if p.State != "Established" || bfd && (p.BFD == nil || p.BFD.State != "Up") {
			return ready, fmt.Errorf("peer %s is %s %s, BFD %v", p.Address, p.State, p.Error, p.BFD)
		}
	}
	if !st.Speaker.Synced || st.Routes.Stale > 0 {
		return ready, fmt.Errorf("routes are not in sync; %d are stale", st.Routes.Stale)
	}
	if err := errors.Join(tunnelsUp(st.WireGuard), holdersKnown(st.Egress), membersReached(st.Balancer)); err != nil {
		return ready, err
	}
	return converged, nil
}

// routedByToRs returns an error unless the kernel of each ToR has a route to the node's client pod. Established sessions
// do not prove that: after a restart BIRD can advertise a route 3 s before it installs the route.
func (h *health) routedByToRs(st status.Status) error {
	i := slices.IndexFunc(st.Endpoints, func(ep model.Endpoint) bool { return ep.Namespace == "client" })
	if i < 0 {
		return nil // the pod is not attached yet
	}
	for _, tor := range h.tors {
		for _, addr := range st.Endpoints[i].Addresses {
			if err := tor.Do(func() error { return findRoute(addr) }); err != nil {
				return fmt.Errorf("%s has no route to %s: %w", tor, addr, err)
			}
		}
	}
	return nil
}

// findRoute returns an error unless the main table has a route to the address. It lists the table, because RTM_GETROUTE
// can return ENETUNREACH for an IPv6 route after another route with the same nexthop object was deleted.
func findRoute(addr netip.Addr) error {
	routes, err := netlink.RouteList(nil, choose(addr.Is4(), netlink.FAMILY_V4, netlink.FAMILY_V6))
	if slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.Dst != nil && r.Dst.Contains(addr.AsSlice()) }) {
		return nil
	}
	return cmp.Or(err, errors.New("no prefix contains it"))
}

// set is called with mu held.
func (h *health) set(l level) {
	if len(h.changes) == 0 || h.changes[len(h.changes)-1].level != l {
		h.changes = append(h.changes, change{time.Now(), l})
	}
}

// disturb marks the node as down until end is called. A restart can be shorter than the interval of the queries.
func (h *health) disturb() (end func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.disturbed++
	h.epoch++
	h.set(down)
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.disturbed--
		h.epoch++
	}
}

func (h *health) trouble() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.reason == nil && h.earlier != nil {
		return fmt.Errorf("%s was converged at %s, but not %w", h.node, h.sampled.Format(clock), h.earlier)
	}
	if h.reason == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", h.node, h.reason)
}

// stableAt returns the end of the first period of length d after since in which the node has at least that level.
// The result is false if there is no such period yet.
func (h *health) stableAt(since time.Time, want level, d time.Duration) (time.Time, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	start, good := since, false
	for _, c := range h.changes {
		if good && c.at.After(start.Add(d)) {
			break
		}
		if !good && c.level >= want {
			start = latest(since, c.at)
		}
		good = c.level >= want
	}
	end := start.Add(d)
	return end, good && h.sampled.After(end)
}

// stableAt is health.stableAt for a period that all hosts share.
func stableAt(hosts []*host, since time.Time, want level, d time.Duration) (time.Time, bool) {
	for {
		var ends []time.Time
		for _, h := range hosts {
			end, ok := h.health.stableAt(since, want, d)
			if !ok {
				return time.Time{}, false
			}
			ends = append(ends, end)
		}
		end := slices.MaxFunc(ends, time.Time.Compare)
		if end.Equal(since.Add(d)) {
			return end, true
		}
		since = end.Add(-d)
	}
}

func latest(a, b time.Time) time.Time { return choose(a.After(b), a, b) }
