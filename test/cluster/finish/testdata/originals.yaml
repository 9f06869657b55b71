apiVersion: crd.projectcalico.org/v1
kind: FelixConfiguration
metadata: {name: default}
spec: {defaultEndpointToHostAction: Drop, vxlanPort: 4790} # calico-node's environment overrides the first
---
apiVersion: crd.projectcalico.org/v1
kind: Tier
metadata: {name: security}
spec: {order: 10}
---
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkPolicy
metadata: {name: security.by-name}
spec: {selector: has(a)}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata:
  name: from-file
  finalizers: [projectcalico.org/ippool-finalizer]
  ownerReferences: [{apiVersion: operator.tigera.io/v1, kind: Installation, name: default, uid: "1"}]
spec: {cidr: 10.3.0.0/24}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: developer}
rules:
  - {apiGroups: [crd.projectcalico.org], resources: [globalnetworkpolicies], verbs: ["*"]}
  - {apiGroups: [projectcalico.org], resources: [tiers], resourceNames: [default], verbs: [get]}
  - {apiGroups: [projectcalico.org], resources: [tier.globalnetworkpolicies], resourceNames: [default.*], verbs: ["*"]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: developer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: developer}
subjects: [{kind: User, name: developer}]
