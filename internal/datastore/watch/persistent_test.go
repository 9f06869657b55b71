package watch

import (
	"testing"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

func TestPersistenceAnnotations(t *testing.T) {
	for _, c := range []struct {
		cidr, annotation, value string
		limit, problems         int
		external                bool
	}{
		{cidr: "10.0.0.0/24", limit: 64},
		{cidr: "10.0.0.0/16", limit: 1024},
		{cidr: "fd00::/48", limit: 1024},
		{cidr: "10.0.0.0/24", annotation: model.AnnotationMaxVacant, value: "0"},
		{cidr: "10.0.0.0/24", annotation: model.AnnotationMaxVacant, value: "200", limit: 200},
		{cidr: "10.0.0.0/24", annotation: model.AnnotationMaxVacant, value: "-1", limit: 64, problems: 1},
		{cidr: "10.0.0.0/24", annotation: model.AnnotationMaxVacant, value: "10%", limit: 64, problems: 1},
		{cidr: "10.0.0.0/24", annotation: model.AnnotationExternalHostRoutes, value: "true", limit: 64, external: true},
		{cidr: "10.0.0.0/24", annotation: model.AnnotationExternalHostRoutes, value: "yes", limit: 64, problems: 1},
	} {
		p := &v3.IPPool{Spec: v3.IPPoolSpec{CIDR: c.cidr}}
		p.Name = "pods"
		p.Annotations = map[string]string{c.annotation: c.value}
		snap := Build(Input{Objects: []Sourced{{Object: Check(p, Options{})}}}, Options{})
		if got := snap.Pools[0]; got.VacantLimit() != c.limit || got.ExternalHostRoutes != c.external || len(snap.Problems) != c.problems {
			t.Errorf("%+v: limit %d, external %t, problems %v", c, got.VacantLimit(), got.ExternalHostRoutes, snap.Problems)
		}
	}
}
