package iptables

import (
	"bytes"
	"context"
	"fmt"
)

// dump is the output of one iptables-save.
type dump struct {
	text   []byte
	tables map[Table]*actual
}

// incompatible reports whether iptables-save omitted a table because it has native nftables rules.
func (d *dump) incompatible(t Table) bool {
	return bytes.Contains(d.text, []byte("Table `"+string(t)+"' is incompatible"))
}

// save reads one table, or with the empty name all that exist.
func (r *Reconciler) save(ctx context.Context, name Table) (*dump, error) {
	text, err := r.kernel.Save(ctx, name)
	if err != nil {
		return nil, err
	}
	parsed, err := parseSave(text)
	if err != nil {
		return nil, err
	}
	return &dump{text, parsed}, nil
}

// read takes the table from the kernel and finds out which of our rules are as we wrote them.
func (r *Reconciler) read(ctx context.Context, t *table) error {
	fetch := r.fetch
	if t.ifThere || t.ifUsed {
		fetch = r.fetchOptional
	}
	now, err := fetch(ctx, t)
	if err != nil {
		return err
	}
	if err := r.verify(ctx, t, now); err != nil {
		return err
	}
	t.now = now
	t.reread = t.read
	return nil
}

// fetch returns a table's content. Changes wait for it, so it uses the round's dump if that has the table.
func (r *Reconciler) fetch(ctx context.Context, t *table) (*actual, error) {
	if r.dump != nil && r.dump.tables[t.name] != nil {
		return r.dump.tables[t.name], nil
	}
	d, err := r.save(ctx, t.name)
	if err != nil {
		return nil, err
	}
	if d.tables[t.name] == nil {
		return nil, fmt.Errorf("iptables-save does not show table %s", t.name)
	}
	return d.tables[t.name], nil
}

// fetchOptional is fetch for a table that must not be created. Reading it by name would create it, so it reads all.
func (r *Reconciler) fetchOptional(ctx context.Context, t *table) (*actual, error) {
	if r.dump == nil {
		d, err := r.save(ctx, "")
		if err != nil {
			return nil, err
		}
		r.dump = d
	}
	if now := r.dump.tables[t.name]; now != nil {
		return now, nil
	}
	if t.ifUsed && r.dump.incompatible(t.name) {
		if _, err := r.kernel.Save(ctx, t.name); err != nil { // this error has the details
			return nil, err
		}
		return nil, ErrForeign
	}
	now := newActual()
	now.absent = true
	return now, nil
}
