package check

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/detect"
)

// node is a Linux node.
type node struct {
	taken       bool   // it has the takeover's label, so calico-node must not run
	calicoPod   string // NAMESPACE/NAME
	calicoReady bool
	ipvs        bool // its kube-proxy runs in IPVS mode
}

// pod is a running pod with addresses of the pod network.
type pod struct {
	namespace, name string
	uid             types.UID
	node            string
}

func (p *pod) String() string { return "Pod " + p.namespace + "/" + p.name }

func (c *checker) readNodes(ctx context.Context) error {
	c.nodes = map[string]*node{}
	return detect.EachItem(ctx, "nodes", c.client.Core.CoreV1().Nodes().List, func(n *corev1.Node) {
		c.Nodes++
		if n.Labels[corev1.LabelOSStable] == "windows" || n.Status.NodeInfo.OperatingSystem == "windows" {
			c.block("Causeway does not run on Windows nodes.", "Remove them from the cluster.", "Node "+n.Name)
			return
		}
		if mac := n.Annotations[watch.AnnotationVXLANTunnelMACAddr]; mac != "" && !strings.EqualFold(mac, model.TunnelVXLAN4.MAC(n.Name).String()) {
			c.differ("These nodes have a VXLAN MAC address of their own, as after a migration from flannel. It changes when the node is taken.",
				"Expect a loss of VXLAN packets until the other nodes have read the new address.", "Node "+n.Name+": "+mac)
		}
		c.checkNodeAddress(n)
		_, taken := n.Labels[takeover.Label]
		c.nodes[n.Name] = &node{taken: taken}
		c.addObject(n)
	})
}

func (c *checker) readPods(ctx context.Context) error {
	calico, err := metav1.LabelSelectorAsSelector(c.cluster.DaemonSet.Spec.Selector)
	if err != nil {
		return err
	}
	c.addresses = map[netip.Addr][]*pod{}
	proxies := proxyConfigs{}
	err = detect.EachItem(ctx, "pods", c.client.Core.CoreV1().Pods("").List, func(p *corev1.Pod) {
		n := c.nodes[p.Spec.NodeName]
		if n == nil {
			return
		}
		if p.Namespace == c.Calico.Namespace && calico.Matches(labels.Set(p.Labels)) {
			n.calicoPod = p.Namespace + "/" + p.Name
			n.calicoReady = n.calicoReady || p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
				return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
			})
		}
		proxies.add(p, n)
		addresses := addressesOf(p)
		if len(addresses) == 0 {
			return
		}
		if c.checkAttachments(p); takeover.OtherDefaultNetwork(p.Annotations) {
			return
		}
		c.Pods++
		id := &pod{p.Namespace, p.Name, p.UID, p.Spec.NodeName}
		c.checkAnnotations(id, p.Annotations)
		if p.Annotations[annotationNoIPAM] == "" {
			for _, a := range addresses {
				c.addresses[a] = append(c.addresses[a], id)
			}
		}
	})
	if err != nil {
		return err
	}
	return proxies.read(ctx, c.client)
}

// addressesOf returns the addresses that IPAM must have allocated to a pod. The status of a pod that is terminating or whose
// containers have ended can still have addresses that were released.
func addressesOf(p *corev1.Pod) []netip.Addr {
	read, ok := watch.ReadPod(p)
	ended := p.Spec.RestartPolicy != corev1.RestartPolicyAlways && len(p.Status.ContainerStatuses) > 0 &&
		!slices.ContainsFunc(p.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.State.Terminated == nil })
	if !ok || read.Terminating || ended || len(p.Status.PodIPs) == 0 {
		return nil
	}
	return read.Addresses
}

const annotationNoIPAM = "cni.projectcalico.org/ipAddrsNoIpam"

// knownAnnotations are the annotations cni.projectcalico.org/NAME that Causeway reads or does not need.
var knownAnnotations = []string{"ipAddrs", "ipv4pools", "ipv6pools", "ipFamilies", "hwAddr", "allowedSourcePrefixes", "podIP", "podIPs", "containerID"}

func (c *checker) checkAnnotations(p *pod, annotations map[string]string) {
	for key, value := range annotations {
		name, isCNI := strings.CutPrefix(key, "cni.projectcalico.org/")
		switch {
		case value == "":
		case key == annotationNoIPAM:
			c.block("These pods have addresses outside of IPAM ("+key+"). Causeway's network configuration rejects such pods.",
				"Put the addresses into an IPPool, and request them with cni.projectcalico.org/ipAddrs.", p.String())
		case isCNI && name == "floatingIPs":
			c.block("These pods have floating IPs, which Causeway does not support.", "Replace them with Services of type LoadBalancer.", p.String())
		case isCNI && !slices.Contains(knownAnnotations, name):
			c.differ("Causeway ignores the pod annotation "+key+".", "Make sure that these pods work without it.", p.String())
		}
	}
}

func (c *checker) checkCalicoPods() {
	var notReady, missing []string
	for name, n := range c.nodes {
		switch {
		case n.taken || n.calicoReady:
		case n.calicoPod == "":
			missing = append(missing, "Node "+name)
		default:
			notReady = append(notReady, "Pod "+n.calicoPod+" on "+name)
		}
	}
	if len(notReady) > 0 {
		c.block("calico-node is not ready, so the routes and rules of its node may be wrong.",
			"Repair it (`kubectl describe pod` shows the failing probe), or delete the Node if it is gone.", notReady...)
	}
	if len(missing) > 0 {
		c.block("These nodes have no pod of calico-node.", "Make the DaemonSet select and tolerate them, or delete the Nodes.", missing...)
	}
}
