package owner

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
)

// MachineKeeps reports whether a VirtualMachine or VirtualMachineInstance of that name exists and has not opted out.
func MachineKeeps(ctx context.Context, api *kubeapi.Clients, namespace, name string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	keeps := func(resource schema.GroupVersionResource, metadata ...string) (bool, error) {
		obj, err := api.Dynamic.Resource(resource).Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return false, unlessDeleted(err, resource.GroupResource().String())
		}
		return text(obj, append(metadata, "annotations", model.AnnotationPersistentAddresses)...) != "false", nil
	}
	if ok, err := keeps(machines, "spec", "template", "metadata"); ok || err != nil {
		return ok, err
	}
	return keeps(instances, "metadata")
}

// ReplicaKeeps reports whether a StatefulSet has a replica with the pod's name and requests persistent addresses.
func ReplicaKeeps(ctx context.Context, api *kubeapi.Clients, namespace, pod string) (bool, error) {
	name, ordinal, ok := splitReplica(pod)
	if !ok {
		return false, fmt.Errorf("%q is not the name of a replica", pod)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	set, err := api.Core.AppsV1().StatefulSets(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return false, unlessDeleted(err, "statefulsets.apps")
	}
	if set.Spec.Ordinals != nil {
		ordinal -= int(set.Spec.Ordinals.Start)
	}
	if ordinal < 0 || ordinal >= int(*set.Spec.Replicas) { // the API server defaults replicas
		return false, nil
	}
	value := set.Spec.Template.Annotations[model.AnnotationPersistentAddresses]
	return value == "true", checkAnnotation(value)
}

// unlessDeleted returns nil if the error of a GET proves that the object does not exist. A 404 without a Status
// object does not: it comes from a proxy, or the kind is not served, as during the restore of a cluster.
func unlessDeleted(err error, resource string) error {
	if apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err) {
		return nil
	}
	return fmt.Errorf("cannot read %s: %w", resource, err)
}

// getInstance returns nil if the instance is deleted.
func getInstance(ctx context.Context, api *kubeapi.Clients, namespace, name string) (*unstructured.Unstructured, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	obj, err := api.Dynamic.Resource(instances).Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, unlessDeleted(err, instances.GroupResource().String())
	}
	return obj, nil
}

// MayHaveGuest reports whether the guest may be running in a pod that is not the active holder of its addresses.
func MayHaveGuest(ctx context.Context, api *kubeapi.Clients, pod Pod, machine model.AddressOwner) (bool, error) {
	obj, err := getInstance(ctx, api, pod.Namespace, machine.Name)
	if obj == nil || string(obj.GetUID()) != machine.UID {
		return false, err
	}
	in := parseInstance(obj)
	arrives := in.latest.targetPod == pod.Name && in.latest.progress != failed
	return arrives || in.node == pod.Node, nil
}

// MigratedAway reports whether a machine with vacant addresses runs with the ordinary ones of a migration's target.
func MigratedAway(ctx context.Context, api *kubeapi.Clients, namespace, name string) (bool, error) {
	obj, err := getInstance(ctx, api, namespace, name)
	if obj == nil {
		return false, err
	}
	in := parseInstance(obj)
	return in.privateGuest && in.latest.uid != "" && !in.ended && obj.GetDeletionTimestamp() == nil, nil
}
