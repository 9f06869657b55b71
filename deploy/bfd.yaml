# BFD for BGP peers: kubectl apply --server-side -f bfd.yaml
# Made by `make manifests` from deploy/helm/causeway; edit that.
---
# The BFD process has no API token and keeps running while agents restart. During an upgrade the new pod starts
# next to the old one and takes over its sessions.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: causeway-bfd
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: bfd}
  annotations: {argocd.argoproj.io/sync-options: Delete=false}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: bfd}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  minReadySeconds: 5 # the old pod must not get SIGTERM before the new one has taken over
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: bfd}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      hostNetwork: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 5
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
        appArmorProfile: {type: Unconfined} # the hostPath volume has the host's security labels
        seLinuxOptions: {level: s0, type: spc_t}
      containers:
        - name: bfd
          image: ghcr.io/causeway-net/causeway:v0.7.0
          imagePullPolicy: IfNotPresent
          args: [bfd, --log-level=info]
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
          securityContext: # needed only to switch to an unprivileged user with real-time priority
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [CHOWN, SETGID, SETUID, SYS_NICE]
          volumeMounts:
            - {name: run, mountPath: /run/causeway/bfd}
      volumes:
        - {name: run, hostPath: {path: /run/causeway/bfd, type: DirectoryOrCreate}}
