apiVersion: v1
kind: Pod
metadata: {name: causeway-host-address, namespace: kube-system}
spec:
  hostNetwork: true
  priorityClassName: system-node-critical
  priority: 2000001000 # kubelet does not resolve the class of a static pod
  securityContext:
    seccompProfile: {type: RuntimeDefault}
    seLinuxOptions: {level: s0, type: spc_t}
  containers:
    - name: host-address
      image: ghcr.io/causeway-net/causeway:v0.7.0
      args: [host-address, 192.0.2.10]
      resources:
        requests: {cpu: 25m, memory: 32Mi}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL], add: [NET_ADMIN]}
      volumeMounts:
        - {name: run, mountPath: /run/causeway}
  volumes:
    - {name: run, hostPath: {path: /run/causeway, type: DirectoryOrCreate}}
