package watch

import (
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

func TestFlowLogsFields(t *testing.T) {
	for spec, tc := range map[string]struct {
		want    model.FlowLogs
		ignored int
	}{
		"flowLogsLocalReporter: Enabled":                             {want: model.FlowLogs{Enabled: true}},
		"flowLogsLocalReporter: Disabled, flowLogsGoldmaneServer: g": {want: model.FlowLogs{Enabled: true}},
		"flowLogsFileEnabled: true":                                  {want: model.FlowLogs{Enabled: true, File: true}},
		"flowLogsGoldmaneServer: none, flowLogsFlushInterval: 15s":   {want: model.FlowLogs{FlushInterval: 15 * time.Second}},
		"flowLogsLocalReporter: Maybe, flowLogsFlushInterval: 999ms": {ignored: 2},
		"flowLogsFlushInterval: 61m":                                 {ignored: 1},
	} {
		var f v3.FelixConfiguration
		if err := yaml.UnmarshalStrict([]byte("{metadata: {name: default}, spec: {"+spec+"}}"), &f); err != nil {
			t.Fatal(err)
		}
		o := Check(&f, Options{Policy: true})
		if !o.Valid() || len(o.Problems) != tc.ignored {
			t.Fatalf("%s: %v", spec, o.Problems)
		}
		if got := mergeFelixConfigurations(map[string]felixConfiguration{"": o.value.(felixConfiguration)}, "n1").dataplane.FlowLogs; got != tc.want {
			t.Errorf("%s: got %+v, want %+v", spec, got, tc.want)
		}
	}
}
