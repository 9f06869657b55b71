apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata: {name: default}
spec:
  asNumber: 64512
  nodeToNodeMeshEnabled: false
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: rack1-ipv4}
spec:
  nodeSelector: topology.kubernetes.io/zone == 'rack1'
  peerIP: 172.30.1.1
  asNumber: 65001
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: rack1-ipv6}
spec:
  nodeSelector: topology.kubernetes.io/zone == 'rack1'
  peerIP: fd30:0:0:1::1
  asNumber: 65001
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: rack2-ipv4}
spec:
  nodeSelector: topology.kubernetes.io/zone == 'rack2'
  peerIP: 172.30.2.1
  asNumber: 65002
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: rack2-ipv6}
spec:
  nodeSelector: topology.kubernetes.io/zone == 'rack2'
  peerIP: fd30:0:0:2::1
  asNumber: 65002
