package convert

import (
	"testing"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// The operator sets these variables if the cluster has a Goldmane object.
func TestGoldmaneEnablesFlowRecords(t *testing.T) {
	const server = "goldmane.calico-system.svc:7443"
	objects, notes := Settings(takeover.Calico{Env: map[string]string{"FELIX_FLOWLOGSGOLDMANESERVER": server, "FELIX_FLOWLOGSFLUSHINTERVAL": "15"}}, nil)
	if spec := specOf(objects[0]); spec["flowLogsGoldmaneServer"] != server || spec["flowLogsFlushInterval"] != "15s" || notes != nil {
		t.Errorf("spec %v, notes %q", spec, notes)
	}
}
