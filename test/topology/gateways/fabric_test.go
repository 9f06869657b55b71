package gateways

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// topology has one node in each rack. n1 has static default routes, and one with a lower metric on a second link. n2
// gets its IPv6 default route from router advertisements.
const topology = `name: gateways
topology:
  defaults:
    kind: linux
    network-mode: none
    sysctls: {net.ipv6.conf.all.accept_dad: "0", net.ipv6.conf.default.accept_dad: "0"}
  groups:
    tors:
      image: frr
      binds: ["daemons:/etc/frr/daemons:ro", "__clabNodeName__.conf:/etc/frr/frr.conf:ro", "vtysh.conf:/etc/frr/vtysh.conf:ro"]
      sysctls: {net.ipv4.ip_forward: "1", net.ipv6.conf.all.forwarding: "1"}
    nodes:
      image: causeway:dev
      binds: ["manifests:/etc/causeway/manifests"]
      env: {CAUSEWAY_DATASTORE: "file:///etc/causeway/manifests?shared=true"}
  nodes:
    tor1: {group: tors}
    tor2: {group: tors}
    n1:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n1}
      exec:
        - ip address add 10.50.1.11/24 dev eth1
        - ip address add fd00:50:1::11/64 dev eth1
        - ip address add 10.50.3.11/24 dev eth2
        - ip route add default via 10.50.1.1 metric 100
        - ip route add default via 10.50.3.1 metric 50
        - ip route add default via fd00:50:1::1
    n2:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n2}
      exec:
        - sysctl -w net.ipv6.conf.eth1.autoconf=0 net.ipv6.conf.eth1.accept_ra=2
        - ip address add 10.50.2.11/24 dev eth1
        - ip address add fd00:50:2::11/64 dev eth1
        - ip route add default via 10.50.2.1
  links:
    - endpoints: ["tor1:eth1", "tor2:eth1"]
    - endpoints: ["tor1:eth2", "n1:eth1"]
    - endpoints: ["tor2:eth2", "n2:eth1"]
    - endpoints: ["tor2:eth3", "n1:eth2"]
`

// tor is the template for the router of rack @. # is the other rack.
const tor = `frr defaults datacenter
hostname tor@
interface eth1
 ip address 10.51.0.@/24
 ipv6 address fd00:51::@/64
interface eth2
 ip address 10.50.@.1/24
 ip address 10.50.@.2/32
 ipv6 address fd00:50:@::1/64
 no ipv6 nd suppress-ra
 ipv6 nd ra-interval 1
 ipv6 nd ra-lifetime 1800
interface eth3
 ip address 10.50.3.1/24
router bgp 6500@
 bgp router-id 10.50.@.1
 no bgp network import-check
 bgp graceful-restart
 bgp graceful-restart preserve-fw-state
 neighbor 10.51.0.# remote-as external
 neighbor 10.51.0.# timers connect 1
 neighbor NODES peer-group
 neighbor NODES remote-as 64512
 neighbor NODES capability extended-nexthop
 neighbor NODES password sesame
 neighbor NODES bfd
 bgp listen range 10.50.0.0/16 peer-group NODES
 bgp listen range fd00:50::/32 peer-group NODES
 address-family ipv4 unicast
  network 10.50.@.0/24
  network 10.50.@.0/30
  neighbor NODES as-override
 exit-address-family
 address-family ipv6 unicast
  network fd00:50:@::/64
  neighbor 10.51.0.# activate
  neighbor NODES activate
  neighbor NODES as-override
 exit-address-family
exit
`

const node = `apiVersion: v1
kind: Node
metadata:
  name: n@
  annotations: {projectcalico.org/IPv4Address: 10.50.@.11/24, projectcalico.org/IPv6Address: "fd00:50:@::11/64"}
`

const manifests = `apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: ipv4}
spec: {cidr: 10.244.0.0/16}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: ipv6}
spec: {cidr: "fd00:244::/64"}
---
apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata: {name: default}
spec: {nodeToNodeMeshEnabled: false}
---
apiVersion: v1
kind: Secret
metadata: {name: bgp-secrets, namespace: kube-system}
stringData: {tor: sesame}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: tor}
spec:
  peerDefaultGateway: DualStack
  sourceAddress: UseNodeIP
  failureDetectionMode: BFDIfDirectlyConnected
  password: {secretKeyRef: {name: bgp-secrets, key: tor}}
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write writes the topology's files, and returns the path of the topology file.
func write(t *testing.T) string {
	files := map[string]string{"gateways.clab.yml": topology, "manifests/bgp.yaml": manifests}
	for rack, other := range map[string]string{"1": "2", "2": "1"} {
		files["tor"+rack+".conf"] = strings.NewReplacer("@", rack, "#", other).Replace(tor)
		files["manifests/n"+rack+".yaml"] = strings.ReplaceAll(node, "@", rack)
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
	return filepath.Join(dir, "gateways.clab.yml")
}
