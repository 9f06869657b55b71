package calico

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

// manifest is Calico's manifest, edited for the test cluster.
type manifest struct {
	Config
	crds, workloads                       string // YAML
	nodeImage, cniImage, controllersImage string
}

// nodeEnv is set in the container calico-node.
var nodeEnv = []corev1.EnvVar{
	{Name: "IP6", Value: "autodetect"},
	{Name: "FELIX_IPV6SUPPORT", Value: "true"},
	{Name: "NO_DEFAULT_POOLS", Value: "true"},
	{Name: "CALICO_IPV4POOL_IPIP", Value: "Never"},
}

func (r *Release) manifest(cfg Config) (*manifest, error) {
	file := filepath.Join(r.source, manifestFile)
	if r.typha {
		file = filepath.Join(r.source, typhaManifest)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	m := &manifest{Config: cfg}
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		if err := m.add(document); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	if m.nodeImage == "" || m.cniImage == "" || m.controllersImage == "" {
		return nil, fmt.Errorf("%s: expected the containers calico-node, install-cni and calico-kube-controllers", file)
	}
	return m, nil
}

func (m *manifest) add(document string) error {
	var object metav1.PartialObjectMetadata
	err := yaml.Unmarshal([]byte(document), &object)
	if err != nil {
		return err
	}
	switch object.Kind + "/" + object.Name {
	case "ConfigMap/calico-config":
		document, err = edit(document, m.editConfig)
	case "DaemonSet/calico-node":
		document, err = edit(document, m.editNode)
	case "Deployment/calico-kube-controllers":
		var d appsv1.Deployment
		if err = yaml.Unmarshal([]byte(document), &d); err == nil {
			m.controllersImage = d.Spec.Template.Spec.Containers[0].Image
		}
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", object.Kind, object.Name, err)
	}
	if object.Kind == "CustomResourceDefinition" {
		m.crds += document + "\n---\n"
	} else {
		m.workloads += document + "\n---\n"
	}
	return nil
}

func edit[T any](document string, change func(*T) error) (string, error) {
	var object T
	if err := yaml.Unmarshal([]byte(document), &object); err != nil {
		return "", err
	}
	if err := change(&object); err != nil {
		return "", err
	}
	text, err := yaml.Marshal(object)
	return string(text), err
}

func (m *manifest) editConfig(config *corev1.ConfigMap) error {
	if !m.BGP {
		config.Data["calico_backend"] = "vxlan"
	}
	const key, ipam = "cni_network_config", `"type": "calico-ipam"`
	if !strings.Contains(config.Data[key], ipam) {
		return errors.New(key + " lacks " + ipam)
	}
	dualStack := ipam + `, "assign_ipv4": "true", "assign_ipv6": "true"`
	if m.HostLocal {
		dualStack = `"type": "host-local", "ranges": [[{"subnet": "usePodCidr"}], [{"subnet": "usePodCidrIPv6"}]]`
	}
	config.Data[key] = strings.Replace(config.Data[key], ipam, dualStack, 1)
	return nil
}

func (m *manifest) editNode(ds *appsv1.DaemonSet) error {
	pod := &ds.Spec.Template.Spec
	// The other init container mounts cgroup2 for eBPF. A node of the test cluster must not see the host's cgroups.
	pod.InitContainers = slices.DeleteFunc(pod.InitContainers, func(c corev1.Container) bool {
		if c.Name == "upgrade-ipam" {
			return m.HostLocal // it would move host-local's addresses to blocks
		}
		return c.Name != "install-cni"
	})
	if len(pod.InitContainers) == 0 || len(pod.Containers) != 1 {
		return errors.New("expected one container and the init container install-cni")
	}
	node := &pod.Containers[0]
	m.nodeImage, m.cniImage = node.Image, pod.InitContainers[0].Image
	// Nodes share the host's /lib, in which containerd would create this directory.
	node.VolumeMounts = slices.DeleteFunc(node.VolumeMounts, func(v corev1.VolumeMount) bool { return v.MountPath == "/lib/modules" })
	for _, probe := range []*corev1.Probe{node.LivenessProbe, node.ReadinessProbe} {
		probe.Exec.Command = slices.DeleteFunc(probe.Exec.Command, func(arg string) bool { return !m.BGP && strings.HasPrefix(arg, "-bird") })
	}
	if m.HostLocal {
		node.Env = append(node.Env, corev1.EnvVar{Name: "USE_POD_CIDR", Value: "true"})
	}
	for _, added := range nodeEnv {
		node.Env = append(slices.DeleteFunc(node.Env, func(e corev1.EnvVar) bool { return e.Name == added.Name }), added)
	}
	return nil
}
