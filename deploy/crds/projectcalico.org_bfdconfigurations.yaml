---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: bfdconfigurations.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: BFDConfiguration
    listKind: BFDConfigurationList
    plural: bfdconfigurations
    singular: bfdconfiguration
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.nodeSelector
          name: Node Selector
          type: string
        - jsonPath: .spec.interfaces[0].matchPattern
          name: First Interface
          type: string
        - jsonPath: .spec.interfaces[0].minimumSendInterval
          name: Send
          type: string
        - jsonPath: .spec.interfaces[0].minimumRecvInterval
          name: Receive
          type: string
        - jsonPath: .spec.interfaces[0].multiplier
          name: Multiplier
          type: integer
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: |-
            BFDConfiguration sets the BFD timers (RFC 5880) of some or all nodes. This kind exists in Calico Enterprise, but not
            in Calico.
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
              description: BFDConfigurationSpec is the desired state of a BFDConfiguration.
              properties:
                interfaces:
                  description: Interfaces are evaluated in order; the first match applies.
                  items:
                    description: BFDInterface sets the timers of the BFD sessions on matching interfaces.
                    properties:
                      idleSendInterval:
                        description: IdleSendInterval is the transmit interval while the session is not up; default and minimum 1s.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                          - message: must be from 10ms to 10m
                            rule: duration(self) >= duration('10ms') && duration(self) <= duration('10m')
                      matchPattern:
                        description: |-
                          MatchPattern is an interface name, a name prefix followed by "*" ("eth*"), or "*", which matches all interfaces
                          and multihop peers.
                        maxLength: 16
                        minLength: 1
                        pattern: ^[^*/\s]*[*]?$
                        type: string
                      minimumRecvInterval:
                        description: MinimumRecvInterval is the shortest interval at which the peer may send BFD packets; default 300ms.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                          - message: must be from 10ms to 1m
                            rule: duration(self) >= duration('10ms') && duration(self) <= duration('1m')
                      minimumSendInterval:
                        description: MinimumSendInterval is the shortest interval at which the node sends BFD packets; default 300ms.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                          - message: must be from 10ms to 1m
                            rule: duration(self) >= duration('10ms') && duration(self) <= duration('1m')
                      multiplier:
                        description: Multiplier is the number of missed packets after which the session is declared down; default 3.
                        maximum: 255
                        minimum: 1
                        type: integer
                    required:
                      - matchPattern
                    type: object
                  maxItems: 64
                  type: array
                  x-kubernetes-list-type: atomic
                nodeSelector:
                  description: NodeSelector selects the nodes. If empty, it selects all nodes.
                  maxLength: 1024
                  type: string
              type: object
          type: object
      served: true
      storage: true
