package check_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/check"
	"github.com/causeway-net/causeway/takeover/detect/detecttest"
)

func run(t *testing.T, s *detecttest.Server) (*check.Report, string) {
	t.Helper()
	r, err := check.Run(t.Context(), s.Config, "kube-system")
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	r.Print(&text)
	return r, text.String()
}

func TestInstallers(t *testing.T) {
	for installer, want := range map[string][]string{
		"manifest":  {"v3.28.5, installer manifest", "VXLAN Always; BGP", "2 nodes, 2 pods", "The addresses of 2 pods in 1 block."},
		"operator":  {"v3.32.1, installer operator", "edits the Installation", "MTU 1400"},
		"kubespray": {"v3.26.4, installer Kubespray", "no BGP", "is a file on the nodes"},
		"rke2":      {"v3.30.3, installer RKE2", "no BGP", "edits the Installation"},
	} {
		r, text := run(t, detecttest.NewServer(t, detecttest.Fixture(t, "cluster", installer)))
		t.Logf("%s:\n%s", installer, text)
		for _, line := range append(want, "Nothing blocks the takeover.") {
			if r.Blocked() || !strings.Contains(text, line) {
				t.Errorf("%s: %q is missing", installer, line)
			}
		}
	}
}

func TestAllKinds(t *testing.T) {
	r, text := run(t, detecttest.NewServer(t, detecttest.Fixture(t, "cluster", "manifest", "objects")))
	data, err := json.Marshal(r)
	if err != nil || r.Blocked() || strings.Contains(string(data), "hunter2") || len(r.Differences) != 11 {
		t.Errorf("%v\n%s", err, text)
	}
	for _, want := range []string{"2 IPPools, 1 IPReservation, 1 IPAMConfiguration", "1 BGPPeer, 1 BGPFilter", "cuts the open connections", "1 KubernetesNetworkPolicy, 1 NetworkPolicy, 1 GlobalNetworkPolicy, 3 Tiers"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}
}

// TestObjects checks a cluster whose calico-node was deleted.
func TestObjects(t *testing.T) {
	objects := detecttest.Fixture(t, "objects")
	for extra, blocked := range map[string]bool{"": false, stored("GlobalNetworkPolicy", "p", "egress: [{action: Allow, destination: {domains: [a.example]}}]"): true} {
		r, err := check.Objects(t.Context(), detecttest.NewServer(t, objects+extra).Config, takeover.Calico{Version: "v3.28.5", Namespace: "kube-system"})
		if err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		if r.Print(&text); r.Blocked() != blocked {
			t.Errorf("want blocked %t:\n%s", blocked, &text)
		}
	}
}

// stored returns an object of Calico. name may continue with other fields of the metadata.
func stored(kind, name, spec string) string {
	return fmt.Sprintf("{apiVersion: crd.projectcalico.org/v1, kind: %s, metadata: {name: %s}, spec: {%s}}\n---\n", kind, name, spec)
}

func daemonSet(name, container string) string {
	return fmt.Sprintf("{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: %s, namespace: other}, spec: {template: {spec: {containers: [{%s}]}}}}\n", name, container)
}

func pod(name, metadata, address string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: Pod, metadata: {name: %[1]s, uid: %[1]s, namespace: default, %s}, spec: {nodeName: n2}, status: {podIPs: [{ip: %s}]}}\n---\n", name, metadata, address)
}

// controllers returns the object of a calico-kube-controllers that has the variable AUTO_HOST_ENDPOINTS.
func controllers(variable, hostEndpoint string) string {
	return fmt.Sprintf(`{apiVersion: crd.projectcalico.org/v1, kind: KubeControllersConfiguration, metadata: {name: default},
	  spec: {controllers: {node: {hostEndpoint: {%s}}}}, status: {environmentVars: {AUTO_HOST_ENDPOINTS: %s}}}`, hostEndpoint, variable)
}

// TestFindings changes a working cluster in one way each, and expects exactly that finding.
func TestFindings(t *testing.T) {
	const (
		firstEnv = "            - {name: DATASTORE_TYPE, value: kubernetes}\n"
		felix    = "floatingIPs: Disabled"
		allow    = "ingress: [{action: Allow}]"
		deny     = "ingress: [{action: Deny}]"
		target   = "pod: db}, alternateOwnerAttrs: {node: n2, namespace: default, pod: target}"
		cnp      = "{apiVersion: policy.networking.k8s.io/v1alpha2, kind: ClusterNetworkPolicy, metadata: {name: c}, spec: {tier: Admin, priority: 1, subject: {namespaces: {}}, egress: [{action: Accept, to: [{%s}]}]}}"
	)
	env := func(variable string) string { return firstEnv + "            - {name: " + variable + "}\n" }
	// Up to 3.31 "default.z" precedes "x/default.a". From 3.32 "a" precedes "z".
	swapped := stored("GlobalNetworkPolicy", "default.z", "selector: app == 'a', "+deny)
	for name, c := range map[string]struct {
		installer, old, new, add string
		blocks, differs          string // a part of the finding; with neither, nothing must block
	}{
		"no Calico":       {installer: "objects", blocks: "Calico does not run"},
		"flannel":         {installer: "objects", add: daemonSet("kube-flannel-ds", "name: kube-flannel"), blocks: "runs flannel"},
		"kube-router":     {installer: "objects", add: daemonSet("router", "name: r, image: example/kube-router:v2"), blocks: "runs kube-router"},
		"a service proxy": {add: daemonSet("kube-router", "name: r, args: [--run-router=false]")},
		"Canal":           {old: "      volumes:", new: "        - {name: kube-flannel}\n      volumes:", blocks: "This is Canal"},
		"Multus":          {add: daemonSet("kube-multus-ds", "name: m"), differs: "Multus and its networks"},
		"Istio CNI":       {add: daemonSet("istio-cni-node", "name: install-cni"), differs: "keep that file and the plugin"},
		"two Calicos":     {add: daemonSet("second", "name: calico-node"), blocks: "Several DaemonSets"},
		"Enterprise":      {installer: "operator", old: "variant: Calico", new: "variant: TigeraSecureEnterprise", blocks: "Calico Enterprise"},
		"etcd":            {old: "DATASTORE_TYPE, value: kubernetes", new: "ETCD_ENDPOINTS, value: x", blocks: "etcd datastore"},
		"native CRDs":     {old: firstEnv, new: env("CALICO_API_GROUP, value: projectcalico.org/v3"), blocks: "Native v3 CRDs"},
		"v3 CRDs":         {add: "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ippools.projectcalico.org}}", blocks: "exist beside"},
		"host-local":      {old: `"calico-ipam"`, new: `"host-local"`, blocks: "host-local IPAM"},
		"policy only":     {old: "calico_backend: bird", new: "calico_backend: none", blocks: "only enforces policy"},
		"old Calico":      {old: "node:v3.28.5", new: "node:v3.25.2", blocks: "Calico is v3.25.2"},
		"new Calico":      {old: "node:v3.28.5", new: "node:v3.40.0", differs: "newer than 3.32"},
		"no version":      {old: "node:v3.28.5", new: "node:latest", blocks: "calicoVersion"},
		"netkit":          {old: `"type": "calico",`, new: `"type": "calico", "device_type": "netkit",`, blocks: "netkit devices"},
		"chained plugin":  {old: `"bandwidth"`, new: `"sbr"`, blocks: "sbr"},
		"BIRD templates":  {old: "          envFrom:", new: "          volumeMounts: [{name: b, mountPath: /etc/calico/confd/templates/bird.cfg.template}]\n          envFrom:", blocks: "bird.cfg.template"},
		"cluster IPs":     {old: firstEnv, new: env("CALICO_ADVERTISE_CLUSTER_IPS, value: 10.96.0.0/12"), blocks: "serviceClusterIPs"},
		"secret setting":  {old: firstEnv, new: env("FELIX_VXLANPORT, valueFrom: {secretKeyRef: {name: s, key: k}}"), blocks: "FELIX_VXLANPORT"},

		"eBPF":                 {old: felix, new: "bpfEnabled: true", blocks: ".spec.bpfEnabled is true"},
		"eBPF by variable":     {old: firstEnv, new: env(`FELIX_BpfEnabled, value: "1"`), blocks: "FELIX_BPFENABLED"},
		"eBPF overridden":      {old: firstEnv, new: env(`FELIX_BPFENABLED, value: "false"`), add: stored("FelixConfiguration", "node.n1", "bpfEnabled: true")},
		"eBPF by the operator": {installer: "operator", old: "linuxDataplane: Nftables", new: "linuxDataplane: BPF", blocks: "eBPF"},
		"interface prefix":     {old: felix, new: "interfacePrefix: 'cali,tap'", blocks: "another prefix"},
		"ignored field":        {old: felix, new: "removeExternalRoutes: false", differs: ".spec.removeExternalRoutes"},
		"ignored variable":     {old: firstEnv, new: env("FELIX_INTERFACEEXCLUDE, value: veth0"), differs: "FELIX_INTERFACEEXCLUDE=veth0"},

		"WireGuard on a node":    {add: stored("FelixConfiguration", "node.n2", "wireguardEnabledV6: true"), differs: "keeps its devices and keys"},
		"host encryption":        {old: felix, new: "wireguardEnabled: true, wireguardHostEncryptionEnabled: true", blocks: ".spec.wireguardHostEncryptionEnabled"},
		"unused host encryption": {old: felix, new: "wireguardHostEncryptionEnabled: true"},
		"WireGuard's mark":       {old: felix, new: "wireguardEnabled: true, iptablesMarkMask: 0xfff00000", blocks: ".spec.iptablesMarkMask"},
		"default marks":          {old: felix, new: "wireguardEnabled: true, iptablesMarkMask: 0xffff0000"},
		"block in the subnet": {old: felix, new: "wireguardEnabled: true", blocks: "IPAMBlock 10.244.0.0/30",
			add: "{apiVersion: v1, kind: Node, metadata: {name: n3, labels: {causeway-net.github.io/takeover: take}, annotations: {projectcalico.org/IPv4Address: 10.244.0.200/24}}}"},

		"Windows":          {add: "{apiVersion: v1, kind: Node, metadata: {name: w, labels: {kubernetes.io/os: windows}}}", blocks: "Node w"},
		"unhealthy Calico": {old: `status: "True"`, new: `status: "False"`, blocks: "Pod kube-system/calico-node-n1 on n1"},
		"no calico-node":   {add: "{apiVersion: v1, kind: Node, metadata: {name: n3}}", blocks: "Node n3"},
		"a taken node":     {add: "{apiVersion: v1, kind: Node, metadata: {name: n3, labels: {causeway-net.github.io/takeover: take}}}"},
		"bad AS number":    {old: `"64513"`, new: `"AS1"`, blocks: "Node n2"},

		"gateway":               {installer: "operator", add: "{apiVersion: operator.tigera.io/v1, kind: GatewayAPI, metadata: {name: default}}", blocks: "GatewayAPI default"},
		"virtual machine":       {installer: "operator", old: "handle_id: cni0.2", new: "handle_id: k8s-pod-network.vmi.default.db"},
		"live migration":        {old: "pod: db}", new: target, add: pod("target", "", "10.244.0.2")},
		"third pod":             {old: "pod: db}", new: target, add: pod("target", "", "10.244.0.2") + pod("copy", "", "10.244.0.2"), blocks: "Pod default/db Pod default/copy"},
		"MAC of flannel":        {old: "projectcalico.org/ASNumber", new: "projectcalico.org/VXLANTunnelMACAddr: '56:1d:8d:30:79:97', projectcalico.org/ASNumber", differs: "Node n2: 56:1d:8d:30:79:97"},
		"variable enables":      {add: controllers("enabled", ""), blocks: "AUTO_HOST_ENDPOINTS=enabled"},
		"variable disables":     {add: controllers("disabled", "autoCreate: Enabled"), blocks: "AUTO_HOST_ENDPOINTS=disabled"},
		"variable is redundant": {add: controllers("Enabled", "autoCreate: Enabled")},

		"address twice":    {add: pod("copy", "", "10.244.0.1"), blocks: "Pod default/web Pod default/copy"},
		"no allocation":    {add: pod("lost", "", "10.244.0.3"), blocks: "Pod default/lost: 10.244.0.3"},
		"another owner":    {old: "pod: db}", new: "pod: gone}", blocks: "allocated to Pod default/gone"},
		"a tunnel address": {add: pod("lost", "", "10.244.0.0"), blocks: "the tunnel of n1"},
		"terminating pod":  {add: pod("old", "deletionTimestamp: '2026-01-01T00:00:00Z'", "10.244.0.1")},
		"two block owners": {add: stored("BlockAffinity", "n2-block", "cidr: 10.244.0.0/30, node: n2, state: confirmed"), blocks: "BlockAffinity n2-block"},
		"a lost claim":     {add: stored("BlockAffinity", "n2-block", "cidr: 10.244.0.0/30, node: n2, state: pending")},
		"damaged block":    {add: stored("IPAMBlock", "10-244-0-4-30", "cidr: 10.244.0.4/30, allocations: [7, null, null, null]"), blocks: ".spec.allocations[0]"},
		"floating IPs":     {old: "cni.projectcalico.org/podIP", new: "cni.projectcalico.org/floatingIPs", blocks: "Pod default/web"},
		"no IPAM":          {add: pod("fixed", "annotations: {cni.projectcalico.org/ipAddrsNoIpam: x}", "192.0.2.9"), blocks: "outside of IPAM"},
		"DSCP":             {old: "cni.projectcalico.org/podIP", new: "qos.projectcalico.org/dscp"},

		"Append": {installer: "kubespray", old: "value: Insert", new: "value: append", differs: "FELIX_CHAININSERTMODE is append"},
		"metrics on the node's address": {
			installer: "kubespray", old: `METRICSENABLED, value: "False"}`, blocks: "FelixConfiguration node.n1",
			new: "METRICSENABLED, value: 'True'}\n            - {name: FELIX_PROMETHEUSMETRICSHOST, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}",
		},
		"Goldmane": {
			installer: "kubespray", old: `METRICSENABLED, value: "False"}`, differs: "Goldmane and Whisker",
			new: "METRICSENABLED, value: 'False'}\n            - {name: FELIX_FLOWLOGSGOLDMANESERVER, value: 'goldmane:7443'}",
		},
		"metrics": {add: stored("FelixConfiguration", "node.n1", "prometheusMetricsEnabled: true"), differs: "serve Causeway's metrics"},

		"overlapping pools": {add: stored("IPPool", "second", "cidr: 10.244.1.0/24"), blocks: "IPPool second"},
		"unused IPv6 pool":  {add: stored("IPPool", "six", "cidr: 'fd00::/64'"), differs: "IPPool six"},
		"deleted pool":      {old: "cidr: 10.244.0.0/16", new: "cidr: 10.245.0.0/16", differs: "outside all valid IPPools"},
		"IPIP without BGP":  {installer: "rke2", old: "ipipMode: Never, vxlanMode: Always", new: "ipipMode: Always", blocks: "needs BGP"},
		"missing password":  {add: stored("BGPPeer", "p", "peerIP: 192.0.2.9, asNumber: 1, password: {secretKeyRef: {name: s, key: k}}"), blocks: "BGPPeer p"},

		"invalid policy":      {add: stored("GlobalNetworkPolicy", "default.p", "selector: '('"), blocks: "GlobalNetworkPolicy p: .spec.selector"},
		"wrong type":          {add: stored("GlobalNetworkPolicy", "default.p", "order: first"), blocks: "GlobalNetworkPolicy p"},
		"unknown match":       {add: stored("GlobalNetworkPolicy", "default.p", "egress: [{action: Allow, destination: {regions: [a]}}]"), blocks: ".spec.egress[0].destination.regions"},
		"domains":             {add: stored("GlobalNetworkPolicy", "default.p", "egress: [{action: Allow, destination: {domains: [example.org]}}]"), blocks: "which Calico ignores"},
		"domains of a set":    {add: stored("GlobalNetworkSet", "s", "allowedEgressDomains: [example.org]"), blocks: "which Calico ignores"},
		"HTTP rule":           {add: stored("GlobalNetworkPolicy", "default.p", "ingress: [{action: Allow, http: {methods: [GET]}}]"), blocks: ".spec.ingress[0].http"},
		"missing tier":        {add: stored("GlobalNetworkPolicy", "t.p", "tier: t"), blocks: ".spec.tier"},
		"one name twice":      {add: stored("GlobalNetworkPolicy", "default.p", "") + stored("GlobalNetworkPolicy", "p", ""), blocks: "stored twice"},
		"unrecorded name":     {old: "node:v3.28.", new: "node:v3.29.", add: stored("GlobalNetworkPolicy", "default.p", ""), differs: "would create a second policy"},
		"host profile":        {add: stored("HostEndpoint", "h", "node: n1, interfaceName: eth0, profiles: [own]"), differs: ".spec.profiles[0]"},
		"loopback":            {add: stored("HostEndpoint", "h", "node: n1, interfaceName: '*'"), differs: "loopback"},
		"link messages":       {add: stored("HostEndpoint", "h", "node: n1, interfaceName: eth0"), differs: "neighbour discovery"},
		"reserved label":      {add: stored("NetworkSet", "s, namespace: x, labels: {pcns.team: a}", "nets: [192.0.2.0/24]"), blocks: "NetworkSet x/s"},
		"Service's namespace": {add: stored("NetworkPolicy", "p, namespace: x", "egress: [{action: Allow, destination: {services: {name: db}}}]"), blocks: ".spec.egress[0].destination.services"},
		"nodes peer":          {installer: "operator", add: fmt.Sprintf(cnp, "nodes: {}"), blocks: "the peer `nodes`"},
		"admin policy":        {add: "{apiVersion: policy.networking.k8s.io/v1alpha1, kind: AdminNetworkPolicy, metadata: {name: a}}", blocks: "AdminNetworkPolicy a"},
		"cluster policy":      {installer: "operator", add: fmt.Sprintf(cnp, "networks: [10.0.0.0/8]")},
		"before 3.32":         {add: fmt.Sprintf(cnp, "networks: [10.0.0.0/8]"), blocks: "ignores before 3.32"},
		"domain names":        {installer: "operator", add: fmt.Sprintf(cnp, "domainNames: [a.example]"), blocks: "domainNames"},
		"tie":                 {add: swapped + stored("NetworkPolicy", "default.a, namespace: x", allow), blocks: "GlobalNetworkPolicy z now precedes NetworkPolicy x/a"},
		"tie in 3.32":         {installer: "operator", add: swapped + stored("NetworkPolicy", "default.a, namespace: x", allow)},
		"same sequence":       {add: swapped + stored("NetworkPolicy", "default.a, namespace: a", allow)},
		"same action":         {add: swapped + stored("NetworkPolicy", "default.a, namespace: x", deny)},
		"other direction":     {add: swapped + stored("NetworkPolicy", "default.a, namespace: x", "egress: [{action: Allow}]")},
		"other order":         {add: swapped + stored("NetworkPolicy", "default.a, namespace: x", "order: 1, "+allow)},
		"other pods":          {add: swapped + stored("NetworkPolicy", "default.a, namespace: x", "selector: app == 'b', "+allow)},
		"renamed in 3.32":     {installer: "operator", add: swapped + stored("GlobalNetworkPolicy", "m", allow), blocks: "GlobalNetworkPolicy z now precedes GlobalNetworkPolicy m"},
		"tie with Kubernetes": {
			add: stored("NetworkPolicy", "default.z, namespace: x", "order: 1000, "+deny) +
				"{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: a, namespace: x}, spec: {policyTypes: [Ingress], ingress: [{}]}}",
			blocks: "NetworkPolicy x/z now precedes KubernetesNetworkPolicy x/a",
		},
	} {
		t.Run(name, func(t *testing.T) {
			manifests := detecttest.Fixture(t, "cluster", cmp.Or(c.installer, "manifest"))
			if !strings.Contains(manifests, c.old) {
				t.Fatalf("the fixture lacks %q", c.old)
			}
			r, text := run(t, detecttest.NewServer(t, strings.Replace(manifests, c.old, c.new, 1)+c.add))
			differs, blocks, _ := strings.Cut(text, "Blocks the takeover:")
			if len(r.Blockers) != min(len(c.blocks), 1) || !strings.Contains(blocks, c.blocks) || !strings.Contains(differs, c.differs) {
				t.Errorf("want %q in\n%s", c.blocks+c.differs, text)
			}
		})
	}
}

func TestKubernetesAndRights(t *testing.T) {
	for want, change := range map[string]func(*detecttest.Server){
		"Kubernetes is v1.30.9+rke2r1": func(s *detecttest.Server) { s.Version = "v1.30.9+rke2r1" },
		"      patch nodes\n":          func(s *detecttest.Server) { s.Denied = []string{"patch nodes"} },
		"list pods: Forbidden":         func(s *detecttest.Server) { s.Denied = []string{"list pods"} },
		"list daemonsets: Forbidden":   func(s *detecttest.Server) { s.Denied = []string{"list daemonsets"} },
	} {
		s := detecttest.NewServer(t, detecttest.Fixture(t, "cluster", "manifest"))
		change(s)
		if r, text := run(t, s); len(r.Blockers) != 1 || !strings.Contains(text, want) {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
}

// TestDeletedDuringCheck deletes pods after they were listed. Their released addresses are no damage. The larger
// number needs several pages and a second list.
func TestDeletedDuringCheck(t *testing.T) {
	for _, n := range []int{3, 1100} {
		manifests := detecttest.Fixture(t, "cluster", "manifest")
		for i := range n {
			manifests += pod(fmt.Sprint("p", i), "", fmt.Sprintf("10.244.%d.%d", 1+i/250, i%250))
		}
		s := detecttest.NewServer(t, manifests)
		s.Before = func(resource string) {
			for i := 1; resource == "ipamblocks" && i < n; i++ {
				s.DeletePod(fmt.Sprint("p", i))
			}
		}
		if r, text := run(t, s); r.Pods != n+2 || len(r.Blockers) != 1 || fmt.Sprint(r.Blockers[0].Objects) != "[Pod default/p0: 10.244.1.0]" {
			t.Errorf("%d pods:\n%s", n, text)
		}
	}
}
