# Three nodes on one subnet. The switch also runs the control plane.
name: virt
topology:
  defaults: {kind: linux, network-mode: none, image: "causeway-lab:dev"}
  nodes:
    switch:
      image: switch-lab:dev
      exec:
        - ip link add br0 up type bridge
        - ip link set eth1 master br0
        - ip link set eth2 master br0
        - ip link set eth3 master br0
    n1: {exec: [ip address add 192.0.2.1/24 dev eth1]}
    n2: {exec: [ip address add 192.0.2.2/24 dev eth1]}
    n3: {exec: [ip address add 192.0.2.3/24 dev eth1]}
  links:
    - endpoints: ["n1:eth1", "switch:eth1"]
    - endpoints: ["n2:eth1", "switch:eth2"]
    - endpoints: ["n3:eth1", "switch:eth3"]
