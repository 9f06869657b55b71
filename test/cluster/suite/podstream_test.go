package suite

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestPodStream lowers the installed controller's threshold, and repeats TestPolicyLabels with pods from the controller.
func TestPodStream(t *testing.T) {
	const controller = "deployment/causeway-controller"
	kubectl(t, "-n", "kube-system", "patch", controller, "--type=json", "-p",
		`[{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--pod-stream-min-nodes=4"}]`)
	defer kubectl(t, "-n", "kube-system", "rollout", "status", controller, "--timeout=3m")
	defer kubectl(t, "-n", "kube-system", "rollout", "undo", controller)
	kubectl(t, "-n", "kube-system", "rollout", "status", controller, "--timeout=3m")

	TestPolicyLabels(t)
	for _, pod := range strings.Fields(kubectl(t, "-n", "kube-system", "get", "pods", "-l", "app.kubernetes.io/component=agent", "-o", "name")) {
		eventually(t, time.Minute, func() error {
			out := kubectl(t, "-n", "kube-system", "exec", pod, "-c", "agent", "--", "causewayctl", "status")
			if !strings.Contains(out, " from controller ") || !strings.Contains(out, ":5473\n") {
				return fmt.Errorf("%s:\n%s", pod, out)
			}
			return nil
		})
	}
}
