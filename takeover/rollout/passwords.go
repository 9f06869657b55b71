package rollout

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

// copiedFrom labels a copy of a Secret with the original's namespace.
//
// Calico reads BGP passwords in calico-node's namespace, and the agents in their own. They get copies instead of access,
// because the operator deletes its namespace when Calico is removed.
const copiedFrom = "causeway-net.github.io/copied-from"

// passwordSecrets returns the sorted names of the Secrets that Calico's objects refer to.
func (r *Rollout) passwordSecrets(ctx context.Context) ([]string, error) {
	var secrets []string
	for resource, field := range map[string]string{"bgppeers": "password", "bgpconfigurations": "nodeMeshPassword"} {
		list, err := r.dynamic.Resource(schema.GroupVersionResource{Group: "crd.projectcalico.org", Version: "v1", Resource: resource}).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, fmt.Errorf("list Calico's %s: %w", resource, err)
		}
		for _, o := range list.Items {
			if name, _, _ := unstructured.NestedString(o.Object, "spec", field, "secretKeyRef", "name"); name != "" {
				secrets = append(secrets, name)
			}
		}
	}
	slices.Sort(secrets)
	return slices.Compact(secrets), nil
}

// outdatedCopy returns the Secret to write to Causeway's namespace, or nil if there is nothing to copy.
func (r *Rollout) outdatedCopy(ctx context.Context, name string) (*corev1.Secret, error) {
	if r.calico.Namespace == r.cfg.Namespace {
		return nil, nil
	}
	original, err := r.core.CoreV1().Secrets(r.calico.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, admin.IgnoreNotFound(err) // Calico has no password either
	}
	own, err := r.core.CoreV1().Secrets(r.cfg.Namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		own = &corev1.Secret{Name: name, Labels: map[string]string{copiedFrom: r.calico.Namespace}}
	case err != nil:
		return nil, err
	case maps.EqualFunc(own.Data, original.Data, bytes.Equal):
		return nil, nil
	case own.Labels[copiedFrom] == "":
		return nil, fmt.Errorf("the Secret %s/%s differs from the BGP passwords in %s/%[2]s; give it the same data, or delete it", r.cfg.Namespace, name, r.calico.Namespace)
	}
	own.Data = original.Data
	return own, nil
}

func (r *Rollout) copyPasswords(ctx context.Context, names []string) error {
	secrets := r.core.CoreV1().Secrets(r.cfg.Namespace)
	for _, name := range names {
		s, err := r.outdatedCopy(ctx, name)
		switch {
		case err != nil:
			return err
		case s == nil:
			continue
		case s.ResourceVersion == "":
			_, err = secrets.Create(ctx, s, metav1.CreateOptions{})
		default:
			_, err = secrets.Update(ctx, s, metav1.UpdateOptions{})
		}
		if err != nil {
			return err
		}
		r.printf("Copied the BGP passwords in the Secret %s from %s to %s.", name, r.calico.Namespace, r.cfg.Namespace)
	}
	return nil
}

// requirePasswords fails if the agents lack a BGP password that Calico has.
func (r *Rollout) requirePasswords(ctx context.Context) error {
	names, err := r.passwordSecrets(ctx)
	if err != nil || len(names) == 0 {
		return err
	}
	readable, err := r.readableSecrets(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		if s, err := r.outdatedCopy(ctx, name); err != nil {
			return err
		} else if s != nil || !slices.Contains(readable, name) {
			return fmt.Errorf("the agents lack the current BGP passwords of the Secret %s/%s; run %s again", r.calico.Namespace, name, r.hint("start"))
		}
	}
	return nil
}

// readableSecrets returns the Secrets with passwords that the agents' Role names.
func (r *Rollout) readableSecrets(ctx context.Context) ([]string, error) {
	role, err := r.core.RbacV1().Roles(r.cfg.Namespace).Get(ctx, agentName, metav1.GetOptions{})
	if err != nil {
		return nil, admin.IgnoreNotFound(err)
	}
	var names []string
	for _, rule := range role.Rules {
		if slices.Contains(rule.Resources, "secrets") {
			names = append(names, rule.ResourceNames...)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == announceSecret }), nil
}
