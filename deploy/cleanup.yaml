# Removes all that Causeway made on one node, as a Job there. `kubectl causeway uninstall` does it for all nodes.
# NODE stands for the node's name:
#   sed 's/NODE$/node1/' deploy/cleanup.yaml | kubectl create -f -
# The DaemonSet must be gone, its ServiceAccount and rights must not.
apiVersion: batch/v1
kind: Job
metadata:
  generateName: causeway-cleanup-
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: cleanup}
spec:
  backoffLimit: 5
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: cleanup}
    spec:
      nodeName: NODE
      serviceAccountName: causeway-agent
      restartPolicy: Never
      hostNetwork: true
      enableServiceLinks: false
      dnsPolicy: Default
      tolerations:
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
        appArmorProfile: {type: Unconfined}
        seLinuxOptions: {level: s0, type: spc_t}
      containers:
        - name: cleanup
          image: ghcr.io/causeway-net/causeway:v0.7.0
          imagePullPolicy: IfNotPresent
          args:
            - agent
            - --cleanup
            - --datastore=kubernetes
            - --proc-sys=/host/proc/sys
            - --cni-conf-dir=/host/etc/cni/net.d
            - --cni-bin-dir=/host/opt/cni/bin
          env:
            - name: CAUSEWAY_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          resources: # the agent's; add limits if a ResourceQuota requires them
            requests: {cpu: 100m, memory: 96Mi}
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN, NET_RAW, SYS_ADMIN, DAC_OVERRIDE, FOWNER]
          volumeMounts:
            - {name: run, mountPath: /run/causeway}
            - {name: state, mountPath: /var/lib/causeway}
            - {name: cni-bin, mountPath: /host/opt/cni/bin}
            - {name: cni-conf, mountPath: /host/etc/cni/net.d}
            - {name: sysctl-net, mountPath: /host/proc/sys/net}
            - {name: xtables-lock, mountPath: /run/xtables.lock}
      volumes:
        - {name: run, hostPath: {path: /run/causeway, type: DirectoryOrCreate}}
        - {name: state, hostPath: {path: /var/lib/causeway, type: DirectoryOrCreate}}
        - {name: cni-bin, hostPath: {path: /opt/cni/bin, type: DirectoryOrCreate}}
        - {name: cni-conf, hostPath: {path: /etc/cni/net.d, type: DirectoryOrCreate}}
        - {name: sysctl-net, hostPath: {path: /proc/sys/net, type: Directory}}
        - {name: xtables-lock, hostPath: {path: /run/xtables.lock, type: FileOrCreate}}
