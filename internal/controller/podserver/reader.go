package podserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/podstream"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

const (
	// watchPeriod is the timeout of each watch, and so the interval of the confirmations.
	watchPeriod = 2 * time.Second
	// confirmedFor is how long after a watch's timeout the pods count as current.
	confirmedFor = 5 * time.Second
	// silentAfter is how long after its timeout a watch that has not ended counts as broken.
	silentAfter = 10 * time.Second
	// idleAfter is the time without an event after which a watch has no unsent ones.
	idleAfter = 250 * time.Millisecond
	// pageSize is the number of pods in one response of a list.
	pageSize = 1000
)

var errLagging = errors.New("the watch of the pods lags; the API server or this replica is overloaded")

// reader copies the pods from the API server to a Log.
//
// It uses no informer, because an informer hides a silent or lagging watch. The pods are confirmed when the API server
// has answered a consistent read, and a watch has then reached that resourceVersion, or has become idle and ended at its
// timeout. The read fails on an API server that is cut off from etcd. The timeout alone proves nothing, because it also
// ends a watch that has unsent events.
type reader struct {
	clients *kubeapi.Clients
	pods    *podstream.Log
	log     *slog.Logger
	version uint64 // at which the next watch begins; 0: the pods must be listed
}

func (r *reader) run(ctx context.Context) {
	for failures, lists := 0, 0; ; {
		var err error
		if r.version == 0 {
			lists++
			err = r.list(ctx)
		}
		if err == nil {
			err = r.watch(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			if failures > 0 {
				r.log.Info("the pods are current again")
			}
			failures, lists = 0, 0
			continue
		}
		if failures++; failures == 1 {
			r.log.Warn("cannot read the pods; agents use another replica or watch all pods if this lasts", "error", err)
		}
		if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
			if r.version = 0; lists == 0 {
				continue
			}
		}
		if errors.Is(err, errLagging) {
			continue
		}
		r.pods.AbortList()
		delay := reconcile.Backoff(failures, 50*time.Millisecond, time.Second)
		if r.version == 0 { // a list is expensive
			delay = reconcile.Backoff(lists, 500*time.Millisecond, 10*time.Second)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay):
		}
	}
}

// list reads all pods. It is consistent, so no pod goes back in time. Only a complete list removes pods (I4).
func (r *reader) list(ctx context.Context) error {
	if _, err := r.clients.PodsVersion(ctx); err != nil { // agents wait for a replica that lists, so the list must be possible
		return err
	}
	r.pods.BeginList()
	listed := map[string]bool{}
	for o := (metav1.ListOptions{Limit: pageSize}); ; {
		request, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
		page, err := r.clients.Core.CoreV1().Pods(metav1.NamespaceAll).List(request, o)
		cancel()
		if err != nil {
			return fmt.Errorf("list pods: %w", err)
		}
		for i := range page.Items {
			listed[podstream.Key(&page.Items[i])] = true
			r.pods.Set(&page.Items[i], 0)
		}
		if o.Continue = page.Continue; o.Continue == "" {
			if r.version, err = strconv.ParseUint(page.ResourceVersion, 10, 64); err == nil {
				r.pods.EndList(listed, r.version)
			}
			return err
		}
	}
}

// reading is the result of a consistent read.
type reading struct {
	version uint64
	time    time.Time
	err     error
}

// watch copies the changes of one watchPeriod, and then confirms the pods.
func (r *reader) watch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, watchPeriod+silentAfter)
	defer cancel()
	from, start := r.version, time.Now()
	read := make(chan reading, 1)
	go func() { // in parallel, so that the read delays no event
		version, err := r.clients.PodsVersion(ctx)
		read <- reading{version, time.Now(), err}
	}()
	w, err := r.clients.Core.CoreV1().Pods(metav1.NamespaceAll).Watch(ctx, metav1.ListOptions{
		ResourceVersion: strconv.FormatUint(from, 10), TimeoutSeconds: new(int64(watchPeriod / time.Second)),
	})
	if err != nil {
		return fmt.Errorf("watch pods: %w", err)
	}
	defer w.Stop()
	lastEvent := time.Now()
	for e := range w.ResultChan() {
		if err := r.handle(e); err != nil {
			return fmt.Errorf("watch pods: %w", err)
		}
		lastEvent = time.Now()
	}
	ended := time.Now()
	switch latest := <-read; {
	case latest.err != nil:
		return latest.err
	case latest.version < from:
		return apierrors.NewResourceExpired("the resourceVersion of the pods has decreased, as after a restore of etcd")
	case ctx.Err() != nil || ended.Sub(start) < watchPeriod*9/10:
		return errors.New("watch pods: it did not end at its timeout")
	case r.version >= latest.version || min(ended.Sub(lastEvent), ended.Sub(latest.time)) >= idleAfter:
		r.pods.Confirm(latest.version, start.Add(watchPeriod+confirmedFor))
	case r.pods.State() == podstream.Disconnected:
		return errLagging
	}
	return nil
}

func (r *reader) handle(e watch.Event) (err error) {
	p, ok := e.Object.(*corev1.Pod)
	if !ok {
		return apierrors.FromObject(e.Object)
	}
	if r.version, err = strconv.ParseUint(p.ResourceVersion, 10, 64); err != nil {
		return err
	}
	if e.Type == watch.Deleted {
		r.pods.Delete(p, r.version)
	} else {
		r.pods.Set(p, r.version)
	}
	return nil
}
