package owned

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// Reconciler reads and writes one table for the loop of a feature. It is not safe for concurrent use.
//
// Most features call only Sync. A feature that plans its objects incrementally calls Stale, Read and Write.
type Reconciler struct {
	// Damaged is called during a read if another process has changed or removed objects of the last Sync. Optional.
	Damaged func(error)

	table   Table
	log     *slog.Logger
	changed func()
	stale   atomic.Bool
	// large is set if a read is expensive. kube-proxy's transactions must then not overflow the subscription.
	large bool

	// conn is nil while the table is unused. Its port identifies the notifications of this Reconciler's transactions.
	conn    *nft.Writer
	unwatch func()

	have      Contents          // the kernel's objects after the last Sync; nil if they are unknown
	declared  Contents          // the objects of the last successful Sync, until the next read
	inherited map[string]string // fingerprints of the chains of earlier releases; nil before the first read
}

// New returns a Reconciler without sockets. It calls changed from another goroutine when another process may have
// changed the table. changed must not block, and must schedule a pass of the feature's loop.
func New(t Table, log *slog.Logger, changed func()) *Reconciler {
	return &Reconciler{table: t, log: log, changed: changed}
}

// Sync makes objects the whole content of the table. Without objects it removes the table and closes the sockets. It
// reads the kernel only at first, after a notification or an error, and if resync is set.
func (r *Reconciler) Sync(ctx context.Context, objects []Object, resync bool) error {
	if len(objects) == 0 {
		return r.remove(ctx, resync)
	}
	want := make(Contents, len(objects)+1)
	want.add(Active())
	want.add(objects...)
	if len(r.have) > 0 && !resync && !r.Stale() && r.converge(ctx, r.have, want) == nil {
		return nil
	}
	// A write can also fail because the notification of a change is still queued.
	have, err := r.Read()
	if err != nil {
		return err
	}
	return r.converge(ctx, have, want)
}

func (r *Reconciler) converge(ctx context.Context, have, want Contents) error {
	var changes []Change
	for key, o := range want {
		if !have[key].Satisfies(o) {
			changes = append(changes, Change{have[key], o})
		}
	}
	for key, o := range have {
		if _, wanted := want[key]; !wanted {
			changes = append(changes, Change{Old: o})
		}
	}
	// nft(8) lists chains and sets in the order of their creation, which should be the same on every node.
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Compare(a.New.Name, b.New.Name) })
	if err := r.Write(ctx, changes); err != nil {
		return err
	}
	r.have, r.declared = want, want
	return nil
}

func (r *Reconciler) remove(ctx context.Context, resync bool) error {
	if r.have != nil && len(r.have) == 0 && !resync {
		return nil
	}
	r.Close()
	if _, err := r.table.Remove(ctx); err != nil {
		return err
	}
	r.have = Contents{}
	return nil
}

// Stale reports whether another process may have changed the table since the last Read.
func (r *Reconciler) Stale() bool { return r.stale.Load() }

// Read returns the objects in the kernel. It returns none if the table is missing.
func (r *Reconciler) Read() (Contents, error) {
	r.have = nil
	if err := r.open(); err != nil {
		return nil, err
	}
	r.stale.Store(false) // before the read, so that no change is missed
	have, fingerprints, err := r.table.read(r.conn.Conn)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", r.table, err)
	}
	if r.inherited == nil {
		r.inherited = fingerprints
	}
	for name, now := range fingerprints {
		if c := have[Key{Kind: KindChain, Name: name}]; now != r.inherited[name] {
			c.earlier = "" // another process has written these rules since the first read
			have.add(c)
		}
	}
	if r.Damaged != nil {
		r.reportDamage(have)
	}
	r.declared = nil
	return have, nil
}

func (r *Reconciler) reportDamage(have Contents) {
	var names []string
	for key, o := range r.declared {
		if !have[key].Satisfies(o) {
			names = append(names, key.Name)
		}
	}
	slices.Sort(names)
	switch names = slices.Compact(names); {
	case len(names) == 1 && names[0] != Active().Name:
		r.Damaged(fmt.Errorf("another process has changed %q in %s", names[0], r.table))
	case len(names) > 0:
		r.Damaged(fmt.Errorf("another process has changed or removed %s", r.table))
	}
}

// Write applies changes in one transaction.
func (r *Reconciler) Write(ctx context.Context, changes []Change) error {
	if len(changes) == 0 {
		return nil
	}
	return r.Run(ctx, r.table.script(changes))
}

// Run applies a script of nft.Run to the table. It is for objects that cannot be declared, such as a flowtable.
func (r *Reconciler) Run(ctx context.Context, script string) error {
	r.have = nil
	if err := r.open(); err != nil {
		return err
	}
	if err := r.conn.Run(ctx, script); err != nil {
		return fmt.Errorf("write %s: %w", r.table, err)
	}
	return nil
}

// open opens the sockets, unless they are open.
func (r *Reconciler) open() error {
	if r.conn != nil {
		return nil
	}
	conn, err := nft.Open()
	if err != nil {
		return fmt.Errorf("%s: %w", r.table, err)
	}
	if r.unwatch, err = r.watch(conn.Port()); err != nil {
		conn.Close()
		return fmt.Errorf("subscribe to changes of %s: %w", r.table, err)
	}
	r.conn = conn
	return nil
}

// Close closes the sockets, and ends the goroutine of the subscription. The table stays in the kernel (I3). The next
// read or write opens the sockets again.
func (r *Reconciler) Close() {
	if r.conn != nil {
		r.unwatch()
		r.conn.Close()
	}
	r.conn, r.have, r.declared = nil, nil, nil
	r.stale.Store(false)
}
