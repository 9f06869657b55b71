---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: blockaffinities.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: BlockAffinity
    listKind: BlockAffinityList
    plural: blockaffinities
    shortNames:
      - affinity
      - affinities
    singular: blockaffinity
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.cidr
          name: CIDR
          type: string
        - jsonPath: .spec.node
          name: Node
          type: string
        - jsonPath: .spec.type
          name: Type
          type: string
        - jsonPath: .spec.state
          name: State
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: BlockAffinity records which node owns a block in Calico's IPAM.
          properties:
            apiVersion:
              description: |-
                APIVersion defines the versioned schema of this representation of an object.
                Servers should convert recognized schemas to the latest internal value, and
                may reject unrecognized values.
                More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
              type: string
            kind:
              description: |-
                Kind is a string value representing the REST resource this object represents.
                Servers may infer this from the endpoint the client submits requests to.
                Cannot be updated.
                In CamelCase.
                More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
              type: string
            metadata:
              type: object
            spec:
              description: BlockAffinitySpec is the state of a BlockAffinity.
              properties:
                cidr:
                  description: CIDR of the block.
                  format: cidr
                  type: string
                deleted:
                  default: false
                  description: Deleted marks an affinity that is about to be deleted.
                  type: boolean
                node:
                  type: string
                state:
                  description: BlockAffinityState is the state of a claim; empty means confirmed.
                  enum:
                    - ""
                    - confirmed
                    - pending
                    - pendingDeletion
                  type: string
                type:
                  description: 'Type of the owner: "host" or "virtual".'
                  type: string
              required:
                - cidr
                - deleted
                - node
                - state
              type: object
          type: object
      served: true
      storage: true
      subresources: {}
