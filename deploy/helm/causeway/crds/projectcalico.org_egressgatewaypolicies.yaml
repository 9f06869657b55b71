---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: egressgatewaypolicies.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: EgressGatewayPolicy
    listKind: EgressGatewayPolicyList
    plural: egressgatewaypolicies
    singular: egressgatewaypolicy
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.rules[0].destination.cidr
          name: First Destination
          type: string
        - jsonPath: .spec.rules[0].gateway.selector
          name: First Gateway
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.rules
          name: Rules
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: EgressGatewayPolicy selects egress gateways by destination. This kind exists in Calico Enterprise, but not in Calico.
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
              description: EgressGatewayPolicySpec is the desired state of an EgressGatewayPolicy.
              properties:
                rules:
                  description: Rules have distinct destinations. The longest prefix applies, whatever the order.
                  items:
                    description: EgressGatewayRule selects the gateways for one destination.
                    properties:
                      description:
                        description: Description is a comment.
                        type: string
                      destination:
                        description: Destination is the range that the rule applies to. The default is every address of both families.
                        properties:
                          cidr:
                            description: CIDR is a range or a single address.
                            maxLength: 64
                            type: string
                            x-kubernetes-validations:
                              - message: must be a CIDR or an IP address
                                rule: self == '' || isCIDR(self) || isIP(self)
                        type: object
                      gateway:
                        description: Gateway selects the gateways. Without it the destination is routed as usual.
                        properties:
                          maxNextHops:
                            description: MaxNextHops limits the addresses that one pod uses. A pod always uses one.
                            minimum: 0
                            type: integer
                          namespaceSelector:
                            description: NamespaceSelector selects the namespaces of the gateways.
                            maxLength: 1024
                            minLength: 1
                            type: string
                          selector:
                            description: Selector selects the gateways.
                            maxLength: 1024
                            minLength: 1
                            type: string
                        required:
                          - namespaceSelector
                          - selector
                        type: object
                      gatewayPreference:
                        description: GatewayPreference PreferNodeLocal prefers an address whose first holder is the pod's node.
                        enum:
                          - None
                          - PreferNodeLocal
                        type: string
                    type: object
                  maxItems: 256
                  minItems: 1
                  type: array
                  x-kubernetes-list-type: atomic
                  x-kubernetes-validations:
                    - message: at least one rule needs a gateway or a destination
                      rule: self.exists(r, has(r.gateway) || has(r.destination))
                    - message: only one rule can be without a destination
                      rule: self.filter(r, !has(r.destination) || !has(r.destination.cidr)).size() <= 1
              required:
                - rules
              type: object
          required:
            - spec
          type: object
      served: true
      storage: true
