# The ports are those of paths_test.go.
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkSet
metadata: {name: outside, labels: {place: outside}}
spec: {nets: [172.31.0.0/24, "fd31::/64"]}
---
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkPolicy
metadata: {name: default.guard}
spec:
  order: 100
  namespaceSelector: probed == 'true'
  selector: has(role)
  types: [Ingress]
  ingress:
  - {action: Deny, protocol: UDP, destination: {ports: [7002]}}
  - {action: Allow, protocol: ICMP, source: {selector: role == 'peer'}}
  - {action: Allow, protocol: ICMPv6, source: {selector: role == 'peer'}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: peers, namespace: routed}
spec:
  podSelector: {}
  ingress:
  - from: [{namespaceSelector: {matchLabels: {probed: "true"}}, podSelector: {matchLabels: {role: peer}}}]
    ports: [{port: 7000, protocol: UDP}, {port: 7000, protocol: TCP}, {port: 7002, protocol: UDP}]
  - ports: [{port: 7001, protocol: UDP}, {port: 7004, protocol: UDP}]
---
apiVersion: crd.projectcalico.org/v1
kind: NetworkPolicy
metadata: {name: default.egress, namespace: routed}
spec:
  order: 200
  selector: role == 'peer'
  types: [Egress]
  egress:
  - {action: Deny, protocol: UDP, destination: {namespaceSelector: global(), selector: place == 'outside', ports: [7003]}}
  - {action: Allow}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: peers, namespace: vxlan}
spec:
  podSelector: {}
  ingress:
  - from: [{namespaceSelector: {matchLabels: {probed: "true"}}, podSelector: {matchLabels: {role: peer}}}]
    ports: [{port: 7000, protocol: UDP}, {port: 7000, protocol: TCP}, {port: 7002, protocol: UDP}]
  - ports: [{port: 7001, protocol: UDP}, {port: 7004, protocol: UDP}]
