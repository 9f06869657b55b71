package uninstall_test

import (
	"fmt"
	"testing"

	"github.com/causeway-net/causeway/internal/ctl/uninstall"
)

// checkHostAddress checks that the example's pod blocks an uninstall, and that a tenant's copy does not.
func checkHostAddress(t *testing.T) {
	kubectl(t, "create", "-f", root+"/deploy/examples/api-server-address/pod.yaml")
	_, err := uninstall.Inspect(t.Context(), config, uninstall.Config{})
	contains(t, fmt.Sprint(err), "pod kube-system/causeway-host-address serves an address")
	kubectl(t, "delete", "-n", "kube-system", "pod/causeway-host-address")

	apply(t, `{apiVersion: v1, kind: Pod, metadata: {name: copy, namespace: default}, spec: {hostNetwork: true, containers: [{name: a, image: a, args: [host-address]}]}}`)
	inspect(t, config, uninstall.Config{})
	kubectl(t, "delete", "-n", "default", "pod/copy")
}
