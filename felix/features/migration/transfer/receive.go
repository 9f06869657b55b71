package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/model"
)

// Receive accepts the machine's connections and packets from the source until ctx ends. live is closed when the guest
// runs on this node.
func (t *Transfers) Receive(ctx context.Context, m Machine, live <-chan struct{}) {
	x := &transfer{Machine: m, live: live, sessions: make(chan *session)}
	t.run(ctx, x, func() error { return x.receive(ctx) })
}

// Arrive completes the NAT of the guest's connections through Services on this node, and cuts those that its policy
// forbids. Call it after closing live and before adding the route, so that no packet passes untranslated or forbidden.
func (t *Transfers) Arrive(ctx context.Context, ep model.Endpoint) {
	var found *entries
	t.mu.Lock()
	for _, x := range t.running {
		if x.Endpoint.Key == ep.Key && closed(x.live) {
			found = x.entries
		}
	}
	t.mu.Unlock()
	if found != nil {
		found.complete(ctx)
	}
	if !closed(t.cfg.Policy.Programmed()) { // a new agent evaluates all connections with its first rules
		return
	}
	err := errNotScanned
	if found != nil {
		err = found.cutForbidden(ctx)
	}
	if errors.Is(err, errNotScanned) {
		err = t.scanAndCut(ctx, ep)
	}
	if err := cmp.Or(err, ctx.Err()); err != nil {
		t.cfg.Log.Warn("cannot check a machine's connections before its route; forbidden ones are cut after it",
			"namespace", ep.Namespace, "pod", ep.Pod, "error", err)
	}
}

// scanAndCut is cutForbidden without a receiver. It delays the route by a walk of the conntrack table.
func (t *Transfers) scanAndCut(ctx context.Context, ep model.Endpoint) (err error) {
	x := &transfer{Machine: Machine{Endpoint: ep}, node: t, log: t.cfg.Log}
	if err := x.openEntries(); err != nil {
		return err
	}
	defer x.entries.close(ctx)
	x.entries.scanned, err = x.readEntries(ctx)
	if err != nil {
		return err
	}
	return x.entries.cutForbidden(ctx)
}

// receive serves the latest session, because an earlier one may belong to an agent that is gone.
func (x *transfer) receive(ctx context.Context) error {
	var maintenance, serving sync.WaitGroup
	defer maintenance.Wait()
	defer serving.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	maintenance.Go(func() { x.maintain(ctx) })
	for ctx.Err() == nil {
		err := errNoKey
		if len(x.node.cfg.Key()) >= minKey {
			err = x.node.listen(ctx, x.Local)
		}
		if err == nil {
			x.fail(x.noSession(errNotConnected))
			break
		}
		x.fail(err)
		sleep(ctx, retryInterval, nil)
	}
	var current *session
	for {
		select {
		case <-ctx.Done():
			return nil
		case s := <-x.sessions:
			if current != nil {
				current.close()
			}
			serving.Wait()
			current = s
			serving.Go(func() { x.fail(x.noSession(x.serve(ctx, s))) })
		}
	}
}

// maintain adapts the target's own entries. It needs no session.
func (x *transfer) maintain(ctx context.Context) {
	live := x.live
	for ctx.Err() == nil {
		if closed(live) {
			live = nil
			x.entries.complete(ctx)
		}
		began := time.Now()
		if _, err := x.entries.scan(ctx); err != nil {
			x.fail(err)
		}
		sleep(ctx, refreshPause(began), live)
	}
}

// receiver is the target's end of a session.
type receiver struct {
	*transfer
	*session
	link    *link
	result  result // of the current full copy
	lost    []conntrack.Tuples
	resets  chan resets
	earlier *earlier // nil after the first full copy
}

func (x *transfer) serve(ctx context.Context, s *session) error {
	defer s.close()
	link, err := x.openLink()
	if err != nil {
		return err
	}
	defer link.close()
	before := &earlier{copied: map[conntrack.Tuples]bool{}}
	if !closed(x.live) { // the source's copy begins after the answer, so it has each of these connections that is alive
		before.entries, err = x.readEntries(ctx)
		x.entries.warn(ctx, err)
	}
	if err := s.writeJSON(kindResult, result{}); err != nil {
		return err
	}
	x.log.Info("receiving the connections of a migrating machine")
	x.fail(nil)
	r := &receiver{transfer: x, session: s, link: link, resets: make(chan resets, 1), earlier: before}
	return s.run(ctx, r.signal, r.readMessages, r.reset)
}

func (r *receiver) signal(ctx context.Context) error {
	if !await(ctx, r.live) {
		return nil
	}
	return r.write(kindSwitch, nil)
}

func (r *receiver) readMessages(ctx context.Context) error {
	if !await(ctx, r.node.cfg.Policy.Programmed()) {
		return nil
	}
	for {
		kind, body, err := r.read()
		if err != nil {
			return err
		}
		switch kind {
		case kindPacket:
			if closed(r.live) && r.has(destination(body)) {
				r.link.write(body)
			}
		case kindCopy, kindEvents:
			if err := r.applyBatch(ctx, kind, body); err != nil {
				return err
			}
		}
	}
}

func (r *receiver) applyBatch(ctx context.Context, kind byte, body []byte) error {
	var b batch
	if err := json.Unmarshal(body, &b); err != nil {
		return err
	}
	r.node.cfg.Names.Import(r.Endpoint.Addresses[0], b.Answers)
	r.noteLost(&b)
	stored, err := r.entries.store(ctx, b.Connections)
	if err != nil {
		r.result.Error = fmt.Sprintf("the target refused connections: %v", err)
	}
	r.noteCopied(ctx, &b)
	if kind == kindEvents {
		return nil
	}
	r.result.Connections += stored
	answer := r.result
	if b.Last {
		r.report(answer)
		r.result = result{}
	}
	return r.writeJSON(kindResult, answer)
}
