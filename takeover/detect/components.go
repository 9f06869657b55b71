package detect

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// Component is a DaemonSet's part in the pod network.
type Component string

// The components.
const (
	CalicoNode Component = "calico-node"
	Canal      Component = "Canal" // calico-node and flannel in one pod
	Flannel    Component = "flannel"
	KubeRouter Component = "kube-router"
	Cilium     Component = "Cilium"
	Multus     Component = "Multus"
	// MeshCNI adds its plugin to the host's first network configuration: Istio, Linkerd or Kuma.
	MeshCNI Component = "a service mesh's CNI plugin"
)

// componentsOf identifies a DaemonSet by its name and by the names of its containers and images.
func componentsOf(ds *appsv1.DaemonSet) []Component {
	containers := ds.Spec.Template.Spec.Containers
	has := func(words ...string) bool {
		return slices.ContainsFunc(containers, func(c corev1.Container) bool {
			names := ds.Name + " " + c.Name + " " + c.Image[strings.LastIndexByte(c.Image, '/')+1:]
			return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(names, word) })
		})
	}
	calico := slices.ContainsFunc(containers, func(c corev1.Container) bool { return c.Name == string(CalicoNode) })
	switch {
	case calico && has("flannel"):
		return []Component{CalicoNode, Canal}
	case calico:
		return []Component{CalicoNode}
	case has("flannel"):
		return []Component{Flannel}
	case has("kube-router"):
		if slices.ContainsFunc(containers, func(c corev1.Container) bool {
			return slices.Contains(slices.Concat(c.Command, c.Args), "--run-router=false")
		}) {
			return nil // it is only a service proxy or a firewall
		}
		return []Component{KubeRouter}
	case has("cilium-agent"):
		return []Component{Cilium}
	case has("multus"):
		return []Component{Multus}
	case has("istio-cni", "linkerd-cni", "kuma-cni"):
		return []Component{MeshCNI}
	}
	return nil
}
