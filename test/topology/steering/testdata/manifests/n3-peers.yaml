apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n3-ipv4}
spec: {node: n3, peerIP: "10.40.3.1", asNumber: 65002}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n3-ipv6}
spec: {node: n3, peerIP: "fd00:40:3::1", asNumber: 65002}
