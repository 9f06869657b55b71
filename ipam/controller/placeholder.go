package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
)

// Kubernetes cannot undo a deletion, and a terminating pool occupies its name. A revert in Git would therefore have no
// effect. The controller moves the blocks of such a pool to a placeholder, which is a disabled copy with another name:
//
//  1. It creates the placeholder. Agents prefer it to the terminating pool.
//  2. It removes the finalizer of the terminating pool.
//  3. It deletes the placeholder when that has no blocks, or when a new pool has taken them over.
//
// At each step a pool with the finalizer covers the blocks.

// successorPoll is the interval in which a replaced pool checks that its successor has the finalizer.
const successorPoll = time.Second

func isPlaceholder(p *v3.IPPool) bool { return p.Annotations[model.AnnotationDeletedPool] != "" }

func isDeleted(p *v3.IPPool) bool { return p.DeletionTimestamp != nil || isPlaceholder(p) }

// isSynced reports whether Helm, Argo CD, the copier or a server-side apply of another tool than kubectl manages the pool.
// Other pools terminate under their own name, because scripts wait for the end of `kubectl delete`.
func isSynced(p *v3.IPPool) bool {
	return p.Annotations["meta.helm.sh/release-name"] != "" || slices.ContainsFunc(p.ManagedFields, func(m metav1.ManagedFieldsEntry) bool {
		applied := m.Operation == metav1.ManagedFieldsOperationApply && !strings.HasPrefix(m.Manager, "kubectl")
		return applied || m.Manager == takeover.CopierName || strings.HasPrefix(m.Manager, "argocd")
	})
}

// placeholderOf returns the placeholder of a terminating pool. It has no marks of the tool that would prune it.
func placeholderOf(p *v3.IPPool) *v3.IPPool {
	annotations := map[string]string{model.AnnotationDeletedPool: p.Name}
	maps.Copy(annotations, p.Annotations)
	maps.DeleteFunc(annotations, func(key, _ string) bool {
		name, own := strings.CutPrefix(key, "causeway-net.github.io/")
		return !own || strings.HasPrefix(name, "calico-v1")
	})
	out := &v3.IPPool{Spec: *p.Spec.DeepCopy()}
	out.Name = fmt.Sprintf("%s-deleted-%.5s", strings.TrimRight(fmt.Sprintf("%.200s", p.Name), ".-"), p.UID)
	out.Annotations = annotations
	out.Finalizers = []string{poolFinalizer}
	out.Spec.Disabled = true
	return out
}

// advanceDeletion takes the next step for a deleted pool. If done is false, the caller updates its finalizer and status.
func (r *poolReporter) advanceDeletion(ctx context.Context, p *v3.IPPool, s poolState, blocks int) (wait time.Duration, done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	guarded := slices.Contains(p.Finalizers, poolFinalizer)
	needed := s.active && blocks > 0
	replaced := !s.active && s.reason != reasonInvalid
	if guarded && replaced && blocks > 0 {
		if safe, err := r.hasGuardedSuccessor(ctx, p); !safe {
			return successorPoll, true, err
		}
	}
	switch {
	case !isPlaceholder(p) && guarded && needed && isSynced(p):
		return 0, true, r.createPlaceholder(ctx, p)
	case p.DeletionTimestamp == nil && !needed:
		err := r.res.Delete(ctx, p.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &p.UID}})
		if err != nil && !apierrors.IsNotFound(err) {
			return 0, true, fmt.Errorf("delete IPPool %s: %w", p.Name, err)
		}
		return 0, true, nil
	}
	return 0, false, nil
}

func (r *poolReporter) createPlaceholder(ctx context.Context, p *v3.IPPool) error {
	placeholder := placeholderOf(p)
	_, err := r.res.Create(ctx, placeholder, metav1.CreateOptions{FieldManager: controller.Name})
	switch {
	case err == nil:
		r.log.Info("a placeholder keeps the blocks of a deleted pool", "pool", p.Name, "placeholder", placeholder.Name)
	case !apierrors.IsAlreadyExists(err):
		return fmt.Errorf("create IPPool %s: %w", placeholder.Name, err)
	}
	return nil
}

// hasGuardedSuccessor reports whether another active pool overlaps p and has the finalizer. It reads the API server: with
// a stale cache, two pools could each be released in favour of the other.
func (r *poolReporter) hasGuardedSuccessor(ctx context.Context, p *v3.IPPool) (bool, error) {
	list, err := r.res.List(ctx, metav1.ListOptions{})
	if err != nil {
		return false, fmt.Errorf("list IPPools: %w", err)
	}
	var pools []*v3.IPPool
	for i := range list.Items {
		pools = append(pools, &list.Items[i])
	}
	current := newView(pools, nil, nil)
	cidr, _ := prefix(p.Spec.CIDR) // the pool is valid
	return slices.ContainsFunc(pools, func(other *v3.IPPool) bool {
		active := current.pool(other.Name)
		if active == nil || other.Name == p.Name {
			return false
		}
		return active.CIDR.Overlaps(cidr) && slices.Contains(other.Finalizers, poolFinalizer)
	}), nil
}
