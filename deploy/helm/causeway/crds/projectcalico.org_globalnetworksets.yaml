---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: globalnetworksets.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: GlobalNetworkSet
    listKind: GlobalNetworkSetList
    plural: globalnetworksets
    shortNames:
      - gns
    singular: globalnetworkset
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.nets[0]
          name: First Net
          type: string
        - jsonPath: .spec.nets
          name: Nets
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: GlobalNetworkSet is a labelled set of networks that policies can select. It belongs to no namespace.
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
              description: GlobalNetworkSetSpec is the desired state of a GlobalNetworkSet.
              properties:
                allowedEgressDomains:
                  description: |-
                    AllowedEgressDomains are DNS names, such as api.example.org or *.example.org. They count only where the
                    destination of an egress rule with the action Allow selects the set.
                  items:
                    type: string
                  maxItems: 10000
                  type: array
                  x-kubernetes-list-type: atomic
                nets:
                  description: Nets are networks and single addresses.
                  items:
                    type: string
                    anyOf: [{format: cidr}, {format: ipv4}, {format: ipv6}, {maxLength: 0}]
                    pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                  type: array
                  x-kubernetes-list-type: set
              type: object
          type: object
      served: true
      storage: true
      subresources: {}
