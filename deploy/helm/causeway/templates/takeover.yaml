{{- if include "causeway.takeover" . }}
# The rights on Calico's objects. The normal rights stay, because the running processes switch to Causeway's CRDs.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-agent-takeover
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
rules:
  - {apiGroups: [crd.projectcalico.org], resources: [ipamblocks], verbs: [get, list, watch, create, update, delete]}
  - {apiGroups: [crd.projectcalico.org], resources: [blockaffinities], verbs: [list]}
  - {apiGroups: [crd.projectcalico.org], resources: [ipamhandles], verbs: [get]}
  - {apiGroups: [crd.projectcalico.org], resources: [caliconodestatuses], verbs: [get, list, watch, patch]}
  - {apiGroups: [crd.projectcalico.org], resources: [caliconodestatuses/status], verbs: [patch]}
  - apiGroups: [crd.projectcalico.org]
    resources:
      - bgpconfigurations
      - bgpfilters
      - bgppeers
      - felixconfigurations
      - globalnetworkpolicies
      - globalnetworksets
      - hostendpoints
      - ipamconfigs
      - ippools
      - ipreservations
      - kubecontrollersconfigurations
      - networkpolicies
      - networksets
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
      - tiers
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-controller-takeover
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
rules:
  - {apiGroups: [crd.projectcalico.org], resources: [ipamblocks], verbs: [get, list, watch, update, delete]}
  - {apiGroups: [crd.projectcalico.org], resources: [blockaffinities, ipamhandles], verbs: [list, watch, create, update, delete]}
  - apiGroups: [crd.projectcalico.org]
    resources: [stagedglobalnetworkpolicies, stagedkubernetesnetworkpolicies, stagednetworkpolicies]
    verbs: [list, watch]
{{- range $component, $verbs := dict "agent" "get, list, watch" "controller" "get" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-{{ $component }}-takeover
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: {{ $component }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-{{ $component }}-takeover}
subjects:
  - {kind: ServiceAccount, name: causeway-{{ $component }}, namespace: {{ $.Release.Namespace }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-{{ $component }}-takeover
  namespace: {{ $.Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: {{ $component }}}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [causeway-takeover], verbs: [{{ $verbs }}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-{{ $component }}-takeover
  namespace: {{ $.Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: {{ $component }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-{{ $component }}-takeover}
subjects:
  - {kind: ServiceAccount, name: causeway-{{ $component }}, namespace: {{ $.Release.Namespace }}}
{{- end }}
{{- if .Values.policies.nodeBinding }}
{{- /*
Calico's blocks get a copy of the policy for Causeway's. Calico deletes a block in two steps, and the first sets
.spec.deleted. A marked block is never written again, and any node may complete its deletion.
*/}}
{{- $marked := "oldObject.spec.?deleted.orValue(false)" }}
{{- range .Files.Get "files/policies/node-binding.yaml" | splitList "\n---\n" }}
{{- if contains "  name: causeway-agent-ipamblocks\n" . }}
---
{{ . | replace "causeway-agent-ipamblocks" "causeway-agent-takeover-ipamblocks"
  | replace "[projectcalico.org]" "[crd.projectcalico.org]"
  | replace "system:serviceaccount:kube-system:" (printf "system:serviceaccount:%s:" $.Release.Namespace)
  | replace "request.operation != 'DELETE' || " (printf "request.operation != 'DELETE' || %s || " $marked)
  | replace "    # Update.\n" (printf "    # Update.\n    - expression: request.operation != 'UPDATE' || !%s\n      message: a block that is marked as deleted cannot change\n" $marked) }}
{{- end }}
{{- end }}
---
# Calico's CalicoNodeStatus has no status subresource, so the agent patches the object.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-takeover-caliconodestatuses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [crd.projectcalico.org], apiVersions: ["*"], resources: [caliconodestatuses, caliconodestatuses/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: |-
        request.operation == 'UPDATE' && object.?spec == oldObject.?spec && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: an agent may write only the status of a CalicoNodeStatus
    - expression: request.operation != 'UPDATE' || oldObject.spec.?node.orValue('') == variables.node
      message: an agent may write a CalicoNodeStatus for the node that its token is bound to and for no other
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-takeover-caliconodestatuses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  policyName: causeway-agent-takeover-caliconodestatuses
  validationActions: [Deny]
{{- end }}
{{- end }}
