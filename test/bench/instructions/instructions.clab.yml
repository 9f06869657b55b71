# Two nodes with Causeway (c1, c2) and two without (p1, p2). Each has two uplinks to one router, and a multipath default
# route. The router stands for the fabric: its routes choose the uplink on which a node receives.
#
# Node N has 10.60.N.2 on eth1 and 10.61.N.2 on eth2.
name: bench-instructions
topology:
  defaults:
    kind: linux
    network-mode: none
    sysctls:
      net.ipv4.ip_forward: "1"
      net.ipv4.fib_multipath_hash_policy: "0"
  groups:
    nodes:
      image: causeway:dev
      binds:
        - manifests:/etc/causeway/manifests
      env:
        CAUSEWAY_DATASTORE: file:///etc/causeway/manifests?shared=true
    plain:
      image: alpine:3.20
  nodes:
    r:
      group: plain
      exec:
        - ip address add 10.60.1.1/24 dev eth1
        - ip address add 10.61.1.1/24 dev eth2
        - ip address add 10.60.2.1/24 dev eth3
        - ip address add 10.61.2.1/24 dev eth4
        - ip address add 10.60.3.1/24 dev eth5
        - ip address add 10.61.3.1/24 dev eth6
        - ip address add 10.60.4.1/24 dev eth7
        - ip address add 10.61.4.1/24 dev eth8
    c1:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: c1}
      exec:
        - ip address add 10.60.1.2/24 dev eth1
        - ip address add 10.61.1.2/24 dev eth2
        - ip route add default nexthop via 10.60.1.1 nexthop via 10.61.1.1
    c2:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: c2}
      exec:
        - ip address add 10.60.2.2/24 dev eth1
        - ip address add 10.61.2.2/24 dev eth2
        - ip route add default nexthop via 10.60.2.1 nexthop via 10.61.2.1
    p1:
      group: plain
      exec:
        - ip address add 10.60.3.2/24 dev eth1
        - ip address add 10.61.3.2/24 dev eth2
        - ip route add default nexthop via 10.60.3.1 nexthop via 10.61.3.1
    p2:
      group: plain
      exec:
        - ip address add 10.60.4.2/24 dev eth1
        - ip address add 10.61.4.2/24 dev eth2
        - ip route add default nexthop via 10.60.4.1 nexthop via 10.61.4.1
  links:
    - {endpoints: ["r:eth1", "c1:eth1"], mtu: 1500}
    - {endpoints: ["r:eth2", "c1:eth2"], mtu: 1500}
    - {endpoints: ["r:eth3", "c2:eth1"], mtu: 1500}
    - {endpoints: ["r:eth4", "c2:eth2"], mtu: 1500}
    - {endpoints: ["r:eth5", "p1:eth1"], mtu: 1500}
    - {endpoints: ["r:eth6", "p1:eth2"], mtu: 1500}
    - {endpoints: ["r:eth7", "p2:eth1"], mtu: 1500}
    - {endpoints: ["r:eth8", "p2:eth2"], mtu: 1500}
