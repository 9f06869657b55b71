package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/events"
	"github.com/causeway-net/causeway/internal/process/task"
)

// Loop is one cluster-wide control loop. A Loop that also implements prometheus.Collector is collected on every
// replica, leader or not.
type Loop interface {
	// Setup is called each time this replica becomes the leader. It registers the loop's informers, handlers and
	// tasks with t. It must not block or start goroutines.
	Setup(t *Term) error
}

// LoopFunc adapts a function to the Loop interface.
type LoopFunc func(t *Term) error

// Setup calls f.
func (f LoopFunc) Setup(t *Term) error { return f(t) }

// EventFunc is the type of [Term.Event].
type EventFunc func(about corev1.ObjectReference, eventType, reason, action, note string)

// Term is one period of leadership. Its informers and tasks stop when the Lease is lost, so each term starts from
// the state in the API server. Except for Event and EventNow, its methods may only be called from [Loop.Setup].
type Term struct {
	Clients   *kubeapi.Clients
	Namespace string // the controller's own namespace
	Log       *slog.Logger
	Now       func() time.Time

	recorder        *events.Recorder
	informers       map[string]cache.SharedIndexInformer // by resource
	nodeAnnotations []string                             // keys that the Node cache keeps
	tasks           []task.Task
	tasksAfterSync  []task.Task
	readyChecks     []func() error
	collectors      []func(chan<- prometheus.Metric)
}

func newTerm(cfg Config, recorder *events.Recorder) (*Term, error) {
	t := &Term{
		Clients: cfg.Clients, Namespace: cfg.Namespace, Log: cfg.Log, Now: cfg.Now,
		recorder: recorder, informers: map[string]cache.SharedIndexInformer{},
	}
	for _, l := range cfg.Loops {
		if err := l.Setup(t); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// Go registers a task that starts with the term. The task itself must wait for the caches that it reads.
func (t *Term) Go(run task.Task) { t.tasks = append(t.tasks, run) }

// GoAfterSync registers a task that starts when all shared informers have synced. Such a task never mistakes an
// object that is not cached yet for a deleted one (I4).
func (t *Term) GoAfterSync(run task.Task) { t.tasksAfterSync = append(t.tasksAfterSync, run) }

// AddReadyCheck makes the leader unready while check returns an error.
func (t *Term) AddReadyCheck(check func() error) { t.readyChecks = append(t.readyChecks, check) }

// AddMetrics registers a function that is called at each scrape during this term.
func (t *Term) AddMetrics(collect func(chan<- prometheus.Metric)) {
	t.collectors = append(t.collectors, collect)
}

// Event records a Kubernetes event about an object. It truncates a note that is too long.
func (t *Term) Event(about corev1.ObjectReference, eventType, reason, action, note string) {
	t.recorder.Record(about, eventType, reason, action, note)
}

// EventNow is Event for a namespaced object, but returns after the API server has responded. Event writes in the
// background, loses events at the end of a term, and merges those that differ only in their note. A failure is logged.
func (t *Term) EventNow(ctx context.Context, about corev1.ObjectReference, eventType, reason, action, note string) {
	request, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	event := &eventsv1.Event{
		ObjectMeta: metav1.ObjectMeta{GenerateName: about.Name + "-"},
		EventTime:  metav1.NewMicroTime(t.Now()), ReportingController: Name, ReportingInstance: Name,
		Regarding: about, Type: eventType, Reason: reason, Action: action, Note: events.Note(note),
	}
	_, err := t.Clients.Core.EventsV1().Events(about.Namespace).Create(request, event, metav1.CreateOptions{})
	// A namespace that is being deleted accepts no events.
	if err != nil && ctx.Err() == nil && !apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		t.Log.Warn("cannot record an event", "object", about.Namespace+"/"+about.Name, "note", event.Note, "error", err)
	}
}

// ready returns an error while a shared informer has not synced or a loop's ready check fails.
func (t *Term) ready() error {
	var waiting []string
	for resource, i := range t.informers {
		if !i.HasSynced() {
			waiting = append(waiting, resource)
		}
	}
	if len(waiting) > 0 {
		slices.Sort(waiting)
		return fmt.Errorf("these caches have not synced yet: %v", waiting)
	}
	var errs []error
	for _, check := range t.readyChecks {
		errs = append(errs, check())
	}
	return errors.Join(errs...)
}

// run runs the shared informers and all tasks until ctx is cancelled or a task fails.
func (t *Term) run(ctx context.Context) error {
	tasks := slices.Clone(t.tasks)
	for resource, i := range t.informers {
		tasks = append(tasks, task.Func("watch "+resource, func(ctx context.Context) error { i.RunWithContext(ctx); return nil }))
	}
	return task.Run(ctx, t.Log, append(tasks, task.Func("loops", t.runAfterSync))...)
}

func (t *Term) runAfterSync(ctx context.Context) error {
	for _, i := range t.informers {
		if !cache.WaitForCacheSync(ctx.Done(), i.HasSynced) {
			return nil
		}
	}
	t.Log.Info("caches synced; starting the loops")
	return task.Run(ctx, t.Log, t.tasksAfterSync...)
}
