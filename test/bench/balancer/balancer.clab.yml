# Three nodes with a BGP mesh on one subnet, and a client behind their router. The router sends 198.18.0.0/16 to w1.
#
#   client 203.0.113.10 -- router 10.60.1.1 -- w1, w2, w3 (10.60.1.11 to 13)
name: bench-balancer
topology:
  defaults:
    kind: linux
    network-mode: none
  nodes:
    switch: {kind: bridge}
    api:
      image: alpine:3.20
      exec:
        - ip address add 10.60.9.2/32 dev lo
    client:
      image: alpine:3.20
      exec:
        - ip address add 203.0.113.10/24 dev eth1
        - ip route add default via 203.0.113.1
    router:
      image: alpine:3.20
      sysctls:
        net.ipv4.ip_forward: "1"
      exec:
        - ip address add 10.60.1.1/24 dev eth1
        - ip address add 203.0.113.1/24 dev eth9
        - ip route add 198.18.0.0/16 via 10.60.1.11
    w1:
      image: causeway:dev
      env: {CAUSEWAY_NODE_NAME: w1}
      exec:
        - ip address add 10.60.1.11/24 dev eth1
        - ip route add default via 10.60.1.1
    w2:
      image: causeway:dev
      env: {CAUSEWAY_NODE_NAME: w2}
      exec:
        - ip address add 10.60.1.12/24 dev eth1
        - ip route add default via 10.60.1.1
    w3:
      image: causeway:dev
      env: {CAUSEWAY_NODE_NAME: w3}
      exec:
        - ip address add 10.60.1.13/24 dev eth1
        - ip route add default via 10.60.1.1
  links:
    - {endpoints: ["router:eth9", "client:eth1"], mtu: 1500}
    - {endpoints: ["switch:eth9", "router:eth1"], mtu: 1500}
    - {endpoints: ["switch:eth1", "w1:eth1"], mtu: 1500}
    - {endpoints: ["switch:eth2", "w2:eth1"], mtu: 1500}
    - {endpoints: ["switch:eth3", "w3:eth1"], mtu: 1500}
