package fastpath

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cilium/ebpf"

	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// podShare is the number of connections above which a pod gets no more, once the maps are half full.
const podShare = 64

// admit creates the leases of the requested connections that are eligible.
//
// Conntrack misses the packets of a lease, so it must stop checking a TCP connection's window first. The leases exist
// before that change, so a SYN that replaces the entry closes them. They can be renewed only after it.
func (t *table) admit(ctx context.Context, requests []bpfRequest) error {
	var queries []conntrack.Entry
	for _, r := range requests {
		// The reverse of a flow after NAT is the other direction before NAT.
		from, to := r.Out.ends()
		queries = append(queries, conntrack.Entry{Tuples: conntrack.Tuples{Protocol: uint8(r.Out.Protocol), Source: to, First: from}})
	}
	var added []*connection
	var edits []conntrack.Edit
	var errs []error
	err := t.editor.Visit(ctx, queries, func(i int, f *conntrack.Flow) {
		c := t.candidate(&requests[i], f)
		if c == nil {
			return
		}
		added = append(added, c)
		errs = append(errs, t.createLeases(c))
		if c.Protocol == model.ProtocolTCP {
			edits = append(edits, conntrack.Edit{Do: conntrack.Loosen, Entry: conntrack.Entry{Tuples: c.Tuples}})
		}
	})
	_, editErr := t.editor.Apply(ctx, edits)
	if err := errors.Join(err, editErr, errors.Join(errs...)); err != nil {
		return err // the connections stay idle, and a sweep removes them
	}
	for _, c := range added {
		in := arriving(c.Tuples)
		for direction, out := range leaving(c.Tuples) {
			if err := t.programs.Renewals.Put(&out, &in[direction]); err != nil {
				return fmt.Errorf("enable a lease: %w", err)
			}
		}
	}
	return nil
}

// candidate returns the connection of a request, or nil if it must not be admitted now.
func (t *table) candidate(r *bpfRequest, f *conntrack.Flow) *connection {
	e, ok := f.Entry()
	if !ok || !f.CanBypass() || e.Mark&numbers.EgressMarks != 0 {
		return nil
	}
	for _, in := range arriving(e.Tuples) {
		if other := t.byFlow[in]; other != nil {
			if other.Tuples != e.Tuples {
				t.retire(other)
			}
			return nil
		}
	}
	p := trace.Packet{
		Protocol: e.Protocol, Src: e.Source.Addr(), Dst: e.Destination.Addr(), DstPort: e.Destination.Port(),
		FirstDst: e.First.Addr(), FirstDstPort: e.First.Port(),
		In: t.scope.names[int(r.InLink)], Out: t.scope.names[int(r.OutLink)],
	}
	if r.Out != leaving(e.Tuples)[original] {
		p.In, p.Out = p.Out, p.In
	}
	if !members.Forwarded(p) || t.scope.Explain(p, t.scope.settings) != "" {
		return nil
	}
	// The client pays, so that a pod cannot use up the share of its server.
	pod := p.In
	if !members.IsPod(pod) {
		pod = p.Out
	}
	if !t.hasRoom(pod) {
		t.refused = time.Now()
		return nil
	}
	return &connection{Tuples: e.Tuples, pod: pod, start: f.Usage().Start, counted: time.Now(), active: time.Now()}
}

func (t *table) hasRoom(pod string) bool {
	used, capacity := len(t.byFlow), int(t.programs.Leases.MaxEntries())
	return used < capacity/2 || used < capacity && t.byPod[pod] < podShare
}

func (t *table) createLeases(c *connection) error {
	t.byPod[c.pod]++
	out := leaving(c.Tuples)
	var errs []error
	for direction, in := range arriving(c.Tuples) {
		t.byFlow[in] = c
		lease := bpfLease{Out: out[direction], Translated: in != out[direction]}
		if err := t.programs.Leases.Update(&in, &lease, ebpf.UpdateNoExist); err != nil {
			errs = append(errs, fmt.Errorf("create a lease: %w", err))
		}
	}
	return errors.Join(errs...)
}
