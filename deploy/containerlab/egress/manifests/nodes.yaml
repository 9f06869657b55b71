apiVersion: v1
kind: Node
metadata:
  name: n1
  labels: {rack: "1", egress: "true"}
  annotations:
    projectcalico.org/IPv4Address: 10.1.1.1/31
    projectcalico.org/IPv6Address: fd00:1:1::2/64
    projectcalico.org/ASNumber: "65011"
status:
  addresses:
    - {type: InternalIP, address: "10.1.1.1"}
    - {type: InternalIP, address: "fd00:1:1::2"}
---
apiVersion: v1
kind: Node
metadata:
  name: n2
  labels: {rack: "2", egress: "true"}
  annotations:
    projectcalico.org/IPv4Address: 10.1.2.1/31
    projectcalico.org/IPv6Address: fd00:1:2::2/64
    projectcalico.org/ASNumber: "65012"
status:
  addresses:
    - {type: InternalIP, address: "10.1.2.1"}
    - {type: InternalIP, address: "fd00:1:2::2"}
---
apiVersion: v1
kind: Node
metadata:
  name: n3
  labels: {rack: "2"}
  annotations:
    projectcalico.org/IPv4Address: 10.1.3.1/31
    projectcalico.org/IPv6Address: fd00:1:3::2/64
    projectcalico.org/ASNumber: "65013"
status:
  addresses:
    - {type: InternalIP, address: "10.1.3.1"}
    - {type: InternalIP, address: "fd00:1:3::2"}
