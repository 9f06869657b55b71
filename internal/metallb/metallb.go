// Package metallb converts MetalLB's objects into Causeway's. It is pure: it reads no cluster and no file.
//
// The result can be applied to a running cluster. It changes no existing session, and the new sessions carry only
// the routes that MetalLB advertised.
package metallb

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// originLabel is on each new object, so that one selector deletes them all.
	originLabel = "converted-from"
	// speakerLabel marks the nodes on which MetalLB's speaker still runs. The converted peers omit these nodes, because
	// a router accepts one session from each address.
	speakerLabel = "metallb-speaker"
	// namePrefix keeps a new object from replacing one of Causeway's. IPPools lack it, because Services name them.
	namePrefix = "metallb-"
)

// Cluster has the objects that Causeway already has, as far as they are known.
type Cluster struct {
	Configuration *v3.BGPConfiguration // "default"; nil if unknown
	Peers         []*v3.BGPPeer
	Pools         []*v3.IPPool
}

// Result is the equivalent of MetalLB's objects.
type Result struct {
	// Objects include the BGPConfiguration only if Cluster has it. A partial one would remove fields when it is applied.
	Objects []metav1.Object
	// Patch is the merge patch for the BGPConfiguration "default" if Cluster lacks it, and otherwise empty.
	Patch string
	// Problems that are Ignored name a setting without an equivalent. After any other problem its object is omitted.
	Problems []model.Problem
}

type converter struct {
	Result
	in      []*Object
	cluster Cluster
	pools   []*pool
	// aggregates is set if the nodes will advertise the pools' CIDRs, and unset if they will advertise host routes.
	aggregates bool
}

// Convert converts the objects of one MetalLB installation.
func Convert(objects []*Object, cluster Cluster) Result {
	c := &converter{in: objects, cluster: cluster}
	for o, spec := range all[poolSpec](c) {
		c.readPool(o, spec)
	}
	for o, spec := range all[advertisementSpec](c) {
		c.readAdvertisement(o, spec)
	}
	c.omitLayer2Pools()
	c.chooseAggregation()
	for _, p := range c.pools {
		c.writeReservation(p)
		c.writePool(p)
	}
	c.writeConfiguration()
	for o, spec := range all[bfdSpec](c) {
		c.writeBFD(o, spec)
	}
	for o, spec := range all[peerSpec](c) {
		c.writePeer(o, spec)
	}
	return c.Result
}

// all returns the objects whose spec has the type S.
func all[S any](c *converter) iter.Seq2[*Object, *S] {
	return func(yield func(*Object, *S) bool) {
		for _, o := range c.in {
			if spec, ok := o.Spec.(*S); ok && !yield(o, spec) {
				return
			}
		}
	}
}

// has reports whether the input has the object.
func (c *converter) has(kind, name string) bool {
	return slices.ContainsFunc(c.in, func(o *Object) bool { return o.Key.Kind == kind && o.Key.Name == name })
}

// note reports a setting that has no equivalent, or that needs a step by the operator.
func (c *converter) note(o *Object, field, format string, args ...any) {
	c.report(model.Problem{Object: o.Key, Source: o.Source, Field: field, Message: fmt.Sprintf(format, args...), Ignored: true})
}

// refuse reports why o is not converted.
func (c *converter) refuse(o *Object, field, format string, args ...any) {
	c.report(model.Problem{Object: o.Key, Source: o.Source, Field: field, Message: fmt.Sprintf(format, args...)})
}

func (c *converter) report(p model.Problem) {
	if !slices.Contains(c.Problems, p) {
		c.Problems = append(c.Problems, p)
	}
}

func (c *converter) refused(o *Object) bool {
	return slices.ContainsFunc(c.Problems, func(p model.Problem) bool { return p.Object == o.Key && !p.Ignored })
}

func typeMeta(kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: v3.GroupName + "/v3", Kind: kind}
}

func objectMeta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Labels: map[string]string{originLabel: "metallb"}, Annotations: map[string]string{}}
}

// parseSelectors refuses o if one of the selectors is invalid.
func (c *converter) parseSelectors(o *Object, field string, in selectors) (out []labels.Selector) {
	for i := range in {
		s, err := metav1.LabelSelectorAsSelector(&in[i])
		if err != nil {
			c.refuse(o, fmt.Sprintf("%s[%d]", field, i), "is not a valid label selector: %v", err)
			continue
		}
		out = append(out, s)
	}
	return out
}

// anyOf returns a Calico selector that matches if one of in does. It returns "" for all objects, also if in is empty.
func anyOf(in []labels.Selector) string {
	var alternatives []string
	for _, s := range in {
		if s.Empty() {
			return ""
		}
		requirements, _ := s.Requirements()
		var terms []string
		for _, r := range requirements {
			terms = append(terms, term(r))
		}
		alternatives = append(alternatives, strings.Join(terms, " && "))
	}
	slices.Sort(alternatives)
	return strings.Join(slices.Compact(alternatives), " || ")
}

func term(r labels.Requirement) string {
	values := "'" + strings.Join(r.ValuesUnsorted(), "', '") + "'"
	switch r.Operator() {
	case selection.Exists:
		return "has(" + r.Key() + ")"
	case selection.DoesNotExist:
		return "!has(" + r.Key() + ")"
	case selection.In:
		return r.Key() + " in {" + values + "}"
	case selection.NotIn:
		return r.Key() + " not in {" + values + "}"
	}
	return r.Key() + " == " + values
}
