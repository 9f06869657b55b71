package convert

import (
	"maps"
	"testing"
)

func TestOperationsVariables(t *testing.T) {
	got, notes := felixOverrides(map[string]string{
		"FELIX_CHAININSERTMODE": "append", "FELIX_LOGSEVERITYSCREEN": "warning", "FELIX_LOGSEVERITYSYS": "info",
		"FELIX_PROMETHEUSMETRICSENABLED": "True", "FELIX_PROMETHEUSMETRICSKEYFILE": "/tls.key",
	})
	// Without the key file the agent would serve metrics in plain HTTP.
	want := map[string]any{"chainInsertMode": "Append", "logSeverityScreen": "Warning", "prometheusMetricsEnabled": true, "prometheusMetricsKeyFile": "/tls.key"}
	if !maps.Equal(got, want) || len(notes) > 0 {
		t.Errorf("got %v with the notes %q, want %v", got, notes, want)
	}
}
