package release

import (
	"runtime/debug"
	"testing"
)

func TestVersion(t *testing.T) {
	built := func(v string) *debug.BuildInfo { return &debug.BuildInfo{Main: debug.Module{Version: v}} }
	for _, c := range []struct {
		linked string
		info   *debug.BuildInfo
		want   string
	}{
		{"v1.2.3", built("v9.9.9"), "v1.2.3"},
		{"", built("v1.2.3"), "v1.2.3"},
		{"", built("(devel)"), "dev"},
		{"", built(""), "dev"},
		{"", nil, "dev"},
	} {
		if got := version(c.linked, c.info, c.info != nil); got != c.want {
			t.Errorf("%q with %+v: %s, want %s", c.linked, c.info, got, c.want)
		}
	}
}
