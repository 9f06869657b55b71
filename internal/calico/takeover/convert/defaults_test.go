package convert

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// The specs have the fields that the operator, calico-node, Calico's client and its CRDs set by default.
func TestOwnDefaultsAreNoProblems(t *testing.T) {
	for _, c := range []struct {
		kind, spec string
		typed      metav1.Object
		problems   int
	}{
		{"FelixConfiguration", `healthPort: 9099, vxlanVNI: 4096, vxlanPort: 4789, bpfEnabled: false, nftablesMode: Disabled, bpfLogLevel: "",
			floatingIPs: Disabled, bpfConnectTimeLoadBalancing: TCP, bpfHostNetworkedNATWithoutCTLB: Enabled, logSeverityScreen: Info,
			reportingInterval: 0s, programClusterRoutes: Disabled`, &v3.FelixConfiguration{}, 0},
		{"FelixConfiguration", "healthPort: 9199, nftablesMode: Auto, logSeveritySys: Info", &v3.FelixConfiguration{}, 0},
		{"FelixConfiguration", "xdpEnabled: true, bpfExternalServiceMode: Tunnel", &v3.FelixConfiguration{}, 0},
		{"FelixConfiguration", "bpfExternalServiceMode: DSR", &v3.FelixConfiguration{}, 1},
		{"FelixConfiguration", "programClusterRoutes: Enabled", &v3.FelixConfiguration{}, 1},
		{"FelixConfiguration", "ipv4ElevatedRoutePriority: 400, ipv6ElevatedRoutePriority: 400, liveMigrationRouteConvergenceTime: 10s", &v3.FelixConfiguration{}, 0},
		{"BGPConfiguration", "logSeverityScreen: Info, serviceLoadBalancerAggregation: Enabled, programClusterRoutes: Enabled", &v3.BGPConfiguration{}, 0},
		{"IPAMConfig", "autoAllocateBlocks: true, strictAffinity: false, kubeVirtVMAddressPersistence: Enabled", &v3.IPAMConfiguration{}, 0},
	} {
		o, err := ToV3(stored(t, "kind: "+c.kind+", metadata: {name: default}, spec: {"+c.spec+"}"))
		if err != nil {
			t.Fatal(err)
		}
		NewOverrides(takeover.Calico{}).Apply(o)
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, c.typed); err != nil {
			t.Fatal(err)
		}
		if got := watch.Check(c.typed, watch.Options{Policy: true}).Problems; len(got) != c.problems {
			t.Errorf("%s {%s}: got the problems %v, want %d", c.kind, c.spec, got, c.problems)
		}
	}
}
