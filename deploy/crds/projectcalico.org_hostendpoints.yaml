---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: hostendpoints.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: HostEndpoint
    listKind: HostEndpointList
    plural: hostendpoints
    shortNames:
      - hep
      - heps
    singular: hostendpoint
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.node
          name: Node
          type: string
        - jsonPath: .spec.interfaceName
          name: Interface
          type: string
        - jsonPath: .spec.expectedIPs
          name: Expected IPs
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: HostEndpoint is an interface of a node, or all of them, that policies can select.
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
              description: HostEndpointSpec is the desired state of a HostEndpoint.
              properties:
                expectedIPs:
                  description: ExpectedIPs are the addresses of the interface.
                  items:
                    type: string
                    anyOf: [{format: ipv4}, {format: ipv6}]
                    pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                  type: array
                  x-kubernetes-list-type: set
                interfaceName:
                  description: InterfaceName is an interface of the node, or "*" for all traffic of the node.
                  maxLength: 15
                  type: string
                node:
                  description: Node is the name of the node.
                  maxLength: 253
                  type: string
                ports:
                  description: Ports are named ports that rules can refer to.
                  items:
                    description: EndpointPort gives a port a name.
                    properties:
                      name:
                        type: string
                      port:
                        maximum: 65535
                        minimum: 1
                        type: integer
                      protocol:
                        anyOf:
                          - type: integer
                          - type: string
                        description: Protocol is TCP, UDP or SCTP, or its number.
                        pattern: ^((?i)(TCP|UDP|ICMP|ICMPv6|SCTP|UDPLite)|0*[0-9]{1,3})?$
                        x-kubernetes-int-or-string: true
                    required:
                      - name
                      - port
                      - protocol
                    type: object
                    x-kubernetes-validations:
                      - message: protocol has no ports; must be TCP, UDP or SCTP
                        rule: '!(self.protocol in [''ICMP'', ''icmp'', ''ICMPv6'', ''icmpv6'', ''ICMPV6'']) && !(self.protocol in [1, 58])'
                  type: array
                  x-kubernetes-list-type: atomic
                profiles:
                  description: Profiles apply to packets that no policy has allowed or denied.
                  items:
                    type: string
                  type: array
                  x-kubernetes-list-type: set
              type: object
              x-kubernetes-validations:
                - message: node is missing; must be the name of the node
                  rule: has(self.node) && size(self.node) > 0
                - message: interfaceName and expectedIPs are both missing; interfaceName must be an interface of the node or "*", or expectedIPs must list the addresses of one
                  rule: has(self.interfaceName) && size(self.interfaceName) > 0 || has(self.expectedIPs) && size(self.expectedIPs) > 0
          required:
            - spec
          type: object
      served: true
      storage: true
      subresources: {}
