# The ranges of the Nodes' podCIDRs, with Calico's default block sizes, which host-local ignores.
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: routed-v4}
spec: {cidr: "10.244.0.0/16", blockSize: 26, ipipMode: Never, vxlanMode: Never, natOutgoing: true, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: routed-v6}
spec: {cidr: "fd44::/48", blockSize: 122, ipipMode: Never, vxlanMode: Never, natOutgoing: true, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
