---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: ippools.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: IPPool
    listKind: IPPoolList
    plural: ippools
    singular: ippool
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.cidr
          name: CIDR
          type: string
        - jsonPath: .spec.vxlanMode
          name: VXLAN
          type: string
        - jsonPath: .spec.ipipMode
          name: IPIP
          type: string
        - jsonPath: .spec.natOutgoing
          name: NAT
          type: boolean
        - jsonPath: .status.conditions[?(@.type=='Allocatable')].status
          name: Allocatable
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .status.conditions[?(@.type=='Allocatable')].reason
          name: Reason
          priority: 1
          type: string
        - jsonPath: .spec.allowedUses
          name: Uses
          priority: 1
          type: string
        - jsonPath: .spec.blockSize
          name: Block Size
          priority: 1
          type: integer
        - jsonPath: .spec.nodeSelector
          name: Node Selector
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: IPPool is a range of addresses for pods.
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
              description: IPPoolSpec is the desired state of an IPPool.
              properties:
                allowedUses:
                  description: AllowedUses of the pool; default Workload and Tunnel.
                  items:
                    description: IPPoolAllowedUse is one of a pool's uses.
                    enum:
                      - Workload
                      - Tunnel
                      - LoadBalancer
                    type: string
                  maxItems: 10
                  type: array
                  x-kubernetes-list-type: set
                assignmentMode:
                  default: Automatic
                  description: AssignmentMode Manual allocates from the pool only if it is requested explicitly.
                  enum:
                    - Automatic
                    - Manual
                  type: string
                blockSize:
                  description: BlockSize is the prefix length of a block; default 26 for IPv4, 122 for IPv6.
                  maximum: 128
                  minimum: 0
                  type: integer
                cidr:
                  description: CIDR of the pool.
                  format: cidr
                  maxLength: 48
                  type: string
                disableBGPExport:
                  description: DisableBGPExport stops the advertisement of the pool's blocks.
                  type: boolean
                disabled:
                  description: Disabled stops new allocations from the pool.
                  type: boolean
                ipipMode:
                  description: IPIPMode specifies when traffic is encapsulated in IPIP; default Never.
                  enum:
                    - Never
                    - Always
                    - CrossSubnet
                  type: string
                namespaceSelector:
                  description: NamespaceSelector selects the namespaces whose pods may use the pool.
                  maxLength: 1024
                  type: string
                natOutgoing:
                  description: NATOutgoing masquerades traffic from pods to addresses outside all pools.
                  type: boolean
                nodeSelector:
                  default: all()
                  description: NodeSelector selects the nodes that may use the pool.
                  maxLength: 1024
                  type: string
                vxlanMode:
                  description: VXLANMode specifies when traffic is encapsulated in VXLAN; default Never.
                  enum:
                    - Never
                    - Always
                    - CrossSubnet
                  type: string
              required:
                - cidr
              type: object
              x-kubernetes-validations:
                - message: cidr cannot be changed; create another pool and disable this one
                  rule: self.cidr == oldSelf.cidr
                - message: blockSize cannot be changed; create another pool and disable this one
                  rule: '!isCIDR(self.cidr) || !isCIDR(oldSelf.cidr) || (has(self.blockSize) && self.blockSize != 0 ? self.blockSize : cidr(self.cidr).ip().family() == 4 ? 26 : 122) == (has(oldSelf.blockSize) && oldSelf.blockSize != 0 ? oldSelf.blockSize : cidr(oldSelf.cidr).ip().family() == 4 ? 26 : 122)'
                - message: cidr has bits set outside its mask
                  rule: '!isCIDR(self.cidr) || cidr(self.cidr) in [cidr(self.cidr).masked()]'
                - message: cidr overlaps a link-local, loopback or multicast range, whose addresses no pod can use
                  rule: '!isCIDR(self.cidr) || !([''169.254.0.0/16'', ''fe80::/10'', ''127.0.0.0/8'', ''::1/128'', ''224.0.0.0/4'', ''ff00::/8''].filter(c, !(has(self.disabled) && self.disabled && c in [''224.0.0.0/4'', ''ff00::/8''])).exists(c, cidr(c).containsIP(cidr(self.cidr).ip()) || cidr(self.cidr).containsIP(cidr(c).ip())))'
                - message: blockSize of an IPv4 pool must be 20 to 32
                  rule: '!isCIDR(self.cidr) || !(cidr(self.cidr).ip().family() == 4) || (has(self.blockSize) && self.blockSize != 0 ? self.blockSize : cidr(self.cidr).ip().family() == 4 ? 26 : 122) >= 20 && (has(self.blockSize) && self.blockSize != 0 ? self.blockSize : cidr(self.cidr).ip().family() == 4 ? 26 : 122) <= 32'
                - message: blockSize of an IPv6 pool must be 116 to 128
                  rule: '!isCIDR(self.cidr) || cidr(self.cidr).ip().family() == 4 || (has(self.blockSize) && self.blockSize != 0 ? self.blockSize : cidr(self.cidr).ip().family() == 4 ? 26 : 122) >= 116 && (has(self.blockSize) && self.blockSize != 0 ? self.blockSize : cidr(self.cidr).ip().family() == 4 ? 26 : 122) <= 128'
                - message: cidr is smaller than one block; blockSize (default 26 for IPv4, 122 for IPv6) must be at least the length of cidr
                  rule: '!isCIDR(self.cidr) || has(self.disabled) && self.disabled || (has(self.blockSize) && self.blockSize != 0 ? self.blockSize : cidr(self.cidr).ip().family() == 4 ? 26 : 122) >= cidr(self.cidr).prefixLength()'
                - message: ipipMode and vxlanMode are both set; one of them must be Never
                  rule: '!(has(self.ipipMode) && self.ipipMode != ''Never'') || !(has(self.vxlanMode) && self.vxlanMode != ''Never'')'
                - message: 'ipipMode must be Never for an IPv6 pool: IPIP carries IPv4 only'
                  rule: '!(has(self.ipipMode) && self.ipipMode != ''Never'') || !isCIDR(self.cidr) || cidr(self.cidr).ip().family() == 4'
                - message: allowedUses has LoadBalancer together with other uses; addresses of load balancers need a pool of their own
                  rule: '!(has(self.allowedUses) && ''LoadBalancer'' in self.allowedUses) || size(self.allowedUses) == 1'
                - message: ipipMode and vxlanMode must be Never for a pool with allowedUses LoadBalancer
                  rule: '!(has(self.allowedUses) && ''LoadBalancer'' in self.allowedUses) || !(has(self.ipipMode) && self.ipipMode != ''Never'') && !(has(self.vxlanMode) && self.vxlanMode != ''Never'')'
                - message: disableBGPExport must be false for a pool with allowedUses LoadBalancer
                  rule: '!(has(self.allowedUses) && ''LoadBalancer'' in self.allowedUses) || !has(self.disableBGPExport) || !self.disableBGPExport'
                - message: nodeSelector must be all() for a pool with allowedUses LoadBalancer
                  rule: '!(has(self.allowedUses) && ''LoadBalancer'' in self.allowedUses) || !has(self.nodeSelector) || self.nodeSelector == ''all()'''
            status:
              description: IPPoolStatus is the observed state of an IPPool.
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
          required:
            - spec
          type: object
      served: true
      storage: true
      subresources:
        status: {}
