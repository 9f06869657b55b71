{{- if and (.Values.calicoV1 | default dict).enabled (not (include "causeway.takeover" .)) }}
{{- $name := "causeway-controller-v1" }}
{{- $labels := "{app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}" }}
{{- $user := printf "system:serviceaccount:%s:%s" .Release.Namespace $name }}
{{- $tiered := list "globalnetworkpolicies" "networkpolicies" "stagedglobalnetworkpolicies" "stagednetworkpolicies" }}
{{- $both := concat $tiered (list "bgpconfigurations" "bgpfilters" "bgppeers" "felixconfigurations" "globalnetworksets" "hostendpoints"
  "ippools" "ipreservations" "kubecontrollersconfigurations" "networksets" "stagedkubernetesnetworkpolicies" "tiers") }}
{{- $originals := append $both "ipamconfigs" | sortAlpha }}
{{- $copies := append $both "ipamconfigurations" | sortAlpha }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
spec:
  replicas: 1
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      {{- with .Values.calicoV1.helmNamespaces }}
      annotations: {causeway-net.github.io/helm-namespaces: {{ join "," . | quote }}} # a restart finds the releases that exist
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      priorityClassName: system-cluster-critical
      hostNetwork: true # it must not depend on the pools and policies that it copies
      enableServiceLinks: false
      dnsPolicy: Default
      terminationGracePeriodSeconds: 15
      {{- with include "causeway.pullSecrets" . }}
      {{- . | nindent 6 }}
      {{- end }}
      nodeSelector:
        kubernetes.io/os: linux
        {{- with .Values.controller.nodeSelector }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      tolerations:
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoSchedule}
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 15}
        - {key: node.kubernetes.io/network-unavailable, operator: Exists, effect: NoSchedule}
        - {key: node.cloudprovider.kubernetes.io/uninitialized, operator: Exists, effect: NoSchedule}
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
        - {key: node-role.kubernetes.io/etcd, operator: Exists}
        - {key: CriticalAddonsOnly, operator: Exists}
        {{- with .Values.controller.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: copier
          image: {{ include "causeway.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - calico-v1
            - --namespace={{ .Release.Namespace }}
            - --log-level={{ .Values.controller.logLevel }}
          {{- with include "causeway.apiserver" . }}
          env:
            {{- . | nindent 12 }}
          {{- end }}
          resources:
            {{- toYaml .Values.controller.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
  strategy: {type: Recreate} # a pod marks the Lease as stopped when it ends
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
rules:
  # After a takeover, the admission policy causeway-calico-v1-unused refuses the kinds that this rule lacks.
  - apiGroups: [crd.projectcalico.org]
    resources: {{- toYaml $originals | nindent 6 }}
    verbs: [get, list, watch]
  - apiGroups: [projectcalico.org]
    resources: {{- toYaml $copies | nindent 6 }}
    verbs: [get, list, watch, create, update, delete]
  # With the group projectcalico.org, this rule would enable causeway-tiered-policies for all users.
  - apiGroups: ["*"]
    resources: [tier.{{ join ", tier." $tiered }}]
    verbs: [create, update, delete]
  - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [get, create]}
  {{- if .Values.calicoV1.readHelmReleases }}
  - {apiGroups: [""], resources: [secrets], verbs: [get, list]}
  {{- end }}
---
# Helm's client-side apply moves an object to projectcalico.org/v3 without writing it. Only the release's Secret shows that.
# This role has no effect until a RoleBinding grants it in the namespace of such a release.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-helm
  labels: {{ $labels }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get, list]}
{{- range .Values.calicoV1.helmNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-helm
  namespace: {{ quote . }}
  labels: {{ $labels }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}-helm}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace }}}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [{{ $name }}], verbs: [create, patch]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [causeway-takeover], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
---
# Refuses changes of a copy that the copier would revert.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-copies
  labels: {{ $labels }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: ["*"]
        operations: [UPDATE, DELETE]
        resources: {{- toYaml $copies | nindent 10 }}
  matchConditions:
    - name: not-the-copier
      expression: request.userInfo.username != '{{ $user }}'
    - name: copy
      expression: oldObject.metadata.?annotations[?'causeway-net.github.io/calico-v1'].hasValue()
  variables:
    - name: marks
      expression: oldObject.metadata.annotations
    - name: original
      expression: |-
        request.resource.resource.replace('ipamconfigurations', 'ipamconfigs') + '.crd.projectcalico.org ' + string(variables.marks['causeway-net.github.io/calico-v1'])
    - name: fields
      expression: variables.marks[?'causeway-net.github.io/calico-v1-fields'].orValue('').split(',')
    - name: labels
      expression: variables.marks[?'causeway-net.github.io/calico-v1-labels'].orValue('').split(',')
    - name: metadata
      expression: |-
        dyn(request.operation == 'DELETE' ? oldObject : object).metadata
    - name: applied
      expression: |-
        variables.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'].hasValue()
        || variables.metadata.?managedFields.orValue([]).exists(m, m.operation == 'Apply')
    # A file of projectcalico.org/v3 may define the object, and its tool must be able to delete it.
    - name: shared
      expression: |-
        variables.applied || 'meta.helm.sh/release-name' in variables.marks
        || variables.marks[?'causeway-net.github.io/calico-v1-record'].orValue('').contains('"shared":true')
  validations:
    - expression: |-
        request.operation != 'DELETE' || variables.shared
        || has(oldObject.metadata.namespace) && has(namespaceObject.metadata.deletionTimestamp)
      messageExpression: "'Causeway copies this object from ' + variables.original + '; delete that original'"
    - expression: |-
        request.operation != 'UPDATE'
        || variables.fields.all(f, f == '*' ? object.?spec == oldObject.?spec : dyn(object).?spec[?f] == dyn(oldObject).?spec[?f])
        && (variables.applied || !object.metadata.?annotations[?'causeway-net.github.io/calico-v1'].hasValue()
          || variables.labels.all(k, object.metadata.?labels[?k] == oldObject.metadata.?labels[?k]))
      messageExpression: |-
        'Causeway copies this object from ' + variables.original
        + '; change that original. To move it to projectcalico.org/v3, apply it there unchanged, and then delete the original'
    # The apply of an older dump would erase each record of the file, and the copy would be deleted with its original.
    - expression: |-
        request.operation != 'UPDATE' || !variables.marks[?'causeway-net.github.io/calico-v1-record'].orValue('').contains('"shared":true')
        || object.metadata.?annotations[?'causeway-net.github.io/calico-v1-record'].orValue('"shared":true').contains('"shared":true')
      message: this object was also written in projectcalico.org/v3 since it was saved; omit it from the dump
---
# Warns about the deletions that causeway-calico-v1-copies permits.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-recreated
  labels: {{ $labels }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: ["*"]
        operations: [DELETE]
        resources: {{- toYaml $copies | nindent 10 }}
  matchConditions:
    - name: not-the-copier
      expression: request.userInfo.username != '{{ $user }}'
  validations:
    - expression: "!oldObject.metadata.?annotations[?'causeway-net.github.io/calico-v1'].hasValue()"
      message: this object is a copy; it exists again for as long as its original in crd.projectcalico.org/v1 does
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-v1-recreated
  labels: {{ $labels }}
spec: {policyName: causeway-calico-v1-recreated, validationActions: [Warn]}
---
# A new original replaces the object of that name in projectcalico.org/v3, so the right to create does not suffice.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-originals
  labels: {{ $labels }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [crd.projectcalico.org]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: {{- toYaml $originals | nindent 10 }}
  validations:
    - expression: authorizer.requestResource.check('update').allowed() || authorizer.requestResource.check('patch').allowed()
      reason: Forbidden
      message: Causeway's copy of this object can replace one of projectcalico.org/v3; grant this user update or patch on the kind
---
# Keeps the CRDs when Calico's files are pruned, and restricts the copier to this API group.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-group
  labels: {{ $labels }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [apiextensions.k8s.io], apiVersions: ["*"], resources: [customresourcedefinitions], operations: [CREATE]}
      - apiGroups: [apiextensions.k8s.io]
        apiVersions: ["*"]
        resources: [customresourcedefinitions]
        operations: [DELETE]
        resourceNames:
          {{- range $originals }}
          - {{ . }}.crd.projectcalico.org
          {{- end }}
  validations:
    - expression: request.operation != 'DELETE' || oldObject.metadata.?annotations[?'causeway-net.github.io/allow-deletion'].orValue('') == 'true'
      message: >-
        Causeway applies the objects of this CRD; keep it, or first run `kubectl causeway takeover finish --calico-v1=false`
        (Helm: calicoV1.enabled=false)
    - expression: |-
        request.userInfo.username != '{{ $user }}'
        || object.spec.group == 'crd.projectcalico.org' && !dyn(object).spec.?conversion.?webhook.hasValue()
      message: the copier may only define the group crd.projectcalico.org, without a webhook
{{- range list "copies" "originals" "group" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-v1-{{ . }}
  labels: {{ $labels }}
spec: {policyName: causeway-calico-v1-{{ . }}, validationActions: [Deny]}
{{- end }}
{{- /* The originals get the checks of projectcalico.org/v3 for tiers, port ranges and DNS names. */}}
{{- range $policy, $file := dict "tiered-policies" (and .Values.policies.nodeBinding "tiers") "policy-ports" (and .Values.policies.warnings "warnings-typos") "policy-domains" (and .Values.policies.warnings "warnings-domains") }}
{{- if $file }}
{{- range $.Files.Get (printf "files/policies/%s.yaml" $file) | splitList "\n---\n" }}
{{- if contains (printf "  name: causeway-%s\n" $policy) . }}
---
{{ . | replace (print "causeway-" $policy) (print "causeway-calico-v1-" $policy) | replace "[projectcalico.org]" "[crd.projectcalico.org]" | replace "[v3]" "[v1]" }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
