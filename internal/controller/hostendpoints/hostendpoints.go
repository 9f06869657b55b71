// Package hostendpoints is the controller loop that maintains the automatic HostEndpoints of the Nodes.
//
// It watches Nodes and HostEndpoints only while autoCreate is Enabled. Agents derive a node's default HostEndpoint
// themselves until the object exists, so a failure here never makes the controller unready.
package hostendpoints

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/autohep"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/process/task"
)

// loop holds the state that lasts for a term.
type loop struct {
	term    *controller.Term
	log     *slog.Logger
	client  kubeapi.Resource[*v3.HostEndpoint, *v3.HostEndpointList]
	kcc     cache.SharedIndexInformer
	changed chan struct{} // the settings changed

	wasEnabled bool // in this term
}

// Loop creates, updates and deletes the automatic HostEndpoints.
var Loop controller.LoopFunc = func(t *controller.Term) error {
	l := &loop{
		term: t, log: t.Log.With("reconciler", "host endpoints"), kcc: t.KubeControllers(), changed: make(chan struct{}, 1),
		client: kubeapi.NewResource[v3.HostEndpoint, v3.HostEndpointList](t.Clients.V3, "hostendpoints", ""),
	}
	t.GoAfterSync(task.Func("host endpoints", l.run))
	return controller.OnChange(l.kcc, func(_, _ *v3.KubeControllersConfiguration) {
		select {
		case l.changed <- struct{}{}:
		default:
		}
	})
}

// config returns the KubeControllersConfiguration and its settings, or nil settings unless autoCreate is Enabled.
func (l *loop) config() (*v3.KubeControllersConfiguration, *v3.AutoHostEndpointConfig) {
	for _, k := range controller.Objects[*v3.KubeControllersConfiguration](l.kcc) {
		if n := k.Spec.Controllers.Node; k.Name == "default" && n != nil && n.HostEndpoint != nil && n.HostEndpoint.AutoCreate == v3.Enabled {
			return k, n.HostEndpoint
		}
	}
	return nil, nil
}

// run starts the tasks for the present settings, and replaces them when the settings change.
func (l *loop) run(ctx context.Context) error {
	for ctx.Err() == nil {
		kcc, cfg := l.config()
		tasks, err := l.tasks(kcc, cfg)
		if err != nil {
			return err
		}
		current, end := context.WithCancel(ctx)
		err = task.Run(current, l.log, append(tasks, task.Func("watch the settings", func(ctx context.Context) error {
			for {
				select {
				case <-ctx.Done():
					return nil
				case <-l.changed:
					if _, now := l.config(); !reflect.DeepEqual(now, cfg) {
						end()
					}
				}
			}
		}))...)
		end()
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *loop) tasks(kcc *v3.KubeControllersConfiguration, cfg *v3.AutoHostEndpointConfig) ([]task.Task, error) {
	if cfg == nil {
		cleanup := &reconcile.Loop{Name: "host endpoints", Log: l.term.Log, Apply: l.deleteAll, Resync: 24 * time.Hour, MinBackoff: time.Second, MaxBackoff: time.Minute}
		return []task.Task{cleanup.Init()}, nil
	}
	l.wasEnabled = true
	s := &settings{createDefault: cfg.CreateDefaultHostEndpoint != string(v3.Disabled)}
	s.templates, s.invalid = autohep.ParseTemplates(cfg.Templates)
	for _, e := range s.invalid {
		l.log.Warn("invalid template; no HostEndpoint of an existing node is deleted", "field", e.Field, "error", e.Err)
		l.term.Event(corev1.ObjectReference{APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindKubeControllersConfiguration, Name: kcc.Name, UID: kcc.UID, FieldPath: e.Field},
			corev1.EventTypeWarning, "InvalidTemplate", "CreateHostEndpoints", e.Field+" "+e.Err.Error())
	}
	return newReconciler(l, s).tasks()
}

// deleteAll deletes the automatic HostEndpoints. Earlier releases treated imported ones as users' objects. If
// autoCreate was already disabled when the term began, it therefore keeps those that the controller never wrote.
func (l *loop) deleteAll(ctx context.Context, _ bool) error {
	listing, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	list, err := l.client.List(listing, metav1.ListOptions{LabelSelector: autohep.LabelCreatedBy + "=" + autohep.CreatedBy})
	if err != nil {
		return fmt.Errorf("list HostEndpoints: %w", err)
	}
	var errs []error
	for i := range list.Items {
		h := &list.Items[i]
		switch {
		case !autohep.Automatic(h.Name, h.Labels):
		case l.wasEnabled || slices.ContainsFunc(h.ManagedFields, func(m metav1.ManagedFieldsEntry) bool { return m.Manager == controller.Name }):
			errs = append(errs, l.remove(ctx, h))
		default:
			l.log.Warn("imported automatic HostEndpoint is not maintained; enable autoCreate, or delete the object", "name", h.Name)
		}
	}
	return errors.Join(errs...)
}

// remove deletes h unless it has changed, for example into a user's object.
func (l *loop) remove(ctx context.Context, h *v3.HostEndpoint) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	err := l.client.Delete(ctx, h.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &h.UID, ResourceVersion: &h.ResourceVersion}})
	if err == nil {
		l.log.Info("HostEndpoint deleted", "name", h.Name, "node", h.Spec.Node)
	} else if !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete HostEndpoint %s: %w", h.Name, err)
	}
	return nil
}
