package fleet

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// agentName is the name of the agents' DaemonSet, ServiceAccount and ClusterRoleBinding.
	agentName = "causeway-agent"
	// lookupTimeout limits the requests that only find the namespace or improve a message.
	lookupTimeout = 10 * time.Second
)

// installation caches the namespace of the installation. The copies of a Fleet share it.
type installation struct {
	mu        sync.Mutex
	read      bool
	namespace string // empty if it is unknown
}

// Namespace returns the agents' namespace: Config.Namespace, or else that of the installation, or else kube-system.
func (f *Fleet) Namespace(ctx context.Context) string {
	if f.cfg.Namespace != "" {
		return f.cfg.Namespace
	}
	return cmp.Or(f.installedNamespace(ctx), metav1.NamespaceSystem)
}

// installedNamespace returns the namespace whose ServiceAccount has the agents' cluster-wide rights. It returns "" if
// the binding cannot be read, or names several namespaces.
//
// Labels and names of pods or DaemonSets prove nothing, because a tenant can copy them. The tenant's pods would then
// receive the operator's commands, and choose the image that `test` runs on every node. A tenant cannot write a
// ClusterRoleBinding.
func (f *Fleet) installedNamespace(ctx context.Context) string {
	cache := f.installation
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.read {
		return cache.namespace
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	binding, err := f.clients.Core.RbacV1().ClusterRoleBindings().Get(ctx, agentName, metav1.GetOptions{})
	if err != nil {
		cache.read = apierrors.IsForbidden(err) || apierrors.IsNotFound(err) // other errors may pass
		return ""
	}
	cache.read = true
	cache.namespace = boundNamespace(binding)
	return cache.namespace
}

// boundNamespace returns the only namespace in which the binding has the agents' ServiceAccount, or "".
func boundNamespace(binding *rbacv1.ClusterRoleBinding) string {
	var namespaces []string
	for _, s := range binding.Subjects {
		if s.Kind == rbacv1.ServiceAccountKind && s.Name == agentName && !slices.Contains(namespaces, s.Namespace) {
			namespaces = append(namespaces, s.Namespace)
		}
	}
	if len(namespaces) != 1 {
		return ""
	}
	return namespaces[0]
}
