apiVersion: v1
kind: Node
metadata:
  name: n3
  labels: {role: worker}
  annotations:
    projectcalico.org/IPv4Address: 10.40.3.2/24
    projectcalico.org/IPv6Address: fd00:40:3::2/64
    projectcalico.org/ASNumber: "64603"
