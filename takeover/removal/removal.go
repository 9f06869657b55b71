// Package removal finds and deletes Calico's installation. Namespaces stay, and so do the Secrets that the operator does
// not own, because they can hold users' data.
//
// It stops the operator first and deletes the operator's objects itself. The operator's own uninstall often hangs on its
// finalizers (tigera/operator#2031, #3413, #4103), and it deletes the namespace calico-system.
package removal

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/detect"
)

// Group is a set of objects that are deleted together.
type Group int

// The groups, in the order of deletion.
const (
	// Operator would recreate the other objects.
	Operator Group = iota
	// Workloads are Calico's pods, and the objects that route API requests to them.
	Workloads
	// Rest is deleted when no agent uses Calico's CRDs. It includes them.
	Rest
)

// Object is a part of Calico's installation.
type Object struct {
	*unstructured.Unstructured
	Group    Group
	resource schema.GroupVersionResource
}

func (o Object) String() string {
	return o.GetKind() + " " + strings.TrimPrefix(o.GetNamespace()+"/"+o.GetName(), "/")
}

// Delete deletes an object. It first removes Calico's finalizers, because their controllers have ended.
func Delete(ctx context.Context, client *detect.Client, o Object) error {
	var err error
	if o.resource == crds {
		err = releaseInstances(ctx, client, o)
	}
	if err == nil {
		err = release(ctx, client, o.resource, o.Unstructured)
	}
	if err == nil {
		err = client.Delete(ctx, o.resource, o)
	}
	if err != nil {
		return fmt.Errorf("delete %s: %w", o, err)
	}
	return nil
}

// release removes Calico's finalizers from an object. It fails with a conflict if the object has changed.
func release(ctx context.Context, client *detect.Client, resource schema.GroupVersionResource, o *unstructured.Unstructured) error {
	_, err := client.RemoveFinalizers(ctx, resource, o, func(f string) bool {
		return strings.Contains(f, "tigera.io/") || strings.Contains(f, "projectcalico.org/")
	})
	return err
}

// releaseInstances releases the objects of a CRD. Their finalizers would block its deletion.
func releaseInstances(ctx context.Context, client *detect.Client, crd Object) error {
	resource := convert.Stored.WithResource(detect.Field(crd.Unstructured, "spec", "names", "plural"))
	return forEach(ctx, client, resource, func(o *unstructured.Unstructured) error { return release(ctx, client, resource, o) })
}

// KeepNamespaces removes the operator's owner references from namespaces, so that the garbage collector keeps them.
func KeepNamespaces(ctx context.Context, client *detect.Client) error {
	resource := v1("", "namespaces")
	return forEach(ctx, client, resource, func(o *unstructured.Unstructured) error {
		if !ownedByOperator(o) {
			return nil
		}
		return client.PatchMetadata(ctx, resource, o, "ownerReferences", slices.DeleteFunc(o.GetOwnerReferences(), isOperators))
	})
}

// forEach calls f for each object of a resource, until f fails.
func forEach(ctx context.Context, client *detect.Client, resource schema.GroupVersionResource, f func(*unstructured.Unstructured) error) error {
	var failed error
	err := client.Each(ctx, resource, func(o *unstructured.Unstructured) {
		if failed == nil {
			failed = f(o)
		}
	})
	if failed != nil {
		return failed
	}
	return err
}
