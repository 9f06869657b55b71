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
		if s.flags&^flagInterval == 0 && len(s.members) >= minLargeSet {
			out, total = append(out, name), total+len(s.members)
		}
	}
	if total < minLargeTable {
		return nil
	}
	return out
}

// verifySets compares the large sets with their last known state, and returns the unchanged ones. It writes the pending
// steps meanwhile, because a held DNS answer or a CNI ADD must not wait for the read. The time of a dump grows with the
// square of a set's size: the kernel walks the set from its start for each datagram.
//
// It returns nil after a failure or a change by another process. The whole table must then be read before the next write.
func (p *Policy) verifySets(ctx context.Context) map[string]bool {
	verified := map[string]bool{}
	visited := map[string]bool{}
	for {
		p.writePending(ctx)
		if !p.trustsTable() {
			return nil
		}
		// A write can add a large set, as at the agent's start.
		remaining := slices.DeleteFunc(p.table.largeSets(), func(name string) bool { return visited[name] })
		if len(remaining) == 0 {
			return verified
		}
		name := remaining[0]
		visited[name] = true
		if p.verifySet(ctx, name) {
			verified[name] = true
		}
	}
}

// trustsTable reports whether writes may rely on the last known state.
func (p *Policy) trustsTable() bool {
	return p.begun && !p.unread && p.err == nil && p.drifts == p.heal.seen()
}

// writePending writes the pending steps if the table is trusted, and reports whether it did.
func (p *Policy) writePending(ctx context.Context) bool {
	if len(p.pendingSteps()) == 0 || !p.trustsTable() {
		return false
	}
	if p.bringLight(ctx) != nil { // p.err has the error
		return false
	}
	return p.bring(ctx, p.pendingSteps()) == nil
}

// verifySet reports whether a set has its last known members.
func (p *Policy) verifySet(ctx context.Context, name string) bool {
	var keys []string
	var err error
	read := func() { keys, err = p.kernel.Members(ctx, name) }
	matches := func() bool {
		known := p.table.actual.sets[name]
		return err == nil && known != nil && known.hasExactly(keys)
	}
	wrote := p.writeDuring(ctx, read)
	if matches() {
		return true
	}
	if !wrote || !p.trustsTable() {
		return false
	}
	read() // the writes may have changed this set, so now they wait
	return matches()
}

// writeDuring runs read in another goroutine, and writes new steps until it returns. It reports whether there were any.
func (p *Policy) writeDuring(ctx context.Context, read func()) (wrote bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		read()
	}()
	for {
		select {
		case <-done:
			return wrote
		case <-p.added:
			wrote = p.writePending(ctx) || wrote
		}
	}
}

// hasExactly compares the members with the result of Kernel.Members.
func (c *content) hasExactly(keys []string) bool {
	for _, key := range keys {
		if c.flags&flagInterval != 0 && len(key) == c.keyLen {
			key += key // a range of one key
		}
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
