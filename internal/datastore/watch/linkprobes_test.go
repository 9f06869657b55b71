package watch

import (
	"fmt"
	"testing"

	v3 "github.com/causeway-net/causeway/api/v3"
)

func TestLinkProbeAnnotations(t *testing.T) {
	for _, c := range []struct {
		name, mode, limit, want string
		problems                int
	}{
		{"default", "", "", "{false 0}", 0},
		{"default", "off", "", "{false 0}", 0},
		{"default", "report", "", "{true 0}", 0},
		{"default", " leave\n", "", "{true 3}", 0},
		{"default", "leave", "8", "{true 8}", 0},
		{"default", "leave", "9", "{true 0}", 1},
		{"default", "leave", "10%", "{true 0}", 1},
		{"default", "report", "1", "{true 0}", 1},
		{"default", "true", "", "{false 0}", 1},
		{"node.a", "leave", "1", "{false 0}", 2},
	} {
		o := Check(fromYAML[v3.BGPConfiguration](t, "metadata: {name: %s, annotations: {%s: %q, %s: %q}}",
			c.name, AnnotationLinkProbes, c.mode, AnnotationLinkProbesMaxLeft, c.limit), Options{})
		got := o.value.(bgpConfiguration).config.LinkProbes
		if fmt.Sprint(got) != c.want || len(o.Problems) != c.problems {
			t.Errorf("%+v: %+v, %v", c, got, o.Problems)
		}
	}
}
