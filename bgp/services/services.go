// Package services decides which addresses of Services this node announces, and from when to when: only while its
// service proxy serves them. Who announces too early or too long attracts connections that nobody answers.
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

// excludeLabel keeps a node from announcing Services. Calico wants the value "true"; Kubernetes itself counts that the
// label is there.
const excludeLabel = "node.kubernetes.io/exclude-from-external-load-balancers"

// gather is how long changes that come together are waited for.
const gather = 5 * time.Millisecond

// Config of an Announcer.
type Config struct {
	Node string       // required: name of this node
	Log  *slog.Logger // required
	// Health is the URL where the service proxy tells its health; empty: nobody is asked, and what the datastore
	// says is enough.
	Health string
	// File keeps what is announced for the next agent, which may start while the API server or the service proxy
	// is away; required. It must not survive the node's going down.
	File string
	// Changed is called from Run when Adverts answers otherwise now; required.
	Changed func()
	// HasRules reports whether the kernel has kube-proxy's rules of one family; optional.
	HasRules func(ctx context.Context, v6 bool) (bool, error)
	// Addresses returns the addresses of this node's interfaces, by name; optional.
	Addresses func() map[string][]netip.Addr
	// InUse is called when an address in a listed range gets its first Service or loses its last one; optional. It must
	// neither block nor call the Announcer.
	InUse func(addr netip.Addr, inUse bool)
}

// Announcer knows all Services and what of them is announced. It is safe for concurrent use.
type Announcer struct {
	cfg   Config
	log   *slog.Logger
	proxy *proxy
	dirty chan struct{} // capacity 1: adverts may be others now
	wake  chan struct{} // capacity 1: there may be something to ask the proxy

	mu       sync.Mutex
	snap     *model.Snapshot
	ranges   model.ServiceRanges
	whole    []netip.Prefix // Aggregates of ranges
	families [2]bool        // of ranges
	excluded bool
	services map[model.ServiceID]*service
	users    map[netip.Addr][]*service    // of each address in ranges, sorted by ID
	shared   map[netip.Addr]struct{}      // addresses with several users
	waiting  map[model.ServiceID]struct{} // Services that the proxy has not said to serve yet
	synced   bool
	// held is what an earlier agent announced. It stays until all is known that could prove it wrong (I3, I4).
	held    []bgp.Advert
	adverts []bgp.Advert
	on      [2]serving                // by family
	touched map[netip.Prefix]struct{} // what may be announced otherwise than adverts say
	record  record
}

// service is a Service and what this node announces of it.
type service struct {
	model.Service
	decisions []Decision // for this node
	confirmed bool       // the proxy has said that it serves it here
}

// waitsFor reports whether the proxy has yet to confirm an endpoint that addr needs on this node.
func (s *service) waitsFor(addr netip.Addr) bool {
	return !s.confirmed && slices.ContainsFunc(s.decisions, func(d Decision) bool { return d.Addr == addr && d.Announced && d.Local })
}

// New makes an Announcer that knows what an earlier agent announced.
func New(cfg Config) (*Announcer, error) {
	if cfg.InUse == nil {
		cfg.InUse = func(netip.Addr, bool) {}
	}
	a := &Announcer{
		cfg: cfg, log: cfg.Log.With("component", "services"), proxy: newProxy(cfg.Health), dirty: make(chan struct{}, 1), wake: make(chan struct{}, 1),
		snap: &model.Snapshot{}, services: map[model.ServiceID]*service{}, users: map[netip.Addr][]*service{}, shared: map[netip.Addr]struct{}{},
		waiting: map[model.ServiceID]struct{}{}, touched: map[netip.Prefix]struct{}{}, record: record{path: cfg.File},
	}
	data, err := os.ReadFile(cfg.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	default:
		if a.held, err = parseRecord(data); err != nil {
			a.log.Warn("what the last agent announced of Services cannot be read, and is announced again when it is found out", "error", fmt.Errorf("%s: %w", cfg.File, err))
		}
	}
	a.adverts = a.held
	a.proxy.hasRules = cfg.HasRules
	for _, x := range a.held { // kube-proxy has written its rules since the node booted
		a.proxy.families[family(x.Prefix.Addr())].synced = true
	}
	return a, nil
}

func (a *Announcer) String() string { return "services" }

// Adverts is what to announce now, sorted by prefix. It must not be changed.
func (a *Announcer) Adverts() []bgp.Advert {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.adverts
}

// SetSnapshot takes the configuration, and what it changes is in Adverts when it returns.
func (a *Announcer) SetSnapshot(snap *model.Snapshot) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.snap = snap
	n := snap.Node(a.cfg.Node)
	a.excluded = n != nil && excluded(n)
	if !reflect.DeepEqual(a.ranges, snap.BGP.Services) {
		a.touch(a.whole...)
		a.ranges = snap.BGP.Services
		a.whole, a.families = a.ranges.Aggregates(), [2]bool{}
		for _, p := range a.ranges.All() {
			a.families[family(p.Addr())] = true
		}
		a.touch(a.whole...)
		for _, s := range a.services {
			a.judge(s)
		}
	}
	for addr := range a.shared { // they depend on the labels of other nodes
		a.touch(single(addr))
	}
	a.settle()
	signal(a.wake)
}

func excluded(n *model.Node) bool { return n.Labels[excludeLabel] == "true" }

// Set takes a Service that is new or has changed; nil: it is gone.
func (a *Announcer) Set(id model.ServiceID, now *model.Service) {
	defer signal(a.dirty)
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.services[id]
	switch {
	case now != nil:
		if s == nil {
			s = &service{}
			a.services[id] = s
		}
		s.Service = *now
		a.judge(s)
	case s != nil:
		a.index(s, nil)
		delete(a.services, id)
		delete(a.waiting, id)
	}
}

// InSync says that all Services were handed in once.
func (a *Announcer) InSync() {
	defer signal(a.dirty)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.synced = true
}

// judge decides which addresses of s this node announces. mu is held.
func (a *Announcer) judge(s *service) {
	a.index(s, Decide(&a.ranges, &s.Service, a.cfg.Node))
	local := slices.ContainsFunc(s.decisions, func(d Decision) bool { return d.Announced && d.Local })
	s.confirmed = local && (s.confirmed || !a.proxy.confirms(s.HealthPort))
	delete(a.waiting, s.ID)
	if local && !s.confirmed {
		a.waiting[s.ID] = struct{}{}
		signal(a.wake)
	}
}

func single(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// touch says that these may be announced otherwise now. mu is held.
func (a *Announcer) touch(ps ...netip.Prefix) {
	for _, p := range ps {
		a.touched[p] = struct{}{}
	}
}

// touchAll touches all that is or may be announced. mu is held.
func (a *Announcer) touchAll() {
	a.touch(a.whole...)
	for _, x := range a.adverts {
		a.touch(x.Prefix)
	}
	for x := range a.users {
		a.touch(single(x))
	}
}

// settle works out what of the touched is announced, and reports whether that has changed. mu is held.
func (a *Announcer) settle() bool {
	if len(a.held) > 0 {
		if a.snap.Revision == 0 || a.snap.BGP.Unknown && a.ranges.Empty() || !a.ranges.Empty() && !(a.synced && a.proxy.judged(a.families)) {
			return false
		}
		a.held = nil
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
		i, there := bgp.FindAdvert(a.adverts, p)
		now, wanted := a.advert(p, there)
		if wanted != there || wanted && !now.Equal(a.adverts[i]) {
			changes = append(changes, bgp.Change{Advert: now, Gone: !wanted})
		}
	}
	a.touched = map[netip.Prefix]struct{}{} // one that was large once stays slow
	if len(changes) == 0 {
		return false
	}
	slices.SortFunc(changes, func(x, y bgp.Change) int { return bgp.ComparePrefix(x.Prefix, y.Prefix) })
	a.adverts = bgp.Apply(a.adverts, changes)
	if err := a.record.write(a.adverts, changes); err != nil {
		a.log.Warn("the next agent will not know which Services this one announced, and withdraw them until it does", "error", err)
	}
	return true
}

// advert returns the route for a prefix, and whether to advertise it. advertised is its present state. mu is held.
func (a *Announcer) advert(p netip.Prefix, advertised bool) (out bgp.Advert, wanted bool) {
	out.Prefix = p
	addr, on := p.Addr(), a.on[family(p.Addr())]
	switch {
	case on == servesNothing:
		return out, false
	case !p.IsSingleIP() || len(a.users[addr]) == 0:
		return out, on == servesAll && slices.Contains(a.whole, p)
	case a.blockedBy(addr, a.cfg.Node) != nil:
		return out, false
	}
	var attributes model.RouteAttributes
	for _, s := range a.users[addr] {
		// An advertised address stays while the proxy catches up. A withdrawal would cut off its present users.
		if !advertised && s.waitsFor(addr) {
			return out, false
		}
		for _, d := range s.decisions {
			if d.Addr == addr && d.Announced {
				attributes = attributes.Merge(s.RouteAttributes)
				out.Here = out.Here || d.Local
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

// Run keeps Adverts as they should be until ctx is cancelled.
func (a *Announcer) Run(ctx context.Context) error {
	var asking sync.WaitGroup
	defer asking.Wait()
	if a.proxy.asked() {
		asking.Go(func() { a.askProxy(ctx) })
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.dirty:
		}
		select { // a list of Services comes one by one
		case <-ctx.Done():
			return nil
		case <-time.After(gather):
		}
		a.mu.Lock()
		changed := a.settle()
		a.mu.Unlock()
		if changed {
			a.cfg.Changed()
		}
	}
}

// askProxy asks the service proxy as long as something depends on the answer.
func (a *Announcer) askProxy(ctx context.Context) {
	defer a.proxy.client.CloseIdleConnections()
	for {
		var next <-chan time.Time
		if wait := a.askOnce(ctx); wait > 0 {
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

// askOnce returns when to ask again; 0: when woken.
func (a *Announcer) askOnce(ctx context.Context) time.Duration {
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
			a.proxy.forget()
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
		return confirmEvery
	}
	return lookEvery
}

// confirm takes the proxy's word that it serves a Service here.
func (a *Announcer) confirm(id model.ServiceID, port uint16) {
	a.mu.Lock()
	defer a.mu.Unlock()
	// Unless its last endpoint here went meanwhile, or the Service is another one.
	if _, still := a.waiting[id]; still && a.services[id].HealthPort == port {
		a.services[id].confirmed = true
		a.judge(a.services[id])
	}
}
