package leaving

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/topology/scenario"
)

// rackNodes is the number of nodes. Each has an unnumbered eth1 to tor1 (FRR) and a numbered eth2 to tor2 (BIRD). The spine
// (BIRD) has the outside addresses. BIRD ignores GRACEFUL_SHUTDOWN.
const rackNodes = 4

// eachNode repeats a text for all nodes, and replaces # by their numbers.
func eachNode(text string) string {
	var out strings.Builder
	for n := 1; n <= rackNodes; n++ {
		out.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(n)))
	}
	return out.String()
}

var rackTopology = `name: rack
topology:
  defaults:
    kind: linux
    network-mode: none
    sysctls:
      net.ipv6.conf.all.accept_dad: "0"
      net.ipv6.conf.default.accept_dad: "0"
      net.ipv6.conf.all.keep_addr_on_down: "1"
      net.ipv4.ip_forward: "1"
      net.ipv6.conf.all.forwarding: "1"
      net.ipv4.fib_multipath_hash_policy: "3"
      net.ipv6.fib_multipath_hash_policy: "3"
      net.ipv4.fib_multipath_hash_fields: "55"
      net.ipv6.fib_multipath_hash_fields: "55"
  nodes:
    spine:
      image: bird
      cmd: /usr/sbin/bird -f -c /etc/bird/bird.conf -s /run/bird/bird.ctl
      binds: ["spine.conf:/etc/bird/bird.conf"]
      exec:
        - ip address add 203.0.113.1/32 dev lo
        - ip address add 2001:db8::1/128 dev lo
        - ip address add 10.1.9.1/31 dev eth1
        - ip address add fd00:1:9::1/64 dev eth1
        - ip address add 10.2.9.1/31 dev eth2
        - ip address add fd00:2:9::1/64 dev eth2
    tor1:
      image: frr
      binds: ["daemons:/etc/frr/daemons", "tor1.conf:/etc/frr/frr.conf", "vtysh.conf:/etc/frr/vtysh.conf"]
      exec: ["ip address add 10.1.9.0/31 dev eth9", "ip address add fd00:1:9::2/64 dev eth9"]
    tor2:
      image: bird
      cmd: /usr/sbin/bird -f -c /etc/bird/bird.conf -s /run/bird/bird.ctl
      binds: ["tor2.conf:/etc/bird/bird.conf"]
      exec:
        - ip address add 10.2.9.0/31 dev eth9
        - ip address add fd00:2:9::2/64 dev eth9` + eachNode(`
        - ip address add 10.2.#.0/31 dev eth#
        - ip address add fd00:2:#::2/64 dev eth#`) + eachNode(`
    n#:
      image: causeway:dev
      binds: ["manifests:/etc/causeway/manifests"]
      env: {CAUSEWAY_NODE_NAME: n#, CAUSEWAY_DATASTORE: "file:///etc/causeway/manifests?shared=true"}
      exec:
        - ip address add 10.0.0.1#/32 dev lo
        - ip address add fd00::1#/128 dev lo
        - ip address add 10.2.#.1/31 dev eth2
        - ip address add fd00:2:#::1/64 dev eth2`) + `
  links:
    - {endpoints: ["spine:eth1", "tor1:eth9"], mtu: 1500}
    - {endpoints: ["spine:eth2", "tor2:eth9"], mtu: 1500}` + eachNode(`
    - {endpoints: ["tor1:eth#", "n#:eth1"], mtu: 1500}
    - {endpoints: ["tor2:eth#", "n#:eth2"], mtu: 1500}`)

var rackFRR = `frr defaults datacenter
router bgp 65001
 bgp router-id 10.0.0.1
 no bgp default ipv4-unicast
 bgp graceful-restart
 neighbor NODES peer-group
 neighbor NODES remote-as external` + eachNode(`
 neighbor eth# interface peer-group NODES`) + `
 neighbor 10.1.9.1 remote-as external
 neighbor fd00:1:9::1 remote-as external
 address-family ipv4 unicast
  neighbor NODES activate
  neighbor 10.1.9.1 activate
 exit-address-family
 address-family ipv6 unicast
  neighbor NODES activate
  neighbor fd00:1:9::1 activate
 exit-address-family
exit
`

const rackBIRD = `router id %s;
protocol device {}
protocol direct { ipv4; ipv6; interface -"eth9", "%s"; }
protocol kernel { ipv4 { export where source = RTS_BGP; }; merge paths on; }
protocol kernel { ipv6 { export where source = RTS_BGP; }; merge paths on; }
template bgp peer { local as %d; graceful restart on; connect delay time 1; connect retry time 2; error wait time 1, 2; }
`

func birdSessions(v4, v6 string) string {
	const session = "protocol bgp from peer { neighbor %s external; %s { import all; export all; }; }\n"
	return fmt.Sprintf(session+session, v4, "ipv4", v6, "ipv6")
}

// rackManifests has a verb for the vxlanMode.
var rackManifests = `apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata:
  name: default
  annotations: {causeway-net.github.io/announce-interfaces: lo, causeway-net.github.io/link-probes: leave}
spec: {nodeToNodeMeshEnabled: false}
---
apiVersion: v1
kind: Secret
metadata: {name: causeway-announce, namespace: kube-system}
stringData: {key: a-key-for-this-test-that-has-over-32-bytes}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: ipv4}
spec: {cidr: 10.244.0.0/16, natOutgoing: true, vxlanMode: %[1]s}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: ipv6}
spec: {cidr: "fd00:10:244::/64", natOutgoing: true, vxlanMode: %[1]s}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: tor1}
spec: {peerInterface: eth1}` + eachNode(`
---
apiVersion: v1
kind: Node
metadata:
  name: n#
  annotations: {projectcalico.org/IPv4Address: 10.0.0.1#/32, projectcalico.org/IPv6Address: "fd00::1#/128", projectcalico.org/ASNumber: "6501#"}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n#-tor2-ipv4}
spec: {node: n#, peerIP: 10.2.#.0, asNumber: 65002, sourceAddress: None}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n#-tor2-ipv6}
spec: {node: n#, peerIP: "fd00:2:#::2", asNumber: 65002, sourceAddress: None}`)

func upRack(t *testing.T, vxlanMode string) *scenario.Fabric {
	t.Helper()
	files := map[string]string{
		"rack.clab.yml":      rackTopology,
		"manifests/all.yaml": fmt.Sprintf(rackManifests, vxlanMode),
		"tor1.conf":          rackFRR,
		"tor2.conf":          fmt.Sprintf(rackBIRD, "10.0.0.2", "eth*", 65002) + birdSessions("10.2.9.1", "fd00:2:9::1") + eachNode(birdSessions("10.2.#.1", "fd00:2:#::1")),
		"spine.conf":         fmt.Sprintf(rackBIRD, "10.0.0.3", "lo", 65000) + birdSessions("10.1.9.0", "fd00:1:9::2") + birdSessions("10.2.9.0", "fd00:2:9::2"),
	}
	for _, name := range []string{"daemons", "vtysh.conf"} {
		text, err := os.ReadFile(filepath.Join("../../../deploy/containerlab/two-tors", name))
		must(t, err)
		files[name] = string(text)
	}
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "manifests"), 0o755))
	for name, text := range files {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return scenario.UpFile(t, filepath.Join(dir, "rack.clab.yml"))
}
