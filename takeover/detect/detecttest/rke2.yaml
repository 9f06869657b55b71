# Calico 3.30 from RKE2's chart of the operator.
apiVersion: operator.tigera.io/v1
kind: Installation
metadata: {name: default, annotations: {meta.helm.sh/release-name: rke2-calico}}
spec:
  imagePath: rancher
  imagePrefix: mirrored-calico-
  calicoNetwork: {bgp: Disabled, ipPools: [{cidr: 10.244.0.0/16, encapsulation: VXLAN}]}
---
apiVersion: crd.projectcalico.org/v1
kind: FelixConfiguration
metadata: {name: default}
spec: {defaultEndpointToHostAction: Drop, featureDetectOverride: ChecksumOffloadBroken=true, healthPort: 9099, logSeveritySys: Info, wireguardEnabled: false, xdpEnabled: true}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: cni-config, namespace: calico-system}
data:
  config: |
    {"name": "k8s-pod-network", "plugins": [
      {"type": "calico", "mtu": 0, "container_settings": {"allow_ip_forwarding": false},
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
          image: docker.io/rancher/mirrored-calico-node:v3.30.3
          env:
            - {name: DATASTORE_TYPE, value: kubernetes}
            - {name: CLUSTER_TYPE, value: "k8s,operator"}
            - {name: CALICO_NETWORKING_BACKEND, value: vxlan}
            - {name: IP, value: autodetect}
            - {name: IP_AUTODETECTION_METHOD, value: first-found}
            - {name: FELIX_DEFAULTENDPOINTTOHOSTACTION, value: ACCEPT}
            - {name: FELIX_HEALTHENABLED, value: "true"}
            - {name: FELIX_HEALTHPORT, value: "9099"}
            - {name: FELIX_TYPHAK8SSERVICENAME, value: calico-typha}
      volumes:
        - {name: cni-bin-dir, hostPath: {path: /opt/cni/bin}}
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
