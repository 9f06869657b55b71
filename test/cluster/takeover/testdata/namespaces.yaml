# One namespace for each kind of pool. A Service keeps its endpoints if an API outage marks their nodes NotReady.
apiVersion: v1
kind: Namespace
metadata:
  name: routed
  labels: {probed: "true"}
  annotations: {cni.projectcalico.org/ipv4pools: '["routed-v4"]', cni.projectcalico.org/ipv6pools: '["routed-v6"]'}
---
apiVersion: v1
kind: Service
metadata: {name: peers, namespace: routed}
spec:
  selector: {role: peer}
  ipFamilyPolicy: RequireDualStack
  publishNotReadyAddresses: true
  ports: [{name: udp, port: 7000, protocol: UDP}, {name: tcp, port: 7000, protocol: TCP}]
---
apiVersion: v1
kind: Namespace
metadata:
  name: vxlan
  labels: {probed: "true"}
  annotations: {cni.projectcalico.org/ipv4pools: '["vxlan-v4"]', cni.projectcalico.org/ipv6pools: '["vxlan-v6"]'}
---
apiVersion: v1
kind: Service
metadata: {name: peers, namespace: vxlan}
spec:
  selector: {role: peer}
  ipFamilyPolicy: RequireDualStack
  publishNotReadyAddresses: true
  ports: [{name: udp, port: 7000, protocol: UDP}, {name: tcp, port: 7000, protocol: TCP}]
