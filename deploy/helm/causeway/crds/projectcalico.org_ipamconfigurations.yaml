---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: ipamconfigurations.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: IPAMConfiguration
    listKind: IPAMConfigurationList
    plural: ipamconfigurations
    shortNames:
      - ipamconfig
      - ipamconfigs
    singular: ipamconfiguration
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.strictAffinity
          name: StrictAffinity
          type: boolean
        - jsonPath: .spec.maxBlocksPerHost
          name: MaxBlocksPerHost
          type: integer
        - jsonPath: .spec.autoAllocateBlocks
          name: AutoAllocateBlocks
          type: boolean
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: IPAMConfiguration is the IPAM configuration of the cluster; its name is "default".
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
              description: IPAMConfigurationSpec is the desired state of an IPAMConfiguration.
              properties:
                autoAllocateBlocks:
                  default: true
                  description: AutoAllocateBlocks lets nodes claim blocks on demand; default true.
                  type: boolean
                ipCooldownSeconds:
                  description: IPCooldownSeconds is how long a released address is not reused.
                  format: int32
                  maximum: 1200
                  minimum: 0
                  type: integer
                kubeVirtVMAddressPersistence:
                  description: KubeVirtVMAddressPersistence lets virtual machines keep their addresses.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                maxBlocksPerHost:
                  default: 0
                  description: MaxBlocksPerHost is how many blocks a node may claim; 0 means 20.
                  format: int32
                  maximum: 1000000
                  minimum: 0
                  type: integer
                strictAffinity:
                  default: false
                  description: StrictAffinity prevents a node from borrowing addresses from other nodes' blocks.
                  type: boolean
              required:
                - autoAllocateBlocks
                - strictAffinity
              type: object
          type: object
          x-kubernetes-validations:
            - message: metadata.name of the IPAMConfiguration must be default
              rule: self.metadata.name == 'default'
      served: true
      storage: true
      subresources: {}
