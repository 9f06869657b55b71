package uninstall_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/autohep"
	"github.com/causeway-net/causeway/internal/ctl/uninstall"
)

// TestBackupWithoutCRDs checks that an empty backup is not a success.
func TestBackupWithoutCRDs(t *testing.T) {
	_, err := uninstall.ReadBackup(t.Context(), config)
	contains(t, fmt.Sprint(err), "does not have Causeway's CRDs")
}

// checkBackup restores a backup after mistakes, and after the loss of all objects. The cluster has an IPPool, an
// IPAMBlock and a FelixConfiguration. Another test provides it, because creating and deleting the CRDs takes long.
func checkBackup(t *testing.T) {
	read := func() string {
		t.Helper()
		backup, err := uninstall.ReadBackup(t.Context(), config)
		must(t, err)
		var text strings.Builder
		must(t, backup.Write(&text))
		return text.String()
	}
	apply(t,
		`{apiVersion: projectcalico.org/v3, kind: Tier, metadata: {name: security}, spec: {order: 1}}`,
		`{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: deny, namespace: default}, spec: {tier: security}}`,
		`{apiVersion: projectcalico.org/v3, kind: BGPPeer, metadata: {name: tor}, spec: {peerIP: 192.0.2.1, asNumber: 4200000001}}`,
		`{apiVersion: projectcalico.org/v3, kind: HostEndpoint, metadata: {name: uplink}, spec: {node: n1, interfaceName: eth0}}`,
		`{apiVersion: projectcalico.org/v3, kind: HostEndpoint, spec: {node: n1, interfaceName: "*"},
metadata: {name: n1`+autohep.Suffix+`, labels: {`+autohep.LabelCreatedBy+`: `+autohep.CreatedBy+`}}}`,
		`{apiVersion: causeway-net.github.io/v1, kind: NodeShard, metadata: {name: shard-0}, nodes: AA==}`)
	saved := read()
	if got, want := fmt.Sprint(regexp.MustCompile(`(?m)^kind: \w+`).FindAllString(saved, -1)),
		"[kind: IPPool kind: Tier kind: BGPPeer kind: FelixConfiguration kind: NetworkPolicy kind: HostEndpoint]"; got != want {
		t.Errorf("the backup has %s, want %s", got, want)
	}
	file := filepath.Join(t.TempDir(), "backup.yaml")
	must(t, os.WriteFile(file, []byte(saved), 0o600))
	restore := func() {
		t.Helper()
		kubectl(t, "apply", "--server-side", "--force-conflicts", "-f", file)
		if got := read(); got != saved {
			t.Errorf("after the restore:\n%s\nwant:\n%s", got, saved)
		}
	}

	kubectl(t, "delete", "bgppeer/tor")
	kubectl(t, "patch", "tier/security", "--type=merge", "-p", `{"spec":{"order":2}}`)
	restore()
	kubectl(t, "delete", "ippools,tiers,networkpolicies.projectcalico.org,bgppeers,felixconfigurations,hostendpoints", "--all", "--wait=false")
	restore()
}
