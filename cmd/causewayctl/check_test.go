package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/watch"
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

// TestCheckPrintCalicoctl converts the lists that `calicoctl get KIND -o yaml` prints with the etcd datastore.
func TestCheckPrintCalicoctl(t *testing.T) {
	dir := t.TempDir()
	specs := map[string]string{
		"IPPool": "cidr: 10.244.0.0/16", "IPReservation": "reservedCIDRs: [10.244.0.0/30]", "BGPConfiguration": "asNumber: 64512",
		"BGPPeer": "peerIP: 192.0.2.1, asNumber: 64513", "BGPFilter": "importV4: [{action: Reject}]", "FelixConfiguration": "vxlanPort: 8472",
		"KubeControllersConfiguration": "controllers: {}", "Tier": "order: 1000000", "HostEndpoint": "node: n1, interfaceName: eth0",
		"GlobalNetworkPolicy": "selector: all()", "GlobalNetworkSet": "nets: [10.0.0.0/8]", "StagedGlobalNetworkPolicy": "selector: all()",
		"NetworkPolicy": "selector: all()", "NetworkSet": "nets: [10.0.0.0/8]", "StagedNetworkPolicy": "selector: all()", "StagedKubernetesNetworkPolicy": "podSelector: {}",
	}
	for kind, spec := range specs {
		item := func(name string) string {
			if watch.Namespaced(kind) {
				name += ", namespace: shop"
			}
			return "- {apiVersion: projectcalico.org/v3, kind: " + kind + ", metadata: {name: " + name + `, resourceVersion: "42", uid: 7c9e}, spec: {` + spec + "}}\n"
		}
		list := "apiVersion: projectcalico.org/v3\nkind: " + kind + "List\nmetadata: {resourceVersion: \"43\"}\nitems:\n" + item("default")
		if kind == "NetworkPolicy" {
			list += item("knp.default.web")
		}
		if err := os.WriteFile(filepath.Join(dir, kind+".yaml"), []byte(list), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var stdout, stderr strings.Builder
	cmd := checkCommand(new(bool))
	cmd.SetArgs([]string{"--print", dir})
	cmd.SetOut(&stdout)
	cmd.SetErr(&stderr)
	if err := cmd.Execute(); err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	for kind := range specs {
		if strings.Count(stdout.String(), "\nkind: "+kind+"\n") != 1 {
			t.Errorf("want one %s in\n%s", kind, &stdout)
		}
	}
	if strings.Contains(stdout.String(), "resourceVersion") || strings.Contains(stdout.String(), "uid") {
		t.Errorf("the output has the former datastore's metadata:\n%s", &stdout)
	}
}
