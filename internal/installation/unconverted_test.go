package installation

import (
	"slices"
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
