package pools

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestWarnings_Slow makes three mistakes in a running fabric, and applies the warnings' remedies on one node.
func TestWarnings_Slow(t *testing.T) {
	f := scenario.Up(t, "one-subnet")
	f.AddPods(t, 1)
	n1 := f.Node("n1")
	await := func(want ...string) {
		t.Helper()
		operator.Await(t, time.Minute, n1, "the warnings", func(st status.Status) error {
			for i, text := range st.Warnings {
				if i >= len(want) || !strings.Contains(text, want[i]) {
					return fmt.Errorf("got %q, want %q", st.Warnings, want)
				}
			}
			if len(st.Warnings) < len(want) {
				return fmt.Errorf("got %q, want %q", st.Warnings, want)
			}
			return nil
		})
	}
	run := func(command string) string {
		out, _ := n1.Exec(t.Context(), "sh", "-c", command) // explain fails with its verdict
		return out
	}
	explain := fmt.Sprintf("causewayctl explain %s 10.10.0.98:80 2>&1", f.Pods[0].Address(false))
	const noReply = "the reply may not return"

	m := operator.ManifestsOf(f)
	m.Edit(t, "pools.yaml", "natOutgoing: false", "natOutgoing: true\n  disableBGPExport: true")
	m.Edit(t, "pools.yaml", "122\n  ipipMode: Never\n  vxlanMode: Never", "122\n  vxlanMode: Always")
	m.Write(t, "felix.yaml", "{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default}, spec: {natOutgoingAddress: 192.0.2.9, vxlanMTUV6: 1450}}")
	await("IPPool pods-ipv4: it has disableBGPExport", "natOutgoingAddress is 192.0.2.9", "vxlanMTUV6 is 1450")
	if out := run(explain); !strings.Contains(out, noReply) {
		t.Errorf("%s:\n%s", explain, out)
	}

	run("ip route add 10.244.0.0/16 via 10.10.0.1; ip address add 192.0.2.9/32 dev lo; ip link set eth1 mtu 1520")
	await()
	if out := run(explain); !strings.Contains(out, "translated to 192.0.2.9") || strings.Contains(out, noReply) {
		t.Errorf("%s:\n%s", explain, out)
	}
}
