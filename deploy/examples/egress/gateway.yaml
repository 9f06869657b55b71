apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: egress}
spec:
  cidr: 203.0.113.0/28
  blockSize: 32
  nodeSelector: "!all()"
---
apiVersion: causeway-net.github.io/v1
kind: EgressGateway
metadata: {name: partner, namespace: shop}
spec:
  ipPools: [{name: egress}]
  addresses: [203.0.113.1]
  clientNamespaceSelector: projectcalico.org/name == 'shop'
  template:
    spec:
      nodeSelector: {egress: "true"}
