package detect

import (
	"regexp"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
)

// hostIP stands for the node's primary address in Cluster.NodeEnv.
const hostIP = "$(status.hostIP)"

var subscript = regexp.MustCompile(`^metadata\.(labels|annotations)\['(.+)'\]$`)

// podField resolves a fieldRef. A field that differs between the pods becomes $(PATH).
func podField(ds *appsv1.DaemonSet, path string) (value string, perNode bool) {
	template := &ds.Spec.Template
	switch m := subscript.FindStringSubmatch(path); {
	case m != nil:
		if value, ok := map[string]map[string]string{"labels": template.Labels, "annotations": template.Annotations}[m[1]][m[2]]; ok {
			return value, false
		}
	case path == "metadata.namespace":
		return ds.Namespace, false
	case path == "spec.serviceAccountName":
		return template.Spec.ServiceAccountName, false
	case path == "status.podIP": // calico-node uses the host's network
		return hostIP, true
	}
	return "$(" + path + ")", true
}

// generalize replaces per-node variables with cluster-wide ones that have the same effect.
func (e *environment) generalize() {
	for _, address := range []string{"IP", "IP6"} {
		method := address + "_AUTODETECTION_METHOD"
		if e.perNode[address] == hostIP {
			e.set(address, "autodetect", false)
		} else if strings.TrimSpace(e.perNode[method]) != "can-reach="+hostIP {
			continue
		}
		e.set(method, "kubernetes-internal-ip", false)
	}
	if e.perNode["KUBERNETES_SERVICE_HOST"] != "" { // the port would be used with the Service's address
		delete(e.values, "KUBERNETES_SERVICE_PORT")
	}
}
