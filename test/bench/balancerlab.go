package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// balancerObjects takes the annotations of the BGPConfiguration.
const balancerObjects = `
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: default}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: pods}, spec: {cidr: 10.62.0.0/16}}
---
{apiVersion: projectcalico.org/v3, kind: BGPConfiguration, metadata: {name: default, annotations: {%s}},
  spec: {serviceLoadBalancerIPs: [{cidr: 198.18.0.0/16}]}}
`

var balancerClient = netip.MustParseAddr("203.0.113.10")

// balancerLab is a cluster with kube-proxy. Each node has one pod, which is the only endpoint of a Cluster Service.
type balancerLab struct {
	*fabric.Fabric
	kube  *kubelab.Cluster
	wires []*wire // from the client to each node's Service
	local *wire   // from the client to a Service with the policy Local
}

// withBalancerLab runs f in a new lab. The annotation applies to a whole cluster, so each side has its own API server.
func (b *bench) withBalancerLab(ctx context.Context, balanced bool, f func(*balancerLab) error) error {
	name, annotations := "cwb-proxy", ""
	if balanced {
		name, annotations = "cwb-balancer", "causeway-net.github.io/balance: 198.18.0.0/16"
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	up, err := b.up(ctx, "test/bench/balancer/balancer.clab.yml", name, func(o *lab.Options) { o.NoAgents = true })
	if err != nil {
		return err
	}
	defer b.down(ctx, up)
	api, err := startAPI(ctx, up.Node("api"))
	if err != nil {
		return err
	}
	defer api.stop()
	l := &balancerLab{Fabric: &fabric.Fabric{Lab: up}}
	if l.kube, err = kubelab.Install(ctx, &apiserver.Server{Config: api.config}, "deploy"); err != nil {
		return err
	}
	if _, err := apiserver.ApplyYAML(ctx, api.config, fmt.Appendf(nil, balancerObjects, annotations)); err != nil {
		return err
	}
	for i, n := range l.Agents() {
		if err := l.join(ctx, n, fmt.Sprint("10.60.1.", 11+i)); err != nil {
			return err
		}
	}
	if err := b.poll(ctx, lab.Slow(time.Minute), "the sessions", func() error { return l.Established(ctx) }); err != nil {
		return err
	}
	for _, n := range l.Agents() {
		if err := l.addPod(ctx, n); err != nil {
			return err
		}
	}
	for _, w := range l.wires {
		stop, err := w.listen(connectPort)
		if err != nil {
			return err
		}
		defer stop()
		if err := b.poll(ctx, lab.Slow(time.Minute), "the Service", func() error { return checkSource(w, balanced) }); err != nil {
			return err
		}
	}
	if err := l.addLocalService(ctx, balanced); err != nil {
		return err
	}
	if err := b.poll(ctx, lab.Slow(time.Minute), "the Local Service", func() error { return checkSource(l.local, true) }); err != nil {
		return err
	}
	return f(l)
}

// addLocalService adds a Service with the policy Local. Without the balancer its pod is on w1, which receives the
// packets. With the balancer it is on w2, so that each connection needs the tunnel.
func (l *balancerLab) addLocalService(ctx context.Context, balanced bool) error {
	pod := l.Pods[0]
	if balanced {
		pod = l.Pods[1]
	}
	number := len(l.Pods) + 1
	l.local = &wire{from: l.Node("client"), to: pod, at: loadBalancerIP(number)}
	s := newBenchService(number, packetPort, connectPort)
	s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	_, err := l.createService(ctx, s, number, []kubelab.Endpoint{endpointOf(pod)})
	return err
}

// checkSource identifies the path by the source address, which only the balancer and the policy Local keep.
func checkSource(w *wire, kept bool) error {
	if _, err := w.connections(3); err != nil { // has a shorter timeout than source
		return err
	}
	source, err := w.source()
	if err == nil && (source == balancerClient) != kept {
		err = fmt.Errorf("%s sees the client as %s", w.to, source)
	}
	return err
}

func (l *balancerLab) join(ctx context.Context, n *lab.Node, address string) error {
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: n.Name()}}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}}
	if err := l.kube.Join(ctx, n, node); err != nil {
		return err
	}
	proxy, err := l.kube.KubeProxy(ctx, n, "iptables", "10.62.0.0/16")
	if err != nil {
		return err
	}
	return errors.Join(proxy.Start(ctx), n.Start(ctx))
}

// addPod adds a node's pod and its Service.
func (l *balancerLab) addPod(ctx context.Context, n *lab.Node) error {
	uid, err := l.kube.CreatePod(ctx, kubelab.NewPod(n.Name(), serviceSpace, n.Name()))
	if err != nil {
		return err
	}
	pod, err := n.AddPod(ctx, n.Name(), lab.PodOptions{UID: uid})
	if err != nil {
		return err
	}
	l.Pods = append(l.Pods, pod)
	number := len(l.Pods)
	l.wires = append(l.wires, &wire{from: l.Node("client"), to: pod, at: loadBalancerIP(number)})
	_, err = l.addService(ctx, number, []kubelab.Endpoint{endpointOf(pod)}, packetPort, connectPort)
	return errors.Join(err, l.kube.SetRunning(ctx, serviceSpace, pod.Name, pod.Addresses))
}

func endpointOf(pod *lab.Pod) kubelab.Endpoint {
	return kubelab.Endpoint{Node: pod.Node().Name(), Addresses: []netip.Addr{pod.Address(false)}}
}

func (l *balancerLab) addService(ctx context.Context, number int, endpoints []kubelab.Endpoint, ports ...int32) (*corev1.Service, error) {
	return l.createService(ctx, newBenchService(number, ports...), number, endpoints)
}

func newBenchService(number int, ports ...int32) *corev1.Service {
	s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: serviceSpace, Name: serviceName(number)}}
	s.Spec.AllocateLoadBalancerNodePorts = new(false)
	for _, port := range ports {
		s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Name: fmt.Sprint("port-", port), Port: port})
	}
	return s
}

func (l *balancerLab) createService(ctx context.Context, s *corev1.Service, number int, endpoints []kubelab.Endpoint) (*corev1.Service, error) {
	s, err := l.kube.CreateLoadBalancer(ctx, s, loadBalancerIP(number))
	if err != nil {
		return nil, err
	}
	return s, l.kube.SetEndpoints(ctx, s, endpoints)
}
