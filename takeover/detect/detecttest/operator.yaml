# Calico 3.32 from the operator, with an image that has no tag.
apiVersion: operator.tigera.io/v1
kind: Installation
metadata: {name: default}
spec:
  variant: Calico
  cni: {type: Calico, ipam: {type: Calico}, binDir: /var/lib/cni/bin}
  controlPlaneReplicas: 3
  calicoNetwork:
    bgp: Enabled
    linuxDataplane: Nftables
    mtu: 1400
    containerIPForwarding: Enabled
    nodeAddressAutodetectionV4: {interface: eth.*}
    ipPools: [{name: pods, cidr: 10.244.0.0/16, blockSize: 30, encapsulation: VXLAN}]
---
{apiVersion: crd.projectcalico.org/v1, kind: ClusterInformation, metadata: {name: default}, spec: {calicoVersion: v3.32.1}}
---
{apiVersion: crd.projectcalico.org/v1, kind: FelixConfiguration, metadata: {name: default}, spec: {nftablesMode: Enabled, bpfEnabled: false, healthPort: 9199}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: cni-config, namespace: calico-system}
data:
  config: |
    {"name": "k8s-pod-network", "plugins": [
      {"type": "calico", "mtu": 1400, "container_settings": {"allow_ip_forwarding": true},
       "ipam": {"type": "calico-ipam", "assign_ipv4": "true", "assign_ipv6": "false"}},
      {"type": "portmap"}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: calico-node
  namespace: calico-system
  ownerReferences: [{apiVersion: operator.tigera.io/v1, kind: Installation, name: default, uid: installation}]
spec:
  selector: {matchLabels: {k8s-app: calico-node}}
  template:
    spec:
      initContainers:
        - {name: install-cni, env: [{name: CNI_NETWORK_CONFIG, valueFrom: {configMapKeyRef: {name: cni-config, key: config}}}]}
      containers:
        - name: calico-node
          image: quay.io/calico/node@sha256:0123
          env:
            - {name: DATASTORE_TYPE, value: kubernetes}
            - {name: CLUSTER_TYPE, value: "k8s,operator"}
            - {name: CALICO_NETWORKING_BACKEND, value: bird}
            - {name: IP, value: autodetect}
            - {name: IP_AUTODETECTION_METHOD, value: interface=eth.*}
            - {name: FELIX_DEFAULTENDPOINTTOHOSTACTION, value: ACCEPT}
            - {name: FELIX_HEALTHENABLED, value: "true"}
            - {name: FELIX_HEALTHPORT, value: "9199"}
            - {name: FELIX_TYPHAK8SSERVICENAME, value: calico-typha}
      volumes:
        - {name: cni-bin-dir, hostPath: {path: /var/lib/cni/bin}}
---
apiVersion: v1
kind: Pod
metadata: {name: calico-node-n1, namespace: calico-system, labels: {k8s-app: calico-node}}
spec: {nodeName: n1, hostNetwork: true, containers: [{name: calico-node, image: node}]}
status: {phase: Running, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Pod
metadata: {name: calico-node-n2, namespace: calico-system, labels: {k8s-app: calico-node}}
spec: {nodeName: n2, hostNetwork: true, containers: [{name: calico-node, image: node}]}
status: {phase: Running, conditions: [{type: Ready, status: "True"}]}
