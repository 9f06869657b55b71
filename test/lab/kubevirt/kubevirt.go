// Package kubevirt plays KubeVirt in tests. It has three independent parts:
//
//   - Controller, Machine and Migration write KubeVirt's objects and pods in KubeVirt's order.
//   - Bind sets up the bridge binding in a pod.
//   - Guest is a network namespace that stands in for QEMU and its guest.
//
// Nothing reconciles in the background: the test takes each step. TestLongStandIn in test/topology/virtcontroller compares
// the writes with those of the real virt-controller.
package kubevirt

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

// CRDsVar is the environment variable that names a YAML file with KubeVirt's own CRDs. They replace the stand-ins.
const CRDsVar = "CAUSEWAY_KUBEVIRT_CRDS"

// User is the identity of virt-controller.
const User = "system:serviceaccount:kubevirt:kubevirt-controller"

var version = schema.GroupVersion{Group: "kubevirt.io", Version: "v1"}

// KubeVirt's resources.
var (
	Machines   = version.WithResource("virtualmachines")
	Instances  = version.WithResource("virtualmachineinstances")
	Migrations = version.WithResource("virtualmachineinstancemigrations")
)

var (
	//go:embed crds.yaml
	standIns []byte
	//go:embed rbac.yaml
	rbac []byte
)

// Kubelet runs launcher pods. Both methods may be called again for the same pod.
type Kubelet interface {
	// Start returns when the pod has its network.
	Start(ctx context.Context, pod *corev1.Pod) error
	// Stop removes the pod's network, and leaves the Pod in the phase Succeeded.
	Stop(ctx context.Context, pod *corev1.Pod) error
}

// noKubelet leaves pods alone.
type noKubelet struct{}

func (noKubelet) Start(context.Context, *corev1.Pod) error { return nil }
func (noKubelet) Stop(context.Context, *corev1.Pod) error  { return nil }

// Controller writes what virt-controller and virt-handler write.
type Controller struct {
	// Kubelet does nothing by default.
	Kubelet Kubelet
	// Core and Dynamic act as User.
	Core    typedcorev1.CoreV1Interface
	Dynamic dynamic.Interface
}

// Install applies the CRDs and virt-controller's role. It may be repeated.
func Install(ctx context.Context, admin *rest.Config) (c *Controller, err error) {
	crds := standIns
	if path := os.Getenv(CRDsVar); path != "" {
		if crds, err = os.ReadFile(path); err != nil {
			return nil, fmt.Errorf("%s: %w", CRDsVar, err)
		}
	}
	if _, err := apiserver.ApplyYAML(ctx, admin, slices.Concat(crds, []byte("\n---\n"), rbac)); err != nil {
		return nil, err
	}
	if c, err = Connect(admin); err != nil {
		return nil, err
	}
	return c, sandbox.Wait{Timeout: time.Minute}.Poll(ctx, func() error {
		_, err := c.Dynamic.Resource(Migrations).List(ctx, metav1.ListOptions{})
		return err
	})
}

// Connect returns a Controller for an API server that has the CRDs and virt-controller's role.
func Connect(admin *rest.Config) (c *Controller, err error) {
	config := rest.CopyConfig(admin)
	config.Impersonate.UserName = User
	config.QPS = -1
	c = &Controller{Kubelet: noKubelet{}}
	if c.Core, err = typedcorev1.NewForConfig(config); err != nil {
		return nil, err
	}
	c.Dynamic, err = dynamic.NewForConfig(config)
	return c, err
}

type fields = map[string]any

// object is a stored object of KubeVirt. Writes are strict, so the real CRDs reject a field that KubeVirt lacks.
type object struct {
	*unstructured.Unstructured
	client dynamic.ResourceInterface
}

// create stores an object with a finalizer, as KubeVirt does for all three kinds.
func create(ctx context.Context, client dynamic.ResourceInterface, kind string, meta metav1.ObjectMeta, spec fields) (*object, error) {
	meta.Finalizers = []string{"kubevirt.io/played"}
	u := &unstructured.Unstructured{Object: fields{"apiVersion": version.String(), "kind": kind, "metadata": meta, "spec": spec}}
	stored, err := client.Create(ctx, u, metav1.CreateOptions{FieldValidation: metav1.FieldValidationStrict})
	if apierrors.IsAlreadyExists(err) {
		stored, err = client.Get(ctx, meta.Name, metav1.GetOptions{})
	}
	if err != nil {
		return nil, fmt.Errorf("create %s %s: %w", kind, meta.Name, err)
	}
	return &object{stored, client}, nil
}

func (o *object) patch(ctx context.Context, changes fields, subresource ...string) error {
	data, err := json.Marshal(changes)
	if err != nil {
		return err
	}
	options := metav1.PatchOptions{FieldValidation: metav1.FieldValidationStrict}
	stored, err := o.client.Patch(ctx, o.GetName(), types.MergePatchType, data, options, subresource...)
	if err != nil {
		return fmt.Errorf("patch %s %s: %w", o.GetKind(), o.GetName(), err)
	}
	o.Unstructured = stored
	return nil
}

// delete sets the deletion timestamp. The object remains until finalize.
func (o *object) delete(ctx context.Context) error {
	return ignoreNotFound(o.client.Delete(ctx, o.GetName(), metav1.DeleteOptions{}))
}

func (o *object) finalize(ctx context.Context) error {
	return ignoreNotFound(o.patch(ctx, fields{"metadata": fields{"finalizers": nil}}))
}

func (o *object) asOwner() []metav1.OwnerReference {
	return []metav1.OwnerReference{*metav1.NewControllerRef(o, o.GroupVersionKind())}
}

func ignoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
