apiVersion: v1
kind: ServiceAccount
metadata:
  name: causeway-controller
  namespace: {{ .Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  {{- include "causeway.neverPruned" . }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: causeway-controller
  namespace: {{ .Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  {{- $objects := include "causeway.objects" . | fromJson | keys | sortAlpha | join "," }}
  {{- $annotations := (include "causeway.neverPruned" . | fromYaml).annotations | default dict }}
  {{- with $objects }}{{ $_ := set $annotations "causeway-net.github.io/chart-objects" . }}{{ end }}
  {{- with $annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  replicas: {{ .Values.controller.replicas }}
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  strategy: # there may be no third node for one more
    type: RollingUpdate
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
    spec:
      serviceAccountName: causeway-controller
      priorityClassName: system-cluster-critical
      # It makes the first pools, so it must run before any pod can have an address.
      hostNetwork: true
      enableServiceLinks: false
      dnsPolicy: Default
      terminationGracePeriodSeconds: 15
      {{- with include "causeway.pullSecrets" . }}
      {{- . | nindent 6 }}
      {{- end }}
      {{- include "causeway.controllerPlacement" . | nindent 6 }}
      affinity:
        podAntiAffinity: # two on one node would want the same port
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: controller
          image: {{ include "causeway.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - controller
            - --namespace={{ .Release.Namespace }}
            - --health-address={{ include "causeway.controllerHealth" . }}
            - --log-level={{ .Values.controller.logLevel }}
            {{- if include "causeway.takeover" . }}
            - --takeover
            {{- else }}
            {{- /* In a takeover Typha may have the port. */}}
            {{- $stream := .Values.controller.podStream | default dict }}
            {{- if dig "enabled" true $stream }}
            - --pod-stream-address=[$(HOST_IP)]:{{ dig "port" 5473 $stream }}
            - --pod-stream-min-nodes={{ dig "minNodes" 50 $stream | int }}
            {{- end }}
            {{- end }}
            {{- with .Values.controller.metricsAddress }}
            - --metrics-address={{ . }}
            {{- end }}
            {{- with .Values.controller.persistentAddressGrace }}
            - --persistent-address-grace={{ . }}
            {{- end }}
            {{- with .Values.controller.nodeGrace }}
            - --node-grace={{ . }}
            {{- end }}
            {{- $skipped := include "causeway.skippedDefaults" . | splitList " " | compact }}
            {{- if has "IPPool" $skipped }}
            - --no-default-pools
            {{- end }}
            {{- with without $skipped "IPPool" }}
            - --no-default-configurations={{ join "," . }}
            {{- end }}
            {{- range $family, $pool := .Values.controller.defaultPools }}
            {{- range $key, $value := $pool }}
            - {{ printf "--%s-pool%s=%v" $family (get (dict "cidr" "" "blockSize" "-block-size" "natOutgoing" "-nat-outgoing" "ipipMode" "-ipip" "vxlanMode" "-vxlan" "nodeSelector" "-node-selector" "disableBGPExport" "-disable-bgp-export") $key) ($value | toString) | quote }}
            {{- end }}
            {{- end }}
          env:
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- with include "causeway.apiserver" . }}
            {{- . | nindent 12 }}
            {{- end }}
          livenessProbe:
            {{- include "causeway.probe" (dict "address" (include "causeway.controllerHealth" .) "path" "/livez") | nindent 12 }}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            {{- include "causeway.probe" (dict "address" (include "causeway.controllerHealth" .) "path" "/readyz") | nindent 12 }}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.controller.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
{{- if gt (int .Values.controller.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: causeway-controller
  namespace: {{ .Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
{{- end }}
