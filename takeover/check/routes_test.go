package check_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/check"
	"github.com/causeway-net/causeway/takeover/detect/detecttest"
)

// TestRoutes checks which objects each finding names. The cluster has two nodes, by default in a mesh.
func TestRoutes(t *testing.T) {
	const node = "{apiVersion: v1, kind: Node, metadata: {name: n%d, annotations: {projectcalico.org/IPv4Address: 10.0.0.%[1]d/24}}}\n---\n"
	var (
		tor     = stored("BGPPeer", "tor", "peerIP: 10.0.0.254, asNumber: 65001")
		noMesh  = stored("BGPConfiguration", "default", "nodeToNodeMeshEnabled: false")
		tagged  = stored("BGPConfiguration", "node.n1", `prefixAdvertisements: [{cidr: 10.244.0.0/16, communities: ["1:1"]}]`)
		private = stored("IPPool", "private", "cidr: 10.244.0.0/16, disableBGPExport: true")
	)
	filter := func(rules string) string {
		return stored("BGPPeer", "filtered", "peerIP: 10.0.0.253, asNumber: 64512, filters: [f]") + stored("BGPFilter", "f", "exportV4: ["+rules+"]")
	}
	const second = "BGPFilter f: .spec.exportV4[1]"
	for name, c := range map[string]struct{ objects, finding, named string }{
		"only a mesh":        {"", "", ""},
		"one ToR, no mesh":   {tor + noMesh, "re-advertise", ""},
		"ToR and mesh":       {tor, "cover the nodes' addresses", "BGPPeer tor"},
		"two ToRs":           {tor + noMesh + stored("BGPPeer", "b", "peerIP: 10.0.0.253, asNumber: 65002"), "one eBGP peer to another", "BGPPeer b; BGPPeer tor"},
		"one dual-stack ToR": {tor + noMesh + stored("BGPPeer", "b", `peerIP: "fd00::1", asNumber: 65001`), "one eBGP peer to another", ""},
		"an iBGP router":     {tor + filter(""), "LOCAL_PREF 100", "BGPPeer filtered"},
		"another local AS":   {stored("BGPPeer", "p", "peerIP: 10.0.0.253, asNumber: 64512, localASNumber: 65000"), "opens no session", "BGPPeer p"},
		"beside the mesh":    {stored("BGPPeer", "p", "peerSelector: all(), filters: [f]") + filter(""), "two sessions", "BGPPeer p"},
		"a single address": {
			stored("BGPConfiguration", "default", "serviceExternalIPs: [{cidr: 192.0.2.0/25}, {cidr: 192.0.2.200/32}]"),
			"does not advertise itself", "BGPConfiguration default: 192.0.2.200/32",
		},
		"a matched community": {
			tagged + filter(`{action: Reject, source: RemotePeers, communities: {values: ["1:1"]}}, {action: Reject, communities: {values: ["1:1"]}}`),
			"match the communities", second,
		},
		"kept communities": {tagged + filter("{action: Reject}, {action: Accept}"), "keep the communities", second},
		"no communities":   {filter("{action: Accept}"), "keep the communities", ""},
		"a priority":       {filter("{action: Reject}, {action: Reject, priority: 512}"), "cannot read the priority", second},
		"an unexported pool": {
			private + filter("{action: Accept, cidr: 10.96.0.0/12, matchOperator: In}, {action: Accept}"),
			"despite disableBGPExport", second + ", IPPool private",
		},
	} {
		server := detecttest.NewServer(t, fmt.Sprintf(node, 1)+fmt.Sprintf(node, 2)+c.objects)
		r, err := check.Objects(t.Context(), server.Config, takeover.Calico{Version: "v3.32.1", Namespace: "kube-system"})
		if err != nil {
			t.Fatal(err)
		}
		var named []string
		for _, f := range slices.Concat(r.Differences, r.Blockers) {
			if strings.Contains(f.Problem, c.finding) {
				named = append(named, f.Objects...)
			}
		}
		if got := strings.Join(named, "; "); got != c.named {
			t.Errorf("%s: the findings with %q name %q, want %q", name, c.finding, got, c.named)
		}
	}
}
