apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n1-ipv4}
spec: {node: n1, peerIP: "10.40.1.1", asNumber: 65001}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n1-ipv6}
spec: {node: n1, peerIP: "fd00:40:1::1", asNumber: 65001}
