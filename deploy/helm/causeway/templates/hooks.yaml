{{- /*
Refuses `helm uninstall` while pods use Causeway. Helm's error has the name of the Job. The Job is in the host's network,
because the pod network may not exist.

`helm template` has no cluster and omits the hook, because kubectl would run it at once. `takeover abort` needs `helm uninstall`.
*/ -}}
{{- if and (lookup "v1" "Namespace" "" "kube-system") (not (include "causeway.takeover" .)) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: use-kubectl-causeway-uninstall
  namespace: {{ .Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: helm-hook}
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- /* Only the helm program has a commit. Programs that embed Helm, such as Flux, can crash when they print a log. */}}
    {{- if and .Capabilities.HelmVersion.GitCommit (not (.Capabilities.APIVersions.Has "helm.toolkit.fluxcd.io/v2")) }}
    helm.sh/hook-output-log-policy: hook-failed
    {{- end }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240 # within Helm's default timeout
  ttlSecondsAfterFinished: 3600 # Helm does not always print the log
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: helm-hook}
    spec:
      serviceAccountName: causeway-controller
      priorityClassName: system-cluster-critical
      restartPolicy: Never
      hostNetwork: true
      enableServiceLinks: false
      dnsPolicy: Default
      {{- with include "causeway.pullSecrets" . }}
      {{- . | nindent 6 }}
      {{- end }}
      {{- include "causeway.controllerPlacement" . | nindent 6 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: hook
          image: {{ include "causeway.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [causewayctl, helm-hook]
          args: {{ list "pre-delete" .Release.Namespace .Release.Name (toString .Release.Revision) | toJson }}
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
{{- end }}
