package fastpath

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cilium/ebpf/ringbuf"

	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/kernel/sysctl"
)

const (
	// The agent handles at most batchSize requests in each batchPause. The kernel drops those that find no room, and a
	// busy flow repeats its request after a second.
	batchSize  = 256
	batchPause = 50 * time.Millisecond
	// faultTime is how long a failure and a full map are reported.
	faultTime = time.Minute
)

// connection is an admitted connection.
type connection struct {
	conntrack.Tuples
	pod   string // the link whose share it uses
	start int64  // see conntrack.Usage

	packets, bytes  [2]uint64 // the counters of the leases at the time counted
	counted, active time.Time
	retired         time.Time // zero while its leases can be renewed
}

// scope has the links and connections that may be admitted. It is replaced, and not changed.
type scope struct {
	members.Set
	settings members.Settings
	names    map[int]string // of the devices, by index
}

// summary is the state of a table after a sweep.
type summary struct {
	connections int
	packets     uint64
	full        bool // a connection has recently found no room
	err         error
}

// table owns the content of the maps.
type table struct {
	programs *programs
	requests *ringbuf.Reader
	editor   *conntrack.Editor
	sysctls  sysctl.Dir
	bypassed func(conntrack.Bypass)
	summary  atomic.Pointer[summary]

	mu      sync.Mutex // guards the fields below, and editor
	scope   scope
	byFlow  map[bpfFlow]*connection // by both flows before NAT
	byPod   map[string]int
	packets uint64
	refused time.Time // when a connection last found no room
	failed  time.Time
	err     error // of that time
}

func openTable(p *programs, cfg *Config) (*table, error) {
	t := &table{programs: p, sysctls: cfg.Sysctls(), bypassed: cfg.Bypassed, byFlow: map[bpfFlow]*connection{}, byPod: map[string]int{}}
	t.summary.Store(&summary{})
	var err error
	if t.editor, err = conntrack.NewTable().Editor(); err != nil {
		return nil, err
	}
	if t.requests, err = ringbuf.NewReader(p.Requests); err != nil {
		t.editor.Close()
		return nil, fmt.Errorf("read the requests: %w", err)
	}
	return t, nil
}

// run admits and sweeps until ctx is cancelled.
func (t *table) run(ctx context.Context) {
	defer context.AfterFunc(ctx, func() { t.requests.Close() })()
	nextSweep := time.Now().Add(sweepInterval)
	for ctx.Err() == nil {
		requests, err := t.receive(nextSweep)
		if ctx.Err() != nil {
			return
		}
		t.mu.Lock()
		t.note(errors.Join(err, t.admit(ctx, requests)))
		if !time.Now().Before(nextSweep) {
			t.note(t.sweep(ctx))
			t.summarize()
			nextSweep = time.Now().Add(sweepInterval)
		}
		t.mu.Unlock()
		if len(requests) > 0 || err != nil {
			time.Sleep(batchPause)
		}
	}
}

// receive waits for requests until the deadline.
func (t *table) receive(deadline time.Time) (out []bpfRequest, err error) {
	t.requests.SetDeadline(deadline)
	var record ringbuf.Record
	for len(out) == 0 || len(out) < batchSize && t.requests.AvailableBytes() > 0 {
		if err := t.requests.ReadInto(&record); errors.Is(err, os.ErrDeadlineExceeded) {
			break
		} else if err != nil {
			return out, fmt.Errorf("read the requests: %w", err)
		}
		var r bpfRequest
		if _, err := binary.Decode(record.RawSample, binary.NativeEndian, &r); err != nil {
			return out, err
		}
		out = append(out, r)
	}
	return out, nil
}

func (t *table) note(err error) {
	if err != nil {
		t.err = err
		t.failed = time.Now()
	}
}

func (t *table) summarize() {
	s := &summary{connections: len(t.byFlow) / 2, packets: t.packets}
	if time.Since(t.failed) < faultTime {
		s.err = t.err
	}
	s.full = time.Since(t.refused) < faultTime
	t.summary.Store(s)
}

// setScope retires the connections that new settings exclude, and reports whether there were any. A connection on a
// link without programs needs no such step, because nothing renews its leases.
func (t *table) setScope(s scope) (retired bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed := !s.settings.Equal(t.scope.settings)
	t.scope = s
	if !changed {
		return false
	}
	for _, c := range t.byFlow {
		if s.settings.Exclusion(c.Protocol, c.First, c.Destination.Port()) != "" {
			t.retire(c)
			retired = true
		}
	}
	return retired
}

// explain returns why connections like the packet's are not admitted, or else the number of those with offloaded packets.
func (t *table) explain(p trace.Packet) (reason string, offloaded int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for in, c := range t.byFlow {
		alike := c.Protocol == p.Protocol && c.Source.Addr() == p.Src && c.Destination.Addr() == p.Dst && c.Destination.Port() == p.DstPort
		if alike && c.retired.IsZero() && c.packets != [2]uint64{} && in == arriving(c.Tuples)[original] {
			offloaded++
		}
	}
	return t.scope.Explain(p, t.scope.settings), offloaded
}

// close counts the last packets. run must have returned, and the programs must be disabled.
func (t *table) close(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.editor.Close()
	t.requests.Close()
	return t.sweep(ctx)
}
