// Package installed finds the problems that no agent reports: outdated CRDs, an installation that Git no longer defines,
// and tiers whose deletion waits.
package installed

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller/crdcheck"
	"github.com/causeway-net/causeway/internal/model"
)

// Problems returns the problems of the installation in a namespace.
func Problems(ctx context.Context, api *rest.Config, namespace string) []model.Problem {
	client, err := dynamic.NewForConfig(api)
	r := reader{client: client, err: err}
	var out []model.Problem
	if info := r.get(ctx, v3.SchemeGroupVersion.WithResource("clusterinformations"), "", "default"); info != nil {
		out = crdcheck.Problems(info, time.Now())
	}
	if agents := r.get(ctx, daemonSets, namespace, "causeway-agent"); agents != nil {
		out = append(out, r.prunedByFlux(ctx, agents)...)
		out = append(out, r.prunedByArgo(ctx, agents)...)
	}
	out = append(out, r.terminatingTiers(ctx)...)
	if r.err != nil {
		out = append(out, model.Problem{Object: model.Object{Kind: "Namespace", Name: namespace}, Message: "cannot check the installation: " + r.err.Error()})
	}
	return out
}

// reader reads objects until the first error. A missing or forbidden object is no error: most clusters have neither Flux
// nor Argo CD, and the roles of earlier releases lack these rights.
type reader struct {
	client dynamic.Interface
	err    error
}

func (r *reader) note(err error) {
	if !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err) {
		r.err = errors.Join(r.err, err)
	}
}

// get returns an object, or nil.
func (r *reader) get(ctx context.Context, resource schema.GroupVersionResource, namespace, name string) *unstructured.Unstructured {
	if r.err != nil || name == "" {
		return nil
	}
	o, err := r.client.Resource(resource).Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		r.note(err)
		return nil
	}
	return o
}
