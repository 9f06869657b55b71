package fastpath

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/cilium/ebpf"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
)

const (
	sweepInterval = time.Second
	// idleTime is the time without offloaded packets after which a connection leaves the maps.
	idleTime = 5 * time.Second
	// drainTime exceeds leaseTime. The counters of a retired connection are final after it.
	drainTime = leaseTime * 3 / 2
)

// sweep reports the offloaded packets, maintains their conntrack entries, and removes the connections that have ended.
func (t *table) sweep(ctx context.Context) error {
	var used []*connection
	var errs []error
	for in, c := range t.byFlow {
		if in != arriving(c.Tuples)[original] {
			continue
		}
		final := !c.retired.IsZero() && time.Since(c.retired) > drainTime
		grown, err := t.count(c)
		errs = append(errs, err)
		if grown {
			used = append(used, c)
		}
		if final {
			t.remove(c)
		} else if time.Since(c.active) > idleTime {
			t.retire(c)
		}
	}
	return errors.Join(append(errs, t.refresh(ctx, used))...)
}

// count reports the packets since the last call, and returns whether there were any. It retires a closed connection.
func (t *table) count(c *connection) (grown bool, err error) {
	b := conntrack.Bypass{Tuples: c.Tuples, Start: c.start, Since: c.counted}
	c.counted = time.Now()
	for direction, in := range arriving(c.Tuples) {
		var lease bpfLease
		if failed := t.programs.Leases.LookupWithFlags(&in, &lease, ebpf.LookupLock); failed != nil {
			err = fmt.Errorf("read a lease: %w", failed)
			t.retire(c)
			continue
		}
		if lease.Closed {
			t.retire(c)
		}
		b.Packets[direction] = lease.Packets - c.packets[direction]
		b.Bytes[direction] = lease.Bytes - c.bytes[direction]
		c.packets[direction] = lease.Packets
		c.bytes[direction] = lease.Bytes
	}
	if b.Packets == [2]uint64{} {
		return false, err
	}
	c.active = c.counted
	t.packets += b.Packets[original] + b.Packets[reply]
	t.bypassed(b)
	return true, err
}

// refresh corrects the conntrack entries of connections with offloaded packets, and retires those whose entry is gone.
//
// Conntrack may have seen TCP data without its acknowledgement. It would then expire an idle connection after 5 minutes.
// It would also compare a RST with an outdated sequence number.
//
// A killed agent misses the connections of its last second. One that stays idle can expire, unless the next agent also
// uses this path.
func (t *table) refresh(ctx context.Context, used []*connection) error {
	if len(used) == 0 {
		return nil
	}
	queries := make([]conntrack.Entry, len(used))
	for i, c := range used {
		queries[i].Tuples = c.Tuples
	}
	entries, err := t.editor.Lookup(ctx, queries)
	if err != nil {
		return err
	}
	established, afterReset := t.timeout("established"), t.timeout("close")
	var edits []conntrack.Edit
	for i, e := range entries {
		switch {
		case e == nil || e.Tuples != used[i].Tuples:
			t.retire(used[i])
		case !e.Established():
		case e.Timeout > afterReset && e.Timeout < established: // conntrack keeps the state after a RST that it cannot verify
			e.Timeout = established
			edits = append(edits, conntrack.Edit{Do: conntrack.Extend, Entry: *e})
		default:
			edits = append(edits, conntrack.Edit{Do: conntrack.Loosen, Entry: *e})
		}
	}
	_, err = t.editor.Apply(ctx, edits)
	return err
}

// timeout returns conntrack's timeout of a TCP state in seconds, or 0.
func (t *table) timeout(state string) uint32 {
	seconds, _ := strconv.ParseUint(t.sysctls.Read("net/netfilter/nf_conntrack_tcp_timeout_"+state), 10, 32)
	return uint32(seconds)
}

// retire prevents the renewal of a connection's leases.
func (t *table) retire(c *connection) {
	if !c.retired.IsZero() {
		return
	}
	c.retired = time.Now()
	for _, out := range leaving(c.Tuples) {
		_ = t.programs.Renewals.Delete(&out) // a failed admission has not created it
	}
}

func (t *table) remove(c *connection) {
	for _, in := range arriving(c.Tuples) {
		_ = t.programs.Leases.Delete(&in) // count has reported a missing lease
		delete(t.byFlow, in)
	}
	t.byPod[c.pod]--
	if t.byPod[c.pod] == 0 {
		delete(t.byPod, c.pod)
	}
}
