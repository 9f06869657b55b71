package release

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

var usualTemplate = []string{"spec", "template"}

// templatePaths has the path of the pod template, by kind and API group. A Pod is its own template.
var templatePaths = map[string][]string{
	"Deployment.apps": usualTemplate, "StatefulSet.apps": usualTemplate, "DaemonSet.apps": usualTemplate, "ReplicaSet.apps": usualTemplate,
	"Job.batch": usualTemplate, "CronJob.batch": {"spec", "jobTemplate", "spec", "template"},
	"Rollout.argoproj.io": usualTemplate, Pod: {},
}

// templatePath returns the path of an object's pod template, or nil if it has none.
func templatePath(object map[string]any) []string {
	kind := (&unstructured.Unstructured{Object: object}).GroupVersionKind().GroupKind()
	path, known := templatePaths[kind.String()]
	if !known {
		path = usualTemplate
	}
	if _, found, _ := unstructured.NestedFieldNoCopy(object, slices.Concat(path, []string{"spec", "containers"})...); !found {
		return nil
	}
	return path
}

// Workload has the parts of a pod template that affect traffic.
type Workload struct {
	// Identity is that of a new pod, without the labels that its controller adds.
	flows.Identity
	// Declared has the ports of the containers, also those without a name.
	Declared    map[flows.Port]bool
	HostNetwork bool
	// Stopped is set if the workload has replicas: 0.
	Stopped bool
	// Manual is set if a changed template leaves the present pods running.
	Manual bool
}

// Protocols maps Kubernetes' protocols to their numbers. The default is TCP.
var Protocols = map[corev1.Protocol]uint8{
	"": model.ProtocolTCP, corev1.ProtocolTCP: model.ProtocolTCP, corev1.ProtocolUDP: model.ProtocolUDP, corev1.ProtocolSCTP: model.ProtocolSCTP,
}

// WorkloadOf reads an object of the role Template.
func WorkloadOf(m file.Manifest) (*Workload, error) {
	template, _, _ := unstructured.NestedFieldNoCopy(m.Content, templatePath(m.Content)...)
	content, _ := template.(map[string]any)
	var pod corev1.Pod
	if err := (file.Manifest{Key: m.Key, Content: reduceTemplate(content)}).Decode(&pod); err != nil {
		return nil, err
	}
	var object struct {
		Spec struct {
			Replicas       *int
			Paused         bool
			UpdateStrategy struct {
				Type          string
				RollingUpdate struct{ Partition int }
			}
		}
	}
	if err := decodeLoosely(m, &object); err != nil {
		return nil, err
	}
	spec := object.Spec
	w := &Workload{
		Declared: map[flows.Port]bool{}, HostNetwork: pod.Spec.HostNetwork,
		Stopped: spec.Replicas != nil && *spec.Replicas == 0,
		Manual:  spec.Paused || spec.UpdateStrategy.Type == "OnDelete" || spec.UpdateStrategy.RollingUpdate.Partition > 0,
	}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		for _, p := range c.Ports {
			w.Declared[flows.Port{Protocol: Protocols[p.Protocol], Number: uint16(p.ContainerPort)}] = true
		}
	}
	pod.Spec.HostNetwork = false // ReadPod omits such pods
	read, _ := watch.ReadPod(&pod)
	w.Identity = flows.Identity{
		Type: flows.Workload, Namespace: m.Key.Namespace, Name: m.Key.Name, Kind: m.Key.Kind, Labels: map[string]string{}, Ports: read.Ports,
		ServiceAccount: cmp.Or(pod.Spec.ServiceAccountName, pod.Spec.DeprecatedServiceAccount, "default"),
	}
	for key, value := range pod.Labels {
		if !addedByController(key) {
			w.Labels[key] = value
		}
	}
	return w, nil
}

var controllerLabels = []string{
	"pod-template-hash", "rollouts-pod-template-hash", "controller-revision-hash", "pod-template-generation", "controller-uid", "job-name",
	"statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index",
}

func addedByController(key string) bool {
	return slices.Contains(controllerLabels, key) || strings.HasPrefix(key, "batch.kubernetes.io/")
}

// maxPrefix is the length to which Kubernetes cuts a name before it appends random characters, without the final "-".
const maxPrefix = 57

// Owns reports whether a recorded pod belongs to the workload.
func (w *Workload) Owns(pod *flows.Identity) bool {
	kind := pod.WorkloadKind()
	sameKind := kind == "" || kind == w.Kind || strings.Contains(w.Kind, ".")
	sameName := pod.Name == w.Name || len(pod.Name) >= maxPrefix && strings.HasPrefix(w.Name, pod.Name)
	return pod.Namespace == w.Namespace && sameKind && sameName
}

// Replace returns the identity of the pod that replaces a pod of the earlier template. Labels and ports stay if
// admission or a controller has added them. earlier is nil if it is unknown.
func (w *Workload) Replace(pod *flows.Identity, earlier *Workload) *flows.Identity {
	next := *pod
	next.Labels = map[string]string{}
	for key, value := range pod.Labels {
		if addedByController(key) || earlier != nil && !hasKey(earlier.Labels, key) {
			next.Labels[key] = value
		}
	}
	maps.Copy(next.Labels, w.Labels)
	if cmp.Or(pod.ServiceAccount, "default") != w.ServiceAccount {
		next.ServiceAccount = w.ServiceAccount
	}
	next.Ports = slices.Clone(w.Ports)
	for _, port := range pod.Ports {
		named := func(p model.EndpointPort) bool { return p.Name == port.Name }
		if earlier != nil && !slices.ContainsFunc(earlier.Ports, named) && !slices.ContainsFunc(w.Ports, named) {
			next.Ports = append(next.Ports, port)
		}
	}
	return &next
}

func hasKey(labels map[string]string, key string) bool {
	_, ok := labels[key]
	return ok
}
