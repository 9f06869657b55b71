// Package builtin has typed clients for the API groups of Kubernetes that Causeway uses. They have the methods of
// client-go's clientset.
//
// The agent must not import a package below k8s.io/client-go/kubernetes. Each of them registers all API groups, which
// costs every node 5 MB. tools/events and tools/leaderelection import them too.
package builtin

import (
	"net/http"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	eventsv1 "k8s.io/api/events/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/gentype"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/flowcontrol"
)

// groups has the function that registers each API group.
var groups = map[schema.GroupVersion]func(*runtime.Scheme) error{
	admissionv1.SchemeGroupVersion:     admissionv1.AddToScheme,
	appsv1.SchemeGroupVersion:          appsv1.AddToScheme,
	authorizationv1.SchemeGroupVersion: authorizationv1.AddToScheme,
	batchv1.SchemeGroupVersion:         batchv1.AddToScheme,
	coordinationv1.SchemeGroupVersion:  coordinationv1.AddToScheme,
	corev1.SchemeGroupVersion:          corev1.AddToScheme,
	discoveryv1.SchemeGroupVersion:     discoveryv1.AddToScheme,
	eventsv1.SchemeGroupVersion:        eventsv1.AddToScheme,
	networkingv1.SchemeGroupVersion:    networkingv1.AddToScheme,
	rbacv1.SchemeGroupVersion:          rbacv1.AddToScheme,
}

// Client has a client for each API group. They share their connections and their rate limit.
type Client struct {
	groups map[schema.GroupVersion]group
}

// New returns a Client that sends its requests through h.
func New(cfg *rest.Config, h *http.Client) (*Client, error) {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, corev1.SchemeGroupVersion)
	shared := *cfg
	shared.NegotiatedSerializer = rest.CodecFactoryForGeneratedClient(scheme, serializer.NewCodecFactory(scheme)).WithoutConversion()
	if shared.UserAgent == "" {
		shared.UserAgent = rest.DefaultKubernetesUserAgent()
	}
	if shared.RateLimiter == nil && shared.QPS > 0 {
		shared.RateLimiter = flowcontrol.NewTokenBucketRateLimiter(shared.QPS, shared.Burst)
	}
	c := &Client{groups: map[schema.GroupVersion]group{}}
	for version, register := range groups {
		if err := register(scheme); err != nil {
			return nil, err
		}
		own := shared
		own.GroupVersion = &version
		own.APIPath = "/apis"
		if version.Group == "" {
			own.APIPath = "/api"
		}
		client, err := rest.RESTClientForConfigAndClient(&own, h)
		if err != nil {
			return nil, err
		}
		c.groups[version] = group{client, runtime.NewParameterCodec(scheme)}
	}
	return c, nil
}

type group struct {
	client     *rest.RESTClient
	parameters runtime.ParameterCodec
}

// RESTClient returns the client for requests without a typed method.
func (g group) RESTClient() *rest.RESTClient { return g.client }

// object is a pointer to the struct V of a kind.
type object[V any] interface {
	*V
	runtime.Object
	metav1.Object
}

// list is a pointer to the struct V of a kind's list.
type list[V any] interface {
	*V
	runtime.Object
}

func typed[V, VL any, T object[V], L list[VL]](g group, resource, namespace string) *gentype.ClientWithList[T, L] {
	newObject, newList := func() T { return new(V) }, func() L { return new(VL) }
	return gentype.NewClientWithList(resource, g.client, g.parameters, namespace, newObject, newList, gentype.PrefersProtobuf[T]())
}
