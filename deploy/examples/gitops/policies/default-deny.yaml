apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: default-deny}
spec:
  order: 10000
  namespaceSelector: isolated == 'true'
  types: [Ingress]
