package dnspolicy

import (
	"context"
	"time"
)

const (
	// spareRecords is the number of outdated records, beyond one for each entry, at which the file is rewritten.
	spareRecords = 10_000
	// maxUnsaved is the number of records that wait for a stalled disk. Beyond it the file is rewritten instead.
	maxUnsaved = 100_000
	// saveRetry is the time between writes after a failure.
	saveRetry = 5 * time.Second
	// maxSaveWait is the longest time that an answer waits for the disk.
	maxSaveWait = 100 * time.Millisecond
)

// saves is the state of the goroutine that writes the file. No other goroutine waits for the disk without a limit.
type saves struct {
	passes
	wake    chan struct{}
	busy    time.Time // the start of the current write; zero while idle
	rewrite bool      // the file lacks records that the journal no longer has
	err     error
}

// busyFor reports whether the current write has lasted for d.
func (s *saves) busyFor(d time.Duration) bool { return !s.busy.IsZero() && time.Since(s.busy) >= d }

// requestSave returns the number of the request. It is called with mu held.
func (l *Learner) requestSave() uint64 {
	s := &l.saves
	if l.cache.JournalLen() > maxUnsaved {
		l.cache.Journal() // discards the records
		s.rewrite = true
	}
	s.requested++
	signal(s.wake)
	return s.requested
}

// awaitSave waits until the changes are in the file, unless the disk is slow.
func (l *Learner) awaitSave() {
	ctx, cancel := context.WithTimeout(context.Background(), maxSaveWait)
	defer cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.saves
	request := l.requestSave()
	if s.err == nil && !s.busyFor(maxSaveWait) {
		_ = s.ended.Wait(ctx, func() bool { return s.done >= request })
	}
}

func (l *Learner) runSaves(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-l.saves.wake:
		}
		if !l.save(false) {
			select {
			case <-ctx.Done():
			case <-time.After(saveRetry):
			}
		}
	}
}

// save writes the changes of the cache. With whole it rewrites the file, which also stores the entries without a rule.
func (l *Learner) save(whole bool) (ok bool) {
	s := &l.saves
	l.mu.Lock()
	request := s.requested
	write := l.nextWrite(whole || s.rewrite)
	s.busy = time.Now()
	s.rewrite = false // requestSave may set it again during the write
	l.mu.Unlock()

	err := write()

	l.mu.Lock()
	defer l.mu.Unlock()
	s.done = request
	s.busy = time.Time{}
	s.err = err
	if err != nil {
		s.rewrite = true // the records have left the journal, and the file may end in a partial line
	}
	s.ended.Broadcast()
	return err == nil
}

// nextWrite empties the journal, and returns the write that brings the file up to date. It is called with mu held; the
// write needs no lock.
func (l *Learner) nextWrite(rewrite bool) func() error {
	file := &l.file
	usage, _ := l.cache.Usage()
	changes := l.cache.Journal()
	mostlyOutdated := file.records > 2*(usage.Allowed+usage.Other)+spareRecords
	switch {
	case l.cache.Watched() == 0:
		return file.remove
	case rewrite || file.records == 0 || mostlyOutdated:
		all := l.cache.Snapshot()
		return func() error { return file.replace(all) }
	}
	return func() error { return file.add(changes) }
}
