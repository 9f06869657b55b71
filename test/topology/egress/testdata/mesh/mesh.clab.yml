# The nodes of deploy/containerlab/egress on one subnet, in an iBGP mesh. They learn the egress addresses from
# each other, because the router's paths contain their AS. The test adds the pools and the gateway.
name: mesh
topology:
  defaults: {kind: linux, network-mode: none}
  groups:
    nodes:
      image: causeway-lab:dev
      binds: ["manifests:/etc/causeway/manifests"]
      env: {CAUSEWAY_DATASTORE: "file:///etc/causeway/manifests?shared=true"}
      sysctls: {net.ipv4.conf.all.rp_filter: "1"}
  nodes:
    sw: {kind: bridge}
    spine:
      image: frr-lab:dev
      binds:
        - ../../../../../deploy/containerlab/egress/daemons:/etc/frr/daemons:ro
        - ../../../../../deploy/containerlab/egress/vtysh.conf:/etc/frr/vtysh.conf:ro
        - spine.conf:/etc/frr/frr.conf:ro
    server:
      image: host
      exec:
        - ip address add 192.0.2.10/24 dev eth1
        - ip address add 192.0.2.20/24 dev eth1
        - ip address add 2001:db8::10/64 dev eth1
        - ip address add 2001:db8::20/64 dev eth1
        - ip route add default via 192.0.2.1
        - ip route add default via 2001:db8::1
    n1:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n1}
      exec: ["ip address add 10.1.0.11/24 dev eth1", "ip address add fd00:1::11/64 dev eth1"]
    n2:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n2}
      exec: ["ip address add 10.1.0.12/24 dev eth1", "ip address add fd00:1::12/64 dev eth1"]
    n3:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n3}
      exec: ["ip address add 10.1.0.13/24 dev eth1", "ip address add fd00:1::13/64 dev eth1"]
  links:
    - {endpoints: ["spine:eth1", "sw:up"], mtu: 1500}
    - {endpoints: ["spine:eth2", "server:eth1"], mtu: 1500}
    - {endpoints: ["sw:eth1", "n1:eth1"], mtu: 1500}
    - {endpoints: ["sw:eth2", "n2:eth1"], mtu: 1500}
    - {endpoints: ["sw:eth3", "n3:eth1"], mtu: 1500}
