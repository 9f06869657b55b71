package connectivity

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/probe"
)

const (
	objectName   = "probe" // of the Service, the ServiceAccount and the NetworkPolicy
	backendLabel = "causeway-net.github.io/backend"
	// maxBackends limits the Service's endpoints, because every node's kube-proxy programs each of them.
	maxBackends = 8
	// podLifetime stops the pods of a test that was killed, which frees their addresses.
	podLifetime  = 30 * time.Minute
	pollInterval = 500 * time.Millisecond
	nobody       = 65532
)

// pod is a pod of the test.
type pod struct {
	name, node string
	group      string // the node's rack and subnets
	backend    bool   // of the Service
	addrs      []netip.Addr
}

// workload is the running pods, sorted by group and node, and their Service.
type workload struct {
	namespace  string
	pods       []*pod
	clusterIPs []netip.Addr // the primary one first
}

// startWorkload creates the Service and the pods, and reports the pods that do not start. A single node gets two pods.
func (t *test) startWorkload(ctx context.Context, namespace string) (*workload, error) {
	api := t.fleet.CoreV1()
	// Pods are rejected until their ServiceAccount exists, and the default one is created asynchronously.
	if _, err := api.ServiceAccounts(namespace).Create(ctx, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: objectName}}, metav1.CreateOptions{}); err != nil {
		return nil, withRightsHint(fmt.Errorf("create a ServiceAccount: %w", err))
	}
	t.allowProbes(ctx, namespace)
	service, err := api.Services(namespace).Create(ctx, serviceManifest(), metav1.CreateOptions{})
	if err != nil {
		return nil, withRightsHint(fmt.Errorf("create a Service: %w", err))
	}
	w := &workload{namespace: namespace, clusterIPs: parseAddrs(service.Spec.ClusterIPs)}
	pods := t.placePods()
	agents, err := t.agentPods(ctx, pods)
	if err != nil {
		return nil, err
	}
	t.copyPullSecrets(ctx, agents, namespace)
	errs := make([]error, len(pods))
	forEach(len(pods), func(i int) {
		_, errs[i] = api.Pods(namespace).Create(ctx, podManifest(pods[i], &agents[i].Spec), metav1.CreateOptions{})
	})
	var created []*pod
	for i, p := range pods {
		if errs[i] == nil {
			created = append(created, p)
			continue
		}
		t.report.fail(diagnosis{PodNotStarted, p.node, "the API server rejects the pod: " + strings.ReplaceAll(errs[i].Error(), p.name, objectName),
			"let admission policies and quotas accept pods with the label " + Label + ", or " + rightsHint}, nil)
	}
	w.pods, err = t.awaitPods(ctx, namespace, created)
	return w, err
}

// placePods returns the pods to create, sorted by group and node.
func (t *test) placePods() (pods []*pod) {
	for _, name := range slices.Sorted(maps.Keys(t.nodes)) {
		n := t.nodes[name]
		group := n.Labels[t.RackLabel]
		if network := n.status.Network; network != nil {
			for _, a := range network.Addresses {
				if !a.IsSingleIP() {
					group += " " + a.Masked().String()
				}
			}
		}
		pods = append(pods, &pod{node: name, group: group})
	}
	if len(pods) == 1 {
		pods = append(pods, &pod{node: pods[0].node, group: pods[0].group})
	}
	slices.SortStableFunc(pods, func(a, b *pod) int { return cmp.Compare(a.group, b.group) })
	for i, p := range pods {
		p.name = fmt.Sprintf("%s-%d", objectName, i)
	}
	for _, p := range spread(pods, maxBackends) {
		p.backend = true
	}
	return pods
}

// spread returns up to n evenly spaced elements.
func spread[T any](all []T, n int) []T {
	out := make([]T, min(n, len(all)))
	for i := range out {
		out[i] = all[i*len(all)/len(out)]
	}
	return out
}

// agentPods returns the agent's pod on the node of each pod. Their images differ during an upgrade.
func (t *test) agentPods(ctx context.Context, pods []*pod) ([]*corev1.Pod, error) {
	out, errs := make([]*corev1.Pod, len(pods)), make([]error, len(pods))
	forEach(len(pods), func(i int) {
		namespace, name := t.fleet.AgentPod(t.nodes[pods[i].node].Node)
		out[i], errs[i] = t.fleet.CoreV1().Pods(namespace).Get(ctx, name, metav1.GetOptions{})
	})
	if err := cmp.Or(errs...); err != nil {
		return nil, withRightsHint(fmt.Errorf("get an agent's pod: %w", err))
	}
	return out, nil
}

// copyPullSecrets copies the agents' image pull secrets. A failure is only noted, because the image is on the nodes.
func (t *test) copyPullSecrets(ctx context.Context, agents []*corev1.Pod, namespace string) {
	copied := map[string]bool{}
	for _, agent := range agents {
		for _, ref := range agent.Spec.ImagePullSecrets {
			if copied[ref.Name] {
				continue
			}
			copied[ref.Name] = true
			s, err := t.fleet.CoreV1().Secrets(agent.Namespace).Get(ctx, ref.Name, metav1.GetOptions{})
			if err == nil {
				s = &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: ref.Name}, Type: s.Type, Data: s.Data}
				_, err = t.fleet.CoreV1().Secrets(namespace).Create(ctx, s, metav1.CreateOptions{})
			}
			if err != nil {
				t.report.Notes = append(t.report.Notes, fmt.Sprintf("the image pull secret %s was not copied: %v", ref.Name, err))
			}
		}
	}
}

func serviceManifest() *corev1.Service {
	return &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: objectName},
		Spec: corev1.ServiceSpec{
			Selector: map[string]string{backendLabel: "true"}, IPFamilyPolicy: new(corev1.IPFamilyPolicyPreferDualStack),
			Ports: []corev1.ServicePort{
				{Name: "tcp", Protocol: corev1.ProtocolTCP, Port: probe.Port}, {Name: "udp", Protocol: corev1.ProtocolUDP, Port: probe.Port},
			},
		},
	}
}

// podManifest returns a pod that meets the Pod Security Standard "restricted". It bypasses the scheduler, tolerates all
// taints and requests no resources, so it also runs on cordoned and full nodes.
func podManifest(p *pod, agent *corev1.PodSpec) *corev1.Pod {
	image := agent.Containers[max(0, slices.IndexFunc(agent.Containers, func(c corev1.Container) bool { return c.Name == fleet.ProbeContainer }))].Image
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: p.name, Labels: map[string]string{Label: "true", backendLabel: fmt.Sprint(p.backend)}},
		Spec: corev1.PodSpec{
			NodeName: p.node, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
			ServiceAccountName: objectName, AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
			ImagePullSecrets: agent.ImagePullSecrets, DNSPolicy: corev1.DNSDefault, RestartPolicy: corev1.RestartPolicyNever,
			TerminationGracePeriodSeconds: new(int64(1)), ActiveDeadlineSeconds: new(int64(podLifetime.Seconds())),
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot: new(true), RunAsUser: new(int64(nobody)), RunAsGroup: new(int64(nobody)),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
			Containers: []corev1.Container{{
				Name: fleet.ProbeContainer, Image: image, ImagePullPolicy: corev1.PullIfNotPresent, Command: []string{"causewayctl", "probe", "serve"},
				TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
				Resources: corev1.ResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("0"), corev1.ResourceMemory: resource.MustParse("0")},
					Limits:   corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1"), corev1.ResourceMemory: resource.MustParse("256Mi")},
				},
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
		},
	}
}

func parseAddrs(texts []string) (out []netip.Addr) {
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil {
			out = append(out, a)
		}
	}
	return out
}
