// Package export reads the objects that Calico stores in Kubernetes, and writes them as manifests: unchanged, or
// converted for Causeway.
package export

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/detect"
)

// Read returns all objects of crd.projectcalico.org/v1, also of kinds that Causeway does not have. They are unconverted,
// lack only their managedFields, and are in the order of Sort. Without that API group there are none.
func Read(ctx context.Context, cfg *rest.Config) ([]*unstructured.Unstructured, error) {
	client, err := detect.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	var served metav1.APIResourceList
	err = client.Core.GetInto(ctx, &served, "/apis", convert.Stored.String())
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list the kinds of %s: %w", convert.Stored, err)
	}
	var resources []string
	for _, r := range served.APIResources {
		if !strings.Contains(r.Name, "/") { // a subresource
			resources = append(resources, r.Name)
		}
	}
	return ReadResources(ctx, client, resources)
}

// ReadResources is Read for the given resources of crd.projectcalico.org/v1. It skips those that are not served.
func ReadResources(ctx context.Context, client *detect.Client, resources []string) ([]*unstructured.Unstructured, error) {
	var out []*unstructured.Unstructured
	for _, resource := range resources {
		err := client.Each(ctx, convert.Stored.WithResource(resource), func(o *unstructured.Unstructured) {
			unstructured.RemoveNestedField(o.Object, "metadata", "managedFields")
			out = append(out, o)
		})
		if err != nil {
			return nil, err
		}
	}
	Sort(out)
	return out, nil
}

// kindOrder lists the kinds that other objects depend on. An address is allocated only after its reservations and blocks
// exist, a session starts only with its filters, and a HostEndpoint denies traffic until its policies exist.
var kindOrder = []string{
	v3.KindFelixConfiguration, v3.KindIPAMConfiguration, "IPAMConfig", v3.KindIPReservation, v3.KindIPAMBlock, v3.KindIPPool,
	v3.KindBGPFilter, v3.KindBGPConfiguration, v3.KindBGPPeer, v3.KindTier, v3.KindGlobalNetworkSet, v3.KindNetworkSet,
	v3.KindGlobalNetworkPolicy, v3.KindNetworkPolicy, v3.KindHostEndpoint, v3.KindKubeControllersConfiguration,
}

// Sort puts stored or converted objects into an order in which they can be applied. Pools are in their order of creation,
// because the oldest of overlapping pools applies.
func Sort(objects []*unstructured.Unstructured) {
	type entry struct {
		rank   int
		key    string
		object *unstructured.Unstructured
	}
	entries := make([]entry, len(objects))
	for i, o := range objects {
		kind, created := o.GetKind(), ""
		if kind == v3.KindIPPool {
			created = detect.Field(o, "metadata", "creationTimestamp")
		}
		rank := slices.Index(kindOrder, kind)
		if rank < 0 {
			rank = len(kindOrder)
		}
		entries[i] = entry{rank, kind + " " + created + " " + o.GetNamespace() + " " + o.GetName(), o}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.key, b.key)) })
	for i, e := range entries {
		objects[i] = e.object
	}
}

// WriteYAML writes the objects as one YAML stream.
func WriteYAML(w io.Writer, objects []*unstructured.Unstructured) error {
	out := bufio.NewWriter(w)
	for _, o := range objects {
		text, err := yaml.Marshal(o.Object)
		if err != nil {
			return fmt.Errorf("%s %s: %w", o.GetKind(), o.GetName(), err)
		}
		if _, err := fmt.Fprintf(out, "---\n%s", text); err != nil {
			return err
		}
	}
	return out.Flush()
}
