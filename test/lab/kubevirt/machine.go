package kubevirt

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"
)

const labelNode = "kubevirt.io/nodeName"

// Spec describes a virtual machine with the bridge binding. Only Name is required.
type Spec struct {
	Namespace, Name string
	// Labels and Annotations are those of the template. The instance and its pods inherit them.
	Labels, Annotations map[string]string
	// Lone makes an instance without a VirtualMachine.
	Lone bool
	// EditPod changes each launcher pod before it is created, such as to set an image for a real kubelet.
	EditPod func(*corev1.Pod)
}

// Machine is a virtual machine. A method that fails may be called again. It is not safe for concurrent use.
type Machine struct {
	Spec
	UID         string      // empty for a lone instance
	InstanceUID string      // changes with each start
	Pod         *corev1.Pod // where the guest runs; nil while the machine is stopped

	controller *Controller
	machine    *object
	instance   *object
	pods       []*corev1.Pod // of the instance, including completed ones
	migrations []*object
}

var instanceSpec = fields{
	"domain":   fields{"devices": fields{"interfaces": []fields{{"name": "default", "bridge": fields{}}}}},
	"networks": []fields{{"name": "default", "pod": fields{}}},
}

// Create creates a stopped machine.
func (c *Controller) Create(ctx context.Context, spec Spec) (m *Machine, err error) {
	spec.Namespace = cmp.Or(spec.Namespace, "default")
	spec.Annotations = merged(spec.Annotations, map[string]string{"kubevirt.io/allow-pod-bridge-network-live-migration": ""})
	m = &Machine{Spec: spec, controller: c}
	if spec.Lone {
		return m, nil
	}
	template := fields{"metadata": metav1.ObjectMeta{Labels: m.Labels, Annotations: m.Annotations}, "spec": instanceSpec}
	m.machine, err = create(ctx, c.Dynamic.Resource(Machines).Namespace(m.Namespace), "VirtualMachine",
		metav1.ObjectMeta{Name: m.Name}, fields{"runStrategy": "Manual", "template": template})
	if err != nil {
		return nil, err
	}
	m.UID = string(m.machine.GetUID())
	return m, nil
}

// Schedule creates the instance and its pod. The objects are then as the pod's ADD finds them.
func (m *Machine) Schedule(ctx context.Context, node string) (err error) {
	if m.instance == nil {
		meta := metav1.ObjectMeta{Name: m.Name, Labels: m.Labels, Annotations: m.Annotations}
		if !m.Lone {
			meta.OwnerReferences = m.machine.asOwner()
		}
		client := m.controller.Dynamic.Resource(Instances).Namespace(m.Namespace)
		if m.instance, err = create(ctx, client, "VirtualMachineInstance", meta, instanceSpec); err != nil {
			return err
		}
		m.InstanceUID = string(m.instance.GetUID())
		m.Pod = m.newPod(node)
	}
	if err := m.createPod(ctx, m.Pod); err != nil {
		return err
	}
	return m.setStatus(ctx, fields{"phase": "Scheduling"})
}

// Start schedules the machine, starts its pod, and marks the instance as running.
func (m *Machine) Start(ctx context.Context, node string) error {
	if err := m.Schedule(ctx, node); err != nil {
		return err
	}
	if err := m.controller.Kubelet.Start(ctx, m.Pod); err != nil {
		return err
	}
	if err := m.moveTo(ctx, m.Pod, fields{"phase": "Scheduled"}); err != nil {
		return err
	}
	return m.setStatus(ctx, fields{"phase": "Running"})
}

// Stop deletes the instance with its pods and migrations, as `virtctl stop` does.
func (m *Machine) Stop(ctx context.Context) error {
	if m.instance == nil {
		return nil
	}
	if err := m.instance.delete(ctx); err != nil {
		return err
	}
	for len(m.pods) > 0 {
		if err := m.DeletePod(ctx, m.pods[0]); err != nil {
			return err
		}
	}
	for _, migration := range m.migrations {
		if err := cmp.Or(migration.delete(ctx), migration.finalize(ctx)); err != nil {
			return err
		}
	}
	if err := m.instance.finalize(ctx); err != nil {
		return err
	}
	m.instance, m.migrations, m.Pod = nil, nil, nil
	return nil
}

// Delete deletes the machine. Its objects have deletion timestamps while its pods stop.
func (m *Machine) Delete(ctx context.Context) error {
	if m.Lone {
		return m.Stop(ctx)
	}
	if err := m.machine.delete(ctx); err != nil {
		return err
	}
	if err := m.Stop(ctx); err != nil {
		return err
	}
	return m.machine.finalize(ctx)
}

// DeletePod deletes one of the machine's pods gracefully, as an eviction does.
func (m *Machine) DeletePod(ctx context.Context, pod *corev1.Pod) error {
	pods := m.controller.Core.Pods(m.Namespace)
	if err := pods.Delete(ctx, pod.Name, metav1.DeleteOptions{}); ignoreNotFound(err) != nil {
		return err
	}
	if err := m.controller.Kubelet.Stop(ctx, pod); err != nil {
		return err
	}
	if err := pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0)); ignoreNotFound(err) != nil {
		return err
	}
	m.pods = slices.DeleteFunc(m.pods, func(p *corev1.Pod) bool { return p.Name == pod.Name })
	return m.setStatus(ctx, fields{"activePods": fields{string(pod.UID): nil}})
}

// newPod describes a launcher pod. Its name is chosen here, so that createPod can be repeated.
func (m *Machine) newPod(node string) *corev1.Pod {
	pod := &corev1.Pod{Spec: corev1.PodSpec{
		NodeName:      node,
		RestartPolicy: corev1.RestartPolicyNever,
		Containers:    []corev1.Container{{Name: "compute", Image: "none"}},
	}}
	pod.Namespace = m.Namespace
	pod.GenerateName = fmt.Sprintf("virt-launcher-%.43s-", m.Name)
	pod.Name = pod.GenerateName + rand.String(5)
	pod.OwnerReferences = m.instance.asOwner()
	pod.Annotations = merged(m.Annotations, map[string]string{"kubevirt.io/domain": m.Name})
	pod.Labels = merged(m.instance.GetLabels(), map[string]string{
		"kubevirt.io":            "virt-launcher",
		"kubevirt.io/created-by": m.InstanceUID,
		"vm.kubevirt.io/name":    fmt.Sprintf("%.63s", m.Name),
		"vmi.kubevirt.io/id":     fmt.Sprintf("%.63s", m.Name),
	})
	if m.EditPod != nil {
		m.EditPod(pod)
	}
	m.pods = append(m.pods, pod)
	return pod
}

// createPod stores the pod and sets its UID.
func (m *Machine) createPod(ctx context.Context, pod *corev1.Pod) error {
	pods := m.controller.Core.Pods(m.Namespace)
	stored, err := pods.Create(ctx, pod, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		stored, err = pods.Get(ctx, pod.Name, metav1.GetOptions{})
	}
	if err != nil {
		return err
	}
	pod.UID = stored.UID
	return m.setStatus(ctx, fields{"activePods": fields{string(pod.UID): pod.Spec.NodeName}})
}

func (m *Machine) setStatus(ctx context.Context, status fields) error {
	return m.instance.patch(ctx, fields{"status": status})
}

// moveTo hands the instance to the pod's node, in one write with status. KubeVirt copies the node's label to the pod.
func (m *Machine) moveTo(ctx context.Context, pod *corev1.Pod, status fields) error {
	node := pod.Spec.NodeName
	status["nodeName"] = node
	if err := m.instance.patch(ctx, fields{"metadata": fields{"labels": fields{labelNode: node}}, "status": status}); err != nil {
		return err
	}
	m.Pod = pod
	return m.markPod(ctx, pod, "labels", labelNode, node)
}

// markPod sets a key in the pod's "labels" or "annotations".
func (m *Machine) markPod(ctx context.Context, pod *corev1.Pod, field, key, value string) error {
	patch := fmt.Appendf(nil, `{"metadata": {%q: {%q: %q}}}`, field, key, value)
	_, err := m.controller.Core.Pods(m.Namespace).Patch(ctx, pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

func merged(a, b map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, a)
	maps.Copy(all, b)
	return all
}
