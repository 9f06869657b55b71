# Racks whose ToR switches peer with the nodes. Replace AS numbers, addresses and labels.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - pools.yaml
  - bgp.yaml
  - rack1.yaml
  - rack2.yaml
patches: # The controller could start before pools.yaml is applied, and create other pools.
  - target: {kind: Deployment, name: causeway-controller}
    patch: |-
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --no-default-pools}
