---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: ipamblocks.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: IPAMBlock
    listKind: IPAMBlockList
    plural: ipamblocks
    singular: ipamblock
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.cidr
          name: CIDR
          type: string
        - jsonPath: .spec.affinity
          name: Affinity
          type: string
        - jsonPath: .spec.affinityClaimTime
          name: ClaimTime
          type: date
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: IPAMBlock records the node that owns a block of addresses, and the allocations in the block.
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
              description: IPAMBlockSpec is the state of a block.
              properties:
                affinity:
                  description: Affinity is "host:<node>", "virtual:<name>" or nil.
                  pattern: ^(host|virtual):[a-zA-Z0-9\.\-_]+$
                  type: string
                affinityClaimTime:
                  description: AffinityClaimTime is when Affinity was set.
                  format: date-time
                  type: string
                allocations:
                  description: |-
                    Allocations has one element for each address of the block: null when it is free,
                    otherwise an index into Attributes.
                  items:
                    type: integer
                    nullable: true
                  type: array
                  x-kubernetes-list-type: atomic
                  x-kubernetes-preserve-unknown-fields: true
                attributes:
                  description: Attributes of the allocations.
                  items:
                    description: AllocationAttribute describes the holder of one or more addresses.
                    properties:
                      alternateOwnerAttrs:
                        additionalProperties:
                          type: string
                        description: AlternateOwnerAttrs describe the next holder of the address.
                        type: object
                      handle_id:
                        description: 'HandleID names the holder: "<network>.<containerID>".'
                        type: string
                      releasedAt:
                        description: ReleasedAt is the time at which the address was released and its cooldown began.
                        format: date-time
                        type: string
                      secondary:
                        additionalProperties:
                          type: string
                        description: ActiveOwnerAttrs describe the holder (pod, namespace, node, timestamp).
                        type: object
                    type: object
                  type: array
                  x-kubernetes-list-type: atomic
                cidr:
                  description: CIDR of the block; its BlockName is the object's name.
                  format: cidr
                  maxLength: 49
                  type: string
                deleted:
                  description: Deleted marks a block that is about to be deleted and must not be used.
                  type: boolean
                sequenceNumber:
                  default: 0
                  description: SequenceNumber increases with each change of the block.
                  format: int64
                  type: integer
                sequenceNumberForAllocation:
                  additionalProperties:
                    format: int64
                    type: integer
                  description: |-
                    SequenceNumberForAllocation is, for each allocated ordinal, the sequence number
                    of its allocation.
                  type: object
                strictAffinity:
                  description: StrictAffinity lets only the owning node allocate from the block.
                  type: boolean
                unallocated:
                  description: Unallocated lists the free ordinals, longest idle first.
                  items:
                    type: integer
                  type: array
                  x-kubernetes-list-type: atomic
              required:
                - allocations
                - attributes
                - cidr
                - strictAffinity
                - unallocated
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: metadata.name must be spec.cidr with dashes, as in 10-244-0-0-26, so that a block has one owner
              rule: '!isCIDR(self.spec.cidr) || self.metadata.name == self.spec.cidr.replace(''.'', ''-'').replace('':'', ''-'').replace(''/'', ''-'')'
            - message: spec.cidr cannot be changed
              rule: self.spec.cidr == oldSelf.spec.cidr
      selectableFields:
        - jsonPath: .spec.affinity
      served: true
      storage: true
      subresources: {}
