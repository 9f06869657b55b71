apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata: {name: default, annotations: {causeway-net.github.io/failure-detection: BFD}}
spec: {asNumber: 64512, nodeToNodeMeshEnabled: true}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: router-ipv4}
spec: {peerIP: 10.1.0.1, asNumber: 65000, failureDetectionMode: BFDIfDirectlyConnected}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: router-ipv6}
spec: {peerIP: "fd00:1::1", asNumber: 65000, failureDetectionMode: BFDIfDirectlyConnected}
