{{- /* A Job that runs `causewayctl helm-hook`. It is in the host's network, because the pod network may not exist. */ -}}
{{- define "causeway.hookJob" -}}
{{- $values := .root.Values -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .name }}
  namespace: {{ .root.Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: helm-hook}
  annotations:
    helm.sh/hook: {{ .events }}
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240 # within Helm's default timeout
  ttlSecondsAfterFinished: 3600 # older versions of Helm do not print the log
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: helm-hook}
    spec:
      serviceAccountName: {{ .account }}
      priorityClassName: system-cluster-critical
      restartPolicy: Never
      hostNetwork: true
      enableServiceLinks: false
      dnsPolicy: Default
      {{- with include "causeway.pullSecrets" .root }}
      {{- . | nindent 6 }}
      {{- end }}
      {{- include "causeway.controllerPlacement" .root | nindent 6 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: hook
          image: {{ include "causeway.image" .root }}
          imagePullPolicy: {{ $values.image.pullPolicy }}
          command: [causewayctl, helm-hook]
          args: {{ toJson .args }}
          {{- with include "causeway.apiserver" .root }}
          env:
            {{- . | nindent 12 }}
          {{- end }}
          resources:
            {{- toYaml $values.controller.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
{{- end }}

{{- /*
Refuses `helm uninstall` while pods use Causeway. Helm's error has the name of the Job.
`helm template` has no cluster and omits the hook, because kubectl would run it at once. `takeover abort` needs `helm uninstall`.
*/}}
{{- if and (lookup "v1" "Namespace" "" "kube-system") (not (include "causeway.takeover" .)) }}
{{- $args := list "pre-delete" .Release.Namespace .Release.Name (toString .Release.Revision) }}
---
{{ include "causeway.hookJob" (dict "root" . "name" "use-kubectl-causeway-uninstall" "events" "pre-delete" "account" "causeway-controller" "args" $args) }}
{{- end }}

{{- /* Applies the values to objects that exist outside the release. _objects.tpl explains when. */}}
{{- with (include "causeway.objectPlan" . | fromJson).adopt }}
{{- $name := "causeway-controller-adopt" }}
{{- $events := "pre-install,pre-upgrade,pre-rollback" }}
{{- $labels := dict "app.kubernetes.io/name" "causeway" "app.kubernetes.io/component" "helm-hook" }}
{{- $annotations := dict "helm.sh/hook" $events "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed" }}
{{- $metadata := dict "name" $name "labels" $labels "annotations" $annotations }}
{{- $args := list "adopt" }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ merge (dict "namespace" $.Release.Namespace) $metadata | toJson }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{ toJson $metadata }}
rules:
  {{- range . }}
  {{- /* The kubelet would expand a dollar sign in an argument. */}}
  {{- $args = append $args (toJson . | replace "$" "\\u0024") }}
  - {apiGroups: [projectcalico.org], resources: [{{ lower .kind }}s], resourceNames: [{{ quote .metadata.name }}], verbs: [create, patch]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace }}}
---
{{ include "causeway.hookJob" (dict "root" $ "name" $name "events" $events "account" $name "args" $args) }}
{{- end }}
