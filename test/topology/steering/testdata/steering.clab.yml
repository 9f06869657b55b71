# client -- spine -- tor1 -- n1, n2
#                 \- tor2 -- n3
name: steering
topology:
  defaults:
    kind: linux
    # No management network: it would be a second path between all nodes.
    network-mode: none
    sysctls:
      # IPv6 addresses can be used at once, and a link that comes back has them still.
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
        net.ipv4.fib_multipath_hash_policy: "1"
        net.ipv6.conf.all.forwarding: "1"
        net.ipv6.fib_multipath_hash_policy: "1"
    # Causeway nodes. `make image-lab` makes this image and the others; its command is the agent.
    nodes:
      image: ${CAUSEWAY_IMAGE:=causeway-lab:dev}
      binds:
        - manifests:/etc/causeway/manifests
      env:
        CAUSEWAY_DATASTORE: file:///etc/causeway/manifests?shared=true
        CAUSEWAY_SERVICE_PROXY_HEALTH: http://127.0.0.1:10256/healthz
      sysctls:
        net.ipv4.fib_multipath_hash_policy: "1"
        net.ipv6.fib_multipath_hash_policy: "1"
  nodes:
    spine:
      group: fabric
      # With policy 1 all namespaces reuse the hash of the client's socket, so a ToR's choice would follow the spine's.
      sysctls:
        net.ipv4.fib_multipath_hash_policy: "3"
        net.ipv4.fib_multipath_hash_fields: "55" # addresses, protocol and ports
        net.ipv6.fib_multipath_hash_policy: "3"
        net.ipv6.fib_multipath_hash_fields: "55"
    tor1: {group: fabric}
    tor2: {group: fabric}
    client:
      image: ${SWITCH_IMAGE:=switch-lab:dev}
      exec:
        - ip address add 10.40.9.2/24 dev eth1
        - ip address add fd00:40:9::2/64 dev eth1
        - ip route add default via 10.40.9.1
        - ip route add default via fd00:40:9::1
    n1:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n1}
      exec:
        - ip address add 10.40.1.2/24 dev eth1
        - ip address add fd00:40:1::2/64 dev eth1
        - ip route add default via 10.40.1.1
        - ip route add default via fd00:40:1::1
    n2:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n2}
      exec:
        - ip address add 10.40.2.2/24 dev eth1
        - ip address add fd00:40:2::2/64 dev eth1
        - ip route add default via 10.40.2.1
        - ip route add default via fd00:40:2::1
    n3:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n3}
      exec:
        - ip address add 10.40.3.2/24 dev eth1
        - ip address add fd00:40:3::2/64 dev eth1
        - ip route add default via 10.40.3.1
        - ip route add default via fd00:40:3::1
  links:
    - {endpoints: ["spine:eth1", "client:eth1"], mtu: 1500}
    - {endpoints: ["spine:eth2", "tor1:eth1"], mtu: 1500}
    - {endpoints: ["spine:eth3", "tor2:eth1"], mtu: 1500}
    - {endpoints: ["tor1:eth2", "n1:eth1"], mtu: 1500}
    - {endpoints: ["tor1:eth3", "n2:eth1"], mtu: 1500}
    - {endpoints: ["tor2:eth2", "n3:eth1"], mtu: 1500}
