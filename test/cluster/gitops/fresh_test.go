package gitops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// compared has the kinds that are compared, each with the label selector of Causeway's objects.
var compared = map[string]string{
	"projectcalico.org/v3 IPPool": "", "projectcalico.org/v3 BGPPeer": "", "projectcalico.org/v3 GlobalNetworkPolicy": "",
	"projectcalico.org/v3 NetworkPolicy": "", "projectcalico.org/v3 BGPConfiguration": "", "projectcalico.org/v3 FelixConfiguration": "",
	"projectcalico.org/v3 IPAMConfiguration": "", "projectcalico.org/v3 KubeControllersConfiguration": "",
	"apps/v1 DaemonSet": ofChart, "apps/v1 Deployment": ofChart, "policy/v1 PodDisruptionBudget": ofChart,
	"rbac.authorization.k8s.io/v1 ClusterRole": ofChart, "rbac.authorization.k8s.io/v1 Role": ofChart,
	"admissionregistration.k8s.io/v1 ValidatingAdmissionPolicy": ofChart, "flowcontrol.apiserver.k8s.io/v1 FlowSchema": ofChart,
}

const ofChart = "app.kubernetes.io/name=causeway"

// freshCluster is an API server that has only the CRDs. A dry run on it shows an object as a fresh installation stores it.
type freshCluster struct {
	client dynamic.Interface
	stored map[string]string // the content of an object, by its manifest
}

func newFreshCluster(t *testing.T) *freshCluster {
	server, err := apiserver.Start(t.TempDir())
	must(t, err)
	t.Cleanup(server.Stop)
	must(t, apiserver.Apply(t.Context(), server.Config, root+"/deploy/crds"))
	client, err := dynamic.NewForConfig(server.Config)
	must(t, err)
	return &freshCluster{client: client, stored: map[string]string{}}
}

func resourceOf(apiVersion, kind string) schema.GroupVersionResource {
	resource, _ := meta.UnsafeGuessKindToResource(schema.FromAPIVersionAndKind(apiVersion, kind))
	return resource
}

func keyOf(o *unstructured.Unstructured) string {
	return o.GetKind() + " " + o.GetNamespace() + "/" + o.GetName()
}

func contentOf(o *unstructured.Unstructured) string {
	text, _ := json.Marshal([]any{o.Object["spec"], o.Object["rules"]}) // it was decoded from JSON
	return string(text)
}

// install returns the content of each object after an installation of the manifests. An object of
// crd.projectcalico.org/v1 counts as its copy.
func (f *freshCluster) install(t *testing.T, manifests string) map[string]string {
	t.Helper()
	out := map[string]string{}
	decoder := yaml.NewYAMLOrJSONDecoder(strings.NewReader(manifests), 4096)
	for {
		o := &unstructured.Unstructured{}
		err := decoder.Decode(&o.Object)
		if errors.Is(err, io.EOF) {
			return out
		}
		must(t, err)
		if o.GetAPIVersion() == v1API {
			o.SetAPIVersion(v3.SchemeGroupVersion.String())
		}
		if _, ok := compared[o.GetAPIVersion()+" "+o.GetKind()]; !ok {
			continue
		}
		manifest := keyOf(o) + contentOf(o)
		if f.stored[manifest] == "" {
			api := f.client.Resource(resourceOf(o.GetAPIVersion(), o.GetKind())).Namespace(o.GetNamespace())
			stored, err := api.Create(t.Context(), o, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			must(t, err)
			f.stored[manifest] = contentOf(stored)
		}
		out[keyOf(o)] = f.stored[manifest]
	}
}

// freshObjects returns the objects of a fresh installation of the clone.
func (s *site) freshObjects(t *testing.T) map[string]string {
	t.Helper()
	flags := ""
	if s.daemons["helm-controller"] != nil {
		flags = "--api-versions helm.toolkit.fluxcd.io/v2"
	}
	return s.fresh.install(t, s.sh(t, `cd fleet/causeway
		helm template causeway chart --namespace kube-system --kube-version 1.34.0 -f values.yaml %s
		for file in policies/*.yaml; do echo ---; cat "$file"; done`, flags))
}

// differences compares the cluster with want. It also returns the ranges of the pools whose deletion waits.
func (s *site) differences(ctx context.Context, want map[string]string) (waiting []string, err error) {
	have := map[string]string{}
	for name, selector := range compared {
		apiVersion, kind, _ := strings.Cut(name, " ")
		list, err := s.client.Resource(resourceOf(apiVersion, kind)).List(ctx, metav1.ListOptions{LabelSelector: selector})
		if err != nil {
			return nil, err
		}
		for _, o := range list.Items {
			switch {
			case o.GetAnnotations()[model.AnnotationDeletedPool] != "":
				waiting = append(waiting, field(o, "spec", "cidr"))
			case o.GetDeletionTimestamp() != nil:
				have[keyOf(&o)] = "a terminating object"
			default:
				have[keyOf(&o)] = contentOf(&o)
			}
		}
	}
	for key, content := range want {
		if have[key] != content {
			err = errors.Join(err, fmt.Errorf("%s is %q, want %q", key, have[key], content))
		}
		delete(have, key)
	}
	for key := range have {
		err = errors.Join(err, fmt.Errorf("%s is not in Git", key))
	}
	return waiting, err
}
