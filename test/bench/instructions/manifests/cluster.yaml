apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata:
  name: default
spec:
  asNumber: 64512
  nodeToNodeMeshEnabled: true
---
apiVersion: v1
kind: Node
metadata:
  name: c1
  annotations:
    projectcalico.org/IPv4Address: 10.60.1.2/24
status:
  addresses:
    - {type: InternalIP, address: "10.60.1.2"}
---
apiVersion: v1
kind: Node
metadata:
  name: c2
  annotations:
    projectcalico.org/IPv4Address: 10.60.2.2/24
status:
  addresses:
    - {type: InternalIP, address: "10.60.2.2"}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata:
  name: pods
spec:
  cidr: 10.244.0.0/16
  natOutgoing: true
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata:
  name: bench
spec:
  ingress:
    - {action: Allow, protocol: TCP, destination: {ports: [5202]}}
  egress:
    - {action: Allow, protocol: TCP, destination: {ports: [5202]}}
