// Package events records Kubernetes events in the background. The repetitions of an event become its series, as with
// client-go's tools/events, which package builtin forbids.
package events

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record/util"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
)

const (
	// seriesTime is the time between two writes of a series, and the time without a repetition after which it ends.
	seriesTime = 6 * time.Minute
	// An event waits for an unreachable API server for maxTries times retryDelay.
	maxTries   = 12
	retryDelay = 10 * time.Second
	queueSize  = 1000

	// The API server's limits, in bytes.
	maxNote     = 1024
	maxInstance = 128
)

// key identifies the repetitions of an event. They keep the note of the first one.
type key struct {
	about                corev1.ObjectReference
	kind, reason, action string
}

type series struct {
	event   *eventsv1.Event
	last    time.Time
	count   int32
	written int32 // the count at the last write
}

// Recorder writes the events of one program.
type Recorder struct {
	client               *builtin.Client
	log                  *slog.Logger
	controller, instance string
	queue                chan *eventsv1.Event

	// These fields belong to Run.
	recent  map[key]*series
	failing bool
}

// New returns a Recorder. controller is the program's name.
func New(client *builtin.Client, log *slog.Logger, controller string) *Recorder {
	host, _ := os.Hostname() // the instance is valid without it
	return &Recorder{
		client: client, log: log, controller: controller, instance: truncate(controller+"-"+host, maxInstance),
		queue: make(chan *eventsv1.Event, queueSize), recent: map[key]*series{},
	}
}

// Note returns a text that is short enough for an event.
func Note(text string) string { return truncate(text, maxNote) }

func truncate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-len("...")], "") + "..."
}

// Record queues an event. It does not block, and drops the event if the queue is full.
func (r *Recorder) Record(about corev1.ObjectReference, kind, reason, action, note string) {
	now := time.Now()
	e := &eventsv1.Event{
		ObjectMeta: metav1.ObjectMeta{Name: util.GenerateEventName(about.Name, now.UnixNano()), Namespace: cmp.Or(about.Namespace, metav1.NamespaceDefault)},
		EventTime:  metav1.NewMicroTime(now), ReportingController: r.controller, ReportingInstance: r.instance,
		Regarding: about, Type: kind, Reason: reason, Action: action, Note: Note(note),
	}
	select {
	case r.queue <- e:
	default:
	}
}

// Run writes the events until ctx is cancelled.
func (r *Recorder) Run(ctx context.Context) {
	tick := time.NewTicker(seriesTime)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-r.queue:
			r.add(ctx, e)
		case <-tick.C:
			r.flush(ctx)
		}
	}
}

// add writes an event and its first repetition. flush writes the later ones.
func (r *Recorder) add(ctx context.Context, e *eventsv1.Event) {
	k := key{e.Regarding, e.Type, e.Reason, e.Action}
	s := r.recent[k]
	if s == nil {
		s = &series{event: e}
		r.recent[k] = s
	}
	s.count++
	s.last = e.EventTime.Time
	if s.count <= 2 {
		r.write(ctx, s)
	}
}

func (r *Recorder) flush(ctx context.Context) {
	for k, s := range r.recent {
		if s.written != s.count {
			r.write(ctx, s)
		}
		if time.Since(s.last) > seriesTime {
			delete(r.recent, k)
		}
	}
}

// write logs the first of several failures. It repeats only a request without a response.
func (r *Recorder) write(ctx context.Context, s *series) {
	s.written = s.count
	for range maxTries {
		err := r.send(ctx, s)
		// An earlier try may have created the event. A deleted namespace accepts none.
		if ctx.Err() != nil || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err) || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
			return
		}
		if err != nil && !r.failing {
			r.log.Warn("cannot send events", "about", s.event.Regarding.Kind+" "+s.event.Regarding.Name, "reason", s.event.Reason, "error", err)
		}
		r.failing = err != nil
		if err == nil || errors.As(err, new(*apierrors.StatusError)) {
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(retryDelay):
		}
	}
}

func (r *Recorder) send(ctx context.Context, s *series) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	client := r.client.EventsV1().Events(s.event.Namespace)
	if s.count > 1 {
		s.event.Series = &eventsv1.EventSeries{Count: s.count, LastObservedTime: metav1.NewMicroTime(s.last)}
		patch, _ := json.Marshal(map[string]any{"series": s.event.Series}) // it has a number and a time
		if _, err := client.Patch(ctx, s.event.Name, types.MergePatchType, patch, metav1.PatchOptions{}); !apierrors.IsNotFound(err) {
			return err
		}
	}
	_, err := client.Create(ctx, s.event, metav1.CreateOptions{})
	return err
}
