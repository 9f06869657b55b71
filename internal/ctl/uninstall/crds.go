package uninstall

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/text/plural"
)

var crdResource = v1("apiextensions.k8s.io", "customresourcedefinitions")

// ownGroup has the kinds that Calico does not have.
var ownGroup = schema.GroupVersion{Group: "causeway-net.github.io", Version: "v1"}

// finalizers are those of Causeway's controller.
var finalizers = []string{"projectcalico.org/ippool-finalizer", "projectcalico.org/tier-controller"}

// crd is a CRD of Causeway with its objects.
type crd struct {
	*unstructured.Unstructured
	resource schema.GroupVersionResource
	items    []unstructured.Unstructured
}

// earlierDescriptions identify the CRDs of the releases without the category causeway, which `helm upgrade` leaves in
// place. Each is the start of the SHA-256 of a kind's description. Calico's CRDs have the same names and other texts.
const earlierDescriptions = `
6e957e8b170b 0ebd822b959e 1f144be49b62 9fb504bec926 053f0cb0489d ffdf9ba23aa8 9f0013a74813 a1a3e6cb2c47 31d120294700
e706fc8a3267 28fa2e35d1f5 87142afb5361 316c5d3d2da4 62b9a20e5fa1 f18f762ee965 f25c94b1d0f4 d0d02313bcf6 9ed1e4f35054
db740e3f9205 11a770dbeaf9 bf08cd2e7e01 9d4efc01f4da 2b9687b52fae 11036fdb9cfa 83945eba006a 6005c23a1aa9 a7fe3cc1141b
52c7d44e42ba 0d81b052922a 407b5d31ff57 965fb6248ea7 d06598eb78d3 f07006702571 30d3052c1cea 58635b20748a 4b3ec5bfad97
7edc58aa0ccc`

func isOwnCRD(o *unstructured.Unstructured) bool {
	if categories, _, _ := unstructured.NestedStringSlice(o.Object, "spec", "names", "categories"); slices.Contains(categories, "causeway") {
		return true
	}
	versions, _, _ := unstructured.NestedSlice(o.Object, "spec", "versions")
	if len(versions) != 1 {
		return false
	}
	version, _ := versions[0].(map[string]any)
	description, _, _ := unstructured.NestedString(version, "schema", "openAPIV3Schema", "description")
	sum := sha256.Sum256([]byte(description))
	return slices.Contains(strings.Fields(earlierDescriptions), hex.EncodeToString(sum[:6]))
}

// isCopiersCRD reports whether the copier has created a CRD of crd.projectcalico.org, and no file of Calico has replaced it.
func isCopiersCRD(o metav1.Object) bool {
	var writers []string
	for _, m := range o.GetManagedFields() {
		if m.FieldsV1 != nil && strings.Contains(m.FieldsV1.String(), `"f:spec"`) {
			writers = append(writers, m.Manager)
		}
	}
	return slices.Equal(writers, []string{takeover.CopierName})
}

// findCalico finds the nodes that run Calico. Its chains and Node annotations have the same names as Causeway's, so a
// cleanup would remove them.
func (p *Plan) findCalico(ctx context.Context) error {
	pods, err := p.core.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: "k8s-app in (calico-node,canal)"})
	if err != nil {
		return err
	}
	p.calico = map[string]bool{}
	for _, pod := range pods.Items {
		p.calico[pod.Spec.NodeName] = true
	}
	return nil
}

// findSharing sets p.shared if Calico serves or uses projectcalico.org. all are the cluster's CRDs.
func (p *Plan) findSharing(ctx context.Context, all []metav1.PartialObjectMetadata) error {
	group := v3.SchemeGroupVersion.Group
	api, err := p.client.Dynamic.Resource(v1("apiregistration.k8s.io", "apiservices")).Get(ctx, v3.SchemeGroupVersion.Version+"."+group, metav1.GetOptions{})
	if admin.IgnoreNotFound(err) != nil {
		return err
	}
	if err == nil {
		if service, _, _ := unstructured.NestedMap(api.Object, "spec", "service"); service != nil {
			p.shared = true
			p.notef("The CRDs and objects of %s stay, because Calico's API server serves that group.", group)
			return nil
		}
	}
	if len(p.calico) > 0 && !slices.ContainsFunc(all, func(c metav1.PartialObjectMetadata) bool { return c.Name == "ippools.crd."+group }) {
		p.shared = true
		p.notef("The CRDs and objects of %s stay, because Calico runs and has no other CRDs.", group)
	}
	return nil
}

// findCRDs finds Causeway's CRDs with their objects.
func (p *Plan) findCRDs(ctx context.Context) error {
	all, err := p.client.Metadata.Resource(crdResource).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	if err := p.findSharing(ctx, all.Items); err != nil {
		return err
	}
	for _, meta := range all.Items {
		resource, group, _ := strings.Cut(meta.Name, ".")
		var version schema.GroupVersion
		switch {
		case group == ownGroup.Group:
			version = ownGroup
		case group == v3.GroupName && !p.shared:
			version = v3.SchemeGroupVersion
		case group == convert.Stored.Group && len(p.calico) == 0 && isCopiersCRD(&meta):
			version = convert.Stored
		default:
			continue
		}
		o, err := p.client.Dynamic.Resource(crdResource).Get(ctx, meta.Name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			continue
		case err != nil:
			return err
		case version == v3.SchemeGroupVersion && !isOwnCRD(o):
			p.foreignCRDs = append(p.foreignCRDs, meta.Name)
			continue
		}
		c := crd{Unstructured: o, resource: version.WithResource(resource)}
		if c.items, err = p.list(ctx, c.resource); err != nil {
			return err
		}
		if c.resource == v3.SchemeGroupVersion.WithResource("hostendpoints") && len(c.items) > 0 {
			p.notef("The policies of HostEndpoints will no longer protect the nodes.")
		}
		p.crds = append(p.crds, c)
	}
	if len(p.foreignCRDs) > 0 {
		p.notef("These CRDs are not Causeway's, and stay with their objects: %s.", abbreviate(p.foreignCRDs))
	}
	return nil
}

// list returns the objects of a resource, or none if its CRD is gone.
func (p *Plan) list(ctx context.Context, resource schema.GroupVersionResource) ([]unstructured.Unstructured, error) {
	list, err := p.client.Dynamic.Resource(resource).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, admin.IgnoreNotFound(err)
	}
	return list.Items, nil
}

// listOwn returns the current objects of a resource of projectcalico.org, or none if its CRD is not Causeway's.
func (p *Plan) listOwn(ctx context.Context, resource string) ([]unstructured.Unstructured, error) {
	for _, c := range p.crds {
		if c.resource == v3.SchemeGroupVersion.WithResource(resource) {
			return p.list(ctx, c.resource)
		}
	}
	return nil, nil
}

// deleteCRDs deletes the CRDs, and the API server deletes their objects. Finalizers of other controllers are kept.
func (p *Plan) deleteCRDs(ctx context.Context) error {
	if len(p.crds) == 0 {
		return nil
	}
	p.logf("Deleting %s", plural.Count(len(p.crds), "CRD", "CRDs"))
	for _, c := range p.crds {
		if c.GetDeletionTimestamp() != nil {
			continue
		}
		err := p.wait(ctx, func() ([]string, error) {
			err := p.client.Delete(ctx, crdResource, c)
			if apierrors.IsInvalid(err) && strings.Contains(err.Error(), "ValidatingAdmissionPolicy 'causeway-") {
				return []string{"the API server to unload Causeway's admission policies"}, nil
			}
			return nil, err
		})
		if err != nil {
			return err
		}
	}
	return p.wait(ctx, func() (pending []string, err error) {
		for _, c := range p.crds {
			if _, err := p.client.Metadata.Resource(crdResource).Get(ctx, c.GetName(), metav1.GetOptions{}); apierrors.IsNotFound(err) {
				continue
			} else if err != nil {
				return nil, err
			}
			held, err := p.releaseObjects(ctx, c.resource)
			if err != nil {
				return nil, err
			}
			pending = append(append(held, pending...), c.GetName())
		}
		return pending, nil
	})
}

// releaseObjects removes Causeway's finalizers from all objects of a resource. It returns the objects that have others.
func (p *Plan) releaseObjects(ctx context.Context, resource schema.GroupVersionResource) (held []string, err error) {
	items, err := p.list(ctx, resource)
	if err != nil {
		return nil, err
	}
	for _, o := range items {
		others, err := p.client.RemoveFinalizers(ctx, resource, &o, func(f string) bool { return slices.Contains(finalizers, f) })
		if err != nil && !apierrors.IsConflict(err) { // the caller retries
			return nil, err
		}
		if len(others) > 0 {
			held = append(held, fmt.Sprintf("the finalizer %s of %s %s", others[0], o.GetKind(), key(&o)))
		}
	}
	return held, nil
}
