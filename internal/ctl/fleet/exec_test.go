package fleet

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
)

// TestTimeoutCauses checks that the kubelet's port is named only if the pod's status shows no other cause.
func TestTimeoutCauses(t *testing.T) {
	want := map[string]string{"blocked": "allow TCP 10250", "unready": "the agent is not ready", "down": "the node is not ready"}
	c := &fleettest.Cluster{
		Nodes: []string{"blocked", "unready", "down"},
		Pod: func(node string, p *corev1.Pod) bool {
			p.Status.ContainerStatuses[0].Ready = node != "unready"
			if node != "blocked" {
				p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
			}
			return true
		},
		Run: func(ctx context.Context, _ string, _ []string) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		},
	}
	_, silent, err := QueryAll[response](t.Context(), open(t, c, 100*time.Millisecond), "--json", "status")
	if err != nil || len(silent) != len(want) {
		t.Fatal(silent, err)
	}
	for _, s := range silent {
		if !strings.Contains(s.Why, want[s.Node]) {
			t.Errorf("%s: %q, want %q", s.Node, s.Why, want[s.Node])
		}
	}
}

// cancelWriter cancels a context at the first output.
type cancelWriter context.CancelFunc

func (w cancelWriter) Write(p []byte) (int, error) {
	w()
	return len(p), nil
}

// TestIncompleteResponse checks that the kubelet's port is not named after the command has written output.
func TestIncompleteResponse(t *testing.T) {
	f := open(t, &fleettest.Cluster{Nodes: []string{"n1"}, Follow: func(ctx context.Context, _ string, send func(string)) error {
		send("{")
		<-ctx.Done()
		return nil
	}}, time.Minute)
	agents, err := f.agents(t.Context(), "n1")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err = f.exec(ctx, agents[0], []string{"status", "--follow"}, nil, cancelWriter(cancel), io.Discard)
	if got := timeoutCause(agents[0], err); !strings.Contains(got, "incomplete") {
		t.Errorf("cause %q for %v", got, err)
	}
}
