package convert

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// ownDefaults are the values that Calico or its installer writes into unsupported fields, by kind and field. The agents
// would report them as problems, although the user has not set them.
var ownDefaults = map[string]map[string][]string{
	v3.KindFelixConfiguration: {
		// tigera/operator, pkg/controller/installation/core_controller.go. The second port is OpenShift's.
		"healthPort": {"9099", "9199"}, "programClusterRoutes": {"Disabled"},
		// RKE2's chart repeats these defaults of Felix.
		"logSeveritySys": {"Info"}, "xdpEnabled": {"true"},
		// Kubespray repeats this one, also without eBPF.
		"bpfExternalServiceMode": {"Tunnel"},
	},
}

func dropOwnDefaults(o *unstructured.Unstructured) {
	spec, _ := o.Object["spec"].(map[string]any)
	for field, values := range ownDefaults[o.GetKind()] {
		if slices.Contains(values, fmt.Sprint(spec[field])) {
			delete(spec, field)
		}
	}
}
