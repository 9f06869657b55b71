package installation

import (
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestDefaultLoggingIsNotReported(t *testing.T) {
	for severity, want := range map[string]bool{"Info": false, "Debug": true} {
		_, problems := Convert([]byte(`{"apiVersion": "operator.tigera.io/v1", "kind": "Installation", "metadata": {"name": "default"}, "spec": {"logging":
			{"cni": {"logFileMaxAgeDays": 30, "logFileMaxCount": 10, "logFileMaxSize": "100Mi", "logSeverity": "` + severity + `"}}}}`))
		if got := slices.ContainsFunc(problems, func(p model.Problem) bool { return p.Field == ".spec.logging" }); got != want {
			t.Errorf("logSeverity %s: reported %t, want %t: %v", severity, got, want, problems)
		}
	}
}

func TestDefaultsOfRKE2AreNotReported(t *testing.T) {
	const defaults = `{"metadata": {"name": "default"}, "spec": {"registry": "docker.io", "imagePath": "rancher", "imagePrefix": "mirrored-calico-",
		"calicoNetwork": {"bgp": "Disabled", "ipPools": [{"cidr": "10.42.0.0/16", "encapsulation": "VXLAN"}]},
		"flexVolumePath": "/var/lib/kubelet/volumeplugins/", "controlPlaneTolerations": [
		{"key": "node-role.kubernetes.io/control-plane", "operator": "Exists", "effect": "NoSchedule"},
		{"key": "node-role.kubernetes.io/etcd", "operator": "Exists", "effect": "NoExecute"},
		{"key": "node.kubernetes.io/network-unavailable", "operator": "Exists", "effect": "NoSchedule"}]}}`
	if _, problems := Convert([]byte(defaults)); len(problems) > 0 {
		t.Errorf("the defaults have the problems %v", problems)
	}
	changed := strings.NewReplacer("docker.io", "registry.example", "/etcd", "/infra").Replace(defaults)
	if _, problems := Convert([]byte(changed)); len(problems) != 2 {
		t.Errorf("another registry and toleration have the problems %v, want 2", problems)
	}
}
