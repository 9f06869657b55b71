# Two nodes, a pool, and two pods with their block.
{apiVersion: v1, kind: Node, metadata: {name: n1, labels: {kubernetes.io/os: linux}, annotations: {projectcalico.org/IPv4Address: 192.0.2.1/24}}}
---
{apiVersion: v1, kind: Node, metadata: {name: n2, labels: {kubernetes.io/os: linux}, annotations: {projectcalico.org/IPv4Address: 192.0.2.2/24, projectcalico.org/ASNumber: "64513"}}}
---
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: default, uid: web, annotations: {cni.projectcalico.org/podIP: 10.244.0.1/32}}
spec: {nodeName: n1, containers: [{name: web, image: web}]}
status: {phase: Running, podIPs: [{ip: 10.244.0.1}]}
---
apiVersion: v1
kind: Pod
metadata: {name: db, namespace: default, uid: db}
spec: {nodeName: n1, containers: [{name: db, image: db}]}
status: {phase: Running, podIPs: [{ip: 10.244.0.2}]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: pods, annotations: {projectcalico.org/metadata: '{"uid":"0b5c","labels":{"team":"net"}}'}}
spec: {cidr: 10.244.0.0/16, blockSize: 30, ipipMode: Never, vxlanMode: Always, natOutgoing: true, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPAMBlock
metadata: {name: 10-244-0-0-30}
spec:
  cidr: 10.244.0.0/30
  affinity: host:n1
  strictAffinity: false
  deleted: false
  sequenceNumber: 1798278282123456789
  allocations: [0, 1, 2, null]
  unallocated: [3]
  attributes:
    - {handle_id: vxlan-tunnel-addr-n1, secondary: {node: n1, type: vxlanTunnelAddress}}
    - {handle_id: cni0.1, secondary: {node: n1, namespace: default, pod: web}}
    - {handle_id: cni0.2, secondary: {node: n1, namespace: default, pod: db}}
---
{apiVersion: crd.projectcalico.org/v1, kind: BlockAffinity, metadata: {name: n1-10-244-0-0-30}, spec: {cidr: 10.244.0.0/30, node: n1, state: confirmed, deleted: "false"}}
