package nftables

import (
	"context"
	"slices"
)

const (
	// minLargeSet is the size from which a set is worth a read of its own.
	minLargeSet = 64
	// minLargeTable is the number of members of such sets from which one read of the table delays writes noticeably.
	minLargeTable = 5000
)

// largeSets returns the sets that a resync reads one by one.
func (t *table) largeSets() (out []string) {
	total := 0
	for name, s := range t.actual.sets {
		if s.flags == 0 && len(s.members) >= minLargeSet {
			out, total = append(out, name), total+len(s.members)
		}
	}
	if total < minLargeTable {
		return nil
	}
	return out
}

// verifySets compares the large sets with their last known state, and returns the unchanged ones. It writes the pending
// steps before each set, because a held DNS answer or a CNI ADD must not wait until all members are read.
//
// It returns nil after a failure or a change by another process. The whole table must then be read before the next write.
func (p *Policy) verifySets(ctx context.Context) map[string]bool {
	trusted := func() bool { return !p.unread && p.err == nil && p.drifts == p.heal.seen() }
	verified := map[string]bool{}
	for _, name := range p.table.largeSets() {
		p.mu.Lock()
		steps := slices.Clone(p.pending)
		p.mu.Unlock()
		if !trusted() || len(steps) > 0 && p.bring(ctx, steps) != nil {
			return nil
		}
		if known := p.table.actual.sets[name]; known != nil {
			keys, err := p.kernel.Members(ctx, name)
			if err != nil {
				return nil
			}
			if known.hasExactly(keys) {
				verified[name] = true
			}
		}
	}
	if !trusted() {
		return nil
	}
	return verified
}

func (c *content) hasExactly(keys []string) bool {
	for _, key := range keys {
		if _, ok := c.members[key]; !ok {
			return false
		}
	}
	return len(keys) == len(c.members)
}

// readExcept reads the table, and takes the members of the verified sets from the last known state.
func (p *Policy) readExcept(ctx context.Context, verified map[string]bool) (State, error) {
	if len(verified) == 0 {
		p.drifts = p.heal.seen()
		return p.kernel.Read(ctx)
	}
	now, err := p.kernel.ReadExcept(ctx, verified)
	for name := range verified {
		if is, known := now.sets[name], p.table.actual.sets[name]; is != nil && known != nil {
			is.members = known.members
		}
	}
	return now, err
}
