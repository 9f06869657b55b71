# VXLAN between nodes, without BGP: see README.md here.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - bgp.yaml
  - pools.yaml
patches: # The controller could start before pools.yaml is applied, and create other pools.
  - target: {kind: Deployment, name: causeway-controller}
    patch: |-
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --no-default-pools}
