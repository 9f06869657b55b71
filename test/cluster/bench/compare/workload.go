package main

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/bench/requests"
	"github.com/causeway-net/causeway/test/sandbox"
)

// Each namespace has the same applications, and each application has one pod on every node.
const (
	namespaces     = 5
	apps           = 3
	policiesPerApp = 20
)

const (
	probeNamespace = "tenant0"
	accessLabel    = "access"
	openPort       = 5300 // for pods with accessLabel
	closedPort     = 5301 // egress is allowed, ingress is not

	// settleTime lets the products finish deferred work, such as batched writes, after the pods have started.
	settleTime = 10 * time.Second
)

func namespaceName(i int) string              { return fmt.Sprint("tenant", i) }
func appName(i int) string                    { return fmt.Sprint("app", i) }
func podName(app int, n *cluster.Node) string { return appName(app) + "-" + n.Name() }

// policy returns a NetworkPolicy for an application. rules is YAML with the keys ingress and egress.
func policy(name, app, rules string) (*networkingv1.NetworkPolicy, error) {
	p := &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Name: name}}
	p.Spec.PodSelector.MatchLabels = map[string]string{"app": app}
	return p, yaml.UnmarshalStrict([]byte(rules), &p.Spec)
}

// workloadRules returns the rules of an application's i-th policy. Only the last policy allows the probes.
func workloadRules(i int) string {
	if i == policiesPerApp-1 {
		return fmt.Sprintf(`
ingress:
- {from: [{podSelector: {matchLabels: {%s: granted}}}], ports: [{port: %d}]}
- {from: [{podSelector: {}}], ports: [{protocol: UDP}]}
egress: [{to: [{podSelector: {}}], ports: [{port: %[2]d}, {port: %d}, {protocol: UDP}]}]`, accessLabel, openPort, closedPort)
	}
	peer := fmt.Sprintf("{namespaceSelector: {matchLabels: {%s: %s}}, podSelector: {matchLabels: {app: %s}}}",
		corev1.LabelMetadataName, namespaceName(i%namespaces), appName(i%apps))
	return fmt.Sprintf("ingress: [{from: [%s], ports: [{port: %d}]}]\negress: [{to: [%[1]s], ports: [{port: %d}]}]", peer, 10000+i)
}

func (r *round) createPolicies(ctx context.Context) error {
	for n := range namespaces {
		ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespaceName(n)}}
		if _, err := r.api.CoreV1().Namespaces().Create(ctx, ns, metav1.CreateOptions{}); err != nil {
			return err
		}
		for app := range apps {
			for i := range policiesPerApp {
				p, err := policy(fmt.Sprintf("%s-%02d", appName(app), i), appName(app), workloadRules(i))
				if err != nil {
					return err
				}
				if _, err := r.api.NetworkingV1().NetworkPolicies(ns.Name).Create(ctx, p, metav1.CreateOptions{}); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func appLabels(app int) map[string]string {
	labels := map[string]string{"app": appName(app)}
	if app == 0 {
		labels[accessLabel] = "granted"
	}
	return labels
}

func workloadPod(app int, n *cluster.Node) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: podName(app, n), Labels: appLabels(app)},
		Spec: corev1.PodSpec{NodeName: n.Name(), AutomountServiceAccountToken: new(false),
			Containers: []corev1.Container{{Name: "pause", Image: "registry.k8s.io/pause:3.10.2", ImagePullPolicy: corev1.PullNever}}},
	}
}

// startPods creates all pods at once, and measures their start and the product's API requests for it.
func (r *round) startPods(ctx context.Context) error {
	if _, err := r.audit.Next(); err != nil {
		return err
	}
	began := time.Now()
	for n := range namespaces {
		for app := range apps {
			for _, node := range r.cluster.Nodes() {
				if _, err := r.api.CoreV1().Pods(namespaceName(n)).Create(ctx, workloadPod(app, node), metav1.CreateOptions{}); err != nil {
					return err
				}
			}
		}
	}
	err := sandbox.Wait{Timeout: 3 * time.Minute, Interval: 200 * time.Millisecond}.Poll(ctx, func() error {
		waiting, err := r.api.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "status.phase!=Running", Limit: 1})
		if err == nil && len(waiting.Items) > 0 {
			p := waiting.Items[0]
			return fmt.Errorf("pod %s/%s is %s", p.Namespace, p.Name, p.Status.Phase)
		}
		return err
	})
	if err != nil {
		return err
	}
	r.add(podsStart, time.Since(began).Seconds())
	if err := sleep(ctx, settleTime); err != nil {
		return err
	}
	sent, err := r.audit.Next()
	r.addRequests(startRequests, r.product.name, sent, func(requests.Request) float64 { return 1 })
	return err
}
