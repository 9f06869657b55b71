---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: globalnetworkpolicies.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: GlobalNetworkPolicy
    listKind: GlobalNetworkPolicyList
    plural: globalnetworkpolicies
    shortNames:
      - gnp
      - cgnp
    singular: globalnetworkpolicy
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.tier
          name: Tier
          type: string
        - jsonPath: .spec.order
          name: Order
          type: number
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.selector
          name: Selector
          type: string
        - jsonPath: .spec.namespaceSelector
          name: Namespace Selector
          priority: 1
          type: string
        - jsonPath: .spec.types
          name: Types
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: GlobalNetworkPolicy is a policy for pods of any namespace and for hosts.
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
              description: GlobalNetworkPolicySpec is the desired state of a GlobalNetworkPolicy.
              properties:
                applyOnForward:
                  description: ApplyOnForward also applies the policy to packets that a host endpoint forwards.
                  type: boolean
                doNotTrack:
                  description: DoNotTrack applies the policy before connection tracking. Packets that it allows are not tracked.
                  type: boolean
                egress:
                  description: |-
                    Egress rules, evaluated in order. If no policy of the tier allows, denies or passes a packet, the tier's default
                    action applies.
                  items:
                    description: Rule applies an action to the packets that meet all of its conditions.
                    properties:
                      action:
                        description: Action is what a rule does with a packet.
                        enum:
                          - Allow
                          - Deny
                          - Log
                          - Pass
                        type: string
                      destination:
                        description: Destination matches the destination of the packet.
                        properties:
                          domains:
                            description: |-
                              Domains are DNS names, such as api.example.org or *.example.org. The source must have resolved one of them to the
                              address. They are allowed only in the destination of an egress rule with the action Allow.
                            items:
                              type: string
                            maxItems: 256
                            minItems: 1
                            nullable: true
                            type: array
                            x-kubernetes-list-type: atomic
                            x-kubernetes-validations:
                              - message: list a name or remove the rule
                                rule: size(self) > 0
                          namespaceSelector:
                            description: NamespaceSelector selects the namespaces of the endpoints. "global()" selects endpoints without a namespace.
                            type: string
                          nets:
                            description: Nets are networks; the address must be in one of them.
                            items:
                              maxLength: 49
                              type: string
                              format: cidr
                              pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                            type: array
                            x-kubernetes-list-type: set
                          notNets:
                            description: NotNets are networks that the address must not be in.
                            items:
                              maxLength: 49
                              type: string
                              format: cidr
                              pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                            type: array
                            x-kubernetes-list-type: atomic
                          notPorts:
                            description: NotPorts are ports that the packet must not have.
                            items:
                              anyOf:
                                - type: integer
                                - type: string
                              description: Port is a number, a range "80:90", or the name of a port of the endpoint.
                              pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                              x-kubernetes-int-or-string: true
                              minimum: 0
                              maximum: 65535
                            type: array
                            x-kubernetes-list-type: atomic
                          notSelector:
                            description: NotSelector selects endpoints that do not match.
                            type: string
                          ports:
                            description: Ports; the packet must have one of them.
                            items:
                              anyOf:
                                - type: integer
                                - type: string
                              description: Port is a number, a range "80:90", or the name of a port of the endpoint.
                              pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                              x-kubernetes-int-or-string: true
                              minimum: 0
                              maximum: 65535
                            type: array
                            x-kubernetes-list-type: atomic
                          selector:
                            description: |-
                              Selector selects endpoints and network sets by label. In a NetworkPolicy it is limited to the policy's namespace,
                              unless NamespaceSelector is set.
                            type: string
                            not: {pattern: 'global\(\)'}
                          serviceAccounts:
                            description: ServiceAccounts matches pods by their service account.
                            properties:
                              names:
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: set
                              selector:
                                type: string
                            type: object
                          services:
                            description: Services is a Service whose endpoints match.
                            properties:
                              name:
                                type: string
                              namespace:
                                description: Namespace of the Service; default that of the policy.
                                type: string
                            type: object
                        type: object
                        x-kubernetes-validations:
                          - message: services cannot be combined with selector, notSelector, namespaceSelector, serviceAccounts, nets or notNets; remove one of them
                            rule: '!has(self.services) || !(has(self.selector) && size(self.selector) > 0 || has(self.notSelector) && size(self.notSelector) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.serviceAccounts) || has(self.nets) && size(self.nets) > 0 || has(self.notNets) && size(self.notNets) > 0)'
                          - message: services.name is missing; must be the name of a Service
                            rule: '!has(self.services) || has(self.services.name) && size(self.services.name) > 0'
                          - message: selector contains global(), which is allowed only in namespaceSelector
                            rule: '!has(self.selector) || self.selector != ''global()'''
                          - message: domains cannot be combined with nets, selectors, service accounts or services; use a separate rule
                            rule: '!has(self.domains) || !(has(self.nets) && size(self.nets) > 0 || has(self.selector) && size(self.selector) > 0 || has(self.notSelector) && size(self.notSelector) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.serviceAccounts) || has(self.services))'
                      http:
                        description: HTTP matches HTTP requests. It needs a proxy that inspects them.
                        properties:
                          methods:
                            items:
                              type: string
                            maxItems: 20
                            type: array
                            x-kubernetes-list-type: atomic
                          paths:
                            items:
                              description: HTTPPath is a path or a prefix of paths.
                              properties:
                                exact:
                                  maxLength: 1024
                                  type: string
                                prefix:
                                  maxLength: 1024
                                  type: string
                              type: object
                              x-kubernetes-validations:
                                - message: exactly one of exact and prefix must be set
                                  rule: (has(self.exact) && size(self.exact) > 0) != (has(self.prefix) && size(self.prefix) > 0)
                            maxItems: 20
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      icmp:
                        description: ICMP matches type and code; needs protocol ICMP or ICMPv6.
                        properties:
                          code:
                            maximum: 255
                            minimum: 0
                            type: integer
                          type:
                            maximum: 254
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-validations:
                          - message: code is set without type; add the type
                            rule: '!has(self.code) || has(self.type)'
                      ipVersion:
                        description: IPVersion restricts the rule to one family; 4 or 6.
                        enum:
                          - 4
                          - 6
                        type: integer
                      metadata:
                        description: Metadata holds annotations of the rule.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            type: object
                        type: object
                      notICMP:
                        description: NotICMP is a type and code that the packet must not have; needs protocol ICMP or ICMPv6.
                        properties:
                          code:
                            maximum: 255
                            minimum: 0
                            type: integer
                          type:
                            maximum: 254
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-validations:
                          - message: code is set without type; add the type
                            rule: '!has(self.code) || has(self.type)'
                      notProtocol:
                        anyOf:
                          - type: integer
                          - type: string
                        description: NotProtocol is a protocol that the packet must not have.
                        pattern: ^((?i)(TCP|UDP|ICMP|ICMPv6|SCTP|UDPLite)|0*[0-9]{1,3})?$
                        x-kubernetes-int-or-string: true
                        minimum: 1
                        maximum: 255
                      protocol:
                        anyOf:
                          - type: integer
                          - type: string
                        description: Protocol of the packet. Port numbers need a protocol that has ports. Named ports need none.
                        pattern: ^((?i)(TCP|UDP|ICMP|ICMPv6|SCTP|UDPLite)|0*[0-9]{1,3})?$
                        x-kubernetes-int-or-string: true
                        minimum: 1
                        maximum: 255
                      source:
                        description: Source matches the source of the packet.
                        properties:
                          domains:
                            description: |-
                              Domains are DNS names, such as api.example.org or *.example.org. The source must have resolved one of them to the
                              address. They are allowed only in the destination of an egress rule with the action Allow.
                            items:
                              type: string
                            maxItems: 256
                            minItems: 1
                            nullable: true
                            type: array
                            x-kubernetes-list-type: atomic
                            x-kubernetes-validations:
                              - message: list a name or remove the rule
                                rule: size(self) > 0
                          namespaceSelector:
                            description: NamespaceSelector selects the namespaces of the endpoints. "global()" selects endpoints without a namespace.
                            type: string
                          nets:
                            description: Nets are networks; the address must be in one of them.
                            items:
                              maxLength: 49
                              type: string
                              format: cidr
                              pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                            type: array
                            x-kubernetes-list-type: set
                          notNets:
                            description: NotNets are networks that the address must not be in.
                            items:
                              maxLength: 49
                              type: string
                              format: cidr
                              pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                            type: array
                            x-kubernetes-list-type: atomic
                          notPorts:
                            description: NotPorts are ports that the packet must not have.
                            items:
                              anyOf:
                                - type: integer
                                - type: string
                              description: Port is a number, a range "80:90", or the name of a port of the endpoint.
                              pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                              x-kubernetes-int-or-string: true
                              minimum: 0
                              maximum: 65535
                            type: array
                            x-kubernetes-list-type: atomic
                          notSelector:
                            description: NotSelector selects endpoints that do not match.
                            type: string
                          ports:
                            description: Ports; the packet must have one of them.
                            items:
                              anyOf:
                                - type: integer
                                - type: string
                              description: Port is a number, a range "80:90", or the name of a port of the endpoint.
                              pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                              x-kubernetes-int-or-string: true
                              minimum: 0
                              maximum: 65535
                            type: array
                            x-kubernetes-list-type: atomic
                          selector:
                            description: |-
                              Selector selects endpoints and network sets by label. In a NetworkPolicy it is limited to the policy's namespace,
                              unless NamespaceSelector is set.
                            type: string
                            not: {pattern: 'global\(\)'}
                          serviceAccounts:
                            description: ServiceAccounts matches pods by their service account.
                            properties:
                              names:
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: set
                              selector:
                                type: string
                            type: object
                          services:
                            description: Services is a Service whose endpoints match.
                            properties:
                              name:
                                type: string
                              namespace:
                                description: Namespace of the Service; default that of the policy.
                                type: string
                            type: object
                        type: object
                        x-kubernetes-validations:
                          - message: services cannot be combined with selector, notSelector, namespaceSelector, serviceAccounts, nets or notNets; remove one of them
                            rule: '!has(self.services) || !(has(self.selector) && size(self.selector) > 0 || has(self.notSelector) && size(self.notSelector) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.serviceAccounts) || has(self.nets) && size(self.nets) > 0 || has(self.notNets) && size(self.notNets) > 0)'
                          - message: services.name is missing; must be the name of a Service
                            rule: '!has(self.services) || has(self.services.name) && size(self.services.name) > 0'
                          - message: selector contains global(), which is allowed only in namespaceSelector
                            rule: '!has(self.selector) || self.selector != ''global()'''
                          - message: domains cannot be combined with nets, selectors, service accounts or services; use a separate rule
                            rule: '!has(self.domains) || !(has(self.nets) && size(self.nets) > 0 || has(self.selector) && size(self.selector) > 0 || has(self.notSelector) && size(self.notSelector) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.serviceAccounts) || has(self.services))'
                    required:
                      - action
                    type: object
                    x-kubernetes-validations:
                      - message: 'ports and notPorts need a protocol that has ports: TCP, UDP or SCTP'
                        rule: '!(has(self.source) && (has(self.source.ports) && size(self.source.ports) > 0 || has(self.source.notPorts) && size(self.source.notPorts) > 0) || has(self.destination) && (has(self.destination.ports) && size(self.destination.ports) > 0 || has(self.destination.notPorts) && size(self.destination.notPorts) > 0)) || !has(self.protocol) || self.protocol in [6, 17, 132, 136] || type(self.protocol) == string && !(self.protocol in ["", ''ICMP'', ''icmp'', ''ICMPv6'', ''icmpv6'', ''ICMPV6''])'
                      - message: icmp needs protocol ICMP or ICMPv6
                        rule: '!has(self.icmp) || has(self.protocol) && (self.protocol in [1, 58] || type(self.protocol) == string && !(self.protocol in ["", ''TCP'', ''tcp'', ''UDP'', ''udp'', ''SCTP'', ''sctp'', ''UDPLite'', ''udplite'', ''UDPLITE'']))'
                      - message: notICMP needs protocol ICMP or ICMPv6
                        rule: '!has(self.notICMP) || !has(self.notICMP.type) || has(self.protocol) && (self.protocol in [1, 58] || type(self.protocol) == string && !(self.protocol in ["", ''TCP'', ''tcp'', ''UDP'', ''udp'', ''SCTP'', ''sctp'', ''UDPLite'', ''udplite'', ''UDPLITE'']))'
                      - message: ipVersion must be 4 with protocol ICMP; use ICMPv6 for IPv6
                        rule: '!has(self.ipVersion) || self.ipVersion == 4 || !(has(self.protocol) && self.protocol in [''ICMP'', ''icmp''] || has(self.notProtocol) && self.notProtocol in [''ICMP'', ''icmp''])'
                      - message: ipVersion must be 6 with protocol ICMPv6; use ICMP for IPv4
                        rule: '!has(self.ipVersion) || self.ipVersion == 6 || !(has(self.protocol) && self.protocol in [''ICMPv6'', ''icmpv6'', ''ICMPV6''] || has(self.notProtocol) && self.notProtocol in [''ICMPv6'', ''icmpv6'', ''ICMPV6''])'
                      - message: http needs protocol TCP
                        rule: '!has(self.http) || !has(self.protocol) || self.protocol in [''TCP'', ''tcp'']'
                      - message: http is allowed only in rules with action Allow
                        rule: '!has(self.http) || self.action == ''Allow'''
                      - message: destination.services has the ports of the service; remove destination.ports and destination.notPorts
                        rule: '!has(self.destination) || !has(self.destination.services) || !(has(self.destination.ports) && size(self.destination.ports) > 0 || has(self.destination.notPorts) && size(self.destination.notPorts) > 0)'
                      - message: nets and notNets must be of one family; write a rule for IPv4 and one for IPv6
                        rule: '!((has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && !self.source.nets[0].contains('':'') || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && !self.source.notNets[0].contains('':'') || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && !self.destination.nets[0].contains('':'') || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && !self.destination.notNets[0].contains('':'')) && (has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && self.source.nets[0].contains('':'') && isCIDR(self.source.nets[0]) || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && self.source.notNets[0].contains('':'') && isCIDR(self.source.notNets[0]) || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && self.destination.nets[0].contains('':'') && isCIDR(self.destination.nets[0]) || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && self.destination.notNets[0].contains('':'') && isCIDR(self.destination.notNets[0])))'
                      - message: nets and notNets must match ipVersion
                        rule: '!has(self.ipVersion) || !(self.ipVersion == 6 ? (has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && !self.source.nets[0].contains('':'') || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && !self.source.notNets[0].contains('':'') || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && !self.destination.nets[0].contains('':'') || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && !self.destination.notNets[0].contains('':'')) : (has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && self.source.nets[0].contains('':'') && isCIDR(self.source.nets[0]) || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && self.source.notNets[0].contains('':'') && isCIDR(self.source.notNets[0]) || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && self.destination.nets[0].contains('':'') && isCIDR(self.destination.nets[0]) || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && self.destination.notNets[0].contains('':'') && isCIDR(self.destination.notNets[0])))'
                      - message: source.domains is set; DNS names are allowed only in the destination of an egress rule
                        rule: '!has(self.source) || !has(self.source.domains)'
                      - message: destination.domains needs another action; use Allow, and deny other traffic in a later rule
                        rule: '!has(self.destination) || !has(self.destination.domains) || self.action == ''Allow'''
                    allOf: [{anyOf: [{required: [protocol]}, {not: {not: {properties: {source: {properties: {ports: {items: {maximum: -1, pattern: '[^0-9:]'}}, notPorts: {items: {maximum: -1, pattern: '[^0-9:]'}}}}, destination: {properties: {ports: {items: {maximum: -1, pattern: '[^0-9:]'}}, notPorts: {items: {maximum: -1, pattern: '[^0-9:]'}}}}}}}}]}, {anyOf: [{properties: {source: {properties: {ports: {maxItems: 256}}}}}, {properties: {destination: {properties: {ports: {maxItems: 256}}}}}]}]
                  maxItems: 20000
                  type: array
                  x-kubernetes-list-type: atomic
                ingress:
                  description: |-
                    Ingress rules, evaluated in order. If no policy of the tier allows, denies or passes a packet, the tier's default
                    action applies.
                  items:
                    description: Rule applies an action to the packets that meet all of its conditions.
                    properties:
                      action:
                        description: Action is what a rule does with a packet.
                        enum:
                          - Allow
                          - Deny
                          - Log
                          - Pass
                        type: string
                      destination:
                        description: Destination matches the destination of the packet.
                        properties:
                          domains:
                            description: |-
                              Domains are DNS names, such as api.example.org or *.example.org. The source must have resolved one of them to the
                              address. They are allowed only in the destination of an egress rule with the action Allow.
                            items:
                              type: string
                            maxItems: 256
                            minItems: 1
                            nullable: true
                            type: array
                            x-kubernetes-list-type: atomic
                            x-kubernetes-validations:
                              - message: list a name or remove the rule
                                rule: size(self) > 0
                          namespaceSelector:
                            description: NamespaceSelector selects the namespaces of the endpoints. "global()" selects endpoints without a namespace.
                            type: string
                          nets:
                            description: Nets are networks; the address must be in one of them.
                            items:
                              maxLength: 49
                              type: string
                              format: cidr
                              pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                            type: array
                            x-kubernetes-list-type: set
                          notNets:
                            description: NotNets are networks that the address must not be in.
                            items:
                              maxLength: 49
                              type: string
                              format: cidr
                              pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                            type: array
                            x-kubernetes-list-type: atomic
                          notPorts:
                            description: NotPorts are ports that the packet must not have.
                            items:
                              anyOf:
                                - type: integer
                                - type: string
                              description: Port is a number, a range "80:90", or the name of a port of the endpoint.
                              pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                              x-kubernetes-int-or-string: true
                              minimum: 0
                              maximum: 65535
                            type: array
                            x-kubernetes-list-type: atomic
                          notSelector:
                            description: NotSelector selects endpoints that do not match.
                            type: string
                          ports:
                            description: Ports; the packet must have one of them.
                            items:
                              anyOf:
                                - type: integer
                                - type: string
                              description: Port is a number, a range "80:90", or the name of a port of the endpoint.
                              pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                              x-kubernetes-int-or-string: true
                              minimum: 0
                              maximum: 65535
                            type: array
                            x-kubernetes-list-type: atomic
                          selector:
                            description: |-
                              Selector selects endpoints and network sets by label. In a NetworkPolicy it is limited to the policy's namespace,
                              unless NamespaceSelector is set.
                            type: string
                            not: {pattern: 'global\(\)'}
                          serviceAccounts:
                            description: ServiceAccounts matches pods by their service account.
                            properties:
                              names:
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: set
                              selector:
                                type: string
                            type: object
                          services:
                            description: Services is a Service whose endpoints match.
                            properties:
                              name:
                                type: string
                              namespace:
                                description: Namespace of the Service; default that of the policy.
                                type: string
                            type: object
                        type: object
                        x-kubernetes-validations:
                          - message: services cannot be combined with selector, notSelector, namespaceSelector, serviceAccounts, nets or notNets; remove one of them
                            rule: '!has(self.services) || !(has(self.selector) && size(self.selector) > 0 || has(self.notSelector) && size(self.notSelector) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.serviceAccounts) || has(self.nets) && size(self.nets) > 0 || has(self.notNets) && size(self.notNets) > 0)'
                          - message: services.name is missing; must be the name of a Service
                            rule: '!has(self.services) || has(self.services.name) && size(self.services.name) > 0'
                          - message: selector contains global(), which is allowed only in namespaceSelector
                            rule: '!has(self.selector) || self.selector != ''global()'''
                          - message: domains cannot be combined with nets, selectors, service accounts or services; use a separate rule
                            rule: '!has(self.domains) || !(has(self.nets) && size(self.nets) > 0 || has(self.selector) && size(self.selector) > 0 || has(self.notSelector) && size(self.notSelector) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.serviceAccounts) || has(self.services))'
                      http:
                        description: HTTP matches HTTP requests. It needs a proxy that inspects them.
                        properties:
                          methods:
                            items:
                              type: string
                            maxItems: 20
                            type: array
                            x-kubernetes-list-type: atomic
                          paths:
                            items:
                              description: HTTPPath is a path or a prefix of paths.
                              properties:
                                exact:
                                  maxLength: 1024
                                  type: string
                                prefix:
                                  maxLength: 1024
                                  type: string
                              type: object
                              x-kubernetes-validations:
                                - message: exactly one of exact and prefix must be set
                                  rule: (has(self.exact) && size(self.exact) > 0) != (has(self.prefix) && size(self.prefix) > 0)
                            maxItems: 20
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      icmp:
                        description: ICMP matches type and code; needs protocol ICMP or ICMPv6.
                        properties:
                          code:
                            maximum: 255
                            minimum: 0
                            type: integer
                          type:
                            maximum: 254
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-validations:
                          - message: code is set without type; add the type
                            rule: '!has(self.code) || has(self.type)'
                      ipVersion:
                        description: IPVersion restricts the rule to one family; 4 or 6.
                        enum:
                          - 4
                          - 6
                        type: integer
                      metadata:
                        description: Metadata holds annotations of the rule.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            type: object
                        type: object
                      notICMP:
                        description: NotICMP is a type and code that the packet must not have; needs protocol ICMP or ICMPv6.
                        properties:
                          code:
                            maximum: 255
                            minimum: 0
                            type: integer
                          type:
                            maximum: 254
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-validations:
                          - message: code is set without type; add the type
                            rule: '!has(self.code) || has(self.type)'
                      notProtocol:
                        anyOf:
                          - type: integer
                          - type: string
                        description: NotProtocol is a protocol that the packet must not have.
                        pattern: ^((?i)(TCP|UDP|ICMP|ICMPv6|SCTP|UDPLite)|0*[0-9]{1,3})?$
                        x-kubernetes-int-or-string: true
                        minimum: 1
                        maximum: 255
                      protocol:
                        anyOf:
                          - type: integer
                          - type: string
                        description: Protocol of the packet. Port numbers need a protocol that has ports. Named ports need none.
                        pattern: ^((?i)(TCP|UDP|ICMP|ICMPv6|SCTP|UDPLite)|0*[0-9]{1,3})?$
                        x-kubernetes-int-or-string: true
                        minimum: 1
                        maximum: 255
                      source:
                        description: Source matches the source of the packet.
                        properties:
                          domains:
                            description: |-
                              Domains are DNS names, such as api.example.org or *.example.org. The source must have resolved one of them to the
                              address. They are allowed only in the destination of an egress rule with the action Allow.
                            items:
                              type: string
                            maxItems: 256
                            minItems: 1
                            nullable: true
                            type: array
                            x-kubernetes-list-type: atomic
                            x-kubernetes-validations:
                              - message: list a name or remove the rule
                                rule: size(self) > 0
                          namespaceSelector:
                            description: NamespaceSelector selects the namespaces of the endpoints. "global()" selects endpoints without a namespace.
                            type: string
                          nets:
                            description: Nets are networks; the address must be in one of them.
                            items:
                              maxLength: 49
                              type: string
                              format: cidr
                              pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                            type: array
                            x-kubernetes-list-type: set
                          notNets:
                            description: NotNets are networks that the address must not be in.
                            items:
                              maxLength: 49
                              type: string
                              format: cidr
                              pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                            type: array
                            x-kubernetes-list-type: atomic
                          notPorts:
                            description: NotPorts are ports that the packet must not have.
                            items:
                              anyOf:
                                - type: integer
                                - type: string
                              description: Port is a number, a range "80:90", or the name of a port of the endpoint.
                              pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                              x-kubernetes-int-or-string: true
                              minimum: 0
                              maximum: 65535
                            type: array
                            x-kubernetes-list-type: atomic
                          notSelector:
                            description: NotSelector selects endpoints that do not match.
                            type: string
                          ports:
                            description: Ports; the packet must have one of them.
                            items:
                              anyOf:
                                - type: integer
                                - type: string
                              description: Port is a number, a range "80:90", or the name of a port of the endpoint.
                              pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                              x-kubernetes-int-or-string: true
                              minimum: 0
                              maximum: 65535
                            type: array
                            x-kubernetes-list-type: atomic
                          selector:
                            description: |-
                              Selector selects endpoints and network sets by label. In a NetworkPolicy it is limited to the policy's namespace,
                              unless NamespaceSelector is set.
                            type: string
                            not: {pattern: 'global\(\)'}
                          serviceAccounts:
                            description: ServiceAccounts matches pods by their service account.
                            properties:
                              names:
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: set
                              selector:
                                type: string
                            type: object
                          services:
                            description: Services is a Service whose endpoints match.
                            properties:
                              name:
                                type: string
                              namespace:
                                description: Namespace of the Service; default that of the policy.
                                type: string
                            type: object
                        type: object
                        x-kubernetes-validations:
                          - message: services cannot be combined with selector, notSelector, namespaceSelector, serviceAccounts, nets or notNets; remove one of them
                            rule: '!has(self.services) || !(has(self.selector) && size(self.selector) > 0 || has(self.notSelector) && size(self.notSelector) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.serviceAccounts) || has(self.nets) && size(self.nets) > 0 || has(self.notNets) && size(self.notNets) > 0)'
                          - message: services.name is missing; must be the name of a Service
                            rule: '!has(self.services) || has(self.services.name) && size(self.services.name) > 0'
                          - message: selector contains global(), which is allowed only in namespaceSelector
                            rule: '!has(self.selector) || self.selector != ''global()'''
                          - message: domains cannot be combined with nets, selectors, service accounts or services; use a separate rule
                            rule: '!has(self.domains) || !(has(self.nets) && size(self.nets) > 0 || has(self.selector) && size(self.selector) > 0 || has(self.notSelector) && size(self.notSelector) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.serviceAccounts) || has(self.services))'
                    required:
                      - action
                    type: object
                    x-kubernetes-validations:
                      - message: 'ports and notPorts need a protocol that has ports: TCP, UDP or SCTP'
                        rule: '!(has(self.source) && (has(self.source.ports) && size(self.source.ports) > 0 || has(self.source.notPorts) && size(self.source.notPorts) > 0) || has(self.destination) && (has(self.destination.ports) && size(self.destination.ports) > 0 || has(self.destination.notPorts) && size(self.destination.notPorts) > 0)) || !has(self.protocol) || self.protocol in [6, 17, 132, 136] || type(self.protocol) == string && !(self.protocol in ["", ''ICMP'', ''icmp'', ''ICMPv6'', ''icmpv6'', ''ICMPV6''])'
                      - message: icmp needs protocol ICMP or ICMPv6
                        rule: '!has(self.icmp) || has(self.protocol) && (self.protocol in [1, 58] || type(self.protocol) == string && !(self.protocol in ["", ''TCP'', ''tcp'', ''UDP'', ''udp'', ''SCTP'', ''sctp'', ''UDPLite'', ''udplite'', ''UDPLITE'']))'
                      - message: notICMP needs protocol ICMP or ICMPv6
                        rule: '!has(self.notICMP) || !has(self.notICMP.type) || has(self.protocol) && (self.protocol in [1, 58] || type(self.protocol) == string && !(self.protocol in ["", ''TCP'', ''tcp'', ''UDP'', ''udp'', ''SCTP'', ''sctp'', ''UDPLite'', ''udplite'', ''UDPLITE'']))'
                      - message: ipVersion must be 4 with protocol ICMP; use ICMPv6 for IPv6
                        rule: '!has(self.ipVersion) || self.ipVersion == 4 || !(has(self.protocol) && self.protocol in [''ICMP'', ''icmp''] || has(self.notProtocol) && self.notProtocol in [''ICMP'', ''icmp''])'
                      - message: ipVersion must be 6 with protocol ICMPv6; use ICMP for IPv4
                        rule: '!has(self.ipVersion) || self.ipVersion == 6 || !(has(self.protocol) && self.protocol in [''ICMPv6'', ''icmpv6'', ''ICMPV6''] || has(self.notProtocol) && self.notProtocol in [''ICMPv6'', ''icmpv6'', ''ICMPV6''])'
                      - message: http needs protocol TCP
                        rule: '!has(self.http) || !has(self.protocol) || self.protocol in [''TCP'', ''tcp'']'
                      - message: http is allowed only in rules with action Allow
                        rule: '!has(self.http) || self.action == ''Allow'''
                      - message: destination.services has the ports of the service; remove destination.ports and destination.notPorts
                        rule: '!has(self.destination) || !has(self.destination.services) || !(has(self.destination.ports) && size(self.destination.ports) > 0 || has(self.destination.notPorts) && size(self.destination.notPorts) > 0)'
                      - message: nets and notNets must be of one family; write a rule for IPv4 and one for IPv6
                        rule: '!((has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && !self.source.nets[0].contains('':'') || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && !self.source.notNets[0].contains('':'') || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && !self.destination.nets[0].contains('':'') || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && !self.destination.notNets[0].contains('':'')) && (has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && self.source.nets[0].contains('':'') && isCIDR(self.source.nets[0]) || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && self.source.notNets[0].contains('':'') && isCIDR(self.source.notNets[0]) || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && self.destination.nets[0].contains('':'') && isCIDR(self.destination.nets[0]) || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && self.destination.notNets[0].contains('':'') && isCIDR(self.destination.notNets[0])))'
                      - message: nets and notNets must match ipVersion
                        rule: '!has(self.ipVersion) || !(self.ipVersion == 6 ? (has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && !self.source.nets[0].contains('':'') || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && !self.source.notNets[0].contains('':'') || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && !self.destination.nets[0].contains('':'') || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && !self.destination.notNets[0].contains('':'')) : (has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && self.source.nets[0].contains('':'') && isCIDR(self.source.nets[0]) || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && self.source.notNets[0].contains('':'') && isCIDR(self.source.notNets[0]) || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && self.destination.nets[0].contains('':'') && isCIDR(self.destination.nets[0]) || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && self.destination.notNets[0].contains('':'') && isCIDR(self.destination.notNets[0])))'
                      - message: source.domains is set; DNS names are allowed only in the destination of an egress rule
                        rule: '!has(self.source) || !has(self.source.domains)'
                      - message: destination.domains needs another action; use Allow, and deny other traffic in a later rule
                        rule: '!has(self.destination) || !has(self.destination.domains) || self.action == ''Allow'''
                    allOf: [{anyOf: [{required: [protocol]}, {not: {not: {properties: {source: {properties: {ports: {items: {maximum: -1, pattern: '[^0-9:]'}}, notPorts: {items: {maximum: -1, pattern: '[^0-9:]'}}}}, destination: {properties: {ports: {items: {maximum: -1, pattern: '[^0-9:]'}}, notPorts: {items: {maximum: -1, pattern: '[^0-9:]'}}}}}}}}]}, {anyOf: [{properties: {source: {properties: {ports: {maxItems: 256}}}}}, {properties: {destination: {properties: {ports: {maxItems: 256}}}}}]}]
                  maxItems: 20000
                  type: array
                  x-kubernetes-list-type: atomic
                namespaceSelector:
                  description: NamespaceSelector selects the namespaces of the pods that the policy applies to.
                  type: string
                order:
                  description: Order within the tier, lowest first. A policy without an order comes last. Ties are broken by name.
                  type: number
                performanceHints:
                  description: PerformanceHints change how the policy is programmed, but not its effect.
                  items:
                    description: PolicyPerformanceHint changes how a policy is programmed, but not its effect.
                    enum:
                      - AssumeNeededOnEveryNode
                    type: string
                  type: array
                  x-kubernetes-list-type: set
                preDNAT:
                  description: PreDNAT applies the policy before Service addresses are translated (DNAT).
                  type: boolean
                selector:
                  description: Selector selects the endpoints that the policy applies to; default all.
                  type: string
                serviceAccountSelector:
                  description: ServiceAccountSelector selects pods by the labels of their service accounts.
                  type: string
                tier:
                  default: default
                  description: Tier that the policy belongs to.
                  type: string
                types:
                  description: |-
                    Types are the directions that the policy applies to. The default is the directions that have rules, or Ingress if
                    there are no rules.
                  items:
                    description: PolicyType is a direction, seen from the endpoint that a policy selects.
                    enum:
                      - Ingress
                      - Egress
                    type: string
                  maxItems: 2
                  type: array
                  x-kubernetes-list-type: set
              type: object
              x-kubernetes-validations:
                - message: doNotTrack and preDNAT are both true; one of them must be false
                  rule: '!(has(self.doNotTrack) && self.doNotTrack && has(self.preDNAT) && self.preDNAT)'
                - message: applyOnForward must be true with doNotTrack or preDNAT
                  rule: '!(has(self.doNotTrack) && self.doNotTrack || has(self.preDNAT) && self.preDNAT) || has(self.applyOnForward) && self.applyOnForward'
                - message: egress has rules, but a preDNAT policy applies only to ingress
                  rule: '!(has(self.preDNAT) && self.preDNAT) || !(has(self.egress) && size(self.egress) > 0)'
                - message: types contains Egress, but a preDNAT policy applies only to ingress
                  rule: '!(has(self.preDNAT) && self.preDNAT) || !has(self.types) || !(''Egress'' in self.types)'
                - message: 'ingress: source.services.namespace is missing; a policy without a namespace must name that of the Service'
                  rule: '!has(self.ingress) || self.ingress.all(r, !has(r.source) || !has(r.source.services) || has(r.source.services.__namespace__) && size(r.source.services.__namespace__) > 0)'
                - message: 'egress: destination.services.namespace is missing; a policy without a namespace must name that of the Service'
                  rule: '!has(self.egress) || self.egress.all(r, !has(r.destination) || !has(r.destination.services) || has(r.destination.services.__namespace__) && size(r.destination.services.__namespace__) > 0)'
                - message: namespaceSelector contains global(), which is allowed only in a rule's namespaceSelector
                  rule: '!has(self.namespaceSelector) || !self.namespaceSelector.contains(''global()'')'
                - message: 'egress: destination.domains needs connection tracking; move the rule to a policy without doNotTrack'
                  rule: '!(has(self.doNotTrack) && self.doNotTrack) || !has(self.egress) || self.egress.all(r, !has(r.destination) || !has(r.destination.domains))'
                - message: 'egress: source.services is set; an egress rule can name services in its destination only'
                  rule: '!has(self.egress) || self.egress.all(r, !has(r.source) || !has(r.source.services))'
                - message: 'ingress: destination.services is set; an ingress rule can name services in its source only'
                  rule: '!has(self.ingress) || self.ingress.all(r, !has(r.destination) || !has(r.destination.services))'
                - message: 'egress: http is set; it is allowed only in ingress rules'
                  rule: '!has(self.egress) || self.egress.all(r, !has(r.http))'
                - message: selector contains global(), which is allowed only in a rule's namespaceSelector
                  rule: '!has(self.selector) || !self.selector.contains(''global()'')'
                - message: serviceAccountSelector contains global(), which is allowed only in a rule's namespaceSelector
                  rule: '!has(self.serviceAccountSelector) || !self.serviceAccountSelector.contains(''global()'')'
                - message: 'ingress: destination.domains is set; DNS names are allowed only in the destination of an egress rule'
                  rule: '!has(self.ingress) || self.ingress.all(r, !has(r.destination) || !has(r.destination.domains))'
          type: object
      selectableFields:
        - jsonPath: .spec.tier
      served: true
      storage: true
      subresources: {}
