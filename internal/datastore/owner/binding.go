package owner

import "k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

// hasPrivateGuest reports whether an instance's guest keeps working if the addresses of its pod's eth0 change.
//
// With masquerade the guest has a private address. With passt, KubeVirt makes it repeat DHCP after a migration. Other
// plugins may pass the pod's link to the guest, like the bridge binding, which is also KubeVirt's default.
func hasPrivateGuest(instance *unstructured.Unstructured) bool {
	networks := objects(instance, "spec", "networks")
	if len(networks) == 0 {
		attached, set, _ := unstructured.NestedBool(instance.Object, "spec", "domain", "devices", "autoattachPodInterface")
		return set && !attached
	}
	name, ok := primaryNetwork(networks)
	if !ok {
		return true
	}
	for _, device := range objects(instance, "spec", "domain", "devices", "interfaces") {
		if text(device, "name") == name {
			return has(device, "masquerade") || has(device, "passtBinding") || text(device, "binding", "name") == "passt"
		}
	}
	return false
}

// primaryNetwork returns the name of the network that is on the pod's eth0.
func primaryNetwork(networks []*unstructured.Unstructured) (string, bool) {
	for _, network := range networks {
		isDefault, _, _ := unstructured.NestedBool(network.Object, "multus", "default")
		if isDefault || has(network, "pod") {
			return text(network, "name"), true
		}
	}
	return "", false
}

func has(obj *unstructured.Unstructured, field string) bool { return obj.Object[field] != nil }

// objects returns the elements of a list of objects.
func objects(obj *unstructured.Unstructured, path ...string) (out []*unstructured.Unstructured) {
	list, _, _ := unstructured.NestedSlice(obj.Object, path...)
	for _, element := range list {
		if fields, ok := element.(map[string]any); ok {
			out = append(out, &unstructured.Unstructured{Object: fields})
		}
	}
	return out
}
