package check

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/detect"
)

// This file checks policy beside kube-proxy in IPVS mode, which is Kubespray's default. Packets for a Service pass the
// input hook before IPVS selects a backend. Felix defers their policy to the output hook (felix/rules/static.go).
// Causeway applies it in the input hook, as for a packet to the host.

const proxyRemedy = "Switch kube-proxy to iptables or nftables; in Kubespray, set kube_proxy_mode."

var (
	ipvsFlag  = regexp.MustCompile(`--proxy-mode[= ]ipvs\b`)
	ipvsField = regexp.MustCompile(`\bmode"?: *["']?ipvs\b`) // of a KubeProxyConfiguration, in YAML or JSON
)

// proxyConfigs has the ConfigMaps that pods of kube-proxy mount, with the nodes of these pods.
type proxyConfigs map[types.NamespacedName][]*node

// add records a pod if it runs kube-proxy. RKE2 and kOps set the mode with a flag, and kubeadm in a ConfigMap.
func (configs proxyConfigs) add(p *corev1.Pod, n *node) {
	i := slices.IndexFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.Name == "kube-proxy" })
	if i < 0 {
		return
	}
	proxy := &p.Spec.Containers[i]
	n.ipvs = n.ipvs || ipvsFlag.MatchString(strings.Join(slices.Concat(proxy.Command, proxy.Args), " "))
	for _, v := range p.Spec.Volumes {
		if v.ConfigMap != nil {
			name := types.NamespacedName{Namespace: p.Namespace, Name: v.ConfigMap.Name}
			configs[name] = append(configs[name], n)
		}
	}
}

// read marks the nodes whose ConfigMap selects IPVS.
func (configs proxyConfigs) read(ctx context.Context, client *detect.Client) error {
	for name, nodes := range configs {
		m, err := client.Core.CoreV1().ConfigMaps(name.Namespace).Get(ctx, name.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("get kube-proxy's ConfigMap %s: %w", name, err)
		}
		if slices.ContainsFunc(slices.Collect(maps.Values(m.Data)), ipvsField.MatchString) {
			for _, n := range nodes {
				n.ipvs = true
			}
		}
	}
	return nil
}

func nodeAddresses(n *corev1.Node) (out []netip.Addr) {
	for _, a := range n.Status.Addresses {
		if addr, err := netip.ParseAddr(a.Address); err == nil && a.Type == corev1.NodeInternalIP {
			out = append(out, addr)
		}
	}
	return out
}

// checkIPVS finds the egress rules that can match a Service's address and its backend differently.
func (c *checker) checkIPVS(ctx context.Context, policies []*model.Policy) error {
	const problem = "kube-proxy runs in IPVS mode. Calico applies egress rules to a Service's backend, but Causeway to the Service's address and port."
	ipvs, backends := false, slices.Collect(maps.Keys(c.addresses))
	for _, n := range c.nodes {
		ipvs, backends = ipvs || n.ipvs, append(backends, n.addresses...)
	}
	if !ipvs {
		return nil
	}
	c.checkIPVSInput()
	var service netip.Addr // represents the range of the Services
	if s, err := c.client.Core.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, "kubernetes", metav1.GetOptions{}); err == nil {
		service, _ = netip.ParseAddr(s.Spec.ClusterIP) // no network contains an invalid address
	} else if !apierrors.IsNotFound(err) {
		return fmt.Errorf("get the Service kubernetes: %w", err)
	}
	separates := func(net netip.Prefix) bool {
		return net.Bits() > 0 && slices.ContainsFunc(backends, func(a netip.Addr) bool {
			return a.Is4() == net.Addr().Is4() && net.Contains(a) != net.Contains(service)
		})
	}
	c.differ(problem, "Switch kube-proxy to iptables or nftables before you add egress rules that select pods or nodes.")
	for _, p := range policies {
		if !p.ForEgress || p.Untracked {
			continue
		}
		for i := range p.Egress {
			switch to := &p.Egress[i].Destination; {
			case p.Egress[i].Action == model.RuleLog:
			case selectsEndpoints(to) || slices.ContainsFunc(slices.Concat(to.Nets, to.NotNets), separates):
				c.faulty[string(p.ID.Kind)] = true
				c.block(problem+" These policies would decide differently.", proxyRemedy, p.ID.String())
			case len(to.Ports)+len(to.NotPorts) > 0:
				c.differ("With IPVS, the egress rules of these policies match a Service's port instead of its targetPort.",
					"Where the two differ, add the Service's port to the rule.", p.ID.String())
			}
		}
	}
	return nil
}

// checkIPVSInput finds the host's protections that would also apply to Services. c.converted has Felix's variables and defaults.
func (c *checker) checkIPVSInput() {
	for _, o := range c.converted {
		switch kind := o.GetKind(); {
		case kind == v3.KindFelixConfiguration && strings.EqualFold(detect.Field(o, "spec", "defaultEndpointToHostAction"), "Drop"):
			c.block("kube-proxy runs in IPVS mode, and defaultEndpointToHostAction is Drop. Causeway would drop the pods' connections to Services.",
				proxyRemedy+" Or set the action to Return or Accept.", keyOf(o).String())
		case kind == v3.KindHostEndpoint:
			c.differ("With IPVS, Causeway applies a HostEndpoint's ingress policies to NodePorts and other Services, also without applyOnForward.",
				"Allow that traffic in the hosts' policies before you take a node.", keyOf(o).String())
		}
	}
}

// selectsEndpoints reports whether a rule needs the address of a pod or node. A Service's address has no labels or named ports.
func selectsEndpoints(e *model.EntityRule) bool {
	return e.Selector+e.NamespaceSelector+e.NotSelector+e.ServiceAccountSelector+e.NodeSelector != "" ||
		len(e.ServiceAccounts) > 0 || e.Service != nil ||
		slices.ContainsFunc(slices.Concat(e.Ports, e.NotPorts), func(p model.RulePort) bool { return p.Name != "" })
}
