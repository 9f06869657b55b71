package kube

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/go-logr/logr"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/utils/clock"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
)

// How long a feed waits after a failure: doubling from the first to the last, and up to
// twice as long by chance, so that the agents of a cluster do not return all at once.
const (
	firstWait = 500 * time.Millisecond
	// lastWait is for what is needed.
	lastWait = 8 * time.Second
	// lastIgnoredWait is for kinds that may well not be installed.
	lastIgnoredWait = time.Minute
)

// contents is what a feed keeps of the objects that it sees. Its methods report whether
// anything changed; the Source's mutex is held.
type contents interface {
	set(metav1.Object) bool
	remove(metav1.Object) bool
	replace([]any) bool
	len() int
}

// feed is one list and watch of the API server, run by client-go's reflector: it is the
// source that the reflector reads and the store that it fills, and so sees all that goes
// well and wrong.
//
// Invariant: what contents holds was told by the server; no failure takes anything away.
type feed struct {
	s         *Source
	name      string // the resource, and what it is narrowed to
	resource  string // "ippools.projectcalico.org"
	needed    bool   // no snapshot is made before this was read
	expected  bool   // a missing CRD is a problem, although the feed is not needed
	source    *kubeapi.ListWatch
	sample    runtime.Object         // of the type that arrives
	strip     func(any) (any, error) // cuts an object to what is used; may be nil
	contents  contents
	onChange  func()    // after a change of contents; also of health for whoever waits; the mutex is held
	observer  func(any) // receives each version of the feed's only object, or nil; optional
	lastWait  time.Duration
	demand    *demand       // nil for a feed that always runs
	podSource *podSource    // nil unless the objects can also come from the controller
	tried     chan struct{} // closed when the server answered once, or could not be reached

	// The Source's mutex guards these.
	synced       time.Time // when all objects were first read; zero: never
	failing      error     // why the watch does not stand; nil: it stands or was not tried
	failingSince time.Time
	missing      time.Time // since when the server has said that there is no such resource, last it answered
	failures     int       // of the reflector's attempts, in a row
	awayCounted  bool
	gap          gap
	version      uint64 // the resourceVersion of the last change or list; only with podSource
	ended        bool   // nobody reads it any more
	refusal      error  // what List answers after a Watch that was refused

	deleted map[string]metav1.Object // the synced objects that wait for their removal, by rowKey
}

// refused reports whether the API server has answered, and will answer the same until
// somebody changes something.
func refused(err error) bool {
	switch apierrors.ReasonForError(err) {
	case metav1.StatusReasonNotFound, metav1.StatusReasonForbidden, metav1.StatusReasonUnauthorized, metav1.StatusReasonBadRequest,
		metav1.StatusReasonInvalid, metav1.StatusReasonMethodNotAllowed, metav1.StatusReasonNotAcceptable:
		return true
	}
	return false
}

// run reads the server until ctx is cancelled.
func (f *feed) run(ctx context.Context) {
	switch {
	case f.demand != nil:
		f.runOnDemand(ctx)
	case f.podSource != nil:
		f.podSource.run(ctx)
	default:
		f.read(ctx)
	}
}

// read lists and watches until ctx is cancelled.
func (f *feed) read(ctx context.Context) {
	logger := logr.FromSlogHandler(debugOnly{f.s.log.Handler()})
	ctx = klog.NewContext(ctx, logger)
	r := cache.NewReflectorWithOptions(f, f.sample, f, cache.ReflectorOptions{
		Logger: &logger, Name: f.name, TypeDescription: f.name, Clock: waitClock{clock.RealClock{}, ctx, f},
		Backoff: &wait.Backoff{Duration: firstWait, Factor: 2, Jitter: 1, Steps: 10, Cap: f.lastWait}, MinWatchTimeout: kubeapi.MinWatchTimeout,
	})
	delay := firstWait
	for ctx.Err() == nil {
		start := time.Now()
		if err := r.ListAndWatchWithContext(ctx); err != nil && ctx.Err() == nil && !f.noted(err) {
			f.failed(err)
		}
		if ctx.Err() != nil {
			return
		}
		f.interrupted()
		if time.Since(start) > time.Minute {
			delay = firstWait
		}
		f.wait(ctx, delay+rand.N(delay))
		f.delayReconnect(ctx)
		delay = min(2*delay, f.lastWait)
	}
}

// noted reports whether an attempt ended because of what is known already, or only to begin
// anew.
func (f *feed) noted(err error) bool {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	return apierrors.IsResourceExpired(err) || apierrors.IsGone(err) || f.failing != nil && errors.Is(err, f.failing)
}

// wait sleeps for d, or until ctx ends. Unless the API server has refused this feed, the wait also ends when the server
// responds to another feed again. If the watch has only ended, a CNI ADD ends the wait too.
func (f *feed) wait(ctx context.Context, d time.Duration) {
	f.s.mu.Lock()
	back, urged := f.s.back, f.s.urged
	if refused(f.failing) {
		back = nil
	}
	if f.failing != nil {
		urged = nil
	}
	if (!refused(f.failing) || apierrors.IsUnauthorized(f.failing)) && d > 2*lastWait {
		// lastIgnoredWait is for the refusal of one kind. After an outage the NodeShards must return in time, and after the
		// renewal of the token new pods wait for every kind of policy.
		d = lastWait + rand.N(lastWait)
	}
	neverInstalled := f.absent() && f.synced.IsZero()
	if f.gap.open && refused(f.failing) && !neverInstalled && time.Since(f.failingSince) < maxBehind {
		d = min(d, 2*firstWait) // a server that starts refuses what it will allow a moment later, and new pods wait for it
	}
	f.s.mu.Unlock()
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-back:
	case <-urged:
	case <-t.C:
	}
}

// waitClock makes a reflector wait between its attempts as its feed does: of client-go's
// waits some do not end with their context.
type waitClock struct {
	clock.RealClock
	ctx  context.Context
	feed *feed
}

// After implements clock.Clock.
func (c waitClock) After(d time.Duration) <-chan time.Time {
	ch := make(chan time.Time, 1)
	go func() {
		c.feed.wait(c.ctx, d)
		ch <- time.Now()
	}()
	return ch
}

// List implements cache.ListerWatcher.
func (f *feed) List(o metav1.ListOptions) (runtime.Object, error) {
	return f.ListWithContext(context.Background(), o)
}

// Watch implements cache.ListerWatcher.
func (f *feed) Watch(o metav1.ListOptions) (apiwatch.Interface, error) {
	return f.WatchWithContext(context.Background(), o)
}

// ListWithContext is what the reflector falls back to when it cannot stream a list. What
// was refused as a stream is not asked for once more.
func (f *feed) ListWithContext(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	f.s.mu.Lock()
	err := f.refusal
	f.refusal = nil
	f.s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	answered := f.takeTurn(ctx)
	list, err := f.source.ListWithContext(ctx, o)
	answered()
	if ctx.Err() != nil { // the reflector has returned, and the feed may have another source
		return nil, ctx.Err()
	}
	if err != nil {
		f.failed(err)
		return nil, err
	}
	f.stands()
	return list, nil
}

// WatchWithContext opens a stream.
func (f *feed) WatchWithContext(ctx context.Context, o metav1.ListOptions) (apiwatch.Interface, error) {
	if err := f.skipRequest(o); err != nil {
		return nil, err
	}
	if f.wasAway() {
		f.delayReconnect(ctx)
	}
	f.s.mu.Lock()
	f.gap.begin(time.Now())
	f.s.mu.Unlock()
	defer f.takeTurn(ctx)()
	w, err := f.source.WatchWithContext(ctx, o)
	if err != nil {
		if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
			return nil, err // the reflector lists anew
		}
		if f.streamingRejected(o, err) {
			return nil, err
		}
		f.failed(err)
		if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) {
			f.s.mu.Lock()
			f.refusal = err
			f.s.mu.Unlock()
		}
		return nil, err
	}
	if f.wasAway() && o.ResourceVersion != "" && o.SendInitialEvents == nil {
		if err := f.checkNotBehind(ctx, o.ResourceVersion); err != nil {
			w.Stop()
			if !apierrors.IsResourceExpired(err) {
				f.failed(err)
			}
			return nil, err
		}
	}
	f.opened(o)
	f.stands()
	return w, nil
}

// opened notes that a watch was opened, before it tells anything.
func (f *feed) opened(o metav1.ListOptions) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	missed := f.gap.open
	f.gap.opened(time.Now(), o)
	if missed && !f.ended {
		f.onChange()
		if !f.gap.open {
			f.s.changedAfter(catchUpTime)
		}
	}
}

// wasAway reports whether the server did not answer this feed when it was last asked.
func (f *feed) wasAway() bool {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	return f.awayCounted
}

// checkNotBehind returns an error that has the reflector list anew when a server that was away
// has come back with less than it told before, out of a backup. A watch from a resourceVersion
// that it has not reached yet would stand, and tell nothing. Reading one object costs the
// server little, where a new list by every agent after every outage would not.
func (f *feed) checkNotBehind(ctx context.Context, told string) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	list, err := f.source.ListWithContext(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return err
	}
	m, err := meta.ListAccessor(list)
	if err != nil {
		return err
	}
	// resourceVersions of one resource are numbers that grow; of what is no number nobody can
	// tell.
	now, nerr := strconv.ParseUint(m.GetResourceVersion(), 10, 64)
	then, terr := strconv.ParseUint(told, 10, 64)
	if nerr == nil && terr == nil && now >= then {
		return nil
	}
	return apierrors.NewResourceExpired("resourceVersion " + told + " is not one of the API server's, which is at " + m.GetResourceVersion())
}

// wasTried closes tried. s.mu is held.
func (f *feed) wasTried() {
	select {
	case <-f.tried:
	default:
		close(f.tried)
	}
}

// stands notes that the server answers.
func (f *feed) stands() {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	f.wasTried()
	f.refusal = nil
	if f.failing == nil || f.ended {
		return
	}
	if f.awayCounted {
		close(f.s.back)
		f.s.back = make(chan struct{})
	}
	f.countAway(false)
	f.failing, f.failingSince, f.missing, f.failures = nil, time.Time{}, time.Time{}, 0
	f.onChange()
	f.s.changed()
}

// end notes that nobody reads the feed any more: what its reflector still brings is dropped, since nobody would take
// it back. s.mu is held.
func (f *feed) end() {
	f.countAway(false)
	f.ended = true
}

// failed notes why the watch does not stand.
func (f *feed) failed(err error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	f.wasTried()
	if f.ended {
		return
	}
	f.failures++
	first := f.failing == nil || refused(f.failing) != refused(err)
	if first {
		f.failingSince = time.Now()
	}
	if f.failing == nil || f.failing.Error() != err.Error() {
		f.s.log.Debug("watch failed", "watch", f.name, "error", err)
	}
	f.failing, f.gap.open = err, true
	switch {
	case apierrors.IsNotFound(err):
		if f.missing.IsZero() {
			f.missing = time.Now()
			f.s.changedAfter(refusalGrace) // absent is true from then on
		}
	case refused(err) || !f.absent():
		f.missing = time.Time{}
	}
	f.countAway(!refused(err))
	if first {
		f.onChange()
		f.s.changed()
		if refused(err) {
			f.s.changedAfter(refusalGrace)
		}
	}
}

// countAway keeps count of the feeds that get no answer, and logs the first and the last.
func (f *feed) countAway(away bool) {
	if away == f.awayCounted {
		return
	}
	f.awayCounted = away
	s := f.s
	if away {
		if s.away++; s.away == 1 {
			s.log.Warn("the API server does not answer; the objects read earlier stay applied", "watch", f.name, "error", f.failing)
		}
	} else if s.away--; s.away == 0 {
		s.log.Info("the API server answers again")
	}
}

// problem is what to say of a feed that the server refuses. s.mu is held.
func (f *feed) problem() (model.Problem, bool) {
	if f.failing == nil || !refused(f.failing) || time.Since(f.failingSince) < refusalGrace {
		return model.Problem{}, false
	}
	p := model.Problem{Object: model.Object{Kind: "Watch", Name: f.name}}
	switch {
	case apierrors.IsNotFound(f.failing):
		if !f.needed && !f.expected {
			return p, false // nobody can have objects of a kind that does not exist
		}
		p.Object = model.Object{Kind: "CustomResourceDefinition", Name: f.resource}
		p.Message = "is not installed; apply the CustomResourceDefinitions of this release"
	case apierrors.IsForbidden(f.failing):
		p.Message = "is forbidden; grant list and watch to the agent, as its ClusterRole in this release does: " + f.failing.Error()
	case apierrors.IsUnauthorized(f.failing):
		return f.s.UnauthorizedProblem(), true
	case apierrors.IsBadRequest(f.failing):
		p.Message = "is refused; apply the CustomResourceDefinitions of this release, which make their fields selectable: " + f.failing.Error()
	default:
		p.Message = "is refused: " + f.failing.Error()
	}
	if !f.synced.IsZero() {
		p.Message += "; the objects read earlier stay applied"
	}
	return p, true
}

// Add implements cache.ReflectorStore.
func (f *feed) Add(obj any) error { return f.put(obj) }

// Update implements cache.ReflectorStore.
func (f *feed) Update(obj any) error { return f.put(obj) }

func (f *feed) put(obj any) error {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	o := obj.(metav1.Object)
	f.reached(o.GetResourceVersion())
	if len(f.deleted) > 0 {
		delete(f.deleted, rowKey(o.GetNamespace(), o.GetName()))
	}
	f.observe(obj)
	if !f.ended && f.contents.set(o) {
		f.onChange()
	}
	return nil
}

// Delete implements cache.ReflectorStore.
func (f *feed) Delete(obj any) error {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	o := obj.(metav1.Object)
	f.reached(o.GetResourceVersion())
	f.observe()
	if isSynced(o) {
		f.removeLater(o)
	} else {
		f.remove(o)
	}
	return nil
}

// Replace implements cache.ReflectorStore: the server has told all objects. What is not
// among them is gone.
func (f *feed) Replace(objs []any, version string) error {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	if f.ended {
		return nil
	}
	f.reached(version)
	f.deleted = nil
	if f.demand != nil {
		f.demand.assumed = false
	}
	f.observe(objs...)
	changed := f.contents.replace(objs)
	if f.gap.open {
		f.gap.open, changed = false, true
	}
	if f.synced.IsZero() {
		f.synced, changed = time.Now(), true
	}
	if changed {
		f.onChange()
	}
	return nil
}

// Resync implements cache.ReflectorStore; there is nothing to do.
func (f *feed) Resync() error { return nil }

// Transformer implements cache.TransformingStore: a list that arrives as a stream is cut
// object by object.
func (f *feed) Transformer() cache.TransformFunc {
	if f.strip == nil {
		return nil
	}
	return f.strip
}

// observe passes the object, or nil without one, to the observer. s.mu is held.
func (f *feed) observe(objs ...any) {
	switch {
	case f.observer == nil:
	case len(objs) == 0:
		f.observer(nil)
	default:
		f.observer(objs[0])
	}
}
