package check_test

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/takeover/detect/detecttest"
)

const subnet = `"subnet": "usePodCidr"`

func hostLocalCluster(t *testing.T, installer string) string {
	return strings.NewReplacer(
		`"calico-ipam"`, `"host-local", `+subnet,
		"{name: IP, value: autodetect}", `{name: USE_POD_CIDR, value: "true"}`,
		"vxlanMode: Always", "vxlanMode: Never",
		"192.0.2.1/24}}", "192.0.2.1/24}}, spec: {podCIDRs: [10.244.0.0/24]}",
		`"64513"}}`, `"64513"}}, spec: {podCIDRs: [10.244.1.0/24]}`,
	).Replace(detecttest.Fixture(t, "cluster", installer))
}

func TestHostLocal(t *testing.T) {
	cluster := hostLocalCluster(t, "manifest")
	for blocks, c := range map[string]struct{ old, new, add string }{
		"":                           {old: subnet, new: `"ranges": [[{"subnet": "usePodCIDR"}]], "routes": [{"dst": "0.0.0.0/0"}]`},
		`subnet is "10.0.0.0/8"`:     {old: "usePodCidr", new: "10.0.0.0/8"},
		"rangeStart":                 {old: subnet, new: subnet + `, "rangeStart": "10.244.0.9"`},
		"only default routes":        {old: subnet, new: subnet + `, "routes": [{"dst": "10.0.0.0/8"}]`},
		"dataDir is /run/ipam":       {old: subnet, new: subnet + `, "dataDir": "/run/ipam"`},
		"without USE_POD_CIDR":       {old: "USE_POD_CIDR", new: "OTHER"},
		"does not use host-local":    {old: "host-local", new: "calico-ipam"},
		"upgrade-ipam":               {old: "initContainers:", new: "initContainers:\n        - {name: upgrade-ipam}"},
		"only enforces policy":       {old: "calico_backend: bird", new: "calico_backend: none"},
		"VXLAN cannot":               {old: "vxlanMode: Never", new: "vxlanMode: Always"},
		"WireGuard cannot":           {old: "floatingIPs: Disabled", new: "wireguardEnabled: true"},
		"have no podCIDR":            {old: "10.244.1.0/24"},
		"Node n2: 10.9.0.0/24":       {old: "10.244.1.0/24", new: "10.9.0.0/24"},
		"blockSize 31":               {old: "10.244.1.0/24", new: "10.244.1.0/31"},
		"that host-local ignores":    {old: "nodeSelector: all()", new: "nodeSelector: has(x)"},
		"IPAMBlock 10-244-0-0-30":    {old: "host:n1", new: "host:n2"},
		"Pod default/p: 10.244.0.77": {add: pod("p", "", "10.244.0.77")},
		"the same address":           {add: pod("p", "", "10.244.1.7") + pod("q", "", "10.244.1.7")},
	} {
		r, text := run(t, detecttest.NewServer(t, strings.Replace(cluster, c.old, c.new, 1)+c.add))
		if _, got, _ := strings.Cut(text, "Blocks the takeover:"); len(r.Blockers) != min(len(blocks), 1) || !strings.Contains(got, blocks) {
			t.Errorf("want the blocker %q in\n%s", blocks, text)
		}
	}
}

func TestHostLocalByOperator(t *testing.T) {
	r, text := run(t, detecttest.NewServer(t, strings.NewReplacer(
		"ipam: {type: Calico}", "ipam: {type: HostLocal}", "encapsulation: VXLAN", "encapsulation: None",
		"{name: DATASTORE_TYPE, value: kubernetes}", "{name: DATASTORE_TYPE, value: kubernetes}\n            - {name: USE_POD_CIDR, value: 'true'}",
	).Replace(hostLocalCluster(t, "operator"))))
	if r.Blocked() || strings.Contains(text, ".spec.cni.ipam") || !strings.Contains(text, "the route of each podCIDR") {
		t.Error(text)
	}
}
