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
