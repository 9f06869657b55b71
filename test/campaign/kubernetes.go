package campaign

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"

	egressapi "github.com/causeway-net/causeway/api/egress"
	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/test/lab/kubelab"
)

// kubernetes is a real API server as the datastore. Its methods repeat their requests while the server restarts.
type kubernetes struct{ *kubelab.Cluster }

func newKubernetes(ctx context.Context, b *testbed) (*kubernetes, error) {
	c, err := kubelab.Install(ctx, b.API, b.Deploy)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"client", "server", "open"} {
		if _, err := c.Core.Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{}); err != nil {
			return nil, err
		}
	}
	for i, h := range b.hosts {
		node := &corev1.Node{}
		if err := yaml.Unmarshal([]byte(nodeYAML(nodeNumbers[i])), node); err != nil {
			return nil, err
		}
		if err := c.Join(ctx, h.node, node); err != nil {
			return nil, fmt.Errorf("node %s: %w", h, err)
		}
	}
	return &kubernetes{c}, nil
}

func (k *kubernetes) resource(kind string) dynamic.ResourceInterface {
	if kind == egressapi.Kind {
		return k.Dynamic.Resource(egressapi.SchemeGroupVersion.WithResource(egressapi.Resource)).Namespace("default")
	}
	if kind == "Node" {
		return k.Dynamic.Resource(corev1.SchemeGroupVersion.WithResource("nodes"))
	}
	if kind == "StatefulSet" {
		return k.Dynamic.Resource(appsv1.SchemeGroupVersion.WithResource("statefulsets")).Namespace(persistentNamespace)
	}
	if kind == "Secret" {
		return k.Dynamic.Resource(corev1.SchemeGroupVersion.WithResource("secrets")).Namespace("kube-system")
	}
	if kind == "Service" {
		return k.Dynamic.Resource(corev1.SchemeGroupVersion.WithResource("services")).Namespace("server")
	}
	if kind == "EndpointSlice" {
		return k.Dynamic.Resource(discoveryv1.SchemeGroupVersion.WithResource("endpointslices")).Namespace("server")
	}
	plural, _ := meta.UnsafeGuessKindToResource(schema.GroupVersionKind{Group: "projectcalico.org", Version: "v3", Kind: kind})
	return k.Dynamic.Resource(plural)
}

// retry repeats a request while the API server restarts. It does not repeat a request that the server rejects as invalid.
func retry(ctx context.Context, name string, request func() error) error {
	var invalid error
	err := await(ctx, name, func() error {
		err := request()
		if apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
			invalid, err = fmt.Errorf("%s: %w", name, err), nil
		}
		return err
	})
	return choose(err != nil, err, invalid)
}

func (k *kubernetes) apply(ctx context.Context, o object, _ time.Duration) error {
	return retry(ctx, "apply "+o.kind+" "+o.name, func() error {
		options := metav1.PatchOptions{FieldManager: "campaign", Force: new(true)}
		_, err := k.resource(o.kind).Patch(ctx, o.name, types.ApplyPatchType, []byte(o.yaml()), options)
		if err == nil && o.kind == "Service" {
			_, err = k.resource(o.kind).Patch(ctx, o.name, types.ApplyPatchType, []byte(o.yaml()), options, "status")
		}
		return err
	})
}

func (k *kubernetes) remove(ctx context.Context, o object) error {
	return retry(ctx, "delete "+o.kind+" "+o.name, func() error {
		return ignoreNotFound(k.resource(o.kind).Delete(ctx, o.name, metav1.DeleteOptions{}))
	})
}

func ignoreNotFound(err error) error { return choose(apierrors.IsNotFound(err), nil, err) }

// outage closes the agents' connections and refuses new ones. One outage in eight restarts the API server itself.
func (k *kubernetes) outage(ctx context.Context, d time.Duration, variant int) error {
	k.SetReachable(false)
	defer k.SetReachable(true)
	if variant%8 == 0 {
		k.Server.StopAPI()
		return k.Server.StartAPI()
	}
	sleep(ctx, d)
	return nil
}

func (k *kubernetes) blocks(ctx context.Context) ([]v3.IPAMBlock, error) {
	list, err := k.resource("IPAMBlock").List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	text, err := list.MarshalJSON()
	if err != nil {
		return nil, err
	}
	var typed struct{ Items []v3.IPAMBlock }
	err = json.Unmarshal(text, &typed)
	return typed.Items, err
}

// createPod creates a Pod and returns its UID.
func (k *kubernetes) createPod(ctx context.Context, node, namespace, name string) (uid string, err error) {
	err = retry(ctx, "create Pod "+name, func() (err error) {
		uid, err = k.CreatePod(ctx, kubelab.NewPod(node, namespace, name))
		return err
	})
	return uid, err
}

func (k *kubernetes) setPodRunning(ctx context.Context, namespace, name string, addresses []netip.Prefix) error {
	return retry(ctx, "status of Pod "+name, func() error { return k.SetRunning(ctx, namespace, name, addresses) })
}

func (k *kubernetes) deletePod(ctx context.Context, namespace, name string) error {
	return retry(ctx, "delete Pod "+name, func() error { return k.DeletePod(ctx, namespace, name) })
}
