package linkprobe

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/felix/features/linkprobe/host"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// refreshInterval is the time between two reads of the routes, neighbours and counters. While the node
	// investigates, each diagnosis reads the routes.
	refreshInterval = 10 * time.Second
	queueInterval   = 250 * time.Millisecond
	// silenceLimit is the time without any peer after which the node warns.
	silenceLimit = time.Minute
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

	snap     *model.Snapshot
	peers    []*model.Node // in snap
	exits    host.Exits
	counters map[string][]host.Counters // samples of each link, the oldest first
	rates    map[string]host.Counters   // between the last two samples
	drops    map[string]uint64          // nil while checkQueues reads none

	nextTick, nextRefresh, nextDiagnosis, nextQueueCheck time.Time
	sampled, hadPeers                                    time.Time

	overload                    error
	overloadBegan, overloadSeen time.Time
}

func newSession(cfg *Config, key []byte, now time.Time) (*session, error) {
	h, err := host.Open()
	if err != nil {
		return nil, err
	}
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	return &session{cfg: cfg, key: key, started: now, hadPeers: now, host: h, node: exchange.New(cfg.Node, key, now, random)}, nil
}

// tick does the work that is due, and returns the time until the next.
func (s *session) tick(in *input, l *leaver) time.Duration {
	now := time.Now()
	if now.Before(s.nextTick) {
		return s.nextTick.Sub(now)
	}
	if !now.Before(s.nextRefresh) {
		s.nextRefresh = now.Add(min(now.Sub(s.started), refreshInterval)) // at first, neighbours and sessions are coming up
		s.readExits(in.snap, l.avoided())
		s.readCounters(now)
	}
	s.node.Testing = now.Before(in.testEnds)
	s.noteOverload(s.host.Receive(s.node, now))
	s.noteOverload(s.checkQueues(now, l.left()))
	if err := s.host.Send(s.node.Tick(time.Now())); err != nil {
		s.noteOverload(err)
		s.nextRefresh = s.sampled.Add(time.Second) // the link may be down, or have a new MTU
	}
	if !now.Before(s.nextDiagnosis) {
		s.nextDiagnosis = now.Add(exchange.DiagnosisInterval)
		s.diagnose(now)
		if in.config.MaxLeft > 0 {
			s.considerLeaving(now, in, l)
		}
		if s.node.Investigating() {
			s.readExits(in.snap, l.avoided())
		}
	}
	s.nextTick = now.Add(s.node.Interval())
	return max(time.Until(s.nextTick), time.Millisecond)
}

func (s *session) considerLeaving(now time.Time, in *input, l *leaver) {
	s.findNATUplinks(in.snap.Node(s.cfg.Node), l.nat)
	l.sample(now, s.node)
	if l.Fault != nil || len(s.node.Faults()) > 0 {
		l.update(now, &view{Links: s.status(), node: s.cfg.Node, rates: s.rates}, s.node, in.config.MaxLeft)
	}
}

func (s *session) readExits(snap *model.Snapshot, avoided string) {
	self := snap.Node(s.cfg.Node)
	if snap != s.snap {
		s.snap = snap
		s.peers = exchange.SelectPeers(snap.Nodes, self)
	}
	s.exits = host.ReadExits(host.Query{Self: self, Peers: s.peers, Routers: s.cfg.Agent.Routers(), MTU: s.cfg.Agent.ProbeSize(), Left: avoided})
	s.node.SetPeers(s.exits.Peers, self, snap.Nodes)
}

func (s *session) readCounters(now time.Time) {
	seconds := now.Sub(s.sampled).Seconds()
	s.sampled = now
	s.rates = map[string]host.Counters{}
	counters := map[string][]host.Counters{}
	for _, link := range s.exits.Links {
		earlier, current := s.counters[link.Name], host.ReadCounters(link)
		if len(earlier) > 0 {
			last := earlier[len(earlier)-1]
			s.rates[link.Name] = host.Counters{In: (current.In - last.In) / seconds, Out: (current.Out - last.Out) / seconds, Speed: current.Speed}
		}
		counters[link.Name] = append(earlier[max(0, len(earlier)+1-errorSamples):], current)
	}
	s.counters = counters
}

// findNATUplinks skips an address that is on an uplink, because it fails with that link.
func (s *session) findNATUplinks(self *model.Node, nat sourceNAT) {
	if len(s.exits.Sessions) < 2 {
		return
	}
	addresses := s.cfg.Agent.Addresses()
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

// checkQueues returns an error if a queue of this node has dropped packets. It reads them during an investigation,
// because the few losses before that make no diagnosis. It also reads them while an uplink is left, because fair
// queueing would spare the probes.
func (s *session) checkQueues(now time.Time, left bool) error {
	if now.Before(s.nextQueueCheck) {
		return nil
	}
	s.nextQueueCheck = now.Add(queueInterval)
	before := s.drops
	s.drops = nil
	if left || s.node.Investigating() {
		s.drops = host.QueueDrops(s.exits.Links)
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
func (s *session) diagnose(now time.Time) {
	if !s.node.Alone() {
		s.hadPeers = now
	}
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

// silence returns a warning if no peer replies, or "".
func (s *session) silence() string {
	if s == nil || time.Since(s.hadPeers) < silenceLimit {
		return ""
	}
	return "no other node replies, so no loss is detected; the network must pass UDP port 7181"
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
		f.Counters = risenCounters(s.counters[f.Interface], f.Direction)
	}
	if time.Since(s.overloadSeen) < overloadGap && time.Since(s.overloadBegan) > overloadLimit {
		out.Error = "this node's links are not measured while " + s.overload.Error()
	}
	return out
}

// risenCounters returns the increase of the error counters of a direction.
func risenCounters(samples []host.Counters, direction string) map[string]uint64 {
	if len(samples) == 0 {
		return nil
	}
	prefix := map[string]string{status.DirectionIn: "rx_", status.DirectionOut: "tx_"}[direction]
	out := map[string]uint64{}
	for name, first := range samples[0].Errors {
		if last := samples[len(samples)-1].Errors[name]; last > first && strings.HasPrefix(name, prefix) {
			out[name] = last - first
		}
	}
	return out
}
