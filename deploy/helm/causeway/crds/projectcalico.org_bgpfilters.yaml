---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: bgpfilters.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: BGPFilter
    listKind: BGPFilterList
    plural: bgpfilters
    singular: bgpfilter
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.exportV4[0].action
          name: First ExportV4
          type: string
        - jsonPath: .spec.importV4[0].action
          name: First ImportV4
          type: string
        - jsonPath: .spec.exportV6[0].action
          name: First ExportV6
          type: string
        - jsonPath: .spec.importV6[0].action
          name: First ImportV6
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.exportV4
          name: ExportV4
          priority: 1
          type: string
        - jsonPath: .spec.importV4
          name: ImportV4
          priority: 1
          type: string
        - jsonPath: .spec.exportV6
          name: ExportV6
          priority: 1
          type: string
        - jsonPath: .spec.importV6
          name: ImportV6
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: |-
            BGPFilter accepts, rejects and modifies the routes of the BGPPeers that refer to it. The first matching rule applies.
            A route that matches no rule gets the default import or export policy.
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
              description: BGPFilterSpec is the desired state of a BGPFilter.
              properties:
                exportV4:
                  description: ExportV4 are the rules for IPv4 routes that are sent.
                  items:
                    description: BGPFilterRuleV4 matches IPv4 routes and accepts or rejects them. A route must meet all conditions that are set.
                    properties:
                      action:
                        description: BGPFilterAction accepts or rejects a route.
                        enum:
                          - Accept
                          - Reject
                        type: string
                      asPathPrefix:
                        description: ASPathPrefix matches routes whose AS path begins with these AS numbers.
                        items:
                          format: int64
                          maximum: 4294967295
                          minimum: 0
                          type: integer
                        type: array
                        x-kubernetes-list-type: atomic
                      cidr:
                        description: CIDR is compared with the route's prefix, as MatchOperator specifies.
                        format: cidr
                        maxLength: 18
                        type: string
                      communities:
                        description: Communities that the route must carry.
                        properties:
                          values:
                            items:
                              description: |-
                                BGPCommunityValue is "aa:nn" with numbers up to 65535 (RFC 1997) or "aa:nn:mm" with
                                numbers up to 4294967295 (RFC 8092).
                              maxLength: 32
                              pattern: ^(([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]):([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])|([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]))$
                              type: string
                            maxItems: 1
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                          - values
                        type: object
                        x-kubernetes-map-type: atomic
                      interface:
                        description: Interface matches the route's outgoing interface; "*" is a wildcard.
                        maxLength: 15
                        type: string
                      matchOperator:
                        description: MatchOperator specifies how the route's prefix is compared with CIDR.
                        enum:
                          - Equal
                          - NotEqual
                          - In
                          - NotIn
                        type: string
                      operations:
                        description: Operations modify an accepted route, in order.
                        items:
                          description: BGPFilterOperation changes a route. Exactly one of its fields is set.
                          maxProperties: 1
                          minProperties: 1
                          properties:
                            addCommunity:
                              description: BGPFilterAddCommunity adds a community to the route.
                              properties:
                                value:
                                  description: |-
                                    BGPCommunityValue is "aa:nn" with numbers up to 65535 (RFC 1997) or "aa:nn:mm" with
                                    numbers up to 4294967295 (RFC 8092).
                                  maxLength: 32
                                  pattern: ^(([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]):([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])|([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]))$
                                  type: string
                              required:
                                - value
                              type: object
                              x-kubernetes-map-type: atomic
                            prependASPath:
                              description: BGPFilterPrependASPath prepends AS numbers to the route's AS path, in the order given.
                              properties:
                                prefix:
                                  items:
                                    format: int64
                                    maximum: 4294967295
                                    minimum: 0
                                    type: integer
                                  maxItems: 10
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: atomic
                              required:
                                - prefix
                              type: object
                              x-kubernetes-map-type: atomic
                            setPriority:
                              description: BGPFilterSetPriority sets the route's priority. LOCAL_PREF becomes 2147483647 minus the value.
                              properties:
                                value:
                                  maximum: 2147483646
                                  minimum: 1
                                  type: integer
                              required:
                                - value
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                          x-kubernetes-map-type: atomic
                        maxItems: 10
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      peerType:
                        description: PeerType limits the rule to eBGP or iBGP sessions.
                        enum:
                          - eBGP
                          - iBGP
                        type: string
                      prefixLength:
                        description: PrefixLength limits the match to these prefix lengths within CIDR.
                        properties:
                          max:
                            format: int32
                            maximum: 32
                            minimum: 0
                            type: integer
                          min:
                            format: int32
                            maximum: 32
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-map-type: atomic
                      priority:
                        description: |-
                          Priority matches routes with this priority. A route's priority is 2147483647 minus its LOCAL_PREF. Routes that
                          this node originates have the normal route priority of the BGPConfiguration.
                        maximum: 2147483646
                        minimum: 1
                        type: integer
                      source:
                        description: Source RemotePeers matches only routes learned over BGP.
                        enum:
                          - RemotePeers
                        type: string
                    required:
                      - action
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                      - message: matchOperator is set without cidr; add the cidr
                        rule: has(self.cidr) && size(self.cidr) > 0 || !(has(self.matchOperator) && size(self.matchOperator) > 0)
                      - message: cidr is set without matchOperator; must be one of Equal, NotEqual, In, NotIn
                        rule: '!(has(self.cidr) && size(self.cidr) > 0) || has(self.matchOperator) && size(self.matchOperator) > 0'
                      - message: prefixLength is set without cidr; add the cidr
                        rule: has(self.cidr) && size(self.cidr) > 0 || !has(self.prefixLength)
                      - message: cidr must be an IPv4 network
                        rule: '!(has(self.cidr) && isCIDR(self.cidr)) || cidr(self.cidr).ip().family() == 4'
                      - message: operations are set with action Reject; only a route that is accepted can be changed
                        rule: '!has(self.operations) || self.action == ''Accept'''
                  type: array
                  x-kubernetes-list-type: atomic
                exportV6:
                  description: ExportV6 are the rules for IPv6 routes that are sent.
                  items:
                    description: BGPFilterRuleV6 matches IPv6 routes and accepts or rejects them. A route must meet all conditions that are set.
                    properties:
                      action:
                        description: BGPFilterAction accepts or rejects a route.
                        enum:
                          - Accept
                          - Reject
                        type: string
                      asPathPrefix:
                        description: ASPathPrefix matches routes whose AS path begins with these AS numbers.
                        items:
                          format: int64
                          maximum: 4294967295
                          minimum: 0
                          type: integer
                        type: array
                        x-kubernetes-list-type: atomic
                      cidr:
                        description: CIDR is compared with the route's prefix, as MatchOperator specifies.
                        format: cidr
                        maxLength: 43
                        type: string
                      communities:
                        description: Communities that the route must carry.
                        properties:
                          values:
                            items:
                              description: |-
                                BGPCommunityValue is "aa:nn" with numbers up to 65535 (RFC 1997) or "aa:nn:mm" with
                                numbers up to 4294967295 (RFC 8092).
                              maxLength: 32
                              pattern: ^(([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]):([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])|([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]))$
                              type: string
                            maxItems: 1
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                          - values
                        type: object
                        x-kubernetes-map-type: atomic
                      interface:
                        description: Interface matches the route's outgoing interface; "*" is a wildcard.
                        maxLength: 15
                        type: string
                      matchOperator:
                        description: MatchOperator specifies how the route's prefix is compared with CIDR.
                        enum:
                          - Equal
                          - NotEqual
                          - In
                          - NotIn
                        type: string
                      operations:
                        description: Operations modify an accepted route, in order.
                        items:
                          description: BGPFilterOperation changes a route. Exactly one of its fields is set.
                          maxProperties: 1
                          minProperties: 1
                          properties:
                            addCommunity:
                              description: BGPFilterAddCommunity adds a community to the route.
                              properties:
                                value:
                                  description: |-
                                    BGPCommunityValue is "aa:nn" with numbers up to 65535 (RFC 1997) or "aa:nn:mm" with
                                    numbers up to 4294967295 (RFC 8092).
                                  maxLength: 32
                                  pattern: ^(([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]):([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])|([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]))$
                                  type: string
                              required:
                                - value
                              type: object
                              x-kubernetes-map-type: atomic
                            prependASPath:
                              description: BGPFilterPrependASPath prepends AS numbers to the route's AS path, in the order given.
                              properties:
                                prefix:
                                  items:
                                    format: int64
                                    maximum: 4294967295
                                    minimum: 0
                                    type: integer
                                  maxItems: 10
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: atomic
                              required:
                                - prefix
                              type: object
                              x-kubernetes-map-type: atomic
                            setPriority:
                              description: BGPFilterSetPriority sets the route's priority. LOCAL_PREF becomes 2147483647 minus the value.
                              properties:
                                value:
                                  maximum: 2147483646
                                  minimum: 1
                                  type: integer
                              required:
                                - value
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                          x-kubernetes-map-type: atomic
                        maxItems: 10
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      peerType:
                        description: PeerType limits the rule to eBGP or iBGP sessions.
                        enum:
                          - eBGP
                          - iBGP
                        type: string
                      prefixLength:
                        description: PrefixLength limits the match to these prefix lengths within CIDR.
                        properties:
                          max:
                            format: int32
                            maximum: 128
                            minimum: 0
                            type: integer
                          min:
                            format: int32
                            maximum: 128
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-map-type: atomic
                      priority:
                        description: |-
                          Priority matches routes with this priority. A route's priority is 2147483647 minus its LOCAL_PREF. Routes that
                          this node originates have the normal route priority of the BGPConfiguration.
                        maximum: 2147483646
                        minimum: 1
                        type: integer
                      source:
                        description: Source RemotePeers matches only routes learned over BGP.
                        enum:
                          - RemotePeers
                        type: string
                    required:
                      - action
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                      - message: matchOperator is set without cidr; add the cidr
                        rule: has(self.cidr) && size(self.cidr) > 0 || !(has(self.matchOperator) && size(self.matchOperator) > 0)
                      - message: cidr is set without matchOperator; must be one of Equal, NotEqual, In, NotIn
                        rule: '!(has(self.cidr) && size(self.cidr) > 0) || has(self.matchOperator) && size(self.matchOperator) > 0'
                      - message: prefixLength is set without cidr; add the cidr
                        rule: has(self.cidr) && size(self.cidr) > 0 || !has(self.prefixLength)
                      - message: cidr must be an IPv6 network
                        rule: '!(has(self.cidr) && isCIDR(self.cidr)) || cidr(self.cidr).ip().family() == 6'
                      - message: operations are set with action Reject; only a route that is accepted can be changed
                        rule: '!has(self.operations) || self.action == ''Accept'''
                  type: array
                  x-kubernetes-list-type: atomic
                importV4:
                  description: ImportV4 are the rules for IPv4 routes that are received.
                  items:
                    description: BGPFilterRuleV4 matches IPv4 routes and accepts or rejects them. A route must meet all conditions that are set.
                    properties:
                      action:
                        description: BGPFilterAction accepts or rejects a route.
                        enum:
                          - Accept
                          - Reject
                        type: string
                      asPathPrefix:
                        description: ASPathPrefix matches routes whose AS path begins with these AS numbers.
                        items:
                          format: int64
                          maximum: 4294967295
                          minimum: 0
                          type: integer
                        type: array
                        x-kubernetes-list-type: atomic
                      cidr:
                        description: CIDR is compared with the route's prefix, as MatchOperator specifies.
                        format: cidr
                        maxLength: 18
                        type: string
                      communities:
                        description: Communities that the route must carry.
                        properties:
                          values:
                            items:
                              description: |-
                                BGPCommunityValue is "aa:nn" with numbers up to 65535 (RFC 1997) or "aa:nn:mm" with
                                numbers up to 4294967295 (RFC 8092).
                              maxLength: 32
                              pattern: ^(([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]):([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])|([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]))$
                              type: string
                            maxItems: 1
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                          - values
                        type: object
                        x-kubernetes-map-type: atomic
                      interface:
                        description: Interface matches the route's outgoing interface; "*" is a wildcard.
                        maxLength: 15
                        type: string
                      matchOperator:
                        description: MatchOperator specifies how the route's prefix is compared with CIDR.
                        enum:
                          - Equal
                          - NotEqual
                          - In
                          - NotIn
                        type: string
                      operations:
                        description: Operations modify an accepted route, in order.
                        items:
                          description: BGPFilterOperation changes a route. Exactly one of its fields is set.
                          maxProperties: 1
                          minProperties: 1
                          properties:
                            addCommunity:
                              description: BGPFilterAddCommunity adds a community to the route.
                              properties:
                                value:
                                  description: |-
                                    BGPCommunityValue is "aa:nn" with numbers up to 65535 (RFC 1997) or "aa:nn:mm" with
                                    numbers up to 4294967295 (RFC 8092).
                                  maxLength: 32
                                  pattern: ^(([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]):([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])|([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]))$
                                  type: string
                              required:
                                - value
                              type: object
                              x-kubernetes-map-type: atomic
                            prependASPath:
                              description: BGPFilterPrependASPath prepends AS numbers to the route's AS path, in the order given.
                              properties:
                                prefix:
                                  items:
                                    format: int64
                                    maximum: 4294967295
                                    minimum: 0
                                    type: integer
                                  maxItems: 10
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: atomic
                              required:
                                - prefix
                              type: object
                              x-kubernetes-map-type: atomic
                            setPriority:
                              description: BGPFilterSetPriority sets the route's priority. LOCAL_PREF becomes 2147483647 minus the value.
                              properties:
                                value:
                                  maximum: 2147483646
                                  minimum: 1
                                  type: integer
                              required:
                                - value
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                          x-kubernetes-map-type: atomic
                        maxItems: 10
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      peerType:
                        description: PeerType limits the rule to eBGP or iBGP sessions.
                        enum:
                          - eBGP
                          - iBGP
                        type: string
                      prefixLength:
                        description: PrefixLength limits the match to these prefix lengths within CIDR.
                        properties:
                          max:
                            format: int32
                            maximum: 32
                            minimum: 0
                            type: integer
                          min:
                            format: int32
                            maximum: 32
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-map-type: atomic
                      priority:
                        description: |-
                          Priority matches routes with this priority. A route's priority is 2147483647 minus its LOCAL_PREF. Routes that
                          this node originates have the normal route priority of the BGPConfiguration.
                        maximum: 2147483646
                        minimum: 1
                        type: integer
                      source:
                        description: Source RemotePeers matches only routes learned over BGP.
                        enum:
                          - RemotePeers
                        type: string
                    required:
                      - action
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                      - message: matchOperator is set without cidr; add the cidr
                        rule: has(self.cidr) && size(self.cidr) > 0 || !(has(self.matchOperator) && size(self.matchOperator) > 0)
                      - message: cidr is set without matchOperator; must be one of Equal, NotEqual, In, NotIn
                        rule: '!(has(self.cidr) && size(self.cidr) > 0) || has(self.matchOperator) && size(self.matchOperator) > 0'
                      - message: prefixLength is set without cidr; add the cidr
                        rule: has(self.cidr) && size(self.cidr) > 0 || !has(self.prefixLength)
                      - message: cidr must be an IPv4 network
                        rule: '!(has(self.cidr) && isCIDR(self.cidr)) || cidr(self.cidr).ip().family() == 4'
                      - message: operations are set with action Reject; only a route that is accepted can be changed
                        rule: '!has(self.operations) || self.action == ''Accept'''
                  type: array
                  x-kubernetes-list-type: atomic
                importV6:
                  description: ImportV6 are the rules for IPv6 routes that are received.
                  items:
                    description: BGPFilterRuleV6 matches IPv6 routes and accepts or rejects them. A route must meet all conditions that are set.
                    properties:
                      action:
                        description: BGPFilterAction accepts or rejects a route.
                        enum:
                          - Accept
                          - Reject
                        type: string
                      asPathPrefix:
                        description: ASPathPrefix matches routes whose AS path begins with these AS numbers.
                        items:
                          format: int64
                          maximum: 4294967295
                          minimum: 0
                          type: integer
                        type: array
                        x-kubernetes-list-type: atomic
                      cidr:
                        description: CIDR is compared with the route's prefix, as MatchOperator specifies.
                        format: cidr
                        maxLength: 43
                        type: string
                      communities:
                        description: Communities that the route must carry.
                        properties:
                          values:
                            items:
                              description: |-
                                BGPCommunityValue is "aa:nn" with numbers up to 65535 (RFC 1997) or "aa:nn:mm" with
                                numbers up to 4294967295 (RFC 8092).
                              maxLength: 32
                              pattern: ^(([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]):([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])|([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]))$
                              type: string
                            maxItems: 1
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                          - values
                        type: object
                        x-kubernetes-map-type: atomic
                      interface:
                        description: Interface matches the route's outgoing interface; "*" is a wildcard.
                        maxLength: 15
                        type: string
                      matchOperator:
                        description: MatchOperator specifies how the route's prefix is compared with CIDR.
                        enum:
                          - Equal
                          - NotEqual
                          - In
                          - NotIn
                        type: string
                      operations:
                        description: Operations modify an accepted route, in order.
                        items:
                          description: BGPFilterOperation changes a route. Exactly one of its fields is set.
                          maxProperties: 1
                          minProperties: 1
                          properties:
                            addCommunity:
                              description: BGPFilterAddCommunity adds a community to the route.
                              properties:
                                value:
                                  description: |-
                                    BGPCommunityValue is "aa:nn" with numbers up to 65535 (RFC 1997) or "aa:nn:mm" with
                                    numbers up to 4294967295 (RFC 8092).
                                  maxLength: 32
                                  pattern: ^(([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]):([0-9]|[1-9][0-9]{1,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])|([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]):([0-9]|[1-9][0-9]{1,8}|[1-3][0-9]{9}|4[0-1][0-9]{8}|42[0-8][0-9]{7}|429[0-3][0-9]{6}|4294[0-8][0-9]{5}|42949[0-5][0-9]{4}|429496[0-6][0-9]{3}|4294967[0-1][0-9]{2}|42949672[0-8][0-9]|429496729[0-5]))$
                                  type: string
                              required:
                                - value
                              type: object
                              x-kubernetes-map-type: atomic
                            prependASPath:
                              description: BGPFilterPrependASPath prepends AS numbers to the route's AS path, in the order given.
                              properties:
                                prefix:
                                  items:
                                    format: int64
                                    maximum: 4294967295
                                    minimum: 0
                                    type: integer
                                  maxItems: 10
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: atomic
                              required:
                                - prefix
                              type: object
                              x-kubernetes-map-type: atomic
                            setPriority:
                              description: BGPFilterSetPriority sets the route's priority. LOCAL_PREF becomes 2147483647 minus the value.
                              properties:
                                value:
                                  maximum: 2147483646
                                  minimum: 1
                                  type: integer
                              required:
                                - value
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                          x-kubernetes-map-type: atomic
                        maxItems: 10
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      peerType:
                        description: PeerType limits the rule to eBGP or iBGP sessions.
                        enum:
                          - eBGP
                          - iBGP
                        type: string
                      prefixLength:
                        description: PrefixLength limits the match to these prefix lengths within CIDR.
                        properties:
                          max:
                            format: int32
                            maximum: 128
                            minimum: 0
                            type: integer
                          min:
                            format: int32
                            maximum: 128
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-map-type: atomic
                      priority:
                        description: |-
                          Priority matches routes with this priority. A route's priority is 2147483647 minus its LOCAL_PREF. Routes that
                          this node originates have the normal route priority of the BGPConfiguration.
                        maximum: 2147483646
                        minimum: 1
                        type: integer
                      source:
                        description: Source RemotePeers matches only routes learned over BGP.
                        enum:
                          - RemotePeers
                        type: string
                    required:
                      - action
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                      - message: matchOperator is set without cidr; add the cidr
                        rule: has(self.cidr) && size(self.cidr) > 0 || !(has(self.matchOperator) && size(self.matchOperator) > 0)
                      - message: cidr is set without matchOperator; must be one of Equal, NotEqual, In, NotIn
                        rule: '!(has(self.cidr) && size(self.cidr) > 0) || has(self.matchOperator) && size(self.matchOperator) > 0'
                      - message: prefixLength is set without cidr; add the cidr
                        rule: has(self.cidr) && size(self.cidr) > 0 || !has(self.prefixLength)
                      - message: cidr must be an IPv6 network
                        rule: '!(has(self.cidr) && isCIDR(self.cidr)) || cidr(self.cidr).ip().family() == 6'
                      - message: operations are set with action Reject; only a route that is accepted can be changed
                        rule: '!has(self.operations) || self.action == ''Accept'''
                  type: array
                  x-kubernetes-list-type: atomic
              type: object
          type: object
      served: true
      storage: true
