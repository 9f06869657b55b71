# Two paths of the same kind through one router: between two nodes with Causeway, and
# between two where the benchmark does by hand what a pod needs.
#
#   c1 10.60.1.2 \            / c2 10.60.2.2
#                  r  10.60.N.1
#   p1 10.60.3.2 /            \ p2 10.60.4.2
name: bench-encap
topology:
  defaults:
    kind: linux
    network-mode: none
  groups:
    nodes:
      image: causeway:dev
      binds:
        - manifests:/etc/causeway/manifests
      env:
        CAUSEWAY_DATASTORE: file:///etc/causeway/manifests?shared=true
        CAUSEWAY_FLOW_OFFLOAD: ${CAUSEWAY_FLOW_OFFLOAD:-false}
    plain:
      image: alpine:3.20
      sysctls:
        net.ipv4.ip_forward: "1"
  nodes:
    r:
      group: plain
      exec:
        - ip address add 10.60.1.1/24 dev eth1
        - ip address add 10.60.2.1/24 dev eth2
        - ip address add 10.60.3.1/24 dev eth3
        - ip address add 10.60.4.1/24 dev eth4
    c1:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: c1}
      exec:
        - ip address add 10.60.1.2/24 dev eth1
        - ip route add default via 10.60.1.1
    c2:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: c2}
      exec:
        - ip address add 10.60.2.2/24 dev eth1
        - ip route add default via 10.60.2.1
    p1:
      group: plain
      exec:
        - ip address add 10.60.3.2/24 dev eth1
        - ip route add default via 10.60.3.1
    p2:
      group: plain
      exec:
        - ip address add 10.60.4.2/24 dev eth1
        - ip route add default via 10.60.4.1
  links:
    - {endpoints: ["r:eth1", "c1:eth1"], mtu: 1500}
    - {endpoints: ["r:eth2", "c2:eth1"], mtu: 1500}
    - {endpoints: ["r:eth3", "p1:eth1"], mtu: 1500}
    - {endpoints: ["r:eth4", "p2:eth1"], mtu: 1500}
