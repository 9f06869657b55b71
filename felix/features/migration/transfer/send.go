package transfer

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/numbers"
)

const (
	dialTimeout = time.Second
	cutInterval = 20 * time.Millisecond
	// routeInterval is the time between checks of the pod's route, while one-way entries wait for its removal.
	routeInterval = 5 * time.Millisecond
)

// Send copies the machine's connections to the target until ctx ends. In each session in which the target signals that
// the guest runs there, it calls switched and relays the pod's packets. ctx should outlast the pod's route.
func (t *Transfers) Send(ctx context.Context, m Machine, switched func()) {
	x := &transfer{Machine: m}
	t.run(ctx, x, func() error { return x.noSession(x.send(ctx, switched)) })
}

// sender is the source's end of a session.
type sender struct {
	*transfer
	*session
	link      *link
	switched  func()
	signalled chan struct{}
	results   chan result

	mu     sync.Mutex // orders the batches; guards the following fields
	events *conntrack.Events
	// changed are the connections with an event since the current full copy began. It is nil between copies.
	changed map[conntrack.Tuples]conntrack.Entry
}

func (x *transfer) send(ctx context.Context, switched func()) (err error) {
	s := &sender{transfer: x, switched: switched, signalled: make(chan struct{}), results: make(chan result, 1)}
	s.session, err = x.dial(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	if err := s.greet(ctx); err != nil {
		return err
	}
	s.link, err = x.openLink()
	if err != nil {
		return err
	}
	defer s.link.close()
	err = x.node.cfg.Enter(func() (err error) {
		s.events, err = conntrack.SubscribeChanges()
		return err
	})
	if err != nil {
		return err
	}
	defer s.events.Close()
	x.log.Info("sending the connections of a migrating machine")
	x.fail(nil)
	return s.run(ctx, s.readMessages, s.refresh, s.followEvents, s.wakeEvents, s.relay)
}

func (x *transfer) dial(ctx context.Context) (s *session, err error) {
	config, err := tlsConfig(x.node.cfg.Key())
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: dialTimeout, KeepAliveConfig: keepAlive, LocalAddr: &net.TCPAddr{IP: x.Local.AsSlice()}}
	err = x.node.cfg.Enter(func() error {
		conn, err := dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(x.Peer, numbers.MigrationPort).String())
		if err == nil {
			s = &session{conn: tls.Client(conn, config)}
		}
		return err
	})
	return s, err
}

func (s *sender) greet(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, s.close)()
	if err := s.writeJSON(kindHello, hello{s.Endpoint.Namespace, s.Endpoint.Addresses}); err != nil {
		return err
	}
	var r result
	if err := s.readFirst(kindResult, &r); err != nil {
		return err
	}
	return r.err()
}

func (s *sender) readMessages(ctx context.Context) error {
	for {
		kind, body, err := s.read()
		switch {
		case err != nil:
			return err
		case kind == kindSwitch && !closed(s.signalled):
			s.entries.signalled.Store(true)
			close(s.signalled)
			s.switched()
		case kind == kindResult:
			var r result
			if err := json.Unmarshal(body, &r); err != nil {
				return err
			}
			select {
			case s.results <- r:
			case <-ctx.Done():
			}
		}
	}
}

// refresh repeats the full copy, for the last time after the signal. Events alone do not suffice: they do not report
// timeouts, they can be lost, and entries that are older than the subscription may have none.
func (s *sender) refresh(ctx context.Context) error {
	for {
		last := closed(s.signalled)
		began := time.Now()
		cut := s.node.cfg.Policy.Cut()
		if err := s.copyAll(ctx, last); err != nil {
			return err
		}
		if last {
			break
		}
		s.pause(ctx, refreshPause(began), cut)
	}
	s.entries.handedOver.Store(true)
	for ctx.Err() == nil && !s.entries.complete(ctx) {
		sleep(ctx, routeInterval, nil)
	}
	return nil
}

// pause waits for the next full copy. It ends early at the signal, and when Policy.Cut exceeds cut: a connection that
// policy has just forbidden must not resume at the switch.
func (s *sender) pause(ctx context.Context, d time.Duration, cut uint64) {
	for range d / cutInterval {
		sleep(ctx, cutInterval, s.signalled)
		if ctx.Err() != nil || closed(s.signalled) || s.node.cfg.Policy.Cut() > cut {
			return
		}
	}
}

// copyAll sends all entries. It waits for the result of each batch, so that no queue builds up before relayed packets.
func (s *sender) copyAll(ctx context.Context, final bool) error {
	s.setChanged(map[conntrack.Tuples]conntrack.Entry{})
	defer s.setChanged(nil)
	all, err := s.entries.scan(ctx)
	if err != nil {
		return err
	}
	// The target's policy needs the DNS answers to evaluate the connections.
	for part := range slices.Chunk(s.node.cfg.Names.Export(s.Endpoint.Addresses[0]), batchSize) {
		if err := s.exchange(ctx, batch{Answers: part}, nil); err != nil {
			return err
		}
	}
	for part := range slices.Chunk(all, batchSize) {
		var b batch
		if final {
			b.Lost = s.lostOf(part)
		}
		if err := s.exchange(ctx, b, part); err != nil {
			return err
		}
	}
	end := batch{Last: true}
	if final {
		end.Ethernet = s.entries.ethernet(s.link.index)
	}
	return s.exchange(ctx, end, nil)
}

func (s *sender) setChanged(changed map[conntrack.Tuples]conntrack.Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed = changed
}

// exchange adds entries to a batch of a full copy, sends it, and waits for the result.
func (s *sender) exchange(ctx context.Context, b batch, entries []conntrack.Entry) error {
	s.mu.Lock()
	for i, e := range entries {
		if newer, ok := s.changed[e.Tuples]; ok {
			entries[i] = newer
		}
	}
	s.entries.export(&b, entries)
	err := s.writeJSON(kindCopy, b)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	select {
	case r := <-s.results:
		if b.Last {
			s.report(r)
		}
		return nil
	case <-time.After(ioTimeout):
		return errNoAnswer
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *sender) followEvents(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := s.sendEvents(ctx); err != nil {
			return err
		}
		s.events.Wait(time.Minute)
	}
	return nil
}

func (s *sender) wakeEvents(ctx context.Context) error {
	<-ctx.Done()
	s.events.Wake()
	return nil
}

// sendEvents sends the queued events. The next full copy makes up for lost ones.
func (s *sender) sendEvents(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	latest := map[conntrack.Tuples]conntrack.Entry{}
	_, err := s.events.Receive(conntrack.Started, func(f *conntrack.Flow) {
		if f.Edited {
			return
		}
		if e, ok := f.Entry(); ok && !e.OneWay && s.isEndOf(e.Tuples) {
			latest[e.Tuples] = e
		}
	})
	if err != nil {
		return err
	}
	if len(latest) == 0 || s.entries.relayEnded() {
		return nil
	}
	if s.changed != nil {
		maps.Copy(s.changed, latest)
	}
	for part := range slices.Chunk(slices.Collect(maps.Values(latest)), batchSize) {
		s.entries.prepare(ctx, part)
		if closed(s.signalled) { // no scan may follow
			s.entries.pin(ctx, part)
		}
		b := batch{Answers: s.answersFor(part)}
		s.entries.export(&b, part)
		if err := s.writeJSON(kindEvents, b); err != nil {
			return err
		}
	}
	return nil
}

// answersFor returns the DNS answers for the entries' destinations. Those beyond one batch wait for the next full copy.
func (s *sender) answersFor(entries []conntrack.Entry) []cache.Answer {
	var addrs []netip.Addr
	for _, e := range entries {
		if !slices.Contains(addrs, e.Destination.Addr()) {
			addrs = append(addrs, e.Destination.Addr())
		}
	}
	answers := s.node.cfg.Names.Export(s.Endpoint.Addresses[0], addrs...)
	return answers[:min(len(answers), batchSize)]
}

// relay sends the packets that leave the pod's link after the signal. They have passed this node's policy.
func (s *sender) relay(ctx context.Context) error {
	if !await(ctx, s.signalled) {
		return nil
	}
	if err := s.link.capture(unix.PACKET_OUTGOING); err != nil {
		return err
	}
	return s.link.read(ctx, func(frame []byte) error {
		if !s.has(destination(frame)) {
			return nil
		}
		// The entry of a new connection must be on the target before the guest replies.
		if err := s.sendEvents(ctx); err != nil {
			return err
		}
		return s.write(kindPacket, frame)
	})
}
