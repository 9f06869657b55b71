# The fabric of the test cluster: two racks, one ToR and one subnet each, a spine, and a
# host beyond it. Machines (the control plane, the nodes) are plugged into the switches.
#
#        outside 172.31.0.10
#           |
#         spine 65000
#        /           \
#    tor1 65001    tor2 65002      eBGP to the nodes (64512) by listen range
#     |      |        |
#    sw0    sw1      sw2
#     cp   node1,2  node3,4
#
# Addresses: rack R 172.30.R.0/24 and fd30:0:0:R::/64 (rack 0: the control plane), the ToR
# is .1 and ::1; spine-tor1 172.30.255.2/31, spine-tor2 172.30.255.4/31,
# fd30:0:0:ffR::/64; outside 172.31.0.0/24 and fd31::/64. The AS of a ToR stands in place of
# the nodes' own in what it tells them (as-override): all nodes have AS 64512.
name: cluster
topology:
  defaults:
    kind: linux
  groups:
    routers:
      image: ${FRR_IMAGE:=quay.io/frrouting/frr:8.4.4}
      binds:
        - daemons:/etc/frr/daemons:ro
        - vtysh.conf:/etc/frr/vtysh.conf:ro
        - __clabNodeName__.conf:/etc/frr/frr.conf:ro
  nodes:
    spine: {group: routers}
    tor1: {group: routers}
    tor2: {group: routers}
    sw0: {kind: bridge, sysctls: {net.bridge.bridge-nf-call-iptables: "0", net.bridge.bridge-nf-call-ip6tables: "0"}}
    sw1: {kind: bridge, sysctls: {net.bridge.bridge-nf-call-iptables: "0", net.bridge.bridge-nf-call-ip6tables: "0"}}
    sw2: {kind: bridge, sysctls: {net.bridge.bridge-nf-call-iptables: "0", net.bridge.bridge-nf-call-ip6tables: "0"}}
    outside:
      image: host
      # While the routers converge, a packet can return from a ToR to the spine. Linux then redirects this neighbour to
      # the ToR's link-local address, which is on another link. The client would be cut off for 15 s.
      sysctls: {net.ipv6.conf.default.accept_redirects: "0"}
      exec:
        - ip address add 172.31.0.10/24 dev eth1
        - ip address add fd31::10/64 dev eth1 nodad
        - ip route add default via 172.31.0.1
        - ip route add default via fd31::1
  links:
    - {endpoints: ["spine:eth1", "tor1:eth1"], mtu: 1500}
    - {endpoints: ["spine:eth2", "tor2:eth1"], mtu: 1500}
    - {endpoints: ["spine:eth3", "outside:eth1"], mtu: 1500}
    - {endpoints: ["tor1:eth3", "sw0:up"], mtu: 1500}
    - {endpoints: ["tor1:eth2", "sw1:up"], mtu: 1500}
    - {endpoints: ["tor2:eth2", "sw2:up"], mtu: 1500}
