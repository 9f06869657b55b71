apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: security}
spec:
  order: 100
  defaultAction: Pass
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: management
  labels: {network: management}
spec:
  nets: [172.31.0.0/24]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: no-management}
spec:
  tier: security
  namespaceSelector: has(kubernetes.io/metadata.name) && kubernetes.io/metadata.name != 'kube-system'
  types: [Egress]
  egress:
    - action: Deny
      destination:
        namespaceSelector: global()
        selector: network == 'management'
