{{- define "causeway.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "causeway.pullSecrets" -}}
{{- with .Values.imagePullSecrets -}}
imagePullSecrets:
{{- range . }}
  - name: {{ . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "causeway.apiserver" -}}
{{- with .Values.kubernetesService.host -}}
- name: KUBERNETES_SERVICE_HOST
  value: {{ . | quote }}
{{- end }}
{{- with .Values.kubernetesService.port }}
- name: KUBERNETES_SERVICE_PORT
  value: {{ . | toString | quote }}
{{- end }}
{{- end }}

{{- /* host and port of an address such as 127.0.0.1:9099 or [::1]:9099 */ -}}
{{- define "causeway.probe" -}}
{{- $port := regexFind "[0-9]+$" .address -}}
httpGet: {host: "{{ .address | trimSuffix (printf ":%s" $port) | trimAll "[]" }}", port: {{ $port }}, path: {{ .path }}}
{{- end }}

{{- /* Not empty during the takeover of a Calico cluster. With --reuse-values there may be no value "takeover". */ -}}
{{- define "causeway.takeover" -}}
{{- if (.Values.takeover | default dict).enabled }}true{{ end -}}
{{- end }}

{{- /* During a takeover the default health ports are in use: 9099 by Felix, and 9098 by Typha. */ -}}
{{- define "causeway.agentHealth" -}}
{{- if include "causeway.takeover" . }}{{ regexReplaceAll ":9099$" .Values.agent.healthAddress ":9097" }}{{ else }}{{ .Values.agent.healthAddress }}{{ end -}}
{{- end }}

{{- define "causeway.controllerHealth" -}}
{{- if include "causeway.takeover" . }}{{ regexReplaceAll ":9098$" .Values.controller.healthAddress ":9096" }}{{ else }}{{ .Values.controller.healthAddress }}{{ end -}}
{{- end }}

{{- /* The nodes of the controller and of the hook. */ -}}
{{- define "causeway.controllerPlacement" -}}
nodeSelector:
  kubernetes.io/os: linux
  {{- with .Values.controller.nodeSelector }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
tolerations:
  - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoSchedule}
  - {key: node.kubernetes.io/network-unavailable, operator: Exists, effect: NoSchedule}
  - {key: node.cloudprovider.kubernetes.io/uninitialized, operator: Exists, effect: NoSchedule}
  - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
  - {key: node-role.kubernetes.io/etcd, operator: Exists} # Rancher's first node has it, with NoExecute
  - {key: CriticalAddonsOnly, operator: Exists}
  {{- with .Values.controller.tolerations }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- /* Flux and Argo CD must not delete the objects that pods depend on. `takeover abort` must be able to. */ -}}
{{- define "causeway.neverPruned" -}}
{{- if not (include "causeway.takeover" .) }}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
{{- end }}
{{- end }}
