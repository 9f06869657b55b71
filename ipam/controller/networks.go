package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
)

// rangeSettings are the pod and Service ranges in the configuration of a Kubernetes distribution.
type rangeSettings struct{ pods, services []cidrSetting }

func (s *rangeSettings) addPods(source, text string) {
	if text != "" {
		s.pods = append(s.pods, cidrSetting{source, text})
	}
}

func (s *rangeSettings) addServices(source, text string) {
	if text != "" {
		s.services = append(s.services, cidrSetting{source, text})
	}
}

// readRangeSettings reads one source after the other, until one has a pod range.
func readRangeSettings(ctx context.Context, core *builtin.Client) (s rangeSettings, err error) {
	for _, read := range []func(context.Context, *builtin.Client) error{s.readConfigMaps, s.readControllerManagers, s.readK3sServers} {
		if err := read(ctx, core); err != nil || len(s.pods) > 0 {
			return s, err
		}
	}
	return s, nil
}

// readConfigMaps reads the settings of kubeadm, which kind and Kubespray use too.
func (s *rangeSettings) readConfigMaps(ctx context.Context, core *builtin.Client) error {
	var kubeadm struct {
		Networking struct {
			PodSubnet     string `json:"podSubnet"`
			ServiceSubnet string `json:"serviceSubnet"`
		} `json:"networking"`
	}
	var proxy struct {
		ClusterCIDR string `json:"clusterCIDR"`
	}
	for _, c := range []struct {
		name, key string
		into      any
	}{{"kubeadm-config", "ClusterConfiguration", &kubeadm}, {"kube-proxy", "config.conf", &proxy}} {
		cm, err := core.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, c.name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		} else if err != nil {
			return fmt.Errorf("read ConfigMap %s/%s: %w", metav1.NamespaceSystem, c.name, err)
		}
		if err := yaml.Unmarshal([]byte(cm.Data[c.key]), c.into); err != nil {
			return fmt.Errorf("ConfigMap %s/%s: .data[%q]: %w", metav1.NamespaceSystem, c.name, c.key, err)
		}
	}
	s.addPods("podSubnet of ConfigMap kube-system/kubeadm-config", kubeadm.Networking.PodSubnet)
	s.addPods("clusterCIDR of ConfigMap kube-system/kube-proxy", proxy.ClusterCIDR)
	s.addServices("serviceSubnet of ConfigMap kube-system/kubeadm-config", kubeadm.Networking.ServiceSubnet)
	return nil
}

// readControllerManagers reads the flags of the static pods of kube-controller-manager, as RKE2 and Talos run them.
func (s *rangeSettings) readControllerManagers(ctx context.Context, core *builtin.Client) error {
	list, err := core.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "component=kube-controller-manager"})
	if err != nil {
		return fmt.Errorf("list the pods of kube-controller-manager: %w", err)
	}
	for i := range list.Items {
		pod := &list.Items[i]
		var args []string
		for _, c := range pod.Spec.Containers {
			args = slices.Concat(args, c.Command, c.Args)
		}
		s.addPods("--cluster-cidr of Pod kube-system/"+pod.Name, flagValues(args, "--cluster-cidr"))
		s.addServices("--service-cluster-ip-range of Pod kube-system/"+pod.Name, flagValues(args, "--service-cluster-ip-range"))
	}
	return nil
}

// k3sArgs is the annotation in which k3s records a node's arguments, including those of its configuration file, as a
// JSON list (k3s, pkg/nodeconfig).
const k3sArgs = "k3s.io/node-args"

// k3sDefaults are the ranges of a k3s server without --cluster-cidr and --service-cidr. It uses the family of its
// node address (k3s, pkg/util, GetDefaultAddresses).
var k3sDefaults = []struct{ pods, services netip.Prefix }{
	{netip.MustParsePrefix("10.42.0.0/16"), netip.MustParsePrefix("10.43.0.0/16")},
	{netip.MustParsePrefix("fd00:42::/56"), netip.MustParsePrefix("fd00:43::/112")},
}

// readK3sServers reads the arguments of k3s, whose control plane has no pods.
func (s *rangeSettings) readK3sServers(ctx context.Context, core *builtin.Client) error {
	list, err := core.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: "node-role.kubernetes.io/control-plane"})
	if err != nil {
		return fmt.Errorf("list the Nodes of the control plane: %w", err)
	}
	for i := range list.Items {
		s.addK3sServer(&list.Items[i])
	}
	return nil
}

func (s *rangeSettings) addK3sServer(n *corev1.Node) {
	var args []string
	if json.Unmarshal([]byte(n.Annotations[k3sArgs]), &args) != nil || !slices.Contains(args, "server") {
		return
	}
	pods, services := flagValues(args, "--cluster-cidr"), flagValues(args, "--service-cidr")
	own, _ := netip.ParsePrefix(n.Spec.PodCIDR) // invalid until the Node has one
	for _, d := range k3sDefaults {
		if pods == "" && d.pods.Overlaps(own) {
			pods = d.pods.String()
		}
		if services == "" && own.IsValid() && d.pods.Addr().Is4() == own.Addr().Is4() {
			services = d.services.String()
		}
	}
	s.addPods("--cluster-cidr of the k3s server "+n.Name, pods)
	s.addServices("--service-cidr of the k3s server "+n.Name, services)
}

// flagValues returns all values of a flag, joined by commas.
func flagValues(args []string, flag string) string {
	var values []string
	for i, arg := range args {
		if value, ok := strings.CutPrefix(arg, flag+"="); ok {
			values = append(values, value)
		} else if arg == flag && i+1 < len(args) {
			values = append(values, args[i+1])
		}
	}
	return strings.Join(values, ",")
}

// serviceCIDRs returns the ranges of cluster IPs. Kubernetes before 1.33 has no ServiceCIDR objects, and the ranges
// then come from the distribution's settings.
func serviceCIDRs(ctx context.Context, core *builtin.Client) ([]netip.Prefix, error) {
	var settings rangeSettings
	switch list, err := core.NetworkingV1().ServiceCIDRs().List(ctx, metav1.ListOptions{}); {
	case apierrors.IsNotFound(err):
		if settings, err = readRangeSettings(ctx, core); err != nil {
			return nil, err
		}
	case err != nil:
		return nil, fmt.Errorf("list ServiceCIDRs: %w", err)
	default:
		for _, s := range list.Items {
			settings.addServices(".spec.cidrs of ServiceCIDR "+s.Name, strings.Join(s.Spec.CIDRs, ","))
		}
	}
	var out []netip.Prefix
	for _, s := range settings.services {
		p, err := prefixes(s.text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.source, err)
		}
		out = append(out, p...)
	}
	return out, nil
}
