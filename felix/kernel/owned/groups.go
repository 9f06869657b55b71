package owned

import (
	"cmp"
	"context"
	"slices"
)

// Groups declares a large table in parts, so that a change costs only its own objects (I8). No object may belong to two
// groups. It is not safe for concurrent use.
type Groups struct {
	table  *Reconciler
	groups map[string][]Key
	want   Contents
	have   Contents // nil if the kernel must be read
	dirty  map[Key]bool
}

// NewGroups returns the declaration of an empty table.
func NewGroups(table *Reconciler) *Groups {
	table.large = true
	return &Groups{table: table, groups: map[string][]Key{}, want: Contents{Active().Key: Active()}, dirty: map[Key]bool{}}
}

// Set replaces the objects of a group.
func (g *Groups) Set(name string, objects []Object) {
	for _, key := range g.groups[name] {
		delete(g.want, key)
		g.dirty[key] = true
	}
	delete(g.groups, name)
	for _, o := range objects {
		g.groups[name] = append(g.groups[name], o.Key)
		g.want[o.Key] = o
		g.dirty[o.Key] = true
	}
}

// Sync writes the changed objects in one transaction. It reads the kernel when Reconciler.Sync would.
func (g *Groups) Sync(ctx context.Context, resync bool) (err error) {
	if g.have != nil && !resync && !g.table.Stale() && g.write(ctx) == nil {
		return nil
	}
	g.have, err = g.table.Read()
	if err != nil {
		return err
	}
	for _, contents := range []Contents{g.have, g.want} {
		for key := range contents {
			g.dirty[key] = true
		}
	}
	return g.write(ctx)
}

func (g *Groups) write(ctx context.Context) error {
	var changes []Change
	for key := range g.dirty {
		old, next := g.have[key], g.want[key]
		if old.Satisfies(next) {
			continue
		}
		changes = append(changes, Change{old, next})
		g.have[key] = next
		if next == (Object{}) {
			delete(g.have, key)
		}
	}
	g.dirty = map[Key]bool{} // not clear: a map that was once large stays slow to iterate
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Compare(a.New.Name, b.New.Name) })
	err := g.table.Write(ctx, changes)
	if err != nil {
		g.have = nil
	}
	return err
}
