apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: installations.operator.tigera.io}
spec:
  group: operator.tigera.io
  names: {kind: Installation, plural: installations}
  scope: Cluster
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
---
apiVersion: operator.tigera.io/v1
kind: Installation
metadata: {name: default, finalizers: [tigera.io/operator-cleanup, operator.tigera.io/apiserver-controller]}
---
apiVersion: v1
kind: Namespace
metadata:
  name: calico-system
  ownerReferences: [{apiVersion: operator.tigera.io/v1, kind: Installation, name: default, uid: "1"}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: calico-node, namespace: calico-system, finalizers: [tigera.io/cni-protector]}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: cni-config
  namespace: calico-system
  ownerReferences: [{apiVersion: operator.tigera.io/v1, kind: Installation, name: default, uid: "1"}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: users-own, namespace: calico-system}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: tigera-operator, namespace: default}
spec:
  selector: {matchLabels: {k8s-app: tigera-operator}}
  template:
    metadata: {labels: {k8s-app: tigera-operator}}
    spec: {containers: [{name: operator, image: none}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: calico-node, namespace: calico-system}
spec:
  selector: {matchLabels: {k8s-app: calico-node}}
  template:
    metadata: {labels: {k8s-app: calico-node}}
    spec: {containers: [{name: calico-node, image: none}]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata:
  name: pods
  annotations: {projectcalico.org/metadata: '{"managedFields":[{"manager":"helm","fieldsV1":{"f:spec":{}}}]}'}
  finalizers: [projectcalico.org/ippool-finalizer]
  ownerReferences: [{apiVersion: example.net/v1, kind: Network, name: net, uid: "4"}]
spec: {cidr: 10.2.0.0/24, blockSize: 30}
---
apiVersion: crd.projectcalico.org/v1
kind: IPAMBlock
metadata: {name: 10-2-0-0-30}
spec:
  affinity: host:n1
  cidr: 10.2.0.0/30
  strictAffinity: false
  allocations: [0, null, null, null]
  unallocated: [1, 2, 3]
  attributes: [{handle_id: k8s-pod-network.c1, secondary: {node: n1, namespace: default, pod: web}}]
  sequenceNumber: 1798278282407697040
  sequenceNumberForAllocation: {"0": 1798278282407697039}
---
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkPolicy
metadata:
  name: default.deny-db
  annotations:
    projectcalico.org/metadata: '{"name":"deny-db","labels":{"team":"a"},"annotations":{"meta.helm.sh/release-name":"db"},
      "managedFields":[{"manager":"helm","operation":"Apply","apiVersion":"projectcalico.org/v3","fieldsType":"FieldsV1",
      "fieldsV1":{"f:spec":{"f:selector":{},"f:types":{},"f:ingress":{}}}}],
      "ownerReferences":[{"apiVersion":"example.net/v1","kind":"Database","name":"db","uid":"2"},
      {"apiVersion":"operator.tigera.io/v1","kind":"Installation","name":"default","uid":"1"},
      {"apiVersion":"crd.projectcalico.org/v1","kind":"GlobalNetworkSet","name":"parent","uid":"3"}]}'
spec: {selector: app == 'db', types: [Ingress], ingress: [{action: Allow}]}
---
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkSet
metadata: {name: deleted-later}
spec: {nets: [192.0.2.0/24]}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v3.projectcalico.org}
spec:
  group: projectcalico.org
  version: v3
  groupPriorityMinimum: 1500
  versionPriority: 200
  insecureSkipTLSVerify: true
  service: {name: calico-api, namespace: calico-system}
