# Calico's stored objects, with the defaults that calicoctl would write.
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: routed-v4}
spec: {cidr: "10.244.0.0/17", blockSize: 28, ipipMode: Never, vxlanMode: Never, natOutgoing: false, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: routed-v6}
spec: {cidr: "fd44::/49", blockSize: 124, ipipMode: Never, vxlanMode: Never, natOutgoing: false, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: vxlan-v4}
spec: {cidr: "10.244.128.0/17", blockSize: 28, ipipMode: Never, vxlanMode: Always, natOutgoing: true, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: vxlan-v6}
spec: {cidr: "fd44:0:0:8000::/49", blockSize: 124, ipipMode: Never, vxlanMode: Always, natOutgoing: true, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
---
# With the default of 15 minutes, Calico's garbage collector would never release an address during the test.
apiVersion: crd.projectcalico.org/v1
kind: KubeControllersConfiguration
metadata: {name: default}
spec:
  healthChecks: Enabled
  logSeverityScreen: Info
  controllers: {node: {reconcilerPeriod: 5m0s, syncLabels: Enabled, leakGracePeriod: 2m0s}}
