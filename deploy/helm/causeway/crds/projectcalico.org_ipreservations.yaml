---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: ipreservations.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: IPReservation
    listKind: IPReservationList
    plural: ipreservations
    singular: ipreservation
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.reservedCIDRs[0]
          name: First CIDR
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.reservedCIDRs
          name: CIDRs
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: IPReservation excludes addresses from allocation to pods.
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
              description: IPReservationSpec is the desired state of an IPReservation.
              properties:
                reservedCIDRs:
                  description: ReservedCIDRs are ranges and single addresses.
                  items:
                    maxLength: 49
                    type: string
                    x-kubernetes-validations:
                      - message: must be a network such as 192.0.2.0/24, without bits outside its mask, or an address
                        rule: isIP(self) || isCIDR(self) && cidr(self) in [cidr(self).masked()]
                  maxItems: 100000
                  type: array
                  x-kubernetes-list-type: set
              type: object
          type: object
      served: true
      storage: true
