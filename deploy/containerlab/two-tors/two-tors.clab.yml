# Two nodes under two ToRs of different make, FRR and BIRD, with BFD on every session: a ToR that fails while its links
# stay up is detected within a second. eBGP on every link, IPv4 and IPv6, ECMP over both uplinks.
#
#     tor1 65001 (FRR)   tor2 65002 (BIRD)
#        |  \________  ________/  |
#        |   ________\/________   |
#        |  /                  \  |
#     n1 65011                n2 65012
#
# Links are 10.TOR.NODE.0/31 and fd00:TOR:NODE::/64, loopbacks 10.0.0.x and fd00::x (nodes 11 and 12).
# Start the separate BFD process on each node: docker exec -d clab-two-tors-n1 causeway bfd
name: two-tors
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
    # Causeway nodes. `make image-lab` builds all images. This image runs the agent by default.
    nodes:
      image: ${CAUSEWAY_IMAGE:=causeway-lab:dev}
      binds:
        - manifests:/etc/causeway/manifests
      env:
        CAUSEWAY_DATASTORE: file:///etc/causeway/manifests?shared=true
      sysctls:
        net.ipv4.fib_multipath_hash_policy: "1"
        net.ipv6.fib_multipath_hash_policy: "1"
  nodes:
    tor1:
      image: ${FRR_IMAGE:=frr-lab:dev}
      binds:
        - daemons:/etc/frr/daemons:ro
        - vtysh.conf:/etc/frr/vtysh.conf:ro
        - tor1.conf:/etc/frr/frr.conf:ro
      sysctls:
        net.ipv4.ip_forward: "1"
        net.ipv6.conf.all.forwarding: "1"
    tor2:
      image: ${BIRD_IMAGE:=bird-lab:dev}
      cmd: /usr/sbin/bird -f -R -c /etc/bird/bird.conf -s /run/bird/bird.ctl
      binds:
        - tor2.conf:/etc/bird/bird.conf:ro
      sysctls:
        # BIRD binds its BFD socket once. That fails while a new address is tentative, or has no local route yet.
        net.ipv4.ip_nonlocal_bind: "1"
        net.ipv6.ip_nonlocal_bind: "1"
        net.ipv4.ip_forward: "1"
        net.ipv6.conf.all.forwarding: "1"
      exec:
        - ip address add 10.0.0.2/32 dev lo
        - ip address add fd00::2/128 dev lo
        - ip address add 10.2.1.0/31 dev eth1
        - ip address add fd00:2:1::1/64 dev eth1
        - ip address add 10.2.2.0/31 dev eth2
        - ip address add fd00:2:2::1/64 dev eth2
    n1:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n1}
      exec:
        - ip address add 10.0.0.11/32 dev lo
        - ip address add fd00::11/128 dev lo
        - ip address add 10.1.1.1/31 dev eth1
        - ip address add fd00:1:1::2/64 dev eth1
        - ip address add 10.2.1.1/31 dev eth2
        - ip address add fd00:2:1::2/64 dev eth2
    n2:
      group: nodes
      env: {CAUSEWAY_NODE_NAME: n2}
      exec:
        - ip address add 10.0.0.12/32 dev lo
        - ip address add fd00::12/128 dev lo
        - ip address add 10.1.2.1/31 dev eth1
        - ip address add fd00:1:2::2/64 dev eth1
        - ip address add 10.2.2.1/31 dev eth2
        - ip address add fd00:2:2::2/64 dev eth2
  links:
    - {endpoints: ["tor1:eth1", "n1:eth1"], mtu: 1500}
    - {endpoints: ["tor1:eth2", "n2:eth1"], mtu: 1500}
    - {endpoints: ["tor2:eth1", "n1:eth2"], mtu: 1500}
    - {endpoints: ["tor2:eth2", "n2:eth2"], mtu: 1500}
