package linkprobe

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/felix/linkprobe/exchange"
	"github.com/causeway-net/causeway/felix/linkprobe/host"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// refreshInterval is the time between two reads of the routes, neighbours and error counters.
	refreshInterval = 10 * time.Second
	// errorSamples covers the window of a diagnosis.
	errorSamples = 5
	// An overload is reported if it has no pause of overloadGap for overloadLimit.
	overloadGap   = 3 * time.Second
	overloadLimit = 20 * time.Second
)

// session connects an exchange with the kernel, for one key.
type session struct {
	cfg     *Config
	key     []byte
	started time.Time
	host    *host.Host
	node    *exchange.Node

	snap   *model.Snapshot
	peers  []*model.Node // in snap
	exits  host.Exits
	errors map[string][]map[string]uint64 // samples of each link's counters, the oldest first
	drops  map[string]uint64              // nil unless the node investigates

	nextTick, nextRefresh, nextDiagnosis time.Time

	overload                    error
	overloadBegan, overloadSeen time.Time
}

func newSession(cfg *Config, key []byte, now time.Time) (*session, error) {
	h, err := host.Open()
	if err != nil {
		return nil, err
	}
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	return &session{cfg: cfg, key: key, started: now, host: h, node: exchange.New(cfg.Node, key, now, random)}, nil
}

// tick does the work that is due, and returns the time until the next.
func (s *session) tick(in *input, l *leaver) time.Duration {
	now := time.Now()
	if now.Before(s.nextTick) {
		return s.nextTick.Sub(now)
	}
	if !now.Before(s.nextRefresh) {
		s.refresh(in.snap, l.leftInterface(), now)
	}
	s.node.Testing = now.Before(in.testEnds)
	s.noteOverload(s.host.Receive(s.node, now))
	s.noteOverload(s.checkQueues())
	if err := s.host.Send(s.node.Tick(time.Now())); err != nil {
		s.noteOverload(err)
		s.readExits(l.leftInterface()) // the link may be down, or have a new MTU
	}
	if !now.Before(s.nextDiagnosis) {
		s.nextDiagnosis = now.Add(exchange.DiagnosisInterval)
		s.diagnose()
		if in.config.MaxLeft > 0 {
			s.findNATUplinks(in.snap.Node(s.cfg.Node), l.nat)
		}
		if in.config.MaxLeft > 0 && (l.Fault != nil || len(s.node.Faults()) > 0) {
			l.update(now, s.status(), s.node, in.config.MaxLeft)
		}
	}
	s.nextTick = now.Add(s.node.Interval())
	return max(time.Until(s.nextTick), time.Millisecond)
}

func (s *session) refresh(snap *model.Snapshot, left string, now time.Time) {
	// At first, neighbours and sessions are still coming up.
	s.nextRefresh = now.Add(min(now.Sub(s.started), refreshInterval))
	if snap != s.snap {
		s.snap = snap
		s.peers = exchange.SelectPeers(snap.Nodes, snap.Node(s.cfg.Node))
	}
	s.readExits(left)
	samples := map[string][]map[string]uint64{}
	for _, link := range s.exits.Links {
		all := append(s.errors[link.Name], s.host.Errors(link))
		samples[link.Name] = all[max(0, len(all)-errorSamples):]
	}
	s.errors = samples
}

func (s *session) readExits(left string) {
	s.exits = s.host.Exits(host.Query{Self: s.snap.Node(s.cfg.Node), Peers: s.peers, Routers: s.cfg.Routers(), MTU: s.cfg.MTU(), Loop: left})
	s.node.SetPeers(s.exits.Peers, s.snap.Nodes)
}

// findNATUplinks skips an address that is on an uplink, because it fails with that link.
func (s *session) findNATUplinks(self *model.Node, nat sourceNAT) {
	if len(s.exits.Sessions) < 2 {
		return
	}
	addresses := s.cfg.Addresses()
	for _, v6 := range []bool{false, true} {
		addr := self.Address(v6)
		hasAddress := func(l exchange.Link) bool { return slices.Contains(addresses[l.Name], addr) }
		lacksSession := func(link string) bool { return len(s.exits.Sessions[link]) == 0 }
		// Until the next refresh, the probes are those of a previous address.
		probed := addr.IsValid() && addr == s.snap.Node(s.cfg.Node).Address(v6)
		if probed && !slices.ContainsFunc(s.exits.Links, hasAddress) {
			nat.Add(addr, slices.DeleteFunc(s.node.Entrances(v6), lacksSession))
		}
	}
}

// checkQueues returns an error if a queue of this node has dropped packets. It reads them only during an investigation,
// because the few losses before that make no diagnosis.
func (s *session) checkQueues() error {
	before := s.drops
	s.drops = nil
	if s.node.Investigating() {
		s.drops = s.host.QueueDrops(s.exits.Links)
	}
	for queue, drops := range s.drops {
		if earlier, known := before[queue]; known && drops != earlier {
			return fmt.Errorf("%s drops packets", queue)
		}
	}
	return nil
}

func (s *session) noteOverload(err error) {
	if err == nil {
		return
	}
	now := time.Now()
	if now.Sub(s.overloadSeen) > overloadGap {
		s.overloadBegan = now
	}
	s.overload = err
	s.overloadSeen = now
	s.node.Overloaded(now)
}

// diagnose logs the beginning and the end of each fault.
func (s *session) diagnose() {
	before := s.node.Faults()
	s.node.Diagnose()
	after := s.node.Faults()
	for _, f := range after {
		if !slices.ContainsFunc(before, samePlace(&f)) {
			s.cfg.Log.Warn("link probes found a packet loss", "fault", f.String())
		}
	}
	for _, f := range before {
		if !slices.ContainsFunc(after, samePlace(&f)) {
			s.cfg.Log.Info("link probes no longer find a packet loss", "kind", f.Kind, "place", f.Place)
		}
	}
}

func samePlace(f *status.LinkFault) func(status.LinkFault) bool {
	return func(o status.LinkFault) bool { return o.Kind == f.Kind && o.Place == f.Place }
}

func (s *session) status() *status.Links {
	out := s.node.Status()
	for i := range out.Uplinks {
		out.Uplinks[i].Sessions = s.exits.Sessions[out.Uplinks[i].Interface]
	}
	for i := range out.Faults {
		f := &out.Faults[i]
		f.Counters = risenCounters(s.errors[f.Interface], f.Direction)
	}
	if time.Since(s.overloadSeen) < overloadGap && time.Since(s.overloadBegan) > overloadLimit {
		out.Error = "this node's links are not measured while " + s.overload.Error()
	}
	return out
}

// risenCounters returns the increase of the error counters of a direction.
func risenCounters(samples []map[string]uint64, direction string) map[string]uint64 {
	if len(samples) == 0 {
		return nil
	}
	prefix := map[string]string{status.DirectionIn: "rx_", status.DirectionOut: "tx_"}[direction]
	out := map[string]uint64{}
	for name, first := range samples[0] {
		if last := samples[len(samples)-1][name]; last > first && strings.HasPrefix(name, prefix) {
			out[name] = last - first
		}
	}
	return out
}
