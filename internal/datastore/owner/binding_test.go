package owner

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

func TestPrivateGuest(t *testing.T) {
	const pod, lan = "{name: default, pod: {}}", "{name: lan, multus: {networkName: lan}}"
	for _, c := range []struct {
		devices, networks string
		want              bool
	}{
		{"interfaces: [{name: default, bridge: {}}]", pod, false},
		{"interfaces: [{name: default}]", pod, false},
		{"interfaces: [{name: default, binding: {name: managedtap}}]", pod, false},
		{"interfaces: [{name: default, binding: {name: passt}}]", pod, true},
		{"interfaces: [{name: default, passtBinding: {}}]", pod, true},
		{"interfaces: [{name: lan, bridge: {}}, {name: default, masquerade: {}}]", lan + "," + pod, true},
		{"interfaces: [{name: lan, bridge: {}}]", lan, true},
		{"interfaces: [{name: lan, bridge: {}}]", "{name: lan, multus: {networkName: lan, default: true}}", false},
		{"", "", false},
		{"autoattachPodInterface: false", "", true},
	} {
		instance := &unstructured.Unstructured{}
		text := "spec: {domain: {devices: {" + c.devices + "}}, networks: [" + c.networks + "]}"
		if err := yaml.Unmarshal([]byte(text), &instance.Object); err != nil {
			t.Fatal(err)
		}
		if got := hasPrivateGuest(instance); got != c.want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}
