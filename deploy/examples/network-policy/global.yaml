apiVersion: projectcalico.org/v3
kind: StagedGlobalNetworkPolicy
metadata: {name: default-deny}
spec:
  namespaceSelector: has(kubernetes.io/metadata.name) && kubernetes.io/metadata.name != 'kube-system'
  types: [Ingress, Egress]
  egress:
    - action: Allow
      destination:
        services: {name: kube-dns, namespace: kube-system}
