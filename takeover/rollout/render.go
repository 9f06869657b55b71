package rollout

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/deploy"
)

const crdKind = "CustomResourceDefinition"

// Render returns the objects of the embedded manifest with the settings of c. They equal those of the chart with the
// corresponding values.
func Render(c InstallConfig) ([]*unstructured.Unstructured, error) {
	if c.Takeover {
		return c.render(deploy.TakeoverManifest)
	}
	objects, err := c.render(deploy.Manifest)
	if err != nil || !c.PodAnnotations {
		return objects, err
	}
	// The takeover's manifest has the permission and the admission policy for pod annotations.
	more, err := c.render(deploy.TakeoverManifest)
	return append(objects, slices.DeleteFunc(more, func(o *unstructured.Unstructured) bool { return o.GetName() != agentName+"-pods" })...), err
}

func (c InstallConfig) render(manifest string) ([]*unstructured.Unstructured, error) {
	var objects []*unstructured.Unstructured
	for document := range strings.SplitSeq(manifest, "\n---\n") {
		if !strings.Contains(document, "\nkind: "+crdKind+"\n") {
			document = strings.ReplaceAll(document, metav1.NamespaceSystem, cmp.Or(c.Namespace, metav1.NamespaceSystem))
		}
		data, err := yaml.YAMLToJSON([]byte(document))
		if err != nil {
			return nil, fmt.Errorf("embedded manifest: %w", err)
		}
		if string(data) == "null" { // only comments
			continue
		}
		o := &unstructured.Unstructured{}
		if err := o.UnmarshalJSON(data); err != nil {
			return nil, fmt.Errorf("embedded manifest: %w", err)
		}
		if err := c.customize(o); err != nil {
			return nil, fmt.Errorf("embedded manifest, %s %s: %w", o.GetKind(), o.GetName(), err)
		}
		objects = append(objects, o)
	}
	return objects, nil
}

func (c InstallConfig) customize(o *unstructured.Unstructured) error {
	switch kind, name := o.GetKind(), o.GetName(); {
	case kind == "DaemonSet" || kind == "Deployment":
		return c.customizePod(o)
	case name == controllerName+"-cluster-settings": // it reads kubeadm's ConfigMaps
		o.SetNamespace(metav1.NamespaceSystem)
	case kind == "Role" && name == agentName && len(c.BGPSecrets) > 0:
		names := []any{announceSecret}
		for _, s := range c.BGPSecrets {
			names = append(names, s)
		}
		return editList(o, func(rule map[string]any) { rule["resourceNames"] = names }, "rules")
	case kind == "ValidatingAdmissionPolicy" && name == agentName+"-addresses":
		methods, err := json.Marshal([]string{c.IPAutodetection, c.IP6Autodetection})
		if err != nil {
			return err
		}
		return editList(o, func(variable map[string]any) {
			variable["expression"] = strings.Replace(fmt.Sprint(variable["expression"]), `["",""]`, string(methods), 1)
		}, "spec", "variables")
	}
	return nil
}

func editList(o *unstructured.Unstructured, edit func(map[string]any), path ...string) error {
	list, _, err := unstructured.NestedSlice(o.Object, path...)
	if err != nil {
		return err
	}
	for _, item := range list {
		if fields, ok := item.(map[string]any); ok {
			edit(fields)
		}
	}
	return unstructured.SetNestedSlice(o.Object, list, path...)
}

func (c InstallConfig) customizePod(o *unstructured.Unstructured) error {
	var workload appsv1.DaemonSet // a Deployment has its template in the same field
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &workload); err != nil {
		return err
	}
	pod := &workload.Spec.Template.Spec
	for _, name := range c.PullSecrets {
		pod.ImagePullSecrets = append(pod.ImagePullSecrets, corev1.LocalObjectReference{Name: name})
	}
	for _, v := range pod.Volumes {
		if dir := map[string]string{"cni-bin": c.CNIBinDir, "cni-conf": c.CNIConfDir}[v.Name]; dir != "" {
			v.HostPath.Path = dir
		}
	}
	for i := range pod.InitContainers {
		pod.InitContainers[i].Image = cmp.Or(c.Image, pod.InitContainers[i].Image)
	}
	container := &pod.Containers[0]
	container.Image = cmp.Or(c.Image, container.Image)
	container.Env = append(container.Env, slices.DeleteFunc([]corev1.EnvVar{{Name: hostVariable, Value: c.APIHost}, {Name: portVariable, Value: c.APIPort}},
		func(e corev1.EnvVar) bool { return e.Value == "" })...)
	if o.GetName() == agentName {
		if c.IPAutodetection != "" {
			container.Args = append(container.Args, methodFlag+c.IPAutodetection)
		}
		if c.IP6Autodetection != "" {
			container.Args = append(container.Args, method6Flag+c.IP6Autodetection)
		}
		if c.CalicoCNIFile != "" {
			container.Args = append(container.Args, aliasFlag+c.CalicoCNIFile)
			pod.InitContainers[0].Args = append(pod.InitContainers[0].Args, "--link-calico")
		}
		if c.IPForwarding {
			container.Args = append(container.Args, forwardingFlag)
		}
		if c.PodAnnotations {
			container.Args = append(container.Args, annotationsFlag)
		}
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(pod)
	if err != nil {
		return err
	}
	return unstructured.SetNestedMap(o.Object, fields, "spec", "template", "spec")
}
