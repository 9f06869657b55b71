# Pods reach a server beyond the spine from the egress addresses 198.51.100.1 and 2001:db8:e::1. n1 and n2 advertise
# both addresses, and the fabric prefers n1. BFD runs between the nodes and their ToRs. README.md has the commands.
#
#                  server 192.0.2.10, 192.0.2.20
#                     |
#                spine 65000
#               /           \
#        tor1 65001       tor2 65002
#            |             |       \
#        n1 65011      n2 65012   n3 65013
#         active        standby
#
# Links to nodes are 10.1.NODE.0/31 and fd00:1:NODE::/64, links to the spine 10.255.RACK.0/31 and fd00:255:RACK::/64.
name: egress
topology:
  defaults:
    kind: linux
    # No management network: it would be a second path between all nodes.
    network-mode: none
    sysctls:
      # IPv6 addresses skip duplicate address detection and survive a link flap.
      net.ipv6.conf.all.accept_dad: "0"
      net.ipv6.conf.default.accept_dad: "0"
      net.ipv6.conf.all.keep_addr_on_down: "1"
  groups:
    fabric:
      image: ${FRR_IMAGE:=frr-lab:dev}
      binds:
        - daemons:/etc/frr/daemons:ro
        - vtysh.conf:/etc/frr/vtysh.conf:ro
        - __clabNodeName__.conf:/etc/frr/frr.conf:ro
      sysctls:
        net.ipv4.ip_forward: "1"
        net.ipv6.conf.all.forwarding: "1"
    # Causeway nodes. `make image-lab` builds all images. This image runs the agent by default.
    nodes:
      image: ${CAUSEWAY_IMAGE:=causeway-lab:dev}
      binds:
        - manifests:/etc/causeway/manifests
      env:
        CAUSEWAY_DATASTORE: file:///etc/causeway/manifests?shared=true
  nodes:
    spine: {group: fabric}
    tor1: {group: fabric}
    tor2: {group: fabric}
    # Any image with `ip` works.
    server:
      image: ${SWITCH_IMAGE:=switch-lab:dev}
      exec:
        - ip address add 192.0.2.10/24 dev eth1
        - ip address add 192.0.2.20/24 dev eth1
        - ip address add 2001:db8::10/64 dev eth1
        - ip address add 2001:db8::20/64 dev eth1
        - ip route add default via 192.0.2.1
        - ip -6 route add default via 2001:db8::1
    n1:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n1}
      exec:
        - ip address add 10.1.1.1/31 dev eth1
        - ip address add fd00:1:1::2/64 dev eth1
    n2:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n2}
      exec:
        - ip address add 10.1.2.1/31 dev eth1
        - ip address add fd00:1:2::2/64 dev eth1
    n3:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n3}
      exec:
        - ip address add 10.1.3.1/31 dev eth1
        - ip address add fd00:1:3::2/64 dev eth1
  links:
    - {endpoints: ["spine:eth1", "tor1:eth1"], mtu: 1500}
    - {endpoints: ["spine:eth2", "tor2:eth1"], mtu: 1500}
    - {endpoints: ["spine:eth3", "server:eth1"], mtu: 1500}
    - {endpoints: ["tor1:eth2", "n1:eth1"], mtu: 1500}
    - {endpoints: ["tor2:eth2", "n2:eth1"], mtu: 1500}
    - {endpoints: ["tor2:eth3", "n3:eth1"], mtu: 1500}
