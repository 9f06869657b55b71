package watch

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// TestSuccessorOfDeletedPool checks which pool is active while a deleted one has blocks, and that the waiting is reported.
func TestSuccessorOfDeletedPool(t *testing.T) {
	const cidr = "10.0.0.0/16"
	created := func(second int64, p *v3.IPPool) *v3.IPPool {
		p.CreationTimestamp = metav1.Unix(second, 0)
		return p
	}
	terminating := created(1, pool("terminating", cidr))
	terminating.DeletionTimestamp = new(metav1.Unix(5, 0))
	placeholder := created(6, pool("placeholder", cidr))
	placeholder.Annotations = map[string]string{model.AnnotationDeletedPool: "terminating"}
	waiting := created(2, pool("waiting", "10.0.1.0/24"))
	same := created(9, pool("same", cidr))
	wider := created(9, pool("wider", "10.0.0.0/15"))
	otherSize := created(9, pool("other-size", cidr, func(s *v3.IPPoolSpec) { s.BlockSize = 24 }))
	services := created(9, pool("services", cidr, func(s *v3.IPPoolSpec) { s.AllowedUses = []v3.IPPoolAllowedUse{"LoadBalancer"} }))

	for name, c := range map[string]struct {
		pools  []*v3.IPPool
		active string
	}{
		"terminating":                      {[]*v3.IPPool{terminating}, "terminating"},
		"the same spec under another name": {[]*v3.IPPool{terminating, same}, "same"},
		"a wider pool waits, as in Calico": {[]*v3.IPPool{terminating, wider}, "terminating"},
		"placeholder":                      {[]*v3.IPPool{terminating, placeholder}, "placeholder"},
		"reverted":                         {[]*v3.IPPool{placeholder, same}, "same"},
		"reverted at once":                 {[]*v3.IPPool{terminating, placeholder, same}, "same"},
		"widened":                          {[]*v3.IPPool{placeholder, wider}, "wider"},
		"an older, narrower pool":          {[]*v3.IPPool{waiting, placeholder}, "placeholder"},
		"reverted beside that pool":        {[]*v3.IPPool{waiting, placeholder, same}, "same"},
		"another block size":               {[]*v3.IPPool{placeholder, otherSize}, "placeholder"},
		"a pool for Services":              {[]*v3.IPPool{placeholder, services}, "placeholder"},
	} {
		t.Run(name, func(t *testing.T) {
			var in Input
			for _, p := range c.pools {
				in.Objects = append(in.Objects, Sourced{Object: Check(p, Options{})})
			}
			s := Build(in, Options{})
			if len(s.Pools) != 1 || s.Pools[0].Name != c.active {
				t.Fatalf("the active pools are %+v, want %s", s.Pools, c.active)
			}
			reported := false
			for _, p := range s.Problems {
				reported = reported || strings.Contains(p.Message, "to cancel the deletion")
			}
			deleted := c.active == "terminating" || c.active == "placeholder"
			if s.Pools[0].Disabled != deleted || reported != deleted {
				t.Errorf("disabled: %t, want %t; problems: %v", s.Pools[0].Disabled, deleted, s.Problems)
			}
		})
	}
}
