// Package nodestatus fills in the CalicoNodeStatus objects for this node. It writes the state of the BGP daemon,
// sessions and routes to their status every updatePeriodSeconds.
//
// An agent watches only the metadata of its own node's objects. A status write therefore reaches no other agent, and
// a thousand nodes can write at once.
package nodestatus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/node"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

const resource = "caliconodestatuses"

// ErrStarting means that the agent has just started and its BGP sessions are not yet established. The update is retried.
var ErrStarting = errors.New("the BGP speaker has just started")

// ReasonRoutesLeftOut is the event reason for a status whose route list was truncated.
const ReasonRoutesLeftOut = "RoutesLeftOut"

// Config configures a Responder. All fields are required.
type Config struct {
	Clients *kubeapi.Clients
	Node    string
	Log     *slog.Logger
	// Facts collects the state for the given classes, or returns ErrStarting.
	Facts func(ctx context.Context, classes []v3.NodeStatusClass) (*Facts, error)
	// WhileUsed calls watch while the resource may have objects, until ctx is cancelled.
	WhileUsed func(ctx context.Context, resource string, watch func(context.Context))
	// Event records a warning event about an object. It must not block.
	Event func(about *corev1.ObjectReference, reason, logListError string)
}

// Responder updates the CalicoNodeStatus objects of one node.
type Responder struct {
	cfg     Config
	log     *slog.Logger
	objects kubeapi.Resource[*v3.CalicoNodeStatus, *v3.CalicoNodeStatusList]
	wake    chan struct{} // buffered; signals a change of requests

	mu            sync.Mutex
	requests      map[string]*request // by object name
	lastListError string              // the last list error, so that it is logged once
}

// request is the update schedule of one CalicoNodeStatus.
type request struct {
	uid        types.UID
	generation int64                    // changes with the spec, but not with the status
	spec       *v3.CalicoNodeStatusSpec // used only by Run; nil until fetched
	due        time.Time                // next update; zero: none until the spec changes
	failures   int                      // consecutive
	warned     bool                     // the RoutesLeftOut event was sent
}

// New returns a Responder. It sends no API request.
func New(cfg Config) *Responder {
	return &Responder{
		cfg: cfg, log: cfg.Log.With("task", "nodestatus"), wake: make(chan struct{}, 1), requests: map[string]*request{},
		objects: kubeapi.NewResource[v3.CalicoNodeStatus, v3.CalicoNodeStatusList](cfg.Clients.V3, resource, ""),
	}
}

func (r *Responder) String() string { return "nodestatus" }

// Run watches and updates the objects until ctx is cancelled.
func (r *Responder) Run(ctx context.Context) error {
	ctx = klog.NewContext(ctx, logr.Discard()) // logListError reports failures instead
	var watching sync.WaitGroup
	watching.Go(func() { r.cfg.WhileUsed(ctx, resource, r.watch) })
	defer watching.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-timer.C:
		}
		for name, q := range r.due(time.Now()) {
			err := r.update(ctx, name, q)
			if ctx.Err() != nil {
				return nil
			}
			r.reschedule(name, q, err, time.Now())
		}
		if next := r.next(); !next.IsZero() {
			timer.Reset(time.Until(next))
		}
	}
}

// watch schedules the objects until ctx is cancelled, and then forgets them.
func (r *Responder) watch(ctx context.Context) {
	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: r.source(), ObjectType: &metav1.PartialObjectMetadata{}, Transform: strip,
		Handler: cache.ResourceEventHandlerFuncs{
			AddFunc:    func(o any) { r.schedule(o.(*metav1.PartialObjectMetadata)) },
			UpdateFunc: func(_, o any) { r.schedule(o.(*metav1.PartialObjectMetadata)) },
			DeleteFunc: r.forget,
		},
	})
	informer.RunWithContext(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.requests)
}

// source lists and watches the metadata of this node's objects. The field is one of the CRD's selectableFields.
func (r *Responder) source() *kubeapi.ListWatch {
	objects := r.cfg.Clients.Metadata.Resource(v3.SchemeGroupVersion.WithResource(resource))
	own := fields.OneTermEqualSelector("spec.node", r.cfg.Node).String()
	return kubeapi.NewListWatch(
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			o.FieldSelector = own
			l, err := objects.List(ctx, o)
			r.logListError(ctx, err)
			return l, err
		},
		func(ctx context.Context, o metav1.ListOptions) (apiwatch.Interface, error) {
			o.FieldSelector = own
			return objects.Watch(ctx, o)
		})
}

// logListError logs each distinct error from the API server once. Connection errors are logged elsewhere.
func (r *Responder) logListError(ctx context.Context, err error) {
	message := ""
	if apierrors.ReasonForError(err) != metav1.StatusReasonUnknown {
		message = err.Error()
	}
	r.mu.Lock()
	fresh := message != r.lastListError
	r.lastListError = message
	r.mu.Unlock()
	if fresh && message != "" && ctx.Err() == nil {
		r.log.Warn("cannot list CalicoNodeStatus objects; the CRD may be from an earlier release", "error", err)
	}
}

func strip(o any) (any, error) {
	m, ok := o.(*metav1.PartialObjectMetadata)
	if !ok {
		return o, nil
	}
	return &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Name: m.Name, UID: m.UID, Generation: m.Generation, ResourceVersion: m.ResourceVersion}}, nil
}

// schedule makes an object due immediately if it is new or its spec has changed.
func (r *Responder) schedule(m *metav1.PartialObjectMetadata) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q := r.requests[m.Name]; q != nil && q.uid == m.UID && q.generation == m.Generation {
		return
	}
	r.requests[m.Name] = &request{uid: m.UID, generation: m.Generation, due: time.Now()}
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *Responder) forget(o any) {
	key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(o)
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.requests, key)
}

// due returns the objects whose update is due.
func (r *Responder) due(now time.Time) map[string]*request {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := map[string]*request{}
	for name, q := range r.requests {
		if !q.due.IsZero() && !q.due.After(now) {
			out[name] = q
		}
	}
	return out
}

// next returns the time of the next update, or the zero Time if none is scheduled.
func (r *Responder) next() (at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, q := range r.requests {
		if !q.due.IsZero() && (at.IsZero() || q.due.Before(at)) {
			at = q.due
		}
	}
	return at
}

// reschedule sets an object's next update after an attempt. After a success with period 0 there is none until the
// spec changes.
func (r *Responder) reschedule(name string, q *request, err error, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var period time.Duration
	if q.spec != nil && q.spec.UpdatePeriodSeconds != nil {
		period = time.Duration(*q.spec.UpdatePeriodSeconds) * time.Second
	}
	switch {
	case errors.Is(err, ErrStarting):
		q.due = now.Add(time.Second)
	case err != nil:
		q.failures++
		q.due = now.Add(max(period, reconcile.Backoff(q.failures, time.Second, time.Minute)))
		if q.failures == 1 {
			r.log.Warn("cannot update a CalicoNodeStatus; retrying", "name", name, "error", err)
		}
	default:
		q.failures, q.due = 0, time.Time{}
		if period > 0 {
			q.due = now.Add(period)
		}
	}
}

// update writes the status of one object.
func (r *Responder) update(ctx context.Context, name string, q *request) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	if q.spec == nil {
		o, err := r.objects.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return ignoreNotFound(err)
		}
		q.spec = &o.Spec // if this is newer than q.generation, a watch event follows
	}
	facts, err := r.cfg.Facts(ctx, q.spec.Classes)
	if err != nil {
		return err
	}
	status := facts.Fill(q.spec.Classes)
	status.LastUpdated = metav1.Now()
	// Replace the whole status, so that classes that are no longer requested disappear. The test operation fails the
	// patch if the name now belongs to another node's object.
	patch, err := json.Marshal([]map[string]any{
		{"op": "test", "path": "/spec/node", "value": r.cfg.Node},
		{"op": "add", "path": "/status", "value": status},
	})
	if err != nil {
		return err
	}
	// The metadata client avoids receiving the whole object in the response.
	objects := r.cfg.Clients.Metadata.Resource(v3.SchemeGroupVersion.WithResource(resource))
	_, err = objects.Patch(ctx, name, types.JSONPatchType, patch, metav1.PatchOptions{FieldManager: node.FieldManager}, "status")
	if err == nil && facts.Omitted > 0 && !q.warned {
		q.warned = true
		about := &corev1.ObjectReference{APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindCalicoNodeStatus, Name: name, UID: q.uid}
		r.cfg.Event(about, ReasonRoutesLeftOut, fmt.Sprintf("The status lists at most %d routes per IP family and omits %d. Use causewayctl routes to see all.", MaxRoutes, facts.Omitted))
	}
	return ignoreNotFound(err)
}

// ignoreNotFound returns nil for a NotFound error, and err otherwise.
func ignoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
