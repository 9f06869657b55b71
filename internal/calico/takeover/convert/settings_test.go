package convert

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

func TestMTUNote(t *testing.T) {
	for _, c := range []struct {
		pods         int
		tunnel, want string
	}{
		{1400, "", "1400 applies"},
		{1400, "0", "1400 applies"},
		{1400, "1400", "1400 applies"},
		{1480, "1430", "1480 is not applied"},
		{1500, "", "1500 is not applied"},
		{1500, "1500", "1500 applies"},
	} {
		_, notes := Settings(takeover.Calico{CNI: takeover.CNI{MTU: c.pods}, Env: map[string]string{"FELIX_VXLANMTU": c.tunnel}}, nil)
		if len(notes) != 1 || !strings.Contains(notes[0], c.want) {
			t.Errorf("pods %d, tunnel %q: got %q, want %q", c.pods, c.tunnel, notes, c.want)
		}
	}
}
