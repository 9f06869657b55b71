---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: bgpconfigurations.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: BGPConfiguration
    listKind: BGPConfigurationList
    plural: bgpconfigurations
    shortNames:
      - bgpconfig
      - bgpconfigs
    singular: bgpconfiguration
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.asNumber
          name: ASN
          type: integer
        - jsonPath: .spec.nodeToNodeMeshEnabled
          name: Mesh
          type: boolean
        - jsonPath: .spec.listenPort
          name: Port
          type: integer
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.serviceLoadBalancerIPs
          name: LoadBalancer IPs
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: |-
            BGPConfiguration is the BGP configuration of the cluster (name "default") or of one
            node (name "node.<node>").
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
              description: BGPConfigurationSpec is the desired state of a BGPConfiguration.
              properties:
                asNumber:
                  description: ASNumber is the AS number of nodes that do not have their own, from 1 to 4294967295 (RFC 6793); default 64512.
                  format: int64
                  maximum: 4294967295
                  minimum: 1
                  type: integer
                bindMode:
                  description: BindMode NodeIP makes BGP listen only on the node's addresses.
                  enum:
                    - None
                    - NodeIP
                  type: string
                communities:
                  description: Communities names community values for use in PrefixAdvertisements.
                  items:
                    description: Community gives a community value a name.
                    properties:
                      name:
                        maxLength: 253
                        type: string
                      value:
                        description: Value is "aa:nn" (RFC 1997) or "aa:nn:mm" (RFC 8092).
                        maxLength: 40
                        pattern: ^(\d+):(\d+)$|^(\d+):(\d+):(\d+)$
                        type: string
                        x-kubernetes-validations:
                          - message: must be aa:nn with numbers up to 65535, or aa:nn:mm with numbers up to 4294967295
                            rule: 'self.split('':'').all(p, size(p) <= 10 && int(p) <= (size(self.split('':'')) == 2 ? 65535 : 4294967295))'
                    type: object
                    x-kubernetes-map-type: atomic
                  maxItems: 500
                  type: array
                  x-kubernetes-list-type: atomic
                ignoredInterfaces:
                  description: IgnoredInterfaces lists the interfaces whose directly connected routes are not advertised.
                  items:
                    type: string
                  type: array
                  x-kubernetes-list-type: set
                ipv4NormalRoutePriority:
                  description: IPv4NormalRoutePriority is the kernel metric of learned IPv4 routes; default 1024.
                  maximum: 2147483646
                  minimum: 1
                  type: integer
                ipv6NormalRoutePriority:
                  description: IPv6NormalRoutePriority is the kernel metric of learned IPv6 routes; default 1024.
                  maximum: 2147483646
                  minimum: 1
                  type: integer
                listenPort:
                  description: ListenPort is the TCP port of BGP; default 179.
                  maximum: 65535
                  minimum: 1
                  type: integer
                localWorkloadPeeringIPV4:
                  description: LocalWorkloadPeeringIPV4 is the address that local workloads peer with.
                  maxLength: 45
                  type: string
                localWorkloadPeeringIPV6:
                  description: LocalWorkloadPeeringIPV6 is the address that local workloads peer with.
                  maxLength: 45
                  type: string
                logSeverityScreen:
                  default: Info
                  description: LogSeverityScreen is the log level of the BGP daemon.
                  pattern: ^(?i)(Trace|Debug|Info|Warning|Error|Fatal)?$
                  type: string
                nodeMeshMaxRestartTime:
                  description: |-
                    NodeMeshMaxRestartTime is the graceful restart time of the node mesh, from 1s to 4095s.
                    It is rounded to seconds.
                  maxLength: 32
                  type: string
                  x-kubernetes-validations:
                    - message: must be from 1s to 4095s
                      rule: duration(self) >= duration('1s') && duration(self) <= duration('4095s')
                nodeMeshPassword:
                  description: NodeMeshPassword is the TCP MD5 password of the node mesh.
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
                nodeToNodeMeshEnabled:
                  description: NodeToNodeMeshEnabled makes all nodes peer with each other; default true.
                  type: boolean
                prefixAdvertisements:
                  description: PrefixAdvertisements attaches communities to the routes advertised within a CIDR.
                  items:
                    description: PrefixAdvertisement attaches communities, by name or value, to a range.
                    properties:
                      cidr:
                        format: cidr
                        maxLength: 49
                        type: string
                      communities:
                        items:
                          type: string
                        maxItems: 50
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                      - message: cidr is missing or has bits set outside its mask
                        rule: has(self.cidr) && (!isCIDR(self.cidr) || cidr(self.cidr) in [cidr(self.cidr).masked()])
                  maxItems: 500
                  type: array
                  x-kubernetes-list-type: atomic
                programClusterRoutes:
                  description: ProgramClusterRoutes specifies which of the cluster's routes BGP programs.
                  enum:
                    - Enabled
                    - Disabled
                    - EnabledIPIPOnly
                    - EnabledNoEncapOnly
                  type: string
                serviceClusterIPs:
                  description: ServiceClusterIPs are the ranges of cluster addresses to advertise.
                  items:
                    description: ServiceClusterIPBlock is a range of cluster addresses.
                    properties:
                      cidr:
                        format: cidr
                        maxLength: 49
                        type: string
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                      - message: cidr is missing or has bits set outside its mask
                        rule: has(self.cidr) && (!isCIDR(self.cidr) || cidr(self.cidr) in [cidr(self.cidr).masked()])
                  maxItems: 10000
                  type: array
                  x-kubernetes-list-type: atomic
                serviceExternalIPs:
                  description: ServiceExternalIPs are the ranges of external addresses to advertise.
                  items:
                    description: ServiceExternalIPBlock is a range of external addresses.
                    properties:
                      cidr:
                        format: cidr
                        maxLength: 49
                        type: string
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                      - message: cidr is missing or has bits set outside its mask
                        rule: has(self.cidr) && (!isCIDR(self.cidr) || cidr(self.cidr) in [cidr(self.cidr).masked()])
                  maxItems: 10000
                  type: array
                  x-kubernetes-list-type: atomic
                serviceLoadBalancerAggregation:
                  default: Enabled
                  description: ServiceLoadBalancerAggregation Enabled advertises the LoadBalancer ranges; Disabled advertises each address.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                serviceLoadBalancerIPs:
                  description: ServiceLoadBalancerIPs are the ranges of LoadBalancer addresses to advertise.
                  items:
                    description: ServiceLoadBalancerIPBlock is a range of LoadBalancer addresses.
                    properties:
                      cidr:
                        format: cidr
                        maxLength: 49
                        type: string
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                      - message: cidr is missing or has bits set outside its mask
                        rule: has(self.cidr) && (!isCIDR(self.cidr) || cidr(self.cidr) in [cidr(self.cidr).masked()])
                  maxItems: 10000
                  type: array
                  x-kubernetes-list-type: atomic
              type: object
              x-kubernetes-validations:
                - message: nodeMeshPassword is set while nodeToNodeMeshEnabled is false; remove one of them
                  rule: '!has(self.nodeMeshPassword) || !has(self.nodeToNodeMeshEnabled) || self.nodeToNodeMeshEnabled'
                - message: nodeMeshMaxRestartTime is set while nodeToNodeMeshEnabled is false; remove one of them
                  rule: '!has(self.nodeMeshMaxRestartTime) || !has(self.nodeToNodeMeshEnabled) || self.nodeToNodeMeshEnabled'
                - message: 'communities: each needs a name'
                  rule: '!has(self.communities) || self.communities.all(c, has(c.name) && size(c.name) > 0)'
                - message: 'communities: each needs a value'
                  rule: '!has(self.communities) || self.communities.all(c, has(c.value))'
                - message: localWorkloadPeeringIPV4 must be an IPv4 address
                  rule: '!has(self.localWorkloadPeeringIPV4) || size(self.localWorkloadPeeringIPV4) == 0 || isIP(self.localWorkloadPeeringIPV4) && ip(self.localWorkloadPeeringIPV4).family() == 4'
                - message: localWorkloadPeeringIPV6 must be an IPv6 address
                  rule: '!has(self.localWorkloadPeeringIPV6) || size(self.localWorkloadPeeringIPV6) == 0 || isIP(self.localWorkloadPeeringIPV6) && ip(self.localWorkloadPeeringIPV6).family() == 6'
          type: object
          x-kubernetes-validations:
            - message: metadata.name must be default for the cluster, or node. and the name of a node
              rule: self.metadata.name == 'default' || self.metadata.name.startsWith('node.') && size(self.metadata.name) > 5
            - message: spec.asNumber can be set in default only; a node's own AS number is its annotation projectcalico.org/ASNumber
              rule: '!self.metadata.name.startsWith(''node.'') || !has(self.spec) || !has(self.spec.asNumber)'
            - message: spec.nodeToNodeMeshEnabled can be set in default only
              rule: '!self.metadata.name.startsWith(''node.'') || !has(self.spec) || !has(self.spec.nodeToNodeMeshEnabled)'
      served: true
      storage: true
