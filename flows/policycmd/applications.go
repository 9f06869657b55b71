package policycmd

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// applications become analysis.Cluster.Applications.
var applications = []schema.GroupVersionResource{
	{Version: "v1", Resource: "services"},
	{Group: "apps", Version: "v1", Resource: "deployments"},
	{Group: "apps", Version: "v1", Resource: "statefulsets"},
	{Group: "apps", Version: "v1", Resource: "daemonsets"},
	{Group: "batch", Version: "v1", Resource: "cronjobs"},
	{Group: "batch", Version: "v1", Resource: "jobs"},
	{Group: "argoproj.io", Version: "v1alpha1", Resource: "rollouts"},
}

// jobOwners has the controllers of Jobs.
type jobOwners map[types.UID]*metav1.OwnerReference

// readApplications reads the Services and workloads. A kind that the user may not list leaves HasApplications false.
func readApplications(ctx context.Context, clients *kubeapi.Clients, c *analysis.Cluster) (jobOwners, error) {
	owners := jobOwners{}
	c.HasApplications = true
	for _, resource := range applications {
		err := each(ctx, resource.GroupResource().String(), clients.Dynamic.Resource(resource).List, func(o *unstructured.Unstructured) {
			owner := metav1.GetControllerOf(o)
			if owner == nil {
				c.Applications = append(c.Applications, release.Reduce(release.KeyOf(o.Object), o.Object))
			} else if resource.Resource == "jobs" {
				owners[o.GetUID()] = owner
			}
		})
		switch optional := resource.Group == "argoproj.io"; {
		case optional && (apierrors.IsNotFound(err) || apierrors.IsForbidden(err)):
		case apierrors.IsForbidden(err):
			c.HasApplications = false
		case err != nil:
			return nil, err
		}
	}
	return owners, nil
}

// addBarePod adds a pod without an owner as a workload.
func addBarePod(c *analysis.Cluster, pod *corev1.Pod) {
	if len(pod.OwnerReferences) > 0 {
		return
	}
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(pod)
	if err != nil {
		return // a Pod always converts
	}
	object["apiVersion"], object["kind"] = "v1", release.Pod
	c.Applications = append(c.Applications, release.Reduce(release.KeyOf(object), object))
}

// ownerOf returns the custom resource that controls a pod or its Job, or nil.
func (j jobOwners) ownerOf(pod *corev1.Pod) *analysis.Owner {
	owner := metav1.GetControllerOf(pod)
	if owner != nil && j[owner.UID] != nil {
		owner = j[owner.UID]
	}
	if owner == nil || slices.Contains([]string{"v1", "apps/v1", "batch/v1"}, owner.APIVersion) {
		return nil
	}
	return &analysis.Owner{Kind: owner.Kind, Name: owner.Name}
}

// probePorts returns the ports of a pod's probes and lifecycle hooks. The result is not nil.
func probePorts(pod *corev1.Pod) []uint16 {
	out := []uint16{}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		for _, port := range kubeletPorts(&c) {
			number := port.IntVal
			for _, named := range c.Ports {
				if port.Type == intstr.String && named.Name == port.StrVal {
					number = named.ContainerPort
				}
			}
			out = append(out, uint16(number))
		}
	}
	return out
}

func kubeletPorts(c *corev1.Container) (out []intstr.IntOrString) {
	for _, p := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
		switch {
		case p == nil:
		case p.HTTPGet != nil:
			out = append(out, p.HTTPGet.Port)
		case p.TCPSocket != nil:
			out = append(out, p.TCPSocket.Port)
		case p.GRPC != nil:
			out = append(out, intstr.FromInt32(p.GRPC.Port))
		}
	}
	if c.Lifecycle == nil {
		return out
	}
	for _, hook := range []*corev1.LifecycleHandler{c.Lifecycle.PostStart, c.Lifecycle.PreStop} {
		if hook != nil && hook.HTTPGet != nil {
			out = append(out, hook.HTTPGet.Port)
		}
	}
	return out
}
