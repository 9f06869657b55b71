apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n2-ipv4}
spec: {node: n2, peerIP: "10.40.2.1", asNumber: 65001}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n2-ipv6}
spec: {node: n2, peerIP: "fd00:40:2::1", asNumber: 65001}
