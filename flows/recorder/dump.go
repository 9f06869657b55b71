package recorder

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/kernel/sysctl"
)

const (
	// Dumps count the packets of long connections. The pause between two is dumpPause times as long as the last one took,
	// within these limits.
	minDumpInterval = 30 * time.Second
	maxDumpInterval = 3 * time.Minute
	dumpPause       = 200
	// hastenedPause replaces dumpPause after policy has cut a connection.
	hastenedPause = 20
	// cheapDump is the size of the conntrack table up to which a query and the agent's stop cause a dump.
	cheapDump = 50_000
)

type dumper struct {
	sync.Mutex // held during a dump
	due        time.Time
	earliest   time.Time // of a hastened dump

	hastened atomic.Bool
	wake     chan struct{}
}

// hasten requests an early dump after policy has cut connections. It must find them before their clients give up.
func (d *dumper) hasten() {
	d.hastened.Store(true)
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

func (s *session) dumpIfDue(ctx context.Context) {
	d := &s.dumper
	d.Lock()
	defer d.Unlock()
	switch now := time.Now(); {
	case now.After(d.due):
		s.dump(ctx)
	case now.After(d.earliest): // until then a request of hasten stays pending
		if requested := d.hastened.Swap(false); requested {
			s.dump(ctx)
		}
	}
}

// sysctl returns a number of conntrack, or 0.
func (s *session) sysctl(name string) int {
	n, _ := strconv.Atoi(sysctl.Dir{Root: s.cfg.ProcSys}.Read("net/netfilter/nf_conntrack_" + name))
	return n
}

// dumpIfCheap reports whether the packets of all connections are counted now.
func (s *session) dumpIfCheap(ctx context.Context) (counted bool) {
	if s.sysctl("count") > cheapDump {
		return false
	}
	s.dumper.Lock()
	defer s.dumper.Unlock()
	return s.dump(ctx)
}

// dump counts the packets of all connections. s.dumper must be locked. It takes s.mu for one entry at a time, so that
// events are received meanwhile.
func (s *session) dump(ctx context.Context) (counted bool) {
	began := time.Now()
	s.mu.Lock()
	s.receive()
	s.connections.establishedTimeout = flows.Millis(s.sysctl("tcp_timeout_established")) * 1000
	s.connections.beginDump()
	s.mu.Unlock()
	err := conntrack.NewTable().Flows(ctx, nil, func(f *conntrack.Flow) {
		if recorded(f) {
			u, now := f.Usage(), millis()
			s.mu.Lock()
			defer s.mu.Unlock()
			s.connections.dumped(f, u, now)
		}
	})
	s.mu.Lock()
	s.receive()
	s.connections.endDump(flows.MillisOf(began), err == nil)
	counted = err == nil && !s.connections.postponed
	s.mu.Unlock()
	if ctx.Err() == nil {
		s.dumpFault.set(err)
	}
	s.dumper.due = began.Add(min(max(dumpPause*time.Since(began), minDumpInterval), maxDumpInterval))
	s.dumper.earliest = began.Add(hastenedPause * time.Since(began))
	return counted
}
