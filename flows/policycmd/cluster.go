package policycmd

import (
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/pager"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// resources become analysis.Cluster.Objects. A cluster may lack the CRDs of the optional ones.
var resources = []struct {
	group, version, names string
	optional              bool
}{
	{"", "v1", "namespaces nodes serviceaccounts", false},
	{"networking.k8s.io", "v1", "networkpolicies", false},
	{"policy.networking.k8s.io", "v1alpha2", "clusternetworkpolicies", true},
	{v3.GroupName, "v3", "tiers networkpolicies globalnetworkpolicies networksets globalnetworksets hostendpoints felixconfigurations kubecontrollersconfigurations", false},
	{v3.GroupName, "v3", "stagednetworkpolicies stagedglobalnetworkpolicies stagedkubernetesnetworkpolicies", true},
}

// each lists a resource in pages.
func each[T, L runtime.Object](ctx context.Context, name string, list func(context.Context, metav1.ListOptions) (L, error), visit func(T)) error {
	pages := pager.New(func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return list(ctx, o) })
	if err := pages.EachListItem(ctx, metav1.ListOptions{}, func(o runtime.Object) error { visit(o.(T)); return nil }); err != nil {
		return fmt.Errorf("list %s: %w", name, err)
	}
	return nil
}

// ReadCluster reads the inputs of policy from the Kubernetes API.
func ReadCluster(ctx context.Context, clients *kubeapi.Clients) (*analysis.Cluster, error) {
	c := &analysis.Cluster{}
	for _, group := range resources {
		for name := range strings.FieldsSeq(group.names) {
			resource := schema.GroupVersionResource{Group: group.group, Version: group.version, Resource: name}
			err := each(ctx, resource.GroupResource().String(), clients.Dynamic.Resource(resource).List, func(o *unstructured.Unstructured) {
				key := model.Object{Kind: o.GetKind(), Namespace: o.GetNamespace(), Name: o.GetName()}
				if group.group == "networking.k8s.io" {
					key.Kind = string(model.PolicyKubernetes)
				}
				c.Objects = append(c.Objects, release.Reduce(key, o.Object))
			})
			if err != nil && !(group.optional && apierrors.IsNotFound(err)) {
				return nil, err
			}
		}
	}
	endpoints := map[model.ServiceID][]model.ServiceEndpoint{}
	if err := each(ctx, "endpointslices", clients.Core.DiscoveryV1().EndpointSlices("").List, func(s *discoveryv1.EndpointSlice) {
		id, found := watch.ReadSlice(s)
		endpoints[id] = append(endpoints[id], found...)
	}); err != nil {
		return nil, err
	}
	if err := each(ctx, "services", clients.Core.CoreV1().Services("").List, func(s *corev1.Service) {
		service := analysis.NewService(s)
		service.Endpoints = endpoints[service.ID]
		c.Services = append(c.Services, service)
	}); err != nil {
		return nil, err
	}
	jobOwners, err := readApplications(ctx, clients, c)
	if err == nil {
		err = readPools(ctx, clients, c)
	}
	if err != nil {
		return nil, err
	}
	return c, each(ctx, "pods", clients.Core.CoreV1().Pods("").List, func(p *corev1.Pod) { addPod(c, p, jobOwners) })
}

// readPools reads the pools' CIDRs, if the user may list them.
func readPools(ctx context.Context, clients *kubeapi.Clients, c *analysis.Cluster) error {
	err := each(ctx, "ippools", clients.Dynamic.Resource(v3.SchemeGroupVersion.WithResource("ippools")).List, func(o *unstructured.Unstructured) {
		text, _, _ := unstructured.NestedString(o.Object, "spec", "cidr")
		if cidr, err := netip.ParsePrefix(text); err == nil {
			c.Pools = append(c.Pools, cidr.Masked())
		}
	})
	if apierrors.IsForbidden(err) {
		return nil
	}
	return err
}

func addPod(c *analysis.Cluster, pod *corev1.Pod, jobOwners jobOwners) {
	if p, ok := watch.ReadPod(pod); ok {
		identity := flows.Identity{
			Type: flows.Workload, Namespace: p.Namespace, Name: flows.WorkloadName(p.Name, p.Labels), Labels: p.Labels, ServiceAccount: p.ServiceAccount, Ports: p.Ports,
		}
		c.Pods = append(c.Pods, analysis.Pod{Identity: identity, Node: p.Node, Addresses: p.Addresses, Owner: jobOwners.ownerOf(pod), Probes: probePorts(pod)})
		addBarePod(c, pod)
	}
	if !pod.Spec.HostNetwork {
		return
	}
	// NodeLocal DNSCache has its addresses in the flag -localip. Its labels differ between installers.
	for _, container := range pod.Spec.Containers {
		_, rest, _ := strings.Cut(strings.Join(slices.Concat(container.Command, container.Args), " "), "-localip")
		value, _, _ := strings.Cut(strings.TrimLeft(rest, " ="), " ")
		for text := range strings.SplitSeq(value, ",") {
			if a, err := netip.ParseAddr(text); err == nil && !slices.Contains(c.NodeLocalDNS, a) {
				c.NodeLocalDNS = append(c.NodeLocalDNS, a)
			}
		}
	}
}

// readStandalone reads the datastore directory of the local agent.
func readStandalone(ctx context.Context, socket string) (*analysis.Cluster, error) {
	st, err := status.Fetch(ctx, socket)
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(st.Source.Datastore)
	if err != nil || u.Scheme != "file" {
		return nil, fmt.Errorf("this agent's datastore is %s: use kubectl causeway or --kubeconfig, to read the whole cluster", st.Source.Datastore)
	}
	return ReadDirectory(u.Path)
}

// ReadDirectory reads the inputs of policy from a directory datastore.
func ReadDirectory(dir string) (*analysis.Cluster, error) {
	c := &analysis.Cluster{Standalone: true}
	result, err := file.Check([]string{dir}, c.Options())
	if err != nil {
		return nil, err
	}
	for _, o := range result.Accepted {
		if watch.PolicyObject(o.Key.Kind) {
			c.Objects = append(c.Objects, release.Reduce(o.Key, result.Content[o.Key]))
		}
	}
	for _, p := range result.Problems {
		if !p.Ignored && (watch.PolicyObject(p.Object.Kind) || p.Object.Kind == model.KindFile) {
			c.Rejected = append(c.Rejected, p.String())
		}
	}
	return c, nil
}
