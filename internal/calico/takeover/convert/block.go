package convert

import (
	"net/netip"
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/blockroutes"
)

// BlockSpec decodes the spec of an IPAMBlock.
func BlockSpec(o *unstructured.Unstructured) (netip.Prefix, *v3.IPAMBlockSpec, error) {
	var spec v3.IPAMBlockSpec
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(specOf(o), &spec); err != nil {
		return netip.Prefix{}, nil, err
	}
	cidr, err := netip.ParsePrefix(spec.CIDR)
	return cidr, &spec, err
}

// describeBlock derives the labels and the routes annotation that agents expect from a block's spec. Each write by
// Calico erases them. An unreadable block gets none, and its readers report it.
func describeBlock(o *unstructured.Unstructured, generation int64) {
	cidr, spec, err := BlockSpec(o)
	if err != nil {
		return
	}
	if spec.Deleted {
		spec = &v3.IPAMBlockSpec{} // no node has a route to it
	}
	labels := o.GetLabels()
	if labels == nil {
		labels = map[string]string{}
	}
	labels[blockroutes.LabelFamily], labels[blockroutes.LabelSize] = blockroutes.Family(cidr), strconv.Itoa(cidr.Bits())
	routes := blockroutes.Of(cidr, spec)
	for _, loan := range routes.Lent {
		labels[blockroutes.BorrowerLabel(loan.Node)] = blockroutes.BorrowerValue(loan.Node)
	}
	for _, shared := range routes.Shared {
		if node := shared.Alternate.Node; node != routes.Node {
			labels[blockroutes.BorrowerLabel(node)] = blockroutes.BorrowerValue(node)
		}
	}
	o.SetLabels(labels)
	o.SetAnnotations(blockroutes.Note(o.GetAnnotations(), cidr, spec, generation))
}
