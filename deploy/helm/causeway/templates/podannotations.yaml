{{- if or .Values.agent.podAnnotations (include "causeway.takeover" .) }}
# Agents write Calico's pod annotations through the status subresource, which cannot change a pod's spec.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-agent-pods
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
rules:
  - {apiGroups: [""], resources: [pods/status], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-agent-pods
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-agent-pods}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: {{ .Release.Namespace }}}
{{- if .Values.policies.nodeBinding }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-pods
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [pods/status], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: oldObject.metadata.?annotations.orValue({})
    - name: changed
      expression: |-
        variables.annotations.filter(k, variables.oldAnnotations[?k] != variables.annotations[?k])
        + variables.oldAnnotations.filter(k, !(k in variables.annotations))
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: oldObject.spec.?nodeName.orValue('') == variables.node
      message: an agent may annotate the pods of the node that its token is bound to and no others
    - expression: |-
        dyn(object).?status == dyn(oldObject).?status && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?finalizers == oldObject.metadata.?finalizers && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
        && variables.changed.all(k, k in ['cni.projectcalico.org/podIP', 'cni.projectcalico.org/podIPs', 'cni.projectcalico.org/containerID'])
      message: an agent may change the annotations podIP, podIPs and containerID of cni.projectcalico.org, and nothing else of a pod
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-pods
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  policyName: causeway-agent-pods
  validationActions: [Deny]
{{- end }}
{{- end }}
