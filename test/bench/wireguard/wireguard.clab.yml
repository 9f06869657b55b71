# Two unconnected nodes, each with its own datastore. The benchmark writes 10 other nodes into one, and 1,000 into the other.
name: bench-wireguard
topology:
  defaults:
    kind: linux
    network-mode: none
    image: causeway:dev
    env:
      CAUSEWAY_DATASTORE: file:///var/lib/causeway/manifests?shared=true
      CAUSEWAY_NODE_NAME: self
    exec:
      - ip address add 10.70.0.1/16 dev eth1
  nodes:
    few: {}
    many: {}
  links:
    - {endpoints: ["few:eth1", "many:eth1"], mtu: 1500}
