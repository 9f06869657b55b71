// Package services decides which Service addresses this node advertises, and when. An address is advertised only while
// the node's service proxy serves it. A node that advertises it earlier or longer black-holes connections.
package services

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// excludeLabel stops a node from advertising Services. As in Calico, its value must be "true". Kubernetes itself checks
// only that the label exists.
const excludeLabel = "node.kubernetes.io/exclude-from-external-load-balancers"

// debounce is how long Run waits to batch changes.
const debounce = 5 * time.Millisecond

// Config configures an Announcer.
type Config struct {
	Node string       // required: name of this node
	Log  *slog.Logger // required
	// Health is the URL of the service proxy's health endpoint. If it is empty, the proxy is not probed and routes
	// depend only on the datastore.
	Health string
	// File is the path where the advertised routes are saved; required. The next agent needs them if it starts while
	// the API server or the service proxy is unavailable. The file must not survive a reboot.
	File string
	// Changed is called from Run after the result of Adverts has changed; required.
	Changed func()
	// HasRules reports whether the kernel has kube-proxy's rules of one family; optional.
	HasRules func(ctx context.Context, v6 bool) (bool, error)
	// Addresses returns the addresses of this node's interfaces, by name; optional.
	Addresses func() map[string][]netip.Addr
	// InUse is called when an address in a listed range gets its first Service or loses its last one; optional. It must
	// neither block nor call the Announcer.
	InUse func(addr netip.Addr, inUse bool)
}

// Announcer tracks all Services and computes the routes that this node advertises for them. It is safe for concurrent
// use.
type Announcer struct {
	cfg   Config
	log   *slog.Logger
	proxy *proxy
	dirty chan struct{} // capacity 1; adverts must be recomputed
	wake  chan struct{} // capacity 1; the proxy may need a probe

	mu         sync.Mutex
	snap       *model.Snapshot
	ranges     model.ServiceRanges
	aggregates []netip.Prefix // ranges.Aggregates()
	families   [2]bool        // whether ranges has IPv4 and IPv6 prefixes
	excluded   bool
	self       *model.Node // this node; the last known version while its object is missing (I4)
	services   map[model.ServiceID]*service
	users      map[netip.Addr][]*service    // Services of each address in ranges, sorted by ID
	shared     map[netip.Addr]struct{}      // addresses of more than one Service
	waiting    map[model.ServiceID]struct{} // Services whose local endpoint the proxy has not confirmed yet
	invalid    map[model.ServiceID]struct{} // Services that have Problems
	pools      []pool
	selections map[netip.Addr]*selection // addresses that only selected nodes advertise
	synced     bool
	// restored are the routes of the previous agent. They stay advertised until the configuration, the Services and the
	// proxy's health are known (I3, I4).
	restored  []bgp.Advert
	adverts   []bgp.Advert
	on        [2]serving                // by family
	touched   map[netip.Prefix]struct{} // prefixes that recompute must evaluate again
	stateFile stateFile
}

// service is a Service with this node's decisions for its addresses.
type service struct {
	model.Service
	nodes     *nodeSelector // parsed AdvertiseFrom
	decisions []Decision    // for this node
	confirmed bool          // the proxy serves the local endpoint, or needs no probe
}

// waitsFor reports whether the proxy has yet to confirm an endpoint that addr needs on this node.
func (s *service) waitsFor(addr netip.Addr) bool {
	return !s.confirmed && slices.ContainsFunc(s.decisions, func(d Decision) bool { return d.Addr == addr && d.Announced && d.Local })
}

// New returns an Announcer that starts with the routes that the previous agent saved.
func New(cfg Config) (*Announcer, error) {
	if cfg.InUse == nil {
		cfg.InUse = func(netip.Addr, bool) {}
	}
	a := &Announcer{
		cfg: cfg, log: cfg.Log.With("component", "services"), proxy: newProxy(cfg.Health), dirty: make(chan struct{}, 1), wake: make(chan struct{}, 1),
		snap: &model.Snapshot{}, services: map[model.ServiceID]*service{}, users: map[netip.Addr][]*service{}, shared: map[netip.Addr]struct{}{},
		waiting: map[model.ServiceID]struct{}{}, touched: map[netip.Prefix]struct{}{}, stateFile: stateFile{path: cfg.File},
		invalid: map[model.ServiceID]struct{}{}, selections: map[netip.Addr]*selection{},
	}
	data, err := os.ReadFile(cfg.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	default:
		if a.restored, err = parseStateFile(data); err != nil {
			a.log.Warn("cannot read the saved Service routes; they are advertised again after the first sync", "error", fmt.Errorf("%s: %w", cfg.File, err))
		}
	}
	a.adverts = a.restored
	a.proxy.hasRules = cfg.HasRules
	for _, x := range a.restored { // kube-proxy has written its rules since the node booted
		a.proxy.families[family(x.Prefix.Addr())].synced = true
	}
	return a, nil
}

func (a *Announcer) String() string { return "services" }

// Adverts returns the routes to advertise, sorted by prefix. The caller must not modify them.
func (a *Announcer) Adverts() []bgp.Advert {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.adverts
}

// SetSnapshot applies a new configuration. Adverts reflects it when SetSnapshot returns.
func (a *Announcer) SetSnapshot(snap *model.Snapshot) {
	a.mu.Lock()
	defer a.mu.Unlock()
	old := a.snap
	a.snap = snap
	a.relabel(old)
	n := snap.Node(a.cfg.Node)
	a.excluded = n != nil && excluded(n)
	if n != nil {
		a.self = n
	}
	poolsChanged := a.setPools(snap.Pools)
	if poolsChanged || !reflect.DeepEqual(a.ranges, snap.BGP.Services) {
		a.touch(a.aggregates...)
		a.ranges = snap.BGP.Services
		a.aggregates, a.families = a.ranges.Aggregates(), [2]bool{}
		for _, p := range a.ranges.All() {
			a.families[family(p.Addr())] = true
		}
		a.touch(a.aggregates...)
		for _, s := range a.services {
			a.evaluate(s)
		}
	}
	for addr := range a.shared { // shared addresses depend on the labels of other nodes
		a.touch(single(addr))
	}
	a.recompute()
	signal(a.wake)
}

func excluded(n *model.Node) bool { return n.Labels[excludeLabel] == "true" }

// Set adds or updates a Service. It removes the Service if now is nil.
func (a *Announcer) Set(id model.ServiceID, now *model.Service) {
	defer signal(a.dirty)
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.services[id]
	delete(a.invalid, id)
	switch {
	case now != nil:
		if s == nil {
			s = &service{}
			a.services[id] = s
		}
		s.Service = *now
		s.nodes = newNodeSelector(s.object(), s.AdvertiseFrom)
		if len(s.Problems) > 0 {
			a.invalid[id] = struct{}{}
		}
		a.evaluate(s)
	case s != nil:
		a.index(s, nil)
		delete(a.services, id)
		delete(a.waiting, id)
	}
}

// InSync marks the initial list of Services as complete.
func (a *Announcer) InSync() {
	defer signal(a.dirty)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.synced = true
}

// evaluate decides which addresses of s this node advertises, and whether the proxy must confirm s first. mu is held.
func (a *Announcer) evaluate(s *service) {
	a.index(s, a.decide(s, a.cfg.Node))
	local := slices.ContainsFunc(s.decisions, func(d Decision) bool { return d.Announced && d.Local })
	s.confirmed = local && (s.confirmed || !a.proxy.confirms(s.HealthPort))
	delete(a.waiting, s.ID)
	if local && !s.confirmed {
		a.waiting[s.ID] = struct{}{}
		signal(a.wake)
	}
}

func single(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// touch marks prefixes for the next recompute. mu is held.
func (a *Announcer) touch(ps ...netip.Prefix) {
	for _, p := range ps {
		a.touched[p] = struct{}{}
	}
}

// touchAll marks every prefix that is or could be advertised. mu is held.
func (a *Announcer) touchAll() {
	a.touch(a.aggregates...)
	for _, x := range a.adverts {
		a.touch(x.Prefix)
	}
	for x := range a.users {
		a.touch(single(x))
	}
}

// recompute updates adverts for the touched prefixes, saves them, and reports whether they changed. mu is held.
func (a *Announcer) recompute() bool {
	if len(a.restored) > 0 {
		if a.snap.Revision == 0 || a.snap.BGP.Unknown && a.ranges.Empty() || !a.ranges.Empty() && !(a.synced && a.proxy.known(a.families)) {
			return false
		}
		if a.self == nil && len(a.selections) > 0 { // the node's labels are unknown
			return false
		}
		a.restored = nil
		a.touchAll()
	}
	var on [2]serving
	if !a.excluded && !a.ranges.Empty() && a.synced {
		on = a.proxy.serves()
	}
	if on != a.on {
		a.on = on
		a.touchAll()
	}
	var changes []bgp.Change
	for p := range a.touched {
		i, exists := bgp.FindAdvert(a.adverts, p)
		now, wanted := a.advert(p, exists)
		if wanted != exists || wanted && !now.Equal(a.adverts[i]) {
			changes = append(changes, bgp.Change{Advert: now, Gone: !wanted})
		}
	}
	a.touched = map[netip.Prefix]struct{}{} // not clear: a map that was once large stays slow to iterate
	if len(changes) == 0 {
		return false
	}
	slices.SortFunc(changes, func(x, y bgp.Change) int { return bgp.ComparePrefix(x.Prefix, y.Prefix) })
	a.adverts = bgp.Apply(a.adverts, changes)
	if err := a.stateFile.write(a.adverts, changes); err != nil {
		a.log.Warn("cannot save the Service routes; after an agent restart they may be withdrawn until the first sync", "error", err)
	}
	return true
}

// advert returns the route for a prefix, and whether to advertise it. advertised is true if it is advertised now.
// mu is held.
func (a *Announcer) advert(p netip.Prefix, advertised bool) (out bgp.Advert, wanted bool) {
	out.Prefix = p
	addr, on := p.Addr(), a.on[family(p.Addr())]
	switch {
	case on == servesNothing:
		return out, false
	case !p.IsSingleIP() || len(a.users[addr]) == 0:
		nodes := a.poolOf(p).nodes
		out.LocalOnly = nodes != nil
		return out, on == servesAll && slices.Contains(a.aggregates, p) && nodes.selects(a.self)
	case !a.selections[addr].selects(a.self), a.blockedBy(addr, a.cfg.Node) != nil:
		return out, false
	}
	out.LocalOnly = a.selections[addr] != nil
	out.Weight = a.weight(addr, a.cfg.Node)
	var attributes model.RouteAttributes
	for _, s := range a.sharers(addr) {
		// Only a new route waits for the proxy. Withdrawing an advertised one would break existing connections.
		if !advertised && s.waitsFor(addr) {
			return out, false
		}
		for _, d := range s.decisions {
			if d.Addr == addr && d.Announced {
				if a.ownerAbove(s, addr) == nil {
					attributes = attributes.Merge(s.RouteAttributes)
				}
				out.LocalOnly = out.LocalOnly || d.Local
				wanted = wanted || d.Local || on == servesAll
			}
		}
	}
	out.Communities, out.LocalPref = attributes.Communities, attributes.LocalPref
	return out, wanted
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run keeps Adverts up to date until ctx is cancelled.
func (a *Announcer) Run(ctx context.Context) error {
	var prober sync.WaitGroup
	defer prober.Wait()
	if a.proxy.enabled() {
		prober.Go(func() { a.probeLoop(ctx) })
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.dirty:
		}
		select { // batch changes: the Services of a list arrive one by one
		case <-ctx.Done():
			return nil
		case <-time.After(debounce):
		}
		a.mu.Lock()
		changed := a.recompute()
		a.mu.Unlock()
		if changed {
			a.cfg.Changed()
		}
	}
}

// probeLoop probes the service proxy while Service ranges are configured, until ctx is cancelled.
func (a *Announcer) probeLoop(ctx context.Context) {
	defer a.proxy.client.CloseIdleConnections()
	for {
		var next <-chan time.Time
		if wait := a.probeOnce(ctx); wait > 0 {
			next = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-a.wake:
		case <-next:
		}
	}
}

// probeOnce probes the proxy's health and the healthCheckNodePort of each waiting Service. It returns the delay until
// the next probe, or 0 to wait for a.wake.
func (a *Announcer) probeOnce(ctx context.Context) time.Duration {
	a.mu.Lock()
	needed, starting := a.families, a.snap.Revision == 0 || a.snap.BGP.Unknown
	ports := map[model.ServiceID]uint16{}
	for id := range a.waiting {
		ports[id] = a.services[id].HealthPort
	}
	var addrs []netip.Addr
	if n := a.snap.Node(a.cfg.Node); n != nil {
		addrs = slices.Concat(n.InternalIPs, []netip.Addr{n.IPv4.Addr(), n.IPv6.Addr()})
	}
	a.mu.Unlock()
	if needed == [2]bool{} {
		if !starting {
			a.proxy.reset()
		}
		return 0
	}
	defer signal(a.dirty)
	a.proxy.probe(ctx, needed)
	if len(ports) > 0 && a.cfg.Addresses != nil {
		for link, more := range a.cfg.Addresses() {
			if !bgp.ProxyLink(link) {
				addrs = append(addrs, more...)
			}
		}
	}
	for id, port := range ports {
		if a.proxy.hasEndpoints(ctx, port, addrs) {
			a.confirm(id, port)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.waiting) > 0 {
		return confirmInterval
	}
	return probeInterval
}

// confirm records that the proxy reported a local endpoint of the Service on port.
func (a *Announcer) confirm(id model.ServiceID, port uint16) {
	a.mu.Lock()
	defer a.mu.Unlock()
	// Ignore the result if the Service lost its last local endpoint or changed its port during the probe.
	if _, still := a.waiting[id]; still && a.services[id].HealthPort == port {
		a.services[id].confirmed = true
		a.evaluate(a.services[id])
	}
}
