---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: tiers.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: Tier
    listKind: TierList
    plural: tiers
    singular: tier
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.order
          name: Order
          type: integer
        - jsonPath: .spec.defaultAction
          name: DefaultAction
          type: string
        - jsonPath: .status.conditions[?(@.type=='Ready')].reason
          name: Status
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .status.conditions[?(@.type=='Ready')].message
          name: Message
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: |-
            Tier is a group of policies. Tiers are evaluated in order. If a tier has policies for an endpoint and none of them
            allows, denies or passes a packet, the tier's default action applies.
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
              description: TierSpec is the desired state of a Tier.
              properties:
                defaultAction:
                  default: Deny
                  description: |-
                    DefaultAction applies to a packet if the tier has policies for the endpoint and none of them allows, denies or
                    passes it.
                  enum:
                    - Pass
                    - Deny
                  type: string
                order:
                  description: Order of the tier, lowest first. The default is 1000000, as for the tier default. Ties are broken by name.
                  type: number
              type: object
            status:
              description: TierStatus is the observed state of a Tier.
              properties:
                conditions:
                  items:
                    description: Condition contains details for one aspect of the current state of this API Resource.
                    properties:
                      lastTransitionTime:
                        description: |-
                          lastTransitionTime is the last time the condition transitioned from one status to another.
                          This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                        format: date-time
                        type: string
                      message:
                        default: ""
                        description: |-
                          message is a human readable message indicating details about the transition.
                          This may be an empty string.
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: |-
                          observedGeneration represents the .metadata.generation that the condition was set based upon.
                          For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                          with respect to the current state of the instance.
                        format: int64
                        minimum: 0
                        type: integer
                      reason:
                        description: |-
                          reason contains a programmatic identifier indicating the reason for the condition's last transition.
                          Producers of specific condition types may define expected values and meanings for this field,
                          and whether the values are considered a guaranteed API.
                          The value should be a CamelCase string.
                          This field may not be empty.
                        maxLength: 1024
                        minLength: 1
                        pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                        type: string
                      status:
                        description: status of the condition, one of True, False, Unknown.
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        type: string
                      type:
                        description: type of condition in CamelCase or in foo.example.com/CamelCase.
                        maxLength: 316
                        pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                        type: string
                    required:
                      - lastTransitionTime
                      - reason
                      - status
                      - type
                    type: object
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
              type: object
          type: object
          x-kubernetes-validations:
            - message: metadata.name of a tier must be up to 63 lower case letters, digits and '-', without dots
              rule: self.metadata.name.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$')
            - message: spec.order of the tier default must be 1000000
              rule: self.metadata.name != 'default' || !has(self.spec) || !has(self.spec.order) || self.spec.order == 1000000.0
            - message: spec.order of the tier for admin policies must be 1000
              rule: self.metadata.name != 'kube-admin' || has(self.spec) && has(self.spec.order) && self.spec.order == 1000.0
            - message: spec.order of the tier for baseline policies must be 10000000
              rule: self.metadata.name != 'kube-baseline' || has(self.spec) && has(self.spec.order) && self.spec.order == 10000000.0
      served: true
      storage: true
      subresources:
        status: {}
