package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/rollout"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/cluster/calicocrd"
	"github.com/causeway-net/causeway/test/sandbox"
)

const calicoObjects = `
apiVersion: v1
kind: Namespace
metadata: {name: calico-system}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: installations.operator.tigera.io}
spec:
  group: operator.tigera.io
  names: {kind: Installation, plural: installations}
  scope: Cluster
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
---
apiVersion: operator.tigera.io/v1
kind: Installation
metadata: {name: default}
spec: {variant: Calico}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: calico-node, namespace: calico-system}
spec:
  selector: {matchLabels: {k8s-app: calico-node}}
  template:
    metadata: {labels: {k8s-app: calico-node}}
    spec:
      imagePullSecrets: [{name: calico-registry}]
      initContainers: [{name: upgrade-ipam, image: calico/cni}, {name: install-cni, image: calico/cni}]
      containers: [{name: calico-node, image: calico/node}]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{key: type, operator: NotIn, values: [virtual-kubelet]}]
              - matchExpressions: [{key: rack, operator: Exists}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kubernetes-services-endpoint, namespace: calico-system}
data: {KUBERNETES_SERVICE_HOST: api.example.net, KUBERNETES_SERVICE_PORT: "6443"}
---
apiVersion: v1
kind: Secret
metadata: {name: tor, namespace: calico-system}
data: {password: b25l}
---
apiVersion: crd.projectcalico.org/v1
kind: BGPPeer
metadata: {name: tor}
spec: {peerIP: 192.0.2.9, asNumber: 65001, password: {secretKeyRef: {name: tor, key: password}}}
`

var installations = schema.GroupVersionResource{Group: "operator.tigera.io", Version: "v1", Resource: "installations"}

// fault is a misbehaviour of one node.
type fault string

const (
	noSessions fault = "no BGP sessions" // the node is Taken but not healthy
	noCalico   fault = "calico-node does not start"
	noImage    fault = "the registry is down"
	noAgent    fault = "the agent has ended"
	retaken    fault = "the agent has taken the node again" // until the label changes from revert to take
)

// simulation is a cluster with Calico. The node a is a route reflector, and the node down is not Ready.
type simulation struct {
	core     kubernetes.Interface
	dynamic  dynamic.Interface
	calico   takeover.Calico
	original *corev1.Affinity

	mu        sync.Mutex
	faults    map[string]fault
	taken     []string // in the order in which the agents began
	pulled    []string
	maxMoving int
}

var install = sync.OnceValue(func() error { return calicocrd.Install(context.Background(), config, 28) })

func simulate(t *testing.T, installer takeover.Installer) *simulation {
	t.Helper()
	ctx := t.Context()
	must(t, install())
	_, err := apiserver.ApplyYAML(ctx, config, []byte(calicoObjects))
	must(t, err)
	s := &simulation{core: kubernetes.NewForConfigOrDie(config), dynamic: dynamic.NewForConfigOrDie(config), faults: map[string]fault{}}
	s.calico = takeover.Calico{
		Installer: installer, Version: "v3.28.5", Namespace: "calico-system", DaemonSet: "calico-node",
		Env: map[string]string{"IP": "autodetect", "IP6": "autodetect", "IP6_AUTODETECTION_METHOD": "interface=eth.*"},
		CNI: takeover.CNI{BinDir: "/srv/cni/bin", ConfDir: "/srv/cni/net.d", IPForwarding: true},
	}
	s.original = s.daemonSet(t).Spec.Template.Spec.Affinity
	for _, name := range []string{"a", "b", "c", "down"} {
		n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"up": fmt.Sprint(name != "down")}}}
		if name != "down" {
			n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		}
		if name == "a" {
			n.Annotations = map[string]string{"projectcalico.org/RouteReflectorClusterID": "224.0.0.1"}
		}
		_, err := s.core.CoreV1().Nodes().Create(ctx, n, metav1.CreateOptions{})
		must(t, err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			if err := s.step(ctx); err != nil && ctx.Err() == nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
				t.Error(err)
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(30 * time.Millisecond):
			}
		}
	}()
	t.Cleanup(func() { <-done; s.reset(t) })
	return s
}

// reset removes what a later test would find.
func (s *simulation) reset(t *testing.T) {
	ctx, now, every := context.Background(), *metav1.NewDeleteOptions(0), metav1.ListOptions{}
	must(t, errors.Join(s.core.CoreV1().Nodes().DeleteCollection(ctx, now, every), s.dynamic.Resource(installations).DeleteCollection(ctx, now, every)))
	for _, namespace := range []string{"kube-system", "calico-system"} {
		must(t, errors.Join(
			s.core.AppsV1().DaemonSets(namespace).DeleteCollection(ctx, now, every),
			s.core.CoreV1().Pods(namespace).DeleteCollection(ctx, now, every),
			s.core.CoreV1().Secrets(namespace).DeleteCollection(ctx, now, every),
			s.core.CoreV1().ConfigMaps(namespace).DeleteCollection(ctx, now, metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=causeway"}),
		))
	}
}

func (s *simulation) set(node string, f fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[node] = f
}

func (s *simulation) history() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("taken %v, at most %d at a time, pulled %v", s.taken, s.maxMoving, s.pulled)
}

func (s *simulation) startConfig() rollout.StartConfig {
	return rollout.StartConfig{Check: func(context.Context, *rest.Config) (takeover.Calico, bool, error) { return s.calico, false, nil }}
}

func (s *simulation) daemonSet(t *testing.T) *appsv1.DaemonSet {
	t.Helper()
	ds, err := s.core.AppsV1().DaemonSets("calico-system").Get(t.Context(), "calico-node", metav1.GetOptions{})
	must(t, err)
	return ds
}

// expect waits until the nodes a, b and c have the given labels and phases.
func (s *simulation) expect(t *testing.T, want string) {
	t.Helper()
	sandbox.Eventually(t, func() string {
		nodes, err := rollout.Nodes(t.Context(), config)
		must(t, err)
		var got []string
		for _, n := range nodes[:3] {
			got = append(got, fmt.Sprint(n.Request, "/", n.Status.Phase))
		}
		if fmt.Sprint(got) != "["+want+"]" {
			return fmt.Sprintf("nodes are %v, want %s", got, want)
		}
		return ""
	})
}

func (s *simulation) step(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	apps := s.core.AppsV1()
	sets, err := apps.DaemonSets("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	nodes, err := s.core.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: "up=true"})
	if err != nil {
		return err
	}
	pods, err := s.core.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	installed := false
	for i := range sets.Items {
		ds := &sets.Items[i]
		if ds.Name == "causeway-agent" {
			installed = true
		} else if err := s.operator(ctx, ds); err != nil {
			return err
		}
		if ds.Status.ObservedGeneration != ds.Generation {
			ds.Status = appsv1.DaemonSetStatus{ObservedGeneration: ds.Generation, DesiredNumberScheduled: 3, UpdatedNumberScheduled: 3, NumberAvailable: 3}
			if _, err := apps.DaemonSets(ds.Namespace).UpdateStatus(ctx, ds, metav1.UpdateOptions{}); err != nil {
				return err
			}
		}
	}
	if d, err := apps.Deployments("kube-system").Get(ctx, "causeway-controller", metav1.GetOptions{}); err == nil && d.Status.Replicas == 0 {
		d.Status = appsv1.DeploymentStatus{Replicas: 1, ReadyReplicas: 1, AvailableReplicas: 1}
		if _, err := apps.Deployments(d.Namespace).UpdateStatus(ctx, d, metav1.UpdateOptions{}); err != nil {
			return err
		}
	}
	moving := 0
	for i := range nodes.Items {
		n := &nodes.Items[i]
		request, agent := takeover.Request(n.Labels[takeover.Label]), installed && s.faults[n.Name] != noAgent
		calico := request == "" && s.faults[n.Name] != noCalico
		err := errors.Join(
			s.runPod(ctx, pods.Items, "calico-system", n.Name, map[string]string{"k8s-app": "calico-node"}, calico),
			s.runPod(ctx, pods.Items, "kube-system", n.Name, map[string]string{"app.kubernetes.io/name": "causeway", "app.kubernetes.io/component": "agent"}, agent))
		if err != nil {
			return err
		}
		old, _ := takeover.ParseNodeStatus(n.Annotations)
		if request != "" && (old.Phase != takeover.Taken || !old.Healthy) {
			moving++
		}
		if status := s.agent(n.Name, old, request, calico); agent && status.Annotation() != old.Annotation() {
			metav1.SetMetaDataAnnotation(&n.ObjectMeta, takeover.StatusAnnotation, status.Annotation())
			if _, err := s.core.CoreV1().Nodes().Update(ctx, n, metav1.UpdateOptions{}); err != nil {
				return err
			}
			if old.Phase == takeover.Standby && status.Phase == takeover.Taking {
				s.taken = append(s.taken, n.Name)
			}
		}
	}
	s.maxMoving = max(s.maxMoving, moving)
	return s.pull(ctx, pods.Items)
}

// agent returns a node's next status.
func (s *simulation) agent(node string, old takeover.NodeStatus, request takeover.Request, calico bool) takeover.NodeStatus {
	next := takeover.NodeStatus{Request: request, Pods: 7}
	if old.Request == takeover.Revert && request == takeover.Take && s.faults[node] == retaken {
		delete(s.faults, node)
	}
	switch {
	case request == takeover.Take && (old.Phase == takeover.Taking || old.Phase == takeover.Taken), request == takeover.Revert && s.faults[node] == retaken:
		next.Phase, next.Healthy = takeover.Taken, s.faults[node] != noSessions
		if !next.Healthy {
			next.Problems = []string{string(noSessions)}
		}
	case request == takeover.Take:
		next.Phase, next.Step = takeover.Taking, "waiting for calico-node to end"
	case old.Phase == takeover.Taken || old.Phase == takeover.Taking:
		next.Phase = takeover.Reverting
	case old.Phase == takeover.Reverting || old.Phase == takeover.Released && !calico:
		next.Phase = takeover.Released
	default:
		next.Phase, next.Healthy = takeover.Standby, true
	}
	return next
}

// operator gives the DaemonSet the Installation's affinity, or else its default.
func (s *simulation) operator(ctx context.Context, ds *appsv1.DaemonSet) error {
	if !s.calico.Installer.HasOperator() {
		return nil
	}
	o, err := s.dynamic.Resource(installations).Get(ctx, "default", metav1.GetOptions{})
	if err != nil {
		return err
	}
	affinity := s.original
	if fields, _, _ := unstructured.NestedMap(o.Object, "spec", "calicoNodeDaemonSet", "spec", "template", "spec", "affinity"); fields != nil {
		affinity = &corev1.Affinity{}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, affinity); err != nil {
			return err
		}
	}
	if affinity.String() != ds.Spec.Template.Spec.Affinity.String() {
		ds.Spec.Template.Spec.Affinity = affinity
		_, err = s.core.AppsV1().DaemonSets(ds.Namespace).Update(ctx, ds, metav1.UpdateOptions{})
	}
	return err
}

// runPod creates a ready pod with the node's name, or deletes it.
func (s *simulation) runPod(ctx context.Context, pods []corev1.Pod, namespace, node string, labels map[string]string, run bool) error {
	client := s.core.CoreV1().Pods(namespace)
	if exists := slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.Namespace == namespace && p.Name == node }); exists == run {
		return nil
	} else if exists {
		return client.Delete(ctx, node, *metav1.NewDeleteOptions(0))
	}
	p, err := client.Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: node, Labels: labels},
		Spec:       corev1.PodSpec{NodeName: node, ServiceAccountName: "causeway-agent", Containers: []corev1.Container{{Name: "main", Image: "image"}}},
	}, metav1.CreateOptions{})
	if err == nil {
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		_, err = client.UpdateStatus(ctx, p, metav1.UpdateOptions{})
	}
	return err
}

// pull reports the result of image pulls as a kubelet does.
func (s *simulation) pull(ctx context.Context, pods []corev1.Pod) error {
	for _, p := range pods {
		if p.Labels["app.kubernetes.io/component"] != "image-pull" || len(p.Status.ContainerStatuses) > 0 {
			continue
		}
		for _, c := range p.Spec.Containers {
			status := corev1.ContainerStatus{Name: c.Name}
			if s.faults[p.Spec.NodeName] == noImage || len(p.Spec.ImagePullSecrets) == 0 {
				status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: string(noImage)}
			} else {
				status.ImageID, status.State.Terminated = "sha256:1", &corev1.ContainerStateTerminated{Reason: "StartError", ExitCode: 128}
				s.pulled = append(s.pulled, p.Spec.NodeName+":"+c.Image)
			}
			p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, status)
		}
		if _, err := s.core.CoreV1().Pods(p.Namespace).UpdateStatus(ctx, &p, metav1.UpdateOptions{}); err != nil {
			return err
		}
	}
	return nil
}
