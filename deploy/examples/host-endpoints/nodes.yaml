apiVersion: projectcalico.org/v3
kind: StagedGlobalNetworkPolicy
metadata: {name: nodes}
spec:
  selector: has(kubernetes.io/hostname) && !has(projectcalico.org/namespace)
  types: [Ingress]
  ingress:
    - action: Allow
      source:
        nets: [172.30.0.0/16, 10.244.0.0/16]
    - action: Allow
      source:
        nets: ["fd30::/32", "fd44::/48"]
