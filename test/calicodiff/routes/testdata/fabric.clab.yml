# The test adds the addresses and the manifests. On Calico's side it starts BIRD in the node instead of the agent.
name: routes
topology:
  defaults: {kind: linux, network-mode: none}
  nodes:
    node:
      image: causeway:dev
      binds: ["manifests:/etc/causeway/manifests"]
      env: {CAUSEWAY_NODE_NAME: node, CAUSEWAY_DATASTORE: "file:///etc/causeway/manifests?shared=true"}
    neighbours:
      image: debian:12
  links:
    - endpoints: ["node:eth1", "neighbours:eth1"]
    - endpoints: ["node:eth2", "neighbours:eth2"]
