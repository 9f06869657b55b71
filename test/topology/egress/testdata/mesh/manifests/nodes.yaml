apiVersion: v1
kind: Node
metadata:
  name: n1
  labels: {rack: "1", egress: "true"}
  annotations: {projectcalico.org/IPv4Address: 10.1.0.11/24, projectcalico.org/IPv6Address: "fd00:1::11/64"}
---
apiVersion: v1
kind: Node
metadata:
  name: n2
  labels: {rack: "2", egress: "true"}
  annotations: {projectcalico.org/IPv4Address: 10.1.0.12/24, projectcalico.org/IPv6Address: "fd00:1::12/64"}
---
apiVersion: v1
kind: Node
metadata:
  name: n3
  labels: {rack: "2"}
  annotations: {projectcalico.org/IPv4Address: 10.1.0.13/24, projectcalico.org/IPv6Address: "fd00:1::13/64"}
