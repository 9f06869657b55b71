# Calico 3.28 from its manifest.
apiVersion: v1
kind: ConfigMap
metadata: {name: calico-config, namespace: kube-system}
data:
  calico_backend: bird
  veth_mtu: "0"
  cni_network_config: |
    {"name": "k8s-pod-network", "cniVersion": "0.3.1", "plugins": [
      {"type": "calico", "nodename": "__KUBERNETES_NODE_NAME__", "mtu": __CNI_MTU__, "ipam": {"type": "calico-ipam"}},
      {"type": "portmap"}, {"type": "bandwidth"}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: calico-node, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: calico-node}}
  template:
    metadata: {labels: {k8s-app: calico-node}}
    spec:
      initContainers:
        - name: install-cni
          image: docker.io/calico/cni:v3.28.5
          env:
            - {name: CNI_NETWORK_CONFIG, valueFrom: {configMapKeyRef: {name: calico-config, key: cni_network_config}}}
            - {name: CNI_MTU, valueFrom: {configMapKeyRef: {name: calico-config, key: veth_mtu}}}
      containers:
        - name: calico-node
          image: docker.io/calico/node:v3.28.5
          envFrom: [{configMapRef: {name: kubernetes-services-endpoint, optional: true}}]
          env:
            - {name: DATASTORE_TYPE, value: kubernetes}
            - {name: NODENAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: CALICO_NETWORKING_BACKEND, valueFrom: {configMapKeyRef: {name: calico-config, key: calico_backend}}}
            - {name: CLUSTER_TYPE, value: "k8s,bgp"}
            - {name: IP, value: autodetect}
            - {name: FELIX_IPINIPMTU, valueFrom: {configMapKeyRef: {name: calico-config, key: veth_mtu}}}
            - {name: FELIX_DEFAULTENDPOINTTOHOSTACTION, value: ACCEPT}
            - {name: FELIX_IPV6SUPPORT, value: "false"}
            - {name: FELIX_HEALTHENABLED, value: "true"}
      volumes:
        - {name: cni-bin-dir, hostPath: {path: /opt/cni/bin}}
        - {name: cni-net-dir, hostPath: {path: /etc/cni/net.d}}
---
apiVersion: crd.projectcalico.org/v1
kind: FelixConfiguration
metadata: {name: default}
spec: {bpfConnectTimeLoadBalancing: TCP, bpfLogLevel: "", floatingIPs: Disabled, logSeverityScreen: Info, reportingInterval: 0s}
---
apiVersion: v1
kind: Pod
metadata: {name: calico-node-n1, namespace: kube-system, labels: {k8s-app: calico-node}}
spec: {nodeName: n1, hostNetwork: true, containers: [{name: calico-node, image: node}]}
status: {phase: Running, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Pod
metadata: {name: calico-node-n2, namespace: kube-system, labels: {k8s-app: calico-node}}
spec: {nodeName: n2, hostNetwork: true, containers: [{name: calico-node, image: node}]}
status: {phase: Running, conditions: [{type: Ready, status: "True"}]}
