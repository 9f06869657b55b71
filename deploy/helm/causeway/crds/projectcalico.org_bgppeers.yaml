---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: bgppeers.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: BGPPeer
    listKind: BGPPeerList
    plural: bgppeers
    singular: bgppeer
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.nodeSelector
          name: Node Selector
          type: string
        - jsonPath: .spec.node
          name: Node
          type: string
        - jsonPath: .spec.localASNumber
          name: Local ASN
          type: string
        - jsonPath: .spec.peerSelector
          name: Peer Selector
          type: string
        - jsonPath: .spec.peerIP
          name: Peer IP
          type: string
        - jsonPath: .spec.asNumber
          name: Peer ASN
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.peerInterface
          name: Interface
          priority: 1
          type: string
        - jsonPath: .spec.peerDefaultGateway
          name: Gateway
          priority: 1
          type: string
        - jsonPath: .spec.filters
          name: Filters
          priority: 1
          type: string
        - jsonPath: .spec.failureDetectionMode
          name: BFD
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: BGPPeer is a BGP neighbor of some or all nodes.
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
              description: BGPPeerSpec is the desired state of a BGPPeer.
              properties:
                asNumber:
                  description: |-
                    ASNumber is the AS number of the peer, from 1 to 4294967295 (RFC 6793). It is required with PeerIP. With
                    PeerInterface or PeerDefaultGateway it is optional; the router may then be in any AS except the node's.
                  format: int64
                  maximum: 4294967295
                  minimum: 0
                  type: integer
                failureDetectionMode:
                  description: |-
                    FailureDetectionMode enables BFD for a directly connected peer. This field exists in Calico Enterprise, but not
                    in Calico.
                  enum:
                    - None
                    - BFDIfDirectlyConnected
                  type: string
                filters:
                  description: Filters are the BGPFilters of the session, in order.
                  items:
                    type: string
                  type: array
                  x-kubernetes-list-type: atomic
                keepOriginalNextHop:
                  description: KeepOriginalNextHop advertises routes with their next hop unchanged.
                  type: boolean
                keepaliveTime:
                  description: KeepaliveTime between two KEEPALIVE messages (RFC 4271), from 1s to 21845s. It is rounded to seconds.
                  maxLength: 32
                  type: string
                  x-kubernetes-validations:
                    - message: must be from 1s to 21845s
                      rule: duration(self) >= duration('1s') && duration(self) <= duration('21845s')
                localASNumber:
                  description: LocalASNumber to use in this session; unset or 0 means the node's.
                  format: int64
                  maximum: 4294967295
                  minimum: 0
                  type: integer
                localWorkloadSelector:
                  description: LocalWorkloadSelector selects local workloads to peer with.
                  maxLength: 1024
                  type: string
                maxRestartTime:
                  description: MaxRestartTime is the graceful restart time (RFC 4724), from 1s to 4095s. It is rounded to seconds.
                  maxLength: 32
                  type: string
                  x-kubernetes-validations:
                    - message: must be from 1s to 4095s
                      rule: duration(self) >= duration('1s') && duration(self) <= duration('4095s')
                nextHopMode:
                  description: NextHopMode specifies which next hop is sent; excludes KeepOriginalNextHop.
                  enum:
                    - Auto
                    - Self
                    - Keep
                  type: string
                node:
                  description: |-
                    Node is the name of the node that has this peer. It cannot be combined with NodeSelector. If both are empty, all
                    nodes have the peer.
                  maxLength: 253
                  type: string
                nodeSelector:
                  description: NodeSelector selects the nodes that have this peer.
                  maxLength: 1024
                  type: string
                numAllowedLocalASNumbers:
                  description: NumAllowedLocalASNumbers is how many times the local AS number may occur in the AS path of an accepted route.
                  format: int32
                  maximum: 255
                  minimum: 0
                  type: integer
                password:
                  description: Password of the session (TCP MD5, RFC 2385).
                  properties:
                    secretKeyRef:
                      description: SecretKeyRef selects a key of a Secret in the namespace of the agent.
                      properties:
                        key:
                          description: key is the key of the secret to select from.  Must be a valid secret key.
                          type: string
                        name:
                          default: ""
                          description: |-
                            name of the referent.
                            This field is effectively required, but due to backwards compatibility is
                            allowed to be empty. Instances of this type with an empty value here are
                            almost certainly wrong.
                            More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                          type: string
                        optional:
                          description: optional specifies whether the Secret or its key must be defined
                          type: boolean
                      required:
                        - key
                      type: object
                      x-kubernetes-map-type: atomic
                  type: object
                  x-kubernetes-validations:
                    - message: secretKeyRef must name the Secret and the key that hold the password
                      rule: has(self.secretKeyRef) && has(self.secretKeyRef.name) && size(self.secretKeyRef.name) > 0 && size(self.secretKeyRef.key) > 0
                peerDefaultGateway:
                  description: |-
                    PeerDefaultGateway peers each node with the gateways of its IPv4 or IPv6 default route. DualStack means each family
                    in which the node has an address. It cannot be combined with PeerIP, PeerInterface or PeerSelector. Calico does not
                    have this field.
                  enum:
                    - IPv4
                    - IPv6
                    - DualStack
                  type: string
                peerIP:
                  description: |-
                    PeerIP is the address of the peer, "1.2.3.4", "1.2.3.4:179", "fd00::1" or
                    "[fd00::1]:179"; excludes PeerSelector.
                  maxLength: 64
                  type: string
                peerInterface:
                  description: |-
                    PeerInterface is the interface on which the node discovers a router (BGP unnumbered), by its router
                    advertisements or in the neighbour table. It cannot be combined with PeerIP or PeerSelector. Calico does not have
                    this field.
                  maxLength: 15
                  minLength: 1
                  pattern: ^[^/%:\s]+$
                  type: string
                peerSelector:
                  description: PeerSelector selects the nodes to peer with.
                  maxLength: 1024
                  type: string
                reachableBy:
                  description: ReachableBy is the gateway to the peer.
                  maxLength: 64
                  type: string
                reversePeering:
                  description: ReversePeering Auto also configures the reverse peering on the nodes that PeerSelector selects.
                  enum:
                    - Auto
                    - Manual
                  type: string
                sourceAddress:
                  description: SourceAddress selects the local address of the session; default UseNodeIP.
                  enum:
                    - UseNodeIP
                    - None
                  type: string
                ttlSecurity:
                  description: TTLSecurity is the number of hops to the peer (RFC 5082); 0 means off.
                  maximum: 255
                  minimum: 0
                  type: integer
              type: object
              x-kubernetes-validations:
                - message: node and nodeSelector are both set; remove one of them
                  rule: '!(has(self.node) && size(self.node) > 0) || !(has(self.nodeSelector) && size(self.nodeSelector) > 0)'
                - message: peerIP is missing; set it to the peer's address, or set peerDefaultGateway, peerInterface or peerSelector
                  rule: (has(self.peerIP) && size(self.peerIP) > 0) || (has(self.peerSelector) && size(self.peerSelector) > 0) || (has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0) || has(self.peerInterface) || has(self.peerDefaultGateway)
                - message: only one of peerIP, peerSelector and localWorkloadSelector can be set
                  rule: '!((has(self.peerIP) && size(self.peerIP) > 0) && (has(self.peerSelector) && size(self.peerSelector) > 0) || (has(self.peerIP) && size(self.peerIP) > 0) && (has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0) || (has(self.peerSelector) && size(self.peerSelector) > 0) && (has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0))'
                - message: peerInterface is set together with peerIP, peerSelector or localWorkloadSelector; set only one of them
                  rule: '!has(self.peerInterface) || !(has(self.peerIP) && size(self.peerIP) > 0) && !(has(self.peerSelector) && size(self.peerSelector) > 0) && !(has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0)'
                - message: asNumber is missing; must be the AS number of the peer, 1 to 4294967295
                  rule: '!((has(self.peerIP) && size(self.peerIP) > 0) || (has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0)) || has(self.asNumber) && self.asNumber != 0'
                - message: asNumber is set together with peerSelector; remove it, nodes have their own AS numbers
                  rule: '!(has(self.peerSelector) && size(self.peerSelector) > 0) || !has(self.asNumber) || self.asNumber == 0'
                - message: peerIP must be an address with an optional port from 1 to 65535, as in 192.0.2.1, 192.0.2.1:179, 2001:db8::1 or [2001:db8::1]:179
                  rule: '!(has(self.peerIP) && size(self.peerIP) > 0) || isIP(self.peerIP.split(''%'')[0]) || self.peerIP.matches(''^::(ffff|FFFF):[0-9.]+$'') || (self.peerIP.matches(''^[0-9.]+:[0-9]{1,5}$'') && isIP(self.peerIP.split('':'')[0]) && int(self.peerIP.split('':'')[1]) >= 1 && int(self.peerIP.split('':'')[1]) <= 65535 || self.peerIP.matches(''^[[][0-9a-fA-F:.]+(%[^]]+)?[]]:[0-9]{1,5}$'') && isIP(self.peerIP.split('']'')[0].substring(1).split(''%'')[0]) && int(self.peerIP.split('']:'')[1]) >= 1 && int(self.peerIP.split('']:'')[1]) <= 65535)'
                - message: 'peerIP is not a valid peer address: a link-local address must name its interface, as in fe80::1%eth0'
                  rule: '!(has(self.peerIP) && isIP(self.peerIP)) || !ip(self.peerIP).isUnspecified() && !(ip(self.peerIP).isLinkLocalUnicast() && ip(self.peerIP).family() == 6)'
                - message: reachableBy is set without peerIP; remove it
                  rule: '!(has(self.reachableBy) && size(self.reachableBy) > 0) || (has(self.peerIP) && size(self.peerIP) > 0)'
                - message: reachableBy must be the address of the gateway to the peer, of the same family as peerIP
                  rule: '!(has(self.reachableBy) && size(self.reachableBy) > 0) || isIP(self.reachableBy) && (!(has(self.peerIP) && size(self.peerIP) > 0) || (ip(self.reachableBy).family() == 6) == (self.peerIP.matches(''^[[]|^[^.:]*:[^:]*:'')))'
                - message: keepOriginalNextHop and nextHopMode are both set; remove keepOriginalNextHop
                  rule: '!(has(self.keepOriginalNextHop) && self.keepOriginalNextHop && has(self.nextHopMode))'
                - message: peerDefaultGateway is set together with peerIP, peerInterface, peerSelector or localWorkloadSelector; set only one of them
                  rule: '!has(self.peerDefaultGateway) || !has(self.peerInterface) && !(has(self.peerIP) && size(self.peerIP) > 0) && !(has(self.peerSelector) && size(self.peerSelector) > 0) && !(has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0)'
          required:
            - spec
          type: object
      served: true
      storage: true
      subresources: {}
