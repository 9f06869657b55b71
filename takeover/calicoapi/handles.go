package calicoapi

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/ipam"
	ipamkube "github.com/causeway-net/causeway/ipam/kube"
)

// LabelHandles adds the labels by which an ADD finds the persistent addresses of a converted IPAMBlock. Calico stores
// none. Objects of other kinds are unchanged.
func LabelHandles(o *unstructured.Unstructured) {
	if o.GetKind() != v3.KindIPAMBlock {
		return
	}
	var b ipam.Block
	spec, _ := o.Object["spec"].(map[string]any)
	for _, item := range listOf(spec, "attributes") {
		attribute, _ := item.(map[string]any)
		handle, _ := attribute["handle_id"].(string)
		active, _, _ := unstructured.NestedStringMap(attribute, "secondary") // the block's readers report a wrong type
		b.Slots = append(b.Slots, ipam.Slot{Handle: handle, Attrs: active})
	}
	if added := ipamkube.HandleLabels(&b); len(added) > 0 {
		o.SetLabels(labels.Merge(o.GetLabels(), added))
	}
}
