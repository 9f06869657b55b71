package kube

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// After a restart the API server has no history, so every watch of every agent needs a new list. Each agent delays
// the attempt to resume a watch, and then the list, by a random time that grows with the cluster. The first lists of an
// agent are never delayed, and neither are those of an agent with a pod to attach.

const (
	// relistSpread times the number of nodes is the period over which the agents spread their lists; maxRelistSpread at most.
	relistSpread, maxRelistSpread = 2 * time.Millisecond, 10 * time.Second
	// urgentFor is how long lists are not delayed after a CNI ADD.
	urgentFor = time.Minute
	// maxCheapList is the number of objects up to which a list costs less than the two requests that resume a watch.
	maxCheapList = 200
	// streamingRetry is how long streaming lists are not tried after the API server has rejected one.
	streamingRetry = time.Hour
)

var errNoStreaming = errors.New("the API server does not support streaming lists")

// skipRequest returns an error in place of a watch request that would probably fail. The reflector then lists.
func (f *feed) skipRequest(o metav1.ListOptions) error {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	switch {
	case o.SendInitialEvents != nil && time.Since(f.s.streamingRejectedAt) < streamingRetry:
		return errNoStreaming
	case o.SendInitialEvents == nil && o.ResourceVersion != "" && f.awayCounted && !apierrors.IsTooManyRequests(f.failing) && f.contents.len() <= maxCheapList:
		return apierrors.NewResourceExpired("the API server was unreachable")
	}
	return nil
}

// streamingRejected reports and records that the API server has rejected a streaming list, as it does without the
// feature gate WatchList.
func (f *feed) streamingRejected(o metav1.ListOptions, err error) bool {
	if o.SendInitialEvents == nil || !apierrors.IsInvalid(err) {
		return false
	}
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	f.s.streamingRejectedAt = time.Now()
	return true
}

// spread returns this agent's delay within a period of perNode for each other node. The caller holds s.mu.
func (s *Source) spread(perNode, limit time.Duration) time.Duration {
	return time.Duration(s.offset * float64(min(time.Duration(s.nodes.table.len())*perNode, limit)))
}

// urge ends the delay of all lists, because a new pod may be waiting for them.
func (s *Source) urge() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.urgedAt = time.Now()
	close(s.urged)
	s.urged = make(chan struct{})
}

// interrupted records that the feed misses events until its next list.
func (f *feed) interrupted() {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	if !f.gap.open && !f.ended {
		f.gap.open = true
		f.onChange()
	}
}

// delayReconnect waits before a request that follows an interruption.
func (f *feed) delayReconnect(ctx context.Context) {
	s := f.s
	s.mu.Lock()
	delay, urged := s.spread(relistSpread, maxRelistSpread), s.urged
	skip := f.synced.IsZero() || time.Since(s.urgedAt) < urgentFor
	s.mu.Unlock()
	if skip {
		return
	}
	select {
	case <-ctx.Done():
	case <-urged:
	case <-time.After(delay):
	}
}
