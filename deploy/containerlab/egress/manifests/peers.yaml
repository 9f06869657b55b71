apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n1-tor-ipv4}
spec: {node: n1, peerIP: 10.1.1.0, asNumber: 65001, failureDetectionMode: BFDIfDirectlyConnected}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n1-tor-ipv6}
spec: {node: n1, peerIP: "fd00:1:1::1", asNumber: 65001, failureDetectionMode: BFDIfDirectlyConnected}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n2-tor-ipv4}
spec: {node: n2, peerIP: 10.1.2.0, asNumber: 65002, failureDetectionMode: BFDIfDirectlyConnected}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n2-tor-ipv6}
spec: {node: n2, peerIP: "fd00:1:2::1", asNumber: 65002, failureDetectionMode: BFDIfDirectlyConnected}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n3-tor-ipv4}
spec: {node: n3, peerIP: 10.1.3.0, asNumber: 65002, failureDetectionMode: BFDIfDirectlyConnected}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: n3-tor-ipv6}
spec: {node: n3, peerIP: "fd00:1:3::1", asNumber: 65002, failureDetectionMode: BFDIfDirectlyConnected}
