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

func TestInstallerDefaults(t *testing.T) {
	got, notes := felixOverrides(map[string]string{
		"FELIX_AWSSRCDSTCHECK": "DoNothing", "FELIX_IGNORELOOSERPF": "False", "FELIX_KUBENODEPORTRANGES": "30000:32767",
	})
	if want := (map[string]any{"awsSrcDstCheck": nil, "kubeNodePortRanges": nil}); !maps.Equal(got, want) || len(notes) > 0 {
		t.Errorf("got %v with the notes %q, want %v", got, notes, want)
	}
	if _, notes := felixOverrides(map[string]string{"FELIX_AWSSRCDSTCHECK": "Enable"}); len(notes) != 1 {
		t.Errorf("another value has the notes %q, want one", notes)
	}
}
