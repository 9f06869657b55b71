package dnspolicy

import (
	"context"
	"time"

	"github.com/causeway-net/causeway/felix/dnspolicy/cache"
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

// requestSave returns the number of the request. It is called with mu held.
func (l *Learner) requestSave() uint64 {
	s := &l.saves
	if l.cache.JournalLen() > maxUnsaved {
		l.cache.Journal()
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
	s, request := &l.saves, l.requestSave()
	if s.err == nil && (s.busy.IsZero() || time.Since(s.busy) < maxSaveWait) {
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
	s, file := &l.saves, &l.file
	l.mu.Lock()
	usage, _ := l.cache.Usage()
	request, records, write := s.requested, l.cache.Journal(), file.add
	switch {
	case l.cache.Watched() == 0:
		write = func([]cache.Record) error { return file.remove() }
	case whole || s.rewrite || file.records == 0 || file.records > 2*(usage.Allowed+usage.Other)+spareRecords:
		records, write = l.cache.Snapshot(), file.replace
	}
	s.busy, s.rewrite = time.Now(), false
	l.mu.Unlock()

	err := write(records)

	l.mu.Lock()
	defer l.mu.Unlock()
	s.done, s.busy, s.rewrite, s.err = request, time.Time{}, s.rewrite || err != nil, err
	s.ended.Broadcast()
	return err == nil
}
