package connectivity

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
)

const (
	// Label marks the namespace and the pods of a test, with the value "true".
	Label      = "causeway-net.github.io/connectivity-test"
	namePrefix = "causeway-test-"
	// A running test changes the heartbeat annotation of its namespace. A namespace that does not change for
	// abandonedAfter is from a test that was killed. No clocks are compared.
	heartbeatAnnotation = "causeway-net.github.io/heartbeat"
	heartbeatInterval   = 2 * time.Second
	abandonedAfter      = 10 * time.Second

	requestTimeout = 15 * time.Second // for the requests that an interrupt must not cancel
	deleteTimeout  = 30 * time.Second // until the namespace is gone

	rightsHint = "run the test as a cluster administrator, because it creates a namespace with pods on every node"
)

// namespace is the temporary namespace of one test.
type namespace struct {
	fleet *fleet.Fleet
	name  string

	stopHeartbeat context.CancelFunc
	tasks         sync.WaitGroup
	abandonedErr  error // valid after tasks.Wait
}

// openNamespace creates the namespace, and starts to remove those of killed tests. The caller must call close.
func openNamespace(ctx context.Context, f *fleet.Fleet) (*namespace, error) {
	// A cancelled request may still create the namespace, whose name would then be unknown.
	request, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	created, err := f.CoreV1().Namespaces().Create(request, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		GenerateName: namePrefix,
		Labels:       map[string]string{Label: "true", "pod-security.kubernetes.io/enforce": "restricted"},
	}}, metav1.CreateOptions{})
	if err != nil {
		return nil, withRightsHint(fmt.Errorf("create a namespace: %w", err))
	}
	n := &namespace{fleet: f, name: created.Name}
	var beating context.Context
	beating, n.stopHeartbeat = context.WithCancel(ctx)
	n.tasks.Go(func() { n.heartbeat(beating) })
	n.tasks.Go(func() { n.abandonedErr = n.deleteAbandoned(ctx) })
	return n, nil
}

func withRightsHint(err error) error {
	if apierrors.IsForbidden(err) {
		return fmt.Errorf("%w; %s", err, rightsHint)
	}
	return err
}

func (n *namespace) heartbeat(ctx context.Context) {
	for i := 0; sleep(ctx, heartbeatInterval); i++ {
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"%d"}}}`, heartbeatAnnotation, i)
		_, _ = n.fleet.CoreV1().Namespaces().Patch(ctx, n.name, types.MergePatchType, patch, metav1.PatchOptions{}) // the next one retries
	}
}

func (n *namespace) deleteAbandoned(ctx context.Context) error {
	api := n.fleet.CoreV1().Namespaces()
	list, err := api.List(ctx, metav1.ListOptions{LabelSelector: Label + "=true"})
	if err != nil {
		return fmt.Errorf("cannot list the namespaces of earlier tests: %w", err)
	}
	errs := make([]error, len(list.Items))
	forEach(len(list.Items), func(i int) {
		// The label alone is not sufficient, because a user may have put it on another namespace.
		other := &list.Items[i]
		if other.Name == n.name || other.GenerateName != namePrefix || other.DeletionTimestamp != nil || !sleep(ctx, abandonedAfter) {
			return
		}
		err := api.Delete(ctx, other.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{ResourceVersion: &other.ResourceVersion}})
		if err == nil {
			errs[i] = n.awaitDeletion(ctx, other.Name)
		} else if !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
			errs[i] = fmt.Errorf("cannot delete namespace %s of an earlier test: %w", other.Name, err)
		}
	})
	return errors.Join(errs...)
}

// close deletes the namespace. Unless ctx is cancelled, it waits until the namespace is gone.
func (n *namespace) close(ctx context.Context) error {
	n.stopHeartbeat()
	err := n.remove(ctx)
	if n.tasks.Wait(); ctx.Err() != nil {
		return err
	}
	return errors.Join(err, n.abandonedErr)
}

func (n *namespace) remove(ctx context.Context) error {
	api := n.fleet.CoreV1()
	request, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	if err := api.Namespaces().Delete(request, n.name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("cannot delete namespace %s; the next test deletes it: %w", n.name, err)
	}
	return n.awaitDeletion(ctx, n.name)
}

// awaitDeletion deletes the pods of a terminating namespace, and waits until it is gone or ctx is cancelled.
func (n *namespace) awaitDeletion(ctx context.Context, name string) error {
	api := n.fleet.CoreV1()
	waiting, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	_ = api.Pods(name).DeleteCollection(waiting, metav1.DeleteOptions{}, metav1.ListOptions{}) // the namespace controller does it too, but later
	for sleep(waiting, pollInterval) {
		if _, err := api.Namespaces().Get(waiting, name, metav1.GetOptions{}); apierrors.IsNotFound(err) {
			return nil
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("namespace %s is still terminating; kubectl describe namespace %[1]s shows why", name)
}
