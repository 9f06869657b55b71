package last

import (
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/causeway-net/causeway/internal/watch"
)

// TestPolicyKeeperStartsBehind: an agent whose watches are interrupted as it starts holds the objects of running pods. It
// must not take what is left for everything, which would close these pods and remove their limits (I3).
func TestPolicyKeeperStartsBehind(t *testing.T) {
	var last *watch.PolicyUpdate
	k := NewPolicyKeeper(filepath.Join(t.TempDir(), "policy.json"), "n1", slog.New(slog.DiscardHandler), func(u *watch.PolicyUpdate) { last = u })
	for _, step := range []struct {
		name     string
		update   watch.PolicyUpdate
		complete bool
	}{
		{"not all was read", watch.PolicyUpdate{Pending: []string{"pods"}}, false},
		{"all was read, and a watch is interrupted", watch.PolicyUpdate{Behind: true}, false},
		{"it is back", watch.PolicyUpdate{}, true},
		{"it is interrupted again, and running pods are known", watch.PolicyUpdate{Behind: true}, true},
	} {
		k.Publish(&step.update)
		if complete := len(last.Pending) == 0; complete != step.complete {
			t.Errorf("%s: pending are %q, want complete: %t", step.name, last.Pending, step.complete)
		}
	}
}
