# Four nodes on loopbacks, each with an uplink to both ToRs. eBGP on every link, in both families, without BFD.
#
#     client -- edge == tor1, tor2 == n1 ... n4
#
# Links are 10.TOR.NODE.0/24 and fd00:TOR:NODE::/64. The edge router has the number 9.
name: balancer
topology:
  defaults:
    kind: linux
    network-mode: none
  groups:
    routers:
      image: frr-lab:dev
      binds: ["daemons:/etc/frr/daemons:ro", "vtysh.conf:/etc/frr/vtysh.conf:ro"]
      # Hash addresses, protocol and ports. Policy 1 would use the hash of the sender's socket, which a veth keeps.
      sysctls:
        net.ipv4.fib_multipath_hash_policy: "3"
        net.ipv6.fib_multipath_hash_policy: "3"
        net.ipv4.fib_multipath_hash_fields: "0x37"
        net.ipv6.fib_multipath_hash_fields: "0x37"
  nodes:
    client:
      image: alpine:3.20
      sysctls:
        # connect(2) becomes slow when half of the ports are in use.
        net.ipv4.ip_local_port_range: "11000 65000"
      exec:
        - ip address add 203.0.113.10/24 dev eth1
        - ip address add 2001:db8:113::10/64 dev eth1
        # The second client. Only a socket that is bound to these addresses uses them.
        - ip address add 203.0.113.20/24 dev eth1
        - ip address add 2001:db8:113::20/64 dev eth1 preferred_lft 0
        - ip route add default via 203.0.113.1
        - ip route add default via 2001:db8:113::1
    edge:
      group: routers
      binds: ["edge.conf:/etc/frr/frr.conf:ro"]
      # Omit the protocol. With the ToRs' own hash, each ToR would use only half of its next hops.
      sysctls:
        net.ipv4.fib_multipath_hash_fields: "0x33"
        net.ipv6.fib_multipath_hash_fields: "0x33"
    tor1: {group: routers, binds: ["tor1.conf:/etc/frr/frr.conf:ro"]}
    tor2: {group: routers, binds: ["tor2.conf:/etc/frr/frr.conf:ro"]}
    n1:
      image: causeway-lab:dev
      env: {CAUSEWAY_NODE_NAME: n1}
      exec:
        - ip address add 10.0.0.11/32 dev lo
        - ip address add fd00::11/128 dev lo
        - ip address add 10.1.1.2/24 dev eth1
        - ip address add fd00:1:1::2/64 dev eth1
        - ip address add 10.2.1.2/24 dev eth2
        - ip address add fd00:2:1::2/64 dev eth2
    n2:
      image: causeway-lab:dev
      env: {CAUSEWAY_NODE_NAME: n2}
      exec:
        - ip address add 10.0.0.12/32 dev lo
        - ip address add fd00::12/128 dev lo
        - ip address add 10.1.2.2/24 dev eth1
        - ip address add fd00:1:2::2/64 dev eth1
        - ip address add 10.2.2.2/24 dev eth2
        - ip address add fd00:2:2::2/64 dev eth2
    n3:
      image: causeway-lab:dev
      env: {CAUSEWAY_NODE_NAME: n3}
      exec:
        - ip address add 10.0.0.13/32 dev lo
        - ip address add fd00::13/128 dev lo
        - ip address add 10.1.3.2/24 dev eth1
        - ip address add fd00:1:3::2/64 dev eth1
        - ip address add 10.2.3.2/24 dev eth2
        - ip address add fd00:2:3::2/64 dev eth2
    n4:
      image: causeway-lab:dev
      env: {CAUSEWAY_NODE_NAME: n4}
      exec:
        - ip address add 10.0.0.14/32 dev lo
        - ip address add fd00::14/128 dev lo
        - ip address add 10.1.4.2/24 dev eth1
        - ip address add fd00:1:4::2/64 dev eth1
        - ip address add 10.2.4.2/24 dev eth2
        - ip address add fd00:2:4::2/64 dev eth2
  links:
    - {endpoints: ["edge:eth9", "client:eth1"], mtu: 1500}
    - {endpoints: ["tor1:eth9", "edge:eth1"], mtu: 1500}
    - {endpoints: ["tor1:eth1", "n1:eth1"], mtu: 1500}
    - {endpoints: ["tor1:eth2", "n2:eth1"], mtu: 1500}
    - {endpoints: ["tor1:eth3", "n3:eth1"], mtu: 1500}
    - {endpoints: ["tor1:eth4", "n4:eth1"], mtu: 1500}
    - {endpoints: ["tor2:eth9", "edge:eth2"], mtu: 1500}
    - {endpoints: ["tor2:eth1", "n1:eth2"], mtu: 1500}
    - {endpoints: ["tor2:eth2", "n2:eth2"], mtu: 1500}
    - {endpoints: ["tor2:eth3", "n3:eth2"], mtu: 1500}
    - {endpoints: ["tor2:eth4", "n4:eth2"], mtu: 1500}
