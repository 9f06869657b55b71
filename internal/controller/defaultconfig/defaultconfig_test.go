package defaultconfig

import (
	"log/slog"
	"reflect"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// TestDefaultConfigurations checks that the default objects are valid and do not change the snapshot.
func TestDefaultConfigurations(t *testing.T) {
	opt := watch.Options{Node: "a", Policy: true}
	build := func(objects ...metav1.Object) *model.Snapshot {
		var in watch.Input
		for _, o := range objects {
			checked := watch.Check(o, opt)
			if len(checked.Problems) > 0 {
				t.Errorf("%s: %v", checked.Key, checked.Problems)
			}
			in.Objects = append(in.Objects, watch.Sourced{Object: checked})
		}
		return watch.Build(in, opt)
	}
	felix := defaultFelix()
	auto, disabled := "Auto", "Disabled" // the API server fills them in
	felix.Spec.NftablesMode = &auto
	felix.Spec.NftablesFlowTableOffload = &disabled
	with, without := build(felix, defaultBGP(), defaultIPAM(), defaultKubeControllers()), build()
	without.FelixDefault = true // it records only that the object exists
	if !reflect.DeepEqual(with, without) {
		t.Errorf("with the default objects:\n%+v\nwithout:\n%+v", with, without)
	}
	if got := watch.Check(defaultKubeControllers(), opt); !got.Valid() {
		t.Errorf("%v", got.Problems)
	}
}

// TestRunningConfig checks that the status has defaults for unset fields and omits unsupported fields.
func TestRunningConfig(t *testing.T) {
	f := &configurer{log: slog.New(slog.NewTextHandler(t.Output(), nil)), mode: func() v3.AssignIPs { return v3.RequestedServicesOnly }}
	got := f.running(t.Context(), &v3.KubeControllersConfigurationSpec{})
	want := defaultKubeControllers().Spec
	want.Controllers.LoadBalancer.AssignIPs = v3.RequestedServicesOnly
	if !reflect.DeepEqual(got, &want) {
		t.Errorf("of an empty object: %+v, want %+v", got, want)
	}
	got = f.running(t.Context(), &v3.KubeControllersConfigurationSpec{
		LogSeverityScreen: "Debug",
		Controllers: v3.ControllersConfig{Node: &v3.NodeControllerConfig{SyncLabels: v3.Enabled, HostEndpoint: &v3.AutoHostEndpointConfig{
			AutoCreate: v3.Enabled, Templates: []v3.HostEndpointTemplate{{GenerateName: "x"}},
		}}},
	})
	want.Controllers.Node.HostEndpoint.AutoCreate = v3.Enabled
	want.Controllers.Node.HostEndpoint.Templates = []v3.HostEndpointTemplate{{GenerateName: "x"}}
	if !reflect.DeepEqual(got, &want) {
		t.Errorf("with host endpoints: %+v, want %+v", got, want)
	}
}
