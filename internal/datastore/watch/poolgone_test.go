package watch

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// TestPoolGone checks that blocks in use keep the NAT and encapsulation of a deleted pool until their addresses are
// released. If another pool replaces it, the lost settings must be reported.
func TestPoolGone(t *testing.T) {
	full := func(cidr string) *v3.IPAMBlock {
		b := blockObject(cidr, "host:n1")
		b.Spec.Allocations[0], b.Spec.Attributes = new(int), []v3.AllocationAttribute{{}}
		return b
	}
	outgoing := func(s *v3.IPPoolSpec) { s.NATOutgoing, s.IPIPMode = true, v3.EncapAlways }
	main, used := pool("main", "10.0.0.0/16", outgoing), full("10.0.0.64/26")
	for name, tt := range map[string]struct {
		after   []metav1.Object
		want    []string // the effective pools and their settings
		problem string   // prefix of the expected problem, if any
	}{
		"gone":              {[]metav1.Object{used}, []string{"10.0.0.64/26 nat Always disabled"}, "IPPool main: no longer holds blocks that are in use (10.0.0.64/26)"},
		"gone, none in use": {[]metav1.Object{blockObject("10.0.0.64/26", "host:n1")}, nil, ""},
		"gone with blocks":  {nil, nil, ""},
		"another range":     {[]metav1.Object{used, pool("other", "10.1.0.0/16")}, []string{"10.0.0.64/26 nat Always disabled", "10.1.0.0/16 Never"}, "IPPool main: no longer holds"},
		"moved":             {[]metav1.Object{used, pool("main", "10.1.0.0/16")}, []string{"10.0.0.64/26 nat Always disabled", "10.1.0.0/16 Never"}, "IPPool main: no longer holds"},
		"a part, alike":     {[]metav1.Object{used, pool("part", "10.0.0.0/24", outgoing)}, []string{"10.0.0.0/24 nat Always"}, ""},
		"a part, without":   {[]metav1.Object{used, pool("part", "10.0.0.0/24")}, []string{"10.0.0.0/24 Never"}, "IPPool part: .spec.natOutgoing: is off, but the pods in 10.0.0.64/26 got"},
		"edited in place":   {[]metav1.Object{used, pool("main", "10.0.0.0/16")}, []string{"10.0.0.0/16 Never"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var last *model.Snapshot
			p := Publisher{Log: slog.New(slog.DiscardHandler), Publish: func(s *model.Snapshot) { last = s }}
			update := func(objects ...metav1.Object) {
				var in Input
				for _, o := range objects {
					in.Objects = append(in.Objects, Sourced{Object: Check(o, Options{})})
				}
				p.Update(in)
			}
			update(main, used)
			for range 2 { // the second build uses the state of the first
				update(tt.after...)
				var got []string
				for _, p := range last.Pools {
					text := p.CIDR.String()
					if p.NATOutgoing {
						text += " nat"
					}
					if text += " " + string(p.IPIPMode); p.Disabled {
						text += " disabled"
					}
					got = append(got, text)
				}
				slices.Sort(got)
				if !slices.Equal(got, tt.want) {
					t.Errorf("pools %q, want %q", got, tt.want)
				}
				if n := len(last.Problems); tt.problem == "" && n > 0 || tt.problem != "" && (n != 1 || !strings.HasPrefix(last.Problems[0].String(), tt.problem)) {
					t.Errorf("problems %v, want %q", last.Problems, tt.problem)
				}
			}
			update(main, used)
			if len(last.Pools) != 1 || last.Pools[0].Disabled || len(last.Problems) > 0 {
				t.Errorf("put back: %+v", last)
			}
		})
	}
	// An agent that starts after the deletion cannot restore the pool's settings.
	var last *model.Snapshot
	p := Publisher{Log: slog.New(slog.DiscardHandler), Publish: func(s *model.Snapshot) { last = s }}
	p.Update(Input{Objects: []Sourced{{Object: Check(used, Options{})}}})
	if len(last.Problems) != 1 || !strings.Contains(last.Problems[0].Message, "lies in no IPPool") {
		t.Errorf("problems %v", last.Problems)
	}
}
