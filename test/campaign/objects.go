package campaign

import (
	"cmp"
	"fmt"
	"strings"

	egressapi "github.com/causeway-net/causeway/api/egress"
)

// object is one document of the datastore. body holds the top-level fields after metadata, in YAML flow style.
type object struct{ kind, name, body string }

// apiVersions has the kinds outside Calico's group.
var apiVersions = map[string]string{egressapi.Kind: egressapi.SchemeGroupVersion.String(), "Node": "v1", "Secret": "v1", "Service": "v1", "StatefulSet": "apps/v1", "EndpointSlice": "discovery.k8s.io/v1"}

func (o object) yaml() string {
	version := cmp.Or(apiVersions[o.kind], "projectcalico.org/v3")
	return fmt.Sprintf("{apiVersion: %s, kind: %s, metadata: {name: %s, %s}\n", version, o.kind, o.name, o.body)
}

// newObject takes further fields of metadata, and the fields of spec.
func newObject(kind, name, metadata, spec string, args ...any) object {
	return object{kind, name, metadata + "}, spec: {" + fmt.Sprintf(spec, args...) + "}"}
}

// settings are the choices that faults change. No value changes the verdict of a probe, except switchedOpen.
type settings struct {
	bfd          bool
	largeSet     bool // some variants of the source set are large; off with an API server, which applies them too slowly
	anySource    bool // Setup.AnySource
	nftables     bool
	flowOffload  bool
	wireGuard    bool
	optional     bool // WireGuard is enabled, and not required
	egress       bool
	flows        bool
	balancer     bool
	links        bool
	persistent   bool
	directory    bool // the datastore is a directory of manifests
	podStream    bool // the servers' policy selects the clients' pods
	egressFirst  bool // the routing rules of egress addresses precede the foreign ones
	switchedOpen bool // the policy allows portSwitched
	policy       int  // variant of the servers' policy
	networkSet   int  // variant of the set of allowed sources
	filter       int  // variant of the BGPFilter
	vxlan        [2]bool
	nat          bool
	extraPool    bool
	dnsServers   []string // quoted
}

// Unrelated objects make the agent's start take as long as in a small cluster. Some faults need that window.
const (
	unrelatedPolicies = 60
	unrelatedNets     = 2000
	largeSetNets      = 20000 // in one variant of four
)

// objects returns the content of the datastore, without Nodes and pods.
func (s settings) objects() []object {
	out := []object{
		s.pool(0), s.pool(1), s.secondPool(), s.felix(), s.bgpFilter(), s.sources(), s.serverPolicy(),
		s.bgp(),
		newObject("KubeControllersConfiguration", "default", "", "controllers: {node: {leakGracePeriod: 4s}}"),
		newObject("GlobalNetworkPolicy", "client", "", `order: 10, selector: "projectcalico.org/namespace == 'client'", types: [Ingress, Egress],
  egress: [{action: Deny, protocol: UDP, destination: {ports: [%d]}}, {action: Allow}]`, portEgressDenied),
	}
	if s.persistent {
		out = append(out, persistentPolicy)
	}
	if s.links || s.persistent {
		out = append(out, linkKey)
	}
	if s.bfd {
		out = append(out, newObject("BFDConfiguration", "default", "", `interfaces: [{matchPattern: "*", minimumSendInterval: 1s, minimumRecvInterval: 1s}]`))
	}
	for _, node := range nodeNumbers {
		for tor := 1; tor <= 2; tor++ {
			out = append(out, s.peer(node, tor, 4, fmt.Sprintf("10.%d.%d.0", tor, node)), s.peer(node, tor, 6, fmt.Sprintf("fd00:%d:%d::1", tor, node)))
		}
	}
	for i := range unrelatedPolicies {
		out = append(out, newObject("GlobalNetworkPolicy", fmt.Sprint("unrelated-", i), "", `selector: "app == 'app-%d'", ingress: [{action: Allow}]`, i))
	}
	return out
}

func (s settings) bgp() object {
	const spec = "asNumber: 64512, nodeToNodeMeshEnabled: false"
	links := choose(s.links, "causeway-net.github.io/link-probes: leave, ", "")
	if !s.balancer {
		return newObject("BGPConfiguration", "default", "annotations: {"+links+"}", spec)
	}
	metadata := fmt.Sprintf(`annotations: {%scauseway-net.github.io/balance: "%s,%s"}%s`, links, balancedIPv4, balancedIPv6, choose(s.directory, ", uid: campaign", ""))
	return newObject("BGPConfiguration", "default", metadata, spec+", serviceLoadBalancerIPs: [{cidr: %q}, {cidr: %q}]", balancedIPv4, balancedIPv6)
}

func (s settings) peer(node, tor, family int, address string) object {
	return newObject("BGPPeer", fmt.Sprintf("n%d-tor%d-ipv%d", node, tor, family), "",
		"node: n%d, peerIP: %q, asNumber: 6500%d, sourceAddress: None, filters: [tor]%s",
		node, address, tor, choose(s.bfd, ", failureDetectionMode: BFDIfDirectlyConnected", ""))
}

// pool returns the main pool of IPv4 (0) or IPv6 (1). Blocks are small, so that nodes claim and release them.
func (s settings) pool(family int) object {
	return newObject("IPPool", []string{"pods-ipv4", "pods-ipv6"}[family], "", "%s, vxlanMode: %s, natOutgoing: %t",
		[]string{"cidr: 10.244.0.0/22, blockSize: 28", `cidr: "fd00:244::/118", blockSize: 124`}[family], choose(s.vxlan[family], "Always", "Never"), s.nat)
}

func (s settings) secondPool() object {
	return newObject("IPPool", "extra", "", "cidr: 10.244.128.0/24, blockSize: 28, disabled: %t", !s.extraPool)
}

func (s settings) felix() object {
	return newObject("FelixConfiguration", "default", choose(s.wireGuard && !s.optional, `annotations: {causeway-net.github.io/wireguard-required: "true"}`, ""),
		"nftablesMode: %s%s%s%s%s%s%s%s", choose(s.nftables, "Enabled", "Disabled"), choose(s.egress, ", egressIPSupport: EnabledPerNamespace", ""),
		choose(s.flows, ", flowLogsLocalReporter: Enabled, flowLogsFlushInterval: 3s", ""),
		choose(s.dnsServers != nil, ", dnsTrustedServers: ["+strings.Join(s.dnsServers, ", ")+"]", ""),
		choose(s.persistent, ", liveMigrationRouteConvergenceTime: "+elevationTime.String(), ""),
		choose(s.egressFirst, ", egressIPRoutingRulePriority: 50", ""),
		choose(s.optional, ", wireguardEnabled: true, wireguardEnabledV6: true", ""),
		choose(s.flowOffload, ", nftablesFlowTableOffload: All, nftablesFlowTableDataIfacePattern: ^eth", ""))
}

const filterVariants = 4

// These variants re-advertise one ToR's routes to the other, with a longer AS path.
const transitFilter, transitFilterIPv4 = 2, 3

// bgpFilter returns a filter that passes the routes of pods and nodes in every variant.
func (s settings) bgpFilter() object {
	const in = "matchOperator: In, action"
	variants := [filterVariants]string{
		"exportV4: [{cidr: 192.0.2.0/24, " + in + ": Reject}]",
		`importV4: [{cidr: 10.0.0.0/8, ` + in + `: Accept}, {action: Reject}], importV6: [{cidr: "fd00::/16", ` + in + `: Accept}, {action: Reject}]`,
		transitFilter:     `exportV4: [{cidr: 10.244.0.0/16, ` + in + `: Accept}], exportV6: [{cidr: "fd00:244::/64", ` + in + `: Accept}]`,
		transitFilterIPv4: "exportV4: [{cidr: 10.244.0.0/16, " + in + `: Accept, operations: [{addCommunity: {value: "65000:1"}}]}]`,
	}
	return newObject("BGPFilter", "tor", "", "%s", variants[s.filter%len(variants)])
}

// sources returns the set that the servers' policy allows. It contains the pools in every variant.
func (s settings) sources() object {
	nets := []string{"10.244.0.0/16", `"fd00:244::/64"`}
	for i := range choose(s.largeSet && s.networkSet%4 == 0, largeSetNets, unrelatedNets) {
		n := i + s.networkSet%4*100
		nets = append(nets, fmt.Sprintf("100.64.%d.%d/32", n/128, n%128*2))
	}
	return newObject("GlobalNetworkSet", "sources", "labels: {role: sources}", "nets: [%s]", strings.Join(nets, ", "))
}

// serverPolicy returns the ingress policy of the servers and of the short-lived pods. portDenied meets an explicit Deny
// in some variants, and the end of the tier in the others.
func (s settings) serverPolicy() object {
	rule := func(action, protocol string, port int) string {
		source := choose(s.anySource, "", `selector: "role == 'sources'"`)
		if s.podStream && protocol == "UDP" {
			source = choose(port == portSwitched, `selector: "switched == 'true'"`, `selector: "projectcalico.org/namespace == 'client'"`)
		}
		return fmt.Sprintf(`{action: %s, protocol: %s, source: {%s}, destination: {ports: [%d]}}`, action, protocol, source, port)
	}
	rules := []string{rule("Allow", "UDP", portAllowed), rule("Allow", "TCP", portAllowed), rule("Allow", "UDP", portEgressDenied)}
	if s.switchedOpen || s.podStream {
		rules = append(rules, rule("Allow", "UDP", portSwitched))
	}
	if s.policy%2 == 1 {
		rules = append([]string{rule("Deny", "UDP", portDenied)}, rules...)
	}
	for i := range s.policy % 5 {
		rules = append(rules, rule("Allow", "TCP", 8000+i))
	}
	return newObject("GlobalNetworkPolicy", "server", "", `order: 20, selector: "projectcalico.org/namespace == 'server'", types: [Ingress], ingress: [%s]`,
		strings.Join(rules, ",\n  "))
}

// transientPolicy selects the servers and matches no probe.
func transientPolicy(variant int) object {
	return newObject("GlobalNetworkPolicy", "transient", "", `order: %d, selector: "projectcalico.org/namespace == 'server'", types: [Ingress],
  ingress: [{action: Deny, protocol: TCP, source: {nets: [198.51.100.%d/32]}}]`, 15+variant%2*10, variant%250)
}

func choose[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}
