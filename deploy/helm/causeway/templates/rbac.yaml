# Exactly the rights that are used: test/cluster/rights compares them with an audit log.
# What an agent's token may write is narrowed to its own node by the admission policies.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-agent
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  {{- include "causeway.neverPruned" . }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch]} # get: --cleanup
  - {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
  - {apiGroups: [""], resources: [namespaces, pods, serviceaccounts, services], verbs: [list, watch]}
  - {apiGroups: [causeway-net.github.io], resources: [egressgateways, nodeshards], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [create, patch]}
  - {apiGroups: [projectcalico.org], resources: [ipamblocks], verbs: [get, list, watch, create, update, delete]}
  - apiGroups: [projectcalico.org]
    resources: [bgpconfigurations, bgpfilters, bgppeers, ipamconfigurations, ippools, ipreservations]
    verbs: [list, watch]
  - {apiGroups: [projectcalico.org], resources: [caliconodestatuses], verbs: [get, list, watch]}
  - {apiGroups: [projectcalico.org], resources: [caliconodestatuses/status], verbs: [patch]}
  - apiGroups: [projectcalico.org]
    resources:
      - bfdconfigurations
      - egressgatewaypolicies
      - felixconfigurations
      - globalnetworkpolicies
      - globalnetworksets
      - hostendpoints
      - kubecontrollersconfigurations
      - networkpolicies
      - networksets
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
      - tiers
    verbs: [list, watch]
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
  - {apiGroups: [policy.networking.k8s.io], resources: [clusternetworkpolicies], verbs: [list, watch]}
  # The owners of persistent addresses, only for pods that have one.
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get]}
  - {apiGroups: [kubevirt.io], resources: [virtualmachineinstances], verbs: [get, watch]}
  - {apiGroups: [kubevirt.io], resources: [virtualmachineinstancemigrations], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-agent
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  {{- include "causeway.neverPruned" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-agent}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: {{ .Release.Namespace }}}
---
# The key of announcements, and BGP passwords, by name; there is no right to list all.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-agent
  namespace: {{ .Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  {{- include "causeway.neverPruned" . }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames:
      - causeway-announce
      {{- with .Values.agent.bgpSecrets }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-agent
  namespace: {{ .Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  {{- include "causeway.neverPruned" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-agent}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: {{ .Release.Namespace }}}
---
# internal/controller/doc.go lists these.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-controller
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  {{- include "causeway.neverPruned" . }}
rules:
  - {apiGroups: [""], resources: [namespaces], verbs: [get]} # the namespaceSelector of LoadBalancer pools
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch]} # patch: the autodetection methods
  - {apiGroups: [""], resources: [pods], verbs: [list, watch]}
  - {apiGroups: [""], resources: [services], verbs: [list, watch]}
  - {apiGroups: [""], resources: [services/status], verbs: [patch]}
  # The owners of persistent addresses that no pod holds.
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get]}
  - {apiGroups: [kubevirt.io], resources: [virtualmachineinstances, virtualmachines], verbs: [get]}
  - {apiGroups: [causeway-net.github.io], resources: [egressgateways], verbs: [list, watch]}
  - {apiGroups: [causeway-net.github.io], resources: [egressgateways/status], verbs: [update]}
  - {apiGroups: [causeway-net.github.io], resources: [nodeshards], verbs: [list, watch, create, update, delete]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [create, patch]}
  - {apiGroups: [networking.k8s.io], resources: [servicecidrs], verbs: [list]}
  - {apiGroups: [projectcalico.org], resources: [ippools], verbs: [list, watch, create, patch, delete]} # delete: placeholders
  - {apiGroups: [projectcalico.org], resources: [ippools/status], verbs: [patch]}
  - {apiGroups: [projectcalico.org], resources: [ipamblocks], verbs: [list, watch, create, update, delete]}
  - apiGroups: [projectcalico.org]
    resources: [bfdconfigurations, bgpconfigurations, felixconfigurations, ipamconfigurations, ipreservations, kubecontrollersconfigurations]
    verbs: [list, watch]
  - apiGroups: [projectcalico.org] # whether any exist, so that agents need not watch them
    resources: [bgpfilters, caliconodestatuses, globalnetworksets, networksets]
    verbs: [list, watch]
  - apiGroups: [projectcalico.org] # the objects "default"
    resources: [bgpconfigurations, felixconfigurations, ipamconfigurations, kubecontrollersconfigurations]
    verbs: [create]
  - apiGroups: [projectcalico.org] # their managedFields, so that users' server-side apply has no conflict
    resources: [bgpconfigurations, felixconfigurations, ipamconfigurations, kubecontrollersconfigurations]
    resourceNames: [default]
    verbs: [patch]
  - {apiGroups: [projectcalico.org], resources: [kubecontrollersconfigurations/status], verbs: [update]}
  - {apiGroups: [projectcalico.org], resources: [clusterinformations], verbs: [get, create, patch]}
  - {apiGroups: [projectcalico.org], resources: [hostendpoints], verbs: [list, watch, create, update, delete]} # the automatic ones
  - {apiGroups: [projectcalico.org], resources: [tiers], verbs: [list, watch, create, patch]}
  # What is wrong with policies is said once, here: events, and conditions where the kind has any.
  - {apiGroups: [projectcalico.org], resources: [tiers/status], verbs: [patch]}
  - apiGroups: [projectcalico.org]
    resources:
      - globalnetworkpolicies
      - networkpolicies
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
    verbs: [list, watch]
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
  - {apiGroups: [policy.networking.k8s.io], resources: [clusternetworkpolicies], verbs: [list]}
  - {apiGroups: [policy.networking.k8s.io], resources: [clusternetworkpolicies/status], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-controller
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  {{- include "causeway.neverPruned" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-controller}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: {{ .Release.Namespace }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-controller
  namespace: {{ .Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  {{- include "causeway.neverPruned" . }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [causeway-controller], verbs: [get, list, watch, update]}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [causeway-announce], verbs: [get, list, watch]}
  - {apiGroups: [apps], resources: [daemonsets], resourceNames: [causeway-agent], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-controller
  namespace: {{ .Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  {{- include "causeway.neverPruned" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-controller}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: {{ .Release.Namespace }}}
---
# Where the cluster's pod network stands, for the first pools.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-controller-cluster-settings
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  {{- include "causeway.neverPruned" . }}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [kubeadm-config, kube-proxy], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-controller-cluster-settings
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  {{- include "causeway.neverPruned" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-controller-cluster-settings}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: {{ .Release.Namespace }}}
