package file

import (
	"fmt"
	"maps"
	"slices"

	"github.com/causeway-net/causeway/internal/calico/installation"
	"github.com/causeway-net/causeway/internal/datastore/crdschema"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/metallb"
	"github.com/causeway-net/causeway/internal/model"
)

// Converted is the equivalent of an Installation of Calico's operator, or of MetalLB's objects.
type Converted struct {
	model.Object
	Source string `json:"source"`
	installation.Equivalent
	// Commands complete the objects. They change an object that the files do not have.
	Commands []string `json:"commands,omitempty"`
	// Complete is set if each object replaces an existing one of its name. Otherwise the two must be merged.
	Complete bool `json:"complete,omitempty"`
}

// review holds the results of the checks that only Check makes. An agent accepts an object that exceeds a limit of its
// CRD or has an ambiguous number: rejecting a Deny policy that an earlier release enforced would expose pods (I2).
type review struct {
	problems  []model.Problem
	converted []Converted
	content   map[*watch.Object]map[string]any
	metalLB   metalLBInput
}

func newReview(d *folder) *review {
	r := &review{content: map[*watch.Object]map[string]any{}}
	for _, name := range slices.SortedFunc(maps.Keys(d.files), compareNames) {
		f := d.files[name]
		for i, raw := range f.raw {
			if doc := f.parsed[raw.text]; doc != nil {
				for _, v := range doc.versions {
					r.version(&v, fmt.Sprintf("%s document %d%s", name, i+1, v.item))
				}
			}
		}
	}
	r.convertMetalLB()
	return r
}

func (r *review) version(v *version, source string) {
	var problems []model.Problem
	apiVersion, _ := v.content["apiVersion"].(string)
	switch {
	case v.valid():
		r.content[v.object] = v.content
		r.metalLB.addExisting(v)
		if problems = v.ambiguous; apiVersion == apiV3 || v.key.Kind == watch.KindEgressGateway {
			problems = slices.Concat(problems, crdschema.Validate(v.key.Kind, v.content))
		}
	case isOperatorAPI(apiVersion) && v.key.Kind == installation.Kind:
		equivalent, found := convertInstallation(v.content)
		if problems = slices.Concat(v.ambiguous, found); equivalent != nil && len(v.ambiguous) == 0 {
			r.converted = append(r.converted, Converted{Object: v.key, Source: source, Equivalent: *equivalent})
		}
	case isMetalLBAPI(apiVersion) && metallb.NewSpec(v.key.Kind) != nil:
		problems = r.metalLB.add(v, source)
	}
	for _, p := range problems {
		p.Object, p.Source = v.key, source
		r.problems = append(r.problems, p)
	}
}
