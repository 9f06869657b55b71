package check_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/takeover/detect/detecttest"
	"github.com/causeway-net/causeway/takeover/export"
)

// A variant is a change of the manifest's cluster, with a part of the expected report.
type variant struct {
	env, old, new, add string
	blocks, prints     string
	omits              string
	method             string // the agents' IPv4 autodetection; default first-found
}

func testVariants(t *testing.T, variants map[string]variant) {
	for name, v := range variants {
		t.Run(name, func(t *testing.T) {
			var env string
			for variable := range strings.Lines(v.env) {
				env += "            - {name: " + strings.TrimSpace(variable) + "}\n"
			}
			manifests := strings.Replace(detecttest.Fixture(t, "cluster", "manifest"), "      volumes:", env+"      volumes:", 1)
			if !strings.Contains(manifests, v.old) {
				t.Fatalf("the fixture lacks %q", v.old)
			}
			r, text := run(t, detecttest.NewServer(t, strings.Replace(manifests, v.old, v.new, 1)+v.add))
			prints, blocks, _ := strings.Cut(text, "Blocks the takeover:")
			if len(r.Blockers) != min(len(v.blocks), 1) || !strings.Contains(blocks, v.blocks) || !strings.Contains(prints, v.prints) {
				t.Errorf("want %q in\n%s", v.blocks+v.prints, text)
			}
			if v.omits != "" && strings.Contains(text, v.omits) {
				t.Errorf("do not want %q in\n%s", v.omits, text)
			}
			if method, _ := export.Autodetection(r.Calico.Env, "IP"); !r.Blocked() && method != cmp.Or(v.method, "first-found") {
				t.Errorf("the agents' method is %q", method)
			}
		})
	}
}

func TestInstallerVariables(t *testing.T) {
	const (
		hostIP   = ", valueFrom: {fieldRef: {fieldPath: status.hostIP}}\n"
		reach    = "IP_AUTODETECTION_METHOD, value: 'can-reach=$(NODEIP)'\n"
		internal = "kubernetes-internal-ip"
		kops     = "CLUSTER_TYPE, value: 'kops,bgp'\nFELIX_AWSSRCDSTCHECK, value: "
		source   = "FELIX_DEVICEROUTESOURCEADDRESS" + hostIP
		n1       = "192.0.2.1/24}}"
	)
	sourceOf := func(n string) string {
		return stored("FelixConfiguration", "node.n"+n, "deviceRouteSourceAddress: 192.0.2."+n)
	}
	status := func(address string) string {
		return n1 + ", status: {addresses: [{type: InternalIP, address: " + address + "}]}"
	}
	testVariants(t, map[string]variant{
		"Kubespray 2.27":     {env: "NODEIP" + hostIP + reach, old: "  veth_mtu:", new: "  cluster_type: kubespray,bgp\n  veth_mtu:", prints: "installer Kubespray", method: internal},
		"host IP":            {env: "IP" + hostIP + "IP_AUTODETECTION_METHOD, value: interface=x", old: n1, new: status("192.0.2.1"), method: internal},
		"indirect pod IP":    {env: "A, valueFrom: {fieldRef: {fieldPath: status.podIP}}\nNODEIP, value: $(A)\n" + reach, method: internal},
		"constant field":     {env: `NODEIP, valueFrom: {fieldRef: {fieldPath: "metadata.labels['k8s-app']"}}` + "\n" + reach, method: "can-reach=calico-node"},
		"defined too late":   {env: reach + "NODEIP" + hostIP, blocks: "not defined before it"},
		"method by name":     {env: "NODEIP, value: $(NODENAME)\n" + reach, blocks: "can-reach=$(spec.nodeName)"},
		"method from Secret": {env: "NODEIP, valueFrom: {secretKeyRef: {name: s, key: k}}\n" + reach, blocks: "from a Secret"},
		"manual address":     {env: "IP, value: ''", old: n1, new: status("198.51.100.1"), blocks: "Node n1: from 192.0.2.1 to 198.51.100.1"},
		"no detection":       {env: "IP, value: none", blocks: "from 192.0.2.1 to none"},
		"source address":     {env: source, add: sourceOf("1"), blocks: "FelixConfiguration node.n2"},
		"source in objects":  {env: source, add: sourceOf("1") + sourceOf("2"), prints: "for each new node"},
		"local API server":   {env: "KUBERNETES_SERVICE_HOST" + hostIP, prints: "use the Service kubernetes"},
		"router ID":          {env: "CALICO_ROUTER_ID" + hostIP, prints: "CALICO_ROUTER_ID"},

		"kOps":              {env: kops + "Disable", old: "vxlanMode: Always", new: "vxlanMode: CrossSubnet", prints: "installer kOps", blocks: "FELIX_AWSSRCDSTCHECK"},
		"kOps with tunnels": {env: kops + "Disable", prints: "only within tunnels"},
		"kOps with BGP":     {env: kops + "DoNothing", prints: "cloud's firewall"},
		"kOps on Azure":     {env: kops + "DoNothing", old: "calico_backend: bird", new: "calico_backend: vxlan", omits: "cloud's firewall"},
		"kOps outside AWS":  {env: kops + "DoNothing", old: "vxlanMode: Always", new: "vxlanMode: Never", add: stored("FelixConfiguration", "node.n1", "awsSrcDstCheck: Disable")},
		"AWS by field":      {old: "vxlanMode: Always", new: "vxlanMode: Never", add: stored("FelixConfiguration", "node.n1", "awsSrcDstCheck: Disable"), blocks: ".spec.awsSrcDstCheck"},
	})
}

func TestMultus(t *testing.T) {
	multus := func(args, file, content string) string {
		return fmt.Sprintf(`{apiVersion: v1, kind: ConfigMap, metadata: {name: m, namespace: m}, data: {key: '%s'}}
---
{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: multus, namespace: m}, spec: {template: {spec: {
  containers: [{name: m, args: [%s], volumeMounts: [{name: c, mountPath: /c}]}], volumes: [{name: c, configMap: {name: m, items: [{key: key, path: %s}]}}]}}}}
`, content, args, file)
	}
	thin := func(args string) string { return multus(args, "unused", "") }
	thick := func(config string) string { return multus("", "daemon-config.json", config) }
	network := func(plugin, ipam string) string {
		return fmt.Sprintf(`{apiVersion: k8s.cni.cncf.io/v1, kind: NetworkAttachmentDefinition, metadata: {name: net, namespace: default},
  spec: {config: '{"plugins": [{"type": %q, "ipam": {"type": %q}}]}'}}`, plugin, ipam)
	}
	const db = "uid: db"
	attached := func(networks string) string {
		return db + ", annotations: {k8s.v1.cni.cncf.io/networks: '" + networks + "'}"
	}
	testVariants(t, map[string]variant{
		"thin":            {add: thin("--multus-master-cni-file-name=10-calico.conflist, --readiness-indicator-file=/d/10-calico.conflist, --rename-conf-file=false"), prints: "Multus and"},
		"thick":           {add: thick(`{"chrootDir": "/hostroot", "multusConfigFile": "auto"}`), prints: "10-calico.conflist and calico stay"},
		"no chroot":       {add: thick(`{}`), blocks: "chrootDir"},
		"renamed list":    {add: thin("--rename-conf-file"), blocks: "--rename-conf-file"},
		"fixed version":   {add: thin("--cni-version, 0.3.1"), blocks: "--cni-version=0.3.1"},
		"other indicator": {add: multus("--multus-conf-file=/c/00-m.conf", "00-m.conf", `{"readinessindicatorfile": "/var/lib/calico/nodename"}`), blocks: "/var/lib/calico/nodename"},
		"late file": {
			old: "- {name: CNI_MTU", new: "- {name: CNI_CONF_NAME, value: 99-calico.conflist}\n            - {name: CNI_MTU",
			add: thin("--multus-conf-file=/c/70-multus.conf"), blocks: "would bypass Multus",
		},
		"no list": {
			old: "- {name: CNI_MTU", new: "- {name: CNI_CONF_NAME, value: 10-calico.conf}\n            - {name: CNI_MTU",
			add: thin("--readiness-indicator-file=/d/10-calico.conf"), blocks: "only as a .conflist",
		},
		"usual network name":  {add: thick(`{"chrootDir": "/h", "clusterNetwork": "k8s-pod-network"}`)},
		"own network name":    {old: "k8s-pod-network", new: "cni0", add: thick(`{"chrootDir": "/h", "clusterNetwork": "cni0"}`), blocks: "by a name"},
		"macvlan":             {old: db, new: attached("net"), add: network("macvlan", "whereabouts")},
		"macvlan as default":  {add: pod("own", "annotations: {v1.multus-cni.io/default-network: net}", "198.51.100.9")},
		"calico-ipam":         {add: network("macvlan", "calico-ipam"), blocks: "no separate IPAM plugin"},
		"other IPAM":          {add: network("calico", "static"), blocks: "another IPAM plugin"},
		"other namespace":     {old: db, new: attached("other/net"), add: network("calico", "calico-ipam")},
		"second Calico":       {old: db, new: attached("a, default/net@eth1"), add: network("calico", "calico-ipam"), blocks: "Pod default/db: default/net"},
		"second Calico, JSON": {old: db, new: attached(`[{"name": "net"}]`), add: network("calico", "calico-ipam"), blocks: "Pod default/db: default/net"},
	})
}
