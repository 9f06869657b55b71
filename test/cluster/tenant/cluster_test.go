package tenant_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

const (
	db1            = "db-4939005"   // see linkTwin
	probeAddress   = "10.244.200.1" // of monitoring/probe
	frontAddress   = "198.51.100.1" // of the Service shop/front
	outsideAddress = "10.10.0.13"   // the global policy denies it to guest
	dnsServer      = "10.96.0.10"
	// pending is the label of a pod that is not started.
	pending = "test: pending"
)

// others has the objects of the cluster's administrator and of the other namespaces. Each port of shop's databases is
// open to one kind of peer.
const others = `
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: monitoring, labels: {team: ops}}}
---
{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: node.n1}, spec: {nftablesMode: Disabled}}
---
{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: node.n2}, spec: {nftablesMode: Enabled}}
---
{apiVersion: projectcalico.org/v3, kind: BGPConfiguration, metadata: {name: default},
 spec: {serviceLoadBalancerIPs: [{cidr: 198.51.100.0/24}], serviceExternalIPs: [{cidr: 198.51.100.0/24}]}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: shop}, spec: {cidr: 10.1.0.0/24, namespaceSelector: kubernetes.io/metadata.name == 'shop'}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: pods}, spec: {cidr: 10.244.0.0/16, namespaceSelector: kubernetes.io/metadata.name != 'shop'}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: a-shop-services},
 spec: {cidr: 198.51.100.0/25, allowedUses: [LoadBalancer], namespaceSelector: kubernetes.io/metadata.name == 'shop'}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: services}, spec: {cidr: 198.51.100.128/25, allowedUses: [LoadBalancer]}}
---
{apiVersion: v1, kind: Service, metadata: {name: kube-dns, namespace: kube-system}, spec: {clusterIP: ` + dnsServer + `, ports: [{port: 53, protocol: UDP}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: front, namespace: shop},
 spec: {type: LoadBalancer, loadBalancerIP: ` + frontAddress + `, externalTrafficPolicy: Local, ports: [{port: 80}]}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: front, namespace: shop, labels: {kubernetes.io/service-name: front}},
 addressType: IPv4, ports: [{port: 80}], endpoints: [{addresses: [10.1.0.99], nodeName: n1}]}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: monitoring, namespace: shop}, spec: {podSelector: {matchLabels: {app: db}}, ingress: [
  {ports: [{port: metrics, protocol: UDP}], from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]},
  {ports: [{port: 7002, protocol: UDP}], from: [{namespaceSelector: {matchLabels: {team: ops}}}, {podSelector: {matchLabels: {app: web}}}]}]}}
---
{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: db, namespace: shop}, spec: {selector: app == 'db', ingress: [
  {action: Allow, protocol: UDP, destination: {ports: [7003]}, source: {selector: app == 'web'}},
  {action: Allow, protocol: UDP, destination: {ports: [7003]}, source: {namespaceSelector: projectcalico.org/name == 'monitoring', serviceAccounts: {names: [prometheus]}}},
  {action: Allow, protocol: UDP, destination: {ports: [7004]}, source: {notSelector: has(quarantine)}},
  {action: Allow, protocol: UDP, destination: {ports: [7005]}, source: {namespaceSelector: all(), selector: protected.causeway-net.github.io/role == 'backup'}},
  {action: Allow, protocol: UDP, destination: {ports: [7005]}, source: {namespaceSelector: all(), serviceAccounts: {selector: protected.causeway-net.github.io/role == 'backup'}}}]}}
---
{apiVersion: projectcalico.org/v3, kind: GlobalNetworkPolicy, metadata: {name: guests},
 spec: {order: 100, namespaceSelector: kubernetes.io/metadata.name == 'guest', egress: [
  {action: Allow, destination: {namespaceSelector: kubernetes.io/metadata.name == 'guest'}},
  {action: Allow, destination: {services: {namespace: guest, name: gateway}}},
  {action: Allow, destination: {services: {namespace: shop, name: front}}},
  {action: Allow, destination: {domains: [api.example.org]}},
  {action: Deny, destination: {nets: [` + outsideAddress + `/32]}},
  {action: Allow}]}}`

// cluster has the node n1 with iptables, n2 with nftables, and the outside host n3, which also runs the controller.
// There is no service proxy.
type cluster struct {
	nodes      []*lab.Node
	dbs        []*lab.Pod // of shop, one on each node
	web, probe *lab.Pod   // their clients in shop and in monitoring
	guests     []*lab.Pod
	packets    *packets
	marker     int // the port that shop has opened last
}

func up(t *testing.T) *cluster {
	install(t)
	f := scenario.Up(t, "one-subnet", func(o *lab.Options) { o.NoAgents = true })
	c := &cluster{nodes: []*lab.Node{f.Node("n1"), f.Node("n2")}, packets: &packets{}, marker: markerPorts[0]}
	admin.applyAll(t, "%s", others)
	configureFelix(t, "")
	objects := strings.Split(operator.ManifestsOf(f).Read(t, "nodes.yaml"), "---\n")
	for i, n := range c.nodes {
		node := &corev1.Node{}
		must(t, yaml.Unmarshal([]byte(objects[i]), node))
		must(t, kube.Join(t.Context(), n, node))
		n.Spec.Env["CAUSEWAY_SERVICE_PROXY_HEALTH"] = "none"
		must(t, n.Start(t.Context()))
	}
	clear(f.Node("n3").Spec.Env) // the controller refuses an agent's settings
	controller, err := kube.Controller(t.Context(), f.Node("n3"), "n1")
	must(t, err)
	must(t, controller.Start(t.Context()))
	for _, n := range c.nodes {
		must(t, n.AwaitCNI(scenario.Context(t, time.Minute)))
	}

	for i, name := range []string{db1, "db-2"} {
		db := c.run(t, i, "shop", name, labels("app: db"))
		c.packets.listen(t, db, append(markerPorts[:], shopPorts...)...)
		c.dbs = append(c.dbs, db)
		c.guests = append(c.guests, c.run(t, i, "guest", fmt.Sprint("guest-", i+1), ""))
	}
	c.web = c.run(t, 1, "shop", "web", labels("app: web"))
	c.probe = c.run(t, 1, "monitoring", "probe", annotation("cni.projectcalico.org/ipAddrs", `["`+probeAddress+`"]`))
	c.packets.listen(t, f.Node("n3"), shopPorts[0])
	return c
}

func configureFelix(t *testing.T, spec string) {
	admin.applyAll(t, "{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default}, spec: {%s}}", spec)
}

// run creates and starts a pod.
func (c *cluster) run(t *testing.T, node int, namespace, name, metadata string) *lab.Pod {
	t.Helper()
	o := parse(t, podOn(c.nodes[node].Name(), name, metadata, "", "ports: [{name: metrics, containerPort: 7001, protocol: UDP}]"))[0]
	o.SetNamespace(namespace)
	p, err := start(t, c.nodes[node], admin.apply(t, o))
	must(t, err)
	return p
}

// start does kubelet's work for a Pod.
func start(t *testing.T, n *lab.Node, o *unstructured.Unstructured) (*lab.Pod, error) {
	// The lab names files after the pod, and a Pod's name can be too long for that.
	p, err := n.NewSandbox(t.Context(), fmt.Sprintf("%.15s", o.GetName()), lab.PodOptions{Namespace: o.GetNamespace(), UID: string(o.GetUID())})
	must(t, err)
	p.Args = append(p.Args, [2]string{"K8S_POD_NAME", o.GetName()})
	if err := p.Attach(scenario.Context(t, time.Minute)); err != nil {
		must(t, n.DeletePod(t.Context(), p.Name))
		return nil, err
	}
	return p, kube.SetRunning(t.Context(), o.GetNamespace(), o.GetName(), p.Addresses)
}
