apiVersion: crd.projectcalico.org/v1
kind: BGPConfiguration
metadata: {name: default}
spec: {nodeToNodeMeshEnabled: true, asNumber: 64512}
---
# Without this filter BIRD advertises the other rack's blocks to its ToR, which creates a forwarding loop.
apiVersion: crd.projectcalico.org/v1
kind: BGPFilter
metadata: {name: own-routes}
spec:
  exportV4: [{action: Reject, source: RemotePeers}]
  exportV6: [{action: Reject, source: RemotePeers}]
---
apiVersion: crd.projectcalico.org/v1
kind: BGPPeer
metadata: {name: tor1-v4}
spec: {peerIP: "172.30.1.1", asNumber: 65001, nodeSelector: topology.kubernetes.io/zone == 'rack1', filters: [own-routes]}
---
apiVersion: crd.projectcalico.org/v1
kind: BGPPeer
metadata: {name: tor1-v6}
spec: {peerIP: "fd30:0:0:1::1", asNumber: 65001, nodeSelector: topology.kubernetes.io/zone == 'rack1', filters: [own-routes]}
---
apiVersion: crd.projectcalico.org/v1
kind: BGPPeer
metadata: {name: tor2-v4}
spec: {peerIP: "172.30.2.1", asNumber: 65002, nodeSelector: topology.kubernetes.io/zone == 'rack2', filters: [own-routes]}
---
apiVersion: crd.projectcalico.org/v1
kind: BGPPeer
metadata: {name: tor2-v6}
spec: {peerIP: "fd30:0:0:2::1", asNumber: 65002, nodeSelector: topology.kubernetes.io/zone == 'rack2', filters: [own-routes]}
