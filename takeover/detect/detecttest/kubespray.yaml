# Calico 3.26 from Kubespray. The network configuration is a file on the hosts.
{apiVersion: v1, kind: ConfigMap, metadata: {name: calico-config, namespace: kube-system}, data: {cluster_type: kubespray, calico_backend: vxlan}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: kubernetes-services-endpoint, namespace: kube-system}, data: {KUBERNETES_SERVICE_HOST: 192.0.2.100}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: calico-node, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: calico-node}}
  template:
    spec:
      initContainers:
        - {name: install-cni, env: [{name: CNI_NETWORK_CONFIG_FILE, value: /host/etc/cni/net.d/calico.conflist.template}]}
      containers:
        - name: calico-node
          image: registry.example:5000/calico/node:v3.26.4@sha256:0123
          envFrom: [{configMapRef: {name: kubernetes-services-endpoint, optional: true}}]
          env:
            - {name: DATASTORE_TYPE, value: kubernetes}
            - {name: CALICO_NETWORKING_BACKEND, valueFrom: {configMapKeyRef: {name: calico-config, key: calico_backend}}}
            - {name: CLUSTER_TYPE, valueFrom: {configMapKeyRef: {name: calico-config, key: cluster_type}}}
            - {name: IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: FELIX_DEFAULTENDPOINTTOHOSTACTION, value: RETURN}
            - {name: FELIX_HEALTHHOST, value: localhost}
            - {name: FELIX_HEALTHENABLED, value: "true"}
            - {name: FELIX_IPTABLESBACKEND, value: Auto}
            - {name: FELIX_IPTABLESLOCKTIMEOUTSECS, value: "10"}
            - {name: FELIX_CHAININSERTMODE, value: Insert}
            - {name: FELIX_PROMETHEUSMETRICSENABLED, value: "False"}
---
{apiVersion: crd.projectcalico.org/v1, kind: IPAMHandle, metadata: {name: vxlan-tunnel-addr-n1}, spec: {handleID: vxlan-tunnel-addr-n1}}
---
{apiVersion: crd.projectcalico.org/v1, kind: IPAMHandle, metadata: {name: web}, spec: {handleID: cni0.00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff}}
---
{apiVersion: crd.projectcalico.org/v1, kind: FelixConfiguration, metadata: {name: default}, spec: {ipipEnabled: false, vxlanEnabled: true, bpfEnabled: false, bpfExternalServiceMode: Tunnel, wireguardEnabled: false}}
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
