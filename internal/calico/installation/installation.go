// Package installation converts the Installation of Calico's operator into the equivalent Causeway objects,
// flags and Helm values. It applies the operator's defaults, because several of them differ from Causeway's.
// It is pure: it reads no cluster and no file.
package installation

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
)

// Equivalent configures Causeway as an Installation configures Calico.
type Equivalent struct {
	// Objects are IPPools, and the FelixConfiguration and BGPConfiguration "default". The configurations have
	// only the fields that follow from the Installation: merge them into existing ones.
	Objects  []metav1.Object `json:"objects"`
	Settings []Setting       `json:"settings"`
}

// Setting is one Helm value, with the flag that the chart renders for it.
type Setting struct {
	Key     string `json:"key"` // such as "agent.ipAutodetectionMethod"
	Value   any    `json:"value"`
	Command string `json:"command,omitempty"` // "agent" or "controller"; empty if the value is no flag
	Flag    string `json:"flag,omitempty"`    // with its value
}

// HelmValues returns the settings as the content of a values file.
func (e *Equivalent) HelmValues() map[string]any {
	values := map[string]any{}
	for _, s := range e.Settings {
		parent, names := values, strings.Split(s.Key, ".")
		for _, name := range names[:len(names)-1] {
			if parent[name] == nil {
				parent[name] = map[string]any{}
			}
			parent = parent[name].(map[string]any)
		}
		parent[names[len(names)-1]] = s.Value
	}
	return values
}

// Convert converts an Installation, given as JSON. An Ignored problem is a field without an equivalent.
// Any other problem is an invalid field, and the Equivalent is then nil. Unknown fields are skipped.
func Convert(data []byte) (*Equivalent, []model.Problem) {
	var (
		in     Installation
		object map[string]any
	)
	err := cmp.Or(json.Unmarshal(data, &in), json.Unmarshal(data, &object))
	c := &converter{key: model.Object{Kind: Kind, Name: in.Metadata.Name}, spec: &in.Spec}
	if err != nil {
		c.invalid("", "%v", err)
		return nil, c.problems
	}
	if c.key.Name != "default" {
		c.report(".metadata.name", `is %q; the operator reads the Installation "default", and merges "overlay" into it`, c.key.Name)
	}
	c.platform()
	c.pools()
	c.bgp()
	c.felix()
	c.autodetection()
	c.workloads()
	c.reportUnconverted(object)
	if slices.ContainsFunc(c.problems, func(p model.Problem) bool { return !p.Ignored }) {
		return nil, c.problems
	}
	return &c.out, c.problems
}

type converter struct {
	key      model.Object
	spec     *spec
	out      Equivalent
	problems []model.Problem

	calicoCNI bool // the Installation uses Calico's CNI plugin, not a cloud provider's
	hostLocal bool // its pods get addresses from the Nodes' podCIDRs
	// Properties of the Installation's pools. All are false if the pools are managed elsewhere.
	ipv6, vxlan, needsBGP, encapsulated bool
}

const networkField = ".spec.calicoNetwork"

func (c *converter) invalid(field, format string, args ...any) {
	c.problems = append(c.problems, model.Problem{Object: c.key, Field: field, Message: fmt.Sprintf(format, args...)})
}

func (c *converter) report(field, format string, args ...any) {
	c.problems = append(c.problems, model.Problem{Object: c.key, Field: field, Message: fmt.Sprintf(format, args...), Ignored: true})
}

// enum returns value, or fallback if value is empty or not allowed.
func (c *converter) enum(field, value, fallback string, allowed ...string) string {
	if slices.Contains(allowed, value) {
		return value
	}
	if value != "" {
		c.invalid(field, "is %q; must be one of %s", value, strings.Join(allowed, ", "))
	}
	return fallback
}

func (c *converter) enabled(field, value string, fallback bool) bool {
	return c.enum(field, value, "", "Enabled", "Disabled") == "Enabled" || value == "" && fallback
}

// set adds a Helm value. flag is the equivalent flag of the command named by the first part of key, or empty.
func (c *converter) set(key string, value any, flag string) {
	s := Setting{Key: key, Value: value}
	if flag != "" {
		s.Command, _, _ = strings.Cut(key, ".")
		s.Flag = fmt.Sprintf("--%s=%v", flag, value)
	}
	c.out.Settings = append(c.out.Settings, s)
}

func typeMeta(kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: kind}
}

// platform converts the product variant, the CNI plugin and its directories.
func (c *converter) platform() {
	s := c.spec
	if variant := c.enum(".spec.variant", s.Variant, "Calico", "Calico", "CalicoEnterprise", "TigeraSecureEnterprise"); variant != "Calico" {
		c.report(".spec.variant", "is %s; of its features beyond Calico's, Causeway has BFD only", variant)
	}
	provider := c.enum(".spec.kubernetesProvider", s.KubernetesProvider, "", "EKS", "GKE", "AKS", "OpenShift", "DockerEnterprise", "RKE2", "TKG", "Kind")
	byProvider := map[string]string{"EKS": "AmazonVPC", "GKE": "GKE", "AKS": "AzureVNET"}
	plugin := c.enum(".spec.cni.type", s.CNI.Type, cmp.Or(byProvider[provider], "Calico"), "Calico", "GKE", "AmazonVPC", "AzureVNET")
	ipam := c.enum(".spec.cni.ipam.type", s.CNI.IPAM.Type, "Calico", "Calico", "HostLocal", "AmazonVPC", "AzureVNET")
	switch c.calicoCNI = plugin == "Calico"; {
	case !c.calicoCNI:
		c.report(".spec.cni.type", "is %s, which has no equivalent: Causeway enforces policy only for pods that its own CNI plugin attaches", plugin)
	case ipam == "HostLocal":
		c.hostLocal = true
	case ipam != "Calico":
		c.report(".spec.cni.ipam.type", "is %s, which has no equivalent: pods get addresses from IPPools", ipam)
	}
	binDir, confDir := s.CNI.BinDir, s.CNI.ConfDir
	switch provider {
	case "OpenShift":
		binDir, confDir = cmp.Or(binDir, "/var/lib/cni/bin"), cmp.Or(confDir, "/var/run/multus/cni/net.d")
	case "GKE":
		binDir = cmp.Or(binDir, "/home/kubernetes/bin")
	}
	if binDir != "" && binDir != "/opt/cni/bin" {
		c.set("agent.cniBinDir", binDir, "")
	}
	if confDir != "" && confDir != "/etc/cni/net.d" {
		c.set("agent.cniConfDir", confDir, "")
	}
}

// bgp turns the node-to-node mesh off where Calico runs no BGP and Causeway needs none.
func (c *converter) bgp() {
	n := &c.spec.CalicoNetwork
	mode := c.enum(networkField+".clusterRoutingMode", n.ClusterRoutingMode, "BIRD", "BIRD", "Felix", "FelixIPIPOnly")
	switch {
	case c.enabled(networkField+".bgp", n.BGP, c.spec.KubernetesProvider != "EKS") || !c.calicoCNI:
		if mode != "BIRD" {
			c.report(networkField+".clusterRoutingMode", "is %s, which has no equivalent: routes of pools without VXLAN come from BGP", mode)
		}
	case c.needsBGP || mode != "BIRD" && !c.vxlan:
		c.report(networkField+".bgp", "is Disabled, which has no equivalent for pools without VXLAN: the node-to-node mesh stays on; open TCP port 179 between the nodes")
	default:
		c.out.Objects = append(c.out.Objects, &v3.BGPConfiguration{
			TypeMeta: typeMeta(v3.KindBGPConfiguration), Name: "default",
			Spec: v3.BGPConfigurationSpec{NodeToNodeMeshEnabled: new(false)},
		})
	}
}

// felix converts the dataplane and the MTU. The operator gives its MTU to pods and to all tunnel devices.
// Causeway derives the pods' MTU from the tunnel devices that pools use.
func (c *converter) felix() {
	n := &c.spec.CalicoNetwork
	f := &v3.FelixConfiguration{TypeMeta: typeMeta(v3.KindFelixConfiguration), Name: "default"}
	used := false
	switch dataplane := c.enum(networkField+".linuxDataplane", n.LinuxDataplane, "Iptables", "Iptables", "Nftables", "BPF", "VPP"); dataplane {
	case "Iptables":
	case "Nftables":
		f.Spec.NftablesMode, used = new("Enabled"), true
	default:
		c.report(networkField+".linuxDataplane", "is %s, which has no equivalent: Causeway uses iptables or nftables, and needs kube-proxy or a replacement", dataplane)
	}
	if c.spec.KubernetesProvider == "DockerEnterprise" { // Docker Swarm has VNI 4096
		f.Spec.VXLANVNI, used = new(10000), true
	}
	if mtu := int(n.MTU); mtu != 0 {
		f.Spec.IPIPMTU, f.Spec.VXLANMTU, used = &mtu, &mtu, true
		if c.ipv6 || n.NodeAddressAutodetectionV6 != nil {
			f.Spec.VXLANMTUV6 = &mtu
		}
		if problems := watch.Check(f, watch.Options{}).Problems; len(problems) > 0 {
			c.invalid(networkField+".mtu", "%s", problems[0].Message)
		} else if !c.encapsulated {
			c.report(networkField+".mtu", "is %d, which applies to pods only while a pool has IPIP or VXLAN; otherwise pods get the uplink's MTU", mtu)
		}
	}
	if used {
		c.out.Objects = append(c.out.Objects, f)
	}
}

// autodetection converts the methods that find a node's addresses. The operator's default is first-found,
// and Causeway's is the Node's InternalIP.
func (c *converter) autodetection() {
	n := &c.spec.CalicoNetwork
	v4 := &autodetection{FirstFound: true}
	switch c.spec.KubernetesProvider {
	case "DockerEnterprise":
		v4 = &autodetection{SkipInterface: "^br-.*"}
	case "EKS":
		v4 = &autodetection{CanReach: "8.8.8.8"}
	}
	if c.ipv6 && !slices.ContainsFunc(n.IPPools, func(p pool) bool { return !strings.Contains(p.CIDR, ":") }) {
		v4 = nil
	}
	var v6 *autodetection
	if c.ipv6 {
		v6 = &autodetection{FirstFound: true}
	}
	c.method(networkField+".nodeAddressAutodetectionV4", cmp.Or(n.NodeAddressAutodetectionV4, v4), "ip")
	c.method(networkField+".nodeAddressAutodetectionV6", cmp.Or(n.NodeAddressAutodetectionV6, v6), "ip6")
}

// method converts the method of one family, which is "ip" or "ip6". a may be nil.
func (c *converter) method(field string, a *autodetection, family string) {
	if a == nil {
		return
	}
	var methods []string
	add := func(set bool, method string) {
		if set {
			methods = append(methods, method)
		}
	}
	add(a.Interface != "", "interface="+a.Interface)
	add(a.SkipInterface != "", "skip-interface="+a.SkipInterface)
	add(a.CanReach != "", "can-reach="+a.CanReach)
	add(a.FirstFound, "first-found")
	add(len(a.CIDRs) > 0, "cidr="+strings.Join(a.CIDRs, ","))
	add(c.enum(field+".kubernetes", a.Kubernetes, "", "NodeInternalIP") != "", "kubernetes-internal-ip")
	add(len(methods) == 0, "none")
	if len(methods) > 1 {
		c.invalid(field, "has %d methods; set only one", len(methods))
	} else if _, err := nodeaddr.Parse(methods[0], family == "ip6"); err != nil {
		c.invalid(field, "%v", err)
	}
	c.set("agent."+family+"AutodetectionMethod", methods[0], family+"-autodetection-method")
}

// workloads converts the settings of the agent's and the controller's pods.
func (c *converter) workloads() {
	s := c.spec
	if c.enabled(networkField+".containerIPForwarding", s.CalicoNetwork.ContainerIPForwarding, false) {
		c.set("agent.allowIPForwarding", true, "allow-ip-forwarding")
	}
	if s.NodeMetricsPort != nil {
		c.set("agent.metricsAddress", fmt.Sprintf(":%d", *s.NodeMetricsPort), "metrics-address")
		c.report(".spec.nodeMetricsPort", "is converted, but Causeway's metrics have other names than Felix's")
	}
	if v := s.NodeUpdateStrategy.RollingUpdate.MaxUnavailable; !isEmpty(v) && v != 1.0 {
		c.set("agent.maxUnavailable", v, "")
	}
	if s.NodeUpdateStrategy.Type == "OnDelete" || !isEmpty(s.NodeUpdateStrategy.RollingUpdate.MaxSurge) {
		c.report(".spec.nodeUpdateStrategy", "has no equivalent except for maxUnavailable: agents are replaced by a rolling update without surge")
	}
	if n := s.ControlPlaneReplicas; n != nil && *n != 2 {
		c.set("controller.replicas", min(max(*n, 1), 5), "") // the range that the chart allows
	}
	if len(s.ControlPlaneNodeSelector) > 0 {
		c.set("controller.nodeSelector", s.ControlPlaneNodeSelector, "")
	}
}
