package check

import (
	"context"
	"fmt"
	"maps"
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
// input hook before IPVS selects a backend. Felix defers their policy to the output hook (felix/rules/static.go),
// which a packet for a backend on the host never reaches.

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

// checkIPVS reports the connections that Causeway evaluates and Felix does not. c.converted has Felix's variables and defaults.
func (c *checker) checkIPVS(policies []*model.Policy) {
	if !slices.ContainsFunc(slices.Collect(maps.Values(c.nodes)), func(n *node) bool { return n.ipvs }) {
		return
	}
	const difference = "kube-proxy runs in IPVS mode. Calico applies no policy to a connection to a Service if the backend is the node itself, " +
		"such as its API server. Causeway applies "
	for _, p := range policies {
		if p.ForEgress && !p.Untracked {
			c.differ(difference+"these egress policies.", "Allow the node's address and the target port, if pods use such a Service.", p.ID.String())
		}
	}
	for _, o := range c.converted {
		switch kind := o.GetKind(); {
		case kind == v3.KindFelixConfiguration && strings.EqualFold(detect.Field(o, "spec", "defaultEndpointToHostAction"), "Drop"):
			c.differ(difference+"defaultEndpointToHostAction, which is Drop.", "Set it to Return or Accept, if pods use such a Service.", keyOf(o).String())
		case kind == v3.KindHostEndpoint:
			c.differ(difference+"the ingress policies of these HostEndpoints.", "Allow the target port, if other hosts use such a Service.", keyOf(o).String())
		}
	}
}
