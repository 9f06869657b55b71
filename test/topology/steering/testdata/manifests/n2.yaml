apiVersion: v1
kind: Node
metadata:
  name: n2
  labels: {role: edge}
  annotations:
    projectcalico.org/IPv4Address: 10.40.2.2/24
    projectcalico.org/IPv6Address: fd00:40:2::2/64
    projectcalico.org/ASNumber: "4200000001"
