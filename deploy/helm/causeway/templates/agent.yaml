apiVersion: v1
kind: ServiceAccount
metadata:
  name: causeway-agent
  namespace: {{ .Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  {{- include "causeway.neverPruned" . }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: causeway-agent
  namespace: {{ .Release.Namespace }}
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  {{- include "causeway.neverPruned" . }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: {{ .Values.agent.maxUnavailable }}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent, causeway-net.github.io/dns-names: "true"}
    spec:
      serviceAccountName: causeway-agent
      priorityClassName: system-node-critical
      hostNetwork: true
      enableServiceLinks: false
      dnsPolicy: Default # the cluster's DNS needs this network first
      terminationGracePeriodSeconds: 15
      {{- with include "causeway.pullSecrets" . }}
      {{- . | nindent 6 }}
      {{- end }}
      nodeSelector:
        kubernetes.io/os: linux
        {{- with .Values.agent.nodeSelector }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      tolerations: # a node is tainted until its network is up, and needs it whatever its taints
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
        # The host's folders and the pods' network namespaces carry the host's labels.
        appArmorProfile: {type: Unconfined}
        seLinuxOptions: {level: s0, type: spc_t}
      initContainers:
        - name: install # the CNI plugins, onto the host
          image: {{ include "causeway.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [install, --source-dir=/opt/cni/bin, --bin-dir=/host/opt/cni/bin{{ if include "causeway.takeover" . }}, --takeover{{ end }}{{ if .Values.agent.calicoCNIFile }}, --link-calico{{ end }}]
          resources: # a ResourceQuota requires them; the pod's total is that of its largest step, so it does not grow
            {{- toYaml .Values.agent.resources | nindent 12 }}
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [DAC_OVERRIDE, FOWNER] # the host's directory may belong to another user
          volumeMounts:
            - {name: cni-bin, mountPath: /host/opt/cni/bin}
      containers:
        - name: agent
          image: {{ include "causeway.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - agent
            - --datastore=kubernetes
            - --proc-sys=/host/proc/sys
            - --cni-conf-dir=/host/etc/cni/net.d
            - --secret-namespace={{ .Release.Namespace }}
            - --health-address={{ include "causeway.agentHealth" . }}
            - --log-level={{ .Values.agent.logLevel }}
            - --iptables-backend={{ .Values.agent.iptablesBackend }}
            {{- if include "causeway.takeover" . }}
            - --takeover
            - --takeover-cni-bin-dir=/host/opt/cni/bin
            {{- end }}
            {{- with .Values.agent.metricsAddress }}
            - --metrics-address={{ . }}
            {{- end }}
            {{- with .Values.agent.serviceProxyHealth }}
            - {{ printf "--service-proxy-health=%s" . | quote }}
            {{- end }}
            {{- with .Values.agent.ipAutodetectionMethod }}
            - {{ printf "--ip-autodetection-method=%s" . | quote }}
            {{- end }}
            {{- with .Values.agent.ip6AutodetectionMethod }}
            - {{ printf "--ip6-autodetection-method=%s" . | quote }}
            {{- end }}
            {{- with .Values.agent.calicoCNIFile }}
            - {{ printf "--cni-conf-alias=%s" . | quote }}
            {{- end }}
            {{- if .Values.agent.allowIPForwarding }}
            - --allow-ip-forwarding
            {{- end }}
            {{- if eq (toString .Values.agent.flowOffload) "ebpf" }}
            - --flow-offload=ebpf
            {{- else if .Values.agent.flowOffload }}
            - --flow-offload
            {{- end }}
            {{- if .Values.agent.podAnnotations }}
            - --pod-annotations
            {{- end }}
            {{- with .Values.agent.resync }}
            - --resync={{ . }}
            {{- end }}
          env:
            - name: CAUSEWAY_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- with include "causeway.apiserver" . }}
            {{- . | nindent 12 }}
            {{- end }}
          livenessProbe:
            {{- include "causeway.probe" (dict "address" (include "causeway.agentHealth" .) "path" "/livez") | nindent 12 }}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            {{- include "causeway.probe" (dict "address" (include "causeway.agentHealth" .) "path" "/readyz") | nindent 12 }}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.agent.resources | nindent 12 }}
          securityContext: # not privileged; cmd/causeway/agent.go says what each capability is for
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN, NET_RAW, NET_BIND_SERVICE, SYS_ADMIN, SETUID, SETGID, SETPCAP, CHOWN, FOWNER, DAC_OVERRIDE, KILL]
          volumeMounts:
            - {name: run, mountPath: /run/causeway}
            - {name: state, mountPath: /var/lib/causeway}
            - {name: cni-conf, mountPath: /host/etc/cni/net.d}
            - {name: sysctl-net, mountPath: /host/proc/sys/net}
            - {name: xtables-lock, mountPath: /run/xtables.lock}
            {{- if include "causeway.takeover" . }}
            - {name: cni-bin, mountPath: /host/opt/cni/bin}
            - {name: host-local, mountPath: /var/lib/cni/networks}
            {{- else }}
            - {name: cni-bin, mountPath: /host/cni-plugins, readOnly: true} # the default of --cni-chain-dir
            {{- end }}
            {{- if .Values.agent.mountNetNS }}
            - {name: netns, mountPath: /run/netns, readOnly: true, mountPropagation: HostToContainer}
            {{- end }}
      volumes:
        - {name: run, hostPath: {path: /run/causeway, type: DirectoryOrCreate}}
        - {name: state, hostPath: {path: /var/lib/causeway, type: DirectoryOrCreate}}
        - {name: cni-bin, hostPath: {path: {{ .Values.agent.cniBinDir }}, type: DirectoryOrCreate}}
        - {name: cni-conf, hostPath: {path: {{ .Values.agent.cniConfDir }}, type: DirectoryOrCreate}}
        # of the network namespace of the thread that opens a file there: the host's or a pod's
        - {name: sysctl-net, hostPath: {path: /proc/sys/net, type: Directory}}
        - {name: xtables-lock, hostPath: {path: /run/xtables.lock, type: FileOrCreate}}
        {{- if include "causeway.takeover" . }}
        - {name: host-local, hostPath: {path: /var/lib/cni/networks, type: DirectoryOrCreate}}
        {{- end }}
        {{- if .Values.agent.mountNetNS }}
        - {name: netns, hostPath: {path: /run/netns, type: DirectoryOrCreate}}
        {{- end }}
