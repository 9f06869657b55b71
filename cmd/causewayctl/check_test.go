package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCheckPrint checks that the output of --print is a valid manifest with the objects that were read and the
// equivalent of an Installation, and without Secrets.
func TestCheckPrint(t *testing.T) {
	check := func(manifest string, asJSON bool, flags ...string) string {
		t.Helper()
		path := filepath.Join(t.TempDir(), "x.yaml")
		if err := os.WriteFile(path, []byte(manifest), 0o600); err != nil {
			t.Fatal(err)
		}
		var stdout, stderr strings.Builder
		cmd := checkCommand(&asJSON)
		cmd.SetArgs(append(flags, path))
		cmd.SetOut(&stdout)
		cmd.SetErr(&stderr)
		if err := cmd.Execute(); err != nil || strings.Contains(stdout.String()+stderr.String(), "hunter2") {
			t.Fatalf("%v\n%s%s", err, &stdout, &stderr)
		}
		return stdout.String()
	}
	contains := func(got string, all ...string) {
		t.Helper()
		for _, want := range all {
			if !strings.Contains(got, want) {
				t.Errorf("%q is missing in\n%s", want, got)
			}
		}
	}
	const manifest = `{apiVersion: operator.tigera.io/v1, kind: Installation, metadata: {name: default},
  spec: {calicoNetwork: {mtu: 1400, nodeAddressAutodetectionV4: {interface: eth.*}, ipPools: [{cidr: 10.82.0.0/16}]}}}
---
{apiVersion: crd.projectcalico.org/v1, kind: FelixConfiguration, metadata: {name: default}, spec: {vxlanPort: 8472, ipipMTU: 1300}}
---
{apiVersion: crd.projectcalico.org/v1, kind: BGPPeer, metadata: {name: tor}, spec: {peerIP: 192.0.2.1, asNumber: "65000.1"}}
---
{apiVersion: v1, kind: Secret, metadata: {name: bgp}, stringData: {tor: hunter2}}
`
	contains(check(manifest, false), "BGPPeer tor", "cidr: 10.82.0.0/16", "causeway agent '--ip-autodetection-method=interface=eth.*'", "ipAutodetectionMethod: interface=eth.*")
	contains(check(manifest, true, "--print"), `"asNumber": 4259840001`, `"flag": "--ipv4-pool=none"`)
	printed := check(manifest, false, "--print")
	contains(printed, "asNumber: 4259840001", "ipipMTU: 1400", "vxlanPort: 8472", "Secret kube-system/bgp is not shown")
	contains(check(printed, false), "BGPPeer tor", "FelixConfiguration default", "IPPool default-ipv4-ippool")
}
