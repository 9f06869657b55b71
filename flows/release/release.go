// Package release models how Helm, kubectl and GitOps tools change a cluster's objects. It is pure.
//
// It knows the kinds that affect traffic: policies, the labels of Namespaces and ServiceAccounts, Services, and the pod
// templates of workloads.
package release

import (
	"fmt"
	"maps"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// Kinds of the core API group.
const (
	Namespace      = "Namespace"
	ServiceAccount = "ServiceAccount"
	Service        = "Service"
	Pod            = "Pod"
)

// Role is the way in which an object affects traffic.
type Role int

// The roles.
const (
	None     Role = iota
	Policy        // a policy, tier, network set, host endpoint or configuration
	Labels        // a Namespace or a ServiceAccount
	Balancer      // a Service
	Template      // a workload
)

// RoleOf returns the role of an object.
func RoleOf(m file.Manifest) Role {
	core := m.Content["apiVersion"] == "v1"
	switch kind := m.Key.Kind; {
	case core && (kind == Namespace || kind == ServiceAccount):
		return Labels
	case core && kind == Service:
		return Balancer
	case watch.PolicyObject(kind) && kind != watch.KindNode:
		return Policy
	case templatePath(m.Content) != nil && !isTest(m.Content):
		return Template
	}
	return None
}

// isTest reports whether only `helm test` creates an object.
func isTest(object map[string]any) bool {
	return strings.HasPrefix(annotation(object, "helm.sh/hook"), "test")
}

func annotation(object map[string]any, name string) string {
	value, _, _ := unstructured.NestedString(object, "metadata", "annotations", name)
	return value
}

func label(object map[string]any, name string) string {
	value, _, _ := unstructured.NestedString(object, "metadata", "labels", name)
	return value
}

// Normalize returns a parsed object with the key under which a cluster has it. Services and workloads without a namespace
// get the given one. An object of crd.projectcalico.org/v1 becomes its copy.
func Normalize(m file.Manifest, namespace string) (file.Manifest, error) {
	switch role := RoleOf(m); {
	case m.Stored != nil && role == Policy:
		m.Stored = inNamespace(m.Stored, m.Key.Namespace)
		return CopyOf(m, m.Stored)
	case role == Labels && m.Key.Kind == Namespace:
		m.Key.Namespace = ""
	case role == Balancer || role == Template:
		if m.Key.Namespace == "" {
			m.Key.Namespace = namespace
		}
		m.Content = inNamespace(m.Content, m.Key.Namespace)
		m.Key = KeyOf(m.Content)
	}
	return m, nil
}

// KeyOf returns the key of a Service or a workload. A custom kind includes its API group, as in Service.serving.knative.dev.
func KeyOf(object map[string]any) model.Object {
	o := unstructured.Unstructured{Object: object}
	kind := o.GroupVersionKind().GroupKind()
	key := model.Object{Kind: kind.Kind, Namespace: o.GetNamespace(), Name: o.GetName()}
	if _, known := templatePaths[kind.String()]; !known {
		key.Kind = kind.String()
	}
	return key
}

func inNamespace(object map[string]any, namespace string) map[string]any {
	metadata, _ := object["metadata"].(map[string]any)
	if metadata == nil || namespace == "" {
		return object
	}
	object, metadata = maps.Clone(object), maps.Clone(metadata)
	metadata["namespace"] = namespace
	object["metadata"] = metadata
	return object
}

// CopyOf returns m with the key and the content that the copy of an object of crd.projectcalico.org/v1 has.
func CopyOf(m file.Manifest, original map[string]any) (file.Manifest, error) {
	o, err := convert.ToV3(&unstructured.Unstructured{Object: clone(original)})
	if err != nil {
		return m, fmt.Errorf("%s: %w", m.Key, err)
	}
	m.Key.Name = o.GetName()
	m.Content = o.Object
	return m, nil
}
