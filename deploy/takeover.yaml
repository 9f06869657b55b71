# Causeway beside Calico. `kubectl causeway takeover start` applies this file.
# Made by `make manifests` from deploy/helm/causeway and deploy/crds; edit those.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: egressgateways.causeway-net.github.io
spec:
  group: causeway-net.github.io
  names:
    categories:
      - causeway
    kind: EgressGateway
    listKind: EgressGatewayList
    plural: egressgateways
    singular: egressgateway
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .status.addresses[0].address
          name: First Address
          type: string
        - jsonPath: .status.addresses[0].nodes
          name: Nodes
          type: string
        - jsonPath: .status.conditions[?(@.type=='Ready')].status
          name: Ready
          type: string
        - jsonPath: .status.conditions[?(@.type=='Ready')].reason
          name: Reason
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .status.addresses
          name: Addresses
          priority: 1
          type: string
        - jsonPath: .status.conditions[?(@.type=='Ready')].message
          name: Message
          priority: 1
          type: string
      name: v1
      schema:
        openAPIV3Schema:
          description: EgressGateway defines egress addresses and the nodes that may hold them. It has no pods.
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
              description: Spec is the desired state of an EgressGateway.
              properties:
                addresses:
                  description: Addresses requests fixed addresses of the pools.
                  items:
                    maxLength: 45
                    type: string
                    x-kubernetes-validations:
                      - message: must be an IP address without a prefix length
                        rule: isIP(self)
                  maxItems: 128
                  type: array
                  x-kubernetes-list-type: set
                aws:
                  description: AWS is a field of Calico Enterprise. It is rejected.
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                clientNamespaceSelector:
                  description: ClientNamespaceSelector is a Calico selector for the namespaces whose pods may use the addresses. The default is all.
                  maxLength: 1024
                  type: string
                egressGatewayFailureDetection:
                  description: EgressGatewayFailureDetection has no effect. BGP and BFD detect a failed node.
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                externalNetworks:
                  description: ExternalNetworks is a field of Calico Enterprise. It is rejected.
                  items:
                    type: string
                  type: array
                  x-kubernetes-list-type: atomic
                ipPools:
                  description: IPPools are the pools of the addresses. The gateway has each IP family that they have.
                  items:
                    description: Pool names an IPPool by name or by CIDR.
                    properties:
                      cidr:
                        maxLength: 64
                        type: string
                        x-kubernetes-validations:
                          - message: must be the CIDR of an IPPool
                            rule: isCIDR(self)
                      name:
                        maxLength: 253
                        type: string
                    type: object
                    x-kubernetes-validations:
                      - message: set name or cidr
                        rule: has(self.name) || has(self.cidr)
                  maxItems: 10
                  minItems: 1
                  type: array
                  x-kubernetes-list-type: atomic
                logSeverity:
                  description: LogSeverity has no effect.
                  type: string
                nodesPerAddress:
                  description: NodesPerAddress is the number of nodes that advertise each address. The default is 2.
                  format: int32
                  maximum: 4
                  minimum: 1
                  type: integer
                replicas:
                  description: Replicas is the number of addresses of each family, including those in addresses. The default is 1.
                  format: int32
                  maximum: 64
                  minimum: 0
                  type: integer
                template:
                  description: Template has the gateway's labels and selects its nodes.
                  properties:
                    metadata:
                      description: Metadata has the labels that clients select.
                      properties:
                        labels:
                          additionalProperties:
                            type: string
                          description: Labels default to projectcalico.org/egw with the gateway's name.
                          type: object
                      type: object
                    spec:
                      description: Placement selects the nodes that may hold the addresses. The default is all nodes.
                      properties:
                        affinity:
                          description: Affinity restricts and orders the nodes.
                          properties:
                            nodeAffinity:
                              description: NodeAffinity has required terms, which restrict the nodes, and preferred terms, which order them.
                              properties:
                                preferredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    preferredDuringSchedulingIgnoredDuringExecution specifies that the scheduler will prefer to schedule pods to nodes that satisfy
                                    the affinity expressions specified by this field, but it may choose
                                    a node that violates one or more of the expressions. The node that is
                                    most preferred is the one with the greatest sum of weights, i.e.
                                    for each node that meets all of the scheduling requirements (resource
                                    request, requiredDuringScheduling affinity expressions, etc.),
                                    compute a sum by iterating through the elements of this field and adding
                                    "weight" to the sum if the node matches the corresponding matchExpressions; the
                                    node(s) with the highest sum are the most preferred.
                                  items:
                                    description: |-
                                      An empty preferred scheduling term matches all objects with implicit weight 0
                                      (i.e. it's a no-op). A null preferred scheduling term matches no objects (i.e. is also a no-op).
                                    properties:
                                      preference:
                                        description: preference is a node selector term, associated with the corresponding weight.
                                        properties:
                                          matchExpressions:
                                            description: matchExpressions is a list of node selector requirements by node's labels.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                                - key
                                                - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchFields:
                                            description: matchFields is a list of node selector requirements by node's fields.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                                - key
                                                - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      weight:
                                        description: weight is the weight associated with matching the corresponding nodeSelectorTerm, in the range 1-100.
                                        format: int32
                                        type: integer
                                    required:
                                      - preference
                                      - weight
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                requiredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    requiredDuringSchedulingIgnoredDuringExecution specifies that if the affinity requirements specified by this field are not met at
                                    scheduling time, the pod will not be scheduled onto the node.
                                    If the affinity requirements specified by this field cease to be met
                                    at some point during pod execution (e.g. due to an update), the system
                                    may or may not try to eventually evict the pod from its node.
                                  properties:
                                    nodeSelectorTerms:
                                      description: |-
                                        nodeSelectorTerms is a list of node selector terms. The terms are ORed.
                                        Required. A list of node selector terms. The terms are ORed.
                                      items:
                                        description: |-
                                          A null or empty node selector term matches no objects. The requirements of
                                          them are ANDed.
                                          The TopologySelectorTerm type implements a subset of the NodeSelectorTerm.
                                        properties:
                                          matchExpressions:
                                            description: matchExpressions is a list of node selector requirements by node's labels.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                                - key
                                                - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchFields:
                                            description: matchFields is a list of node selector requirements by node's fields.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                                - key
                                                - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  required:
                                    - nodeSelectorTerms
                                  type: object
                                  x-kubernetes-map-type: atomic
                              type: object
                            podAffinity:
                              description: PodAffinity has no effect.
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            podAntiAffinity:
                              description: PodAntiAffinity has no effect. The holders of one address are always different nodes.
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          type: object
                        containers:
                          description: Containers have no effect.
                          items:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          type: array
                          x-kubernetes-list-type: atomic
                        initContainers:
                          description: InitContainers have no effect.
                          items:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          type: array
                          x-kubernetes-list-type: atomic
                        nodeSelector:
                          additionalProperties:
                            type: string
                          description: NodeSelector has labels that a node must have.
                          type: object
                        priorityClassName:
                          description: PriorityClassName has no effect.
                          type: string
                        terminationGracePeriodSeconds:
                          description: TerminationGracePeriodSeconds has no effect.
                          format: int64
                          type: integer
                        tolerations:
                          description: Tolerations have no effect. Taints do not exclude a node.
                          items:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          type: array
                          x-kubernetes-list-type: atomic
                        topologySpreadConstraints:
                          description: TopologySpreadConstraints name node labels. The holders of one address get different values where possible.
                          items:
                            description: TopologySpreadConstraint specifies how to spread matching pods among the given topology.
                            properties:
                              labelSelector:
                                description: |-
                                  labelSelector is used to find matching pods.
                                  Pods that match this label selector are counted to determine the number of pods
                                  in their corresponding topology domain.
                                properties:
                                  matchExpressions:
                                    description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                    items:
                                      description: |-
                                        A label selector requirement is a selector that contains values, a key, and an operator that
                                        relates the key and values.
                                      properties:
                                        key:
                                          description: key is the label key that the selector applies to.
                                          type: string
                                        operator:
                                          description: |-
                                            operator represents a key's relationship to a set of values.
                                            Valid operators are In, NotIn, Exists and DoesNotExist.
                                          type: string
                                        values:
                                          description: |-
                                            values is an array of string values. If the operator is In or NotIn,
                                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                            the values array must be empty. This array is replaced during a strategic
                                            merge patch.
                                          items:
                                            type: string
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                        - key
                                        - operator
                                      type: object
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: |-
                                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                                    type: object
                                type: object
                                x-kubernetes-map-type: atomic
                              matchLabelKeys:
                                description: |-
                                  matchLabelKeys is a set of pod label keys to select the pods over which
                                  spreading will be calculated. The keys are used to lookup values from the
                                  incoming pod labels, those key-value labels are ANDed with labelSelector
                                  to select the group of existing pods over which spreading will be calculated
                                  for the incoming pod. The same key is forbidden to exist in both MatchLabelKeys and LabelSelector.
                                  MatchLabelKeys cannot be set when LabelSelector isn't set.
                                  Keys that don't exist in the incoming pod labels will
                                  be ignored. A null or empty list means only match against labelSelector.

                                  This is a beta field and requires the MatchLabelKeysInPodTopologySpread feature gate to be enabled (enabled by default).
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                              maxSkew:
                                description: |-
                                  maxSkew describes the degree to which pods may be unevenly distributed.
                                  When `whenUnsatisfiable=DoNotSchedule`, it is the maximum permitted difference
                                  between the number of matching pods in the target topology and the global minimum.
                                  The global minimum is the minimum number of matching pods in an eligible domain
                                  or zero if the number of eligible domains is less than MinDomains.
                                  For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                                  labelSelector spread as 2/2/1:
                                  In this case, the global minimum is 1.
                                  | zone1 | zone2 | zone3 |
                                  |  P P  |  P P  |   P   |
                                  - if MaxSkew is 1, incoming pod can only be scheduled to zone3 to become 2/2/2;
                                  scheduling it onto zone1(zone2) would make the ActualSkew(3-1) on zone1(zone2)
                                  violate MaxSkew(1).
                                  - if MaxSkew is 2, incoming pod can be scheduled onto any zone.
                                  When `whenUnsatisfiable=ScheduleAnyway`, it is used to give higher precedence
                                  to topologies that satisfy it.
                                  It's a required field. Default value is 1 and 0 is not allowed.
                                format: int32
                                type: integer
                              minDomains:
                                description: |-
                                  minDomains indicates a minimum number of eligible domains.
                                  When the number of eligible domains with matching topology keys is less than minDomains,
                                  Pod Topology Spread treats "global minimum" as 0, and then the calculation of Skew is performed.
                                  And when the number of eligible domains with matching topology keys equals or greater than minDomains,
                                  this value has no effect on scheduling.
                                  As a result, when the number of eligible domains is less than minDomains,
                                  scheduler won't schedule more than maxSkew Pods to those domains.
                                  If value is nil, the constraint behaves as if MinDomains is equal to 1.
                                  Valid values are integers greater than 0.
                                  When value is not nil, WhenUnsatisfiable must be DoNotSchedule.

                                  For example, in a 3-zone cluster, MaxSkew is set to 2, MinDomains is set to 5 and pods with the same
                                  labelSelector spread as 2/2/2:
                                  | zone1 | zone2 | zone3 |
                                  |  P P  |  P P  |  P P  |
                                  The number of domains is less than 5(MinDomains), so "global minimum" is treated as 0.
                                  In this situation, new pod with the same labelSelector cannot be scheduled,
                                  because computed skew will be 3(3 - 0) if new Pod is scheduled to any of the three zones,
                                  it will violate MaxSkew.
                                format: int32
                                type: integer
                              nodeAffinityPolicy:
                                description: |-
                                  nodeAffinityPolicy indicates how we will treat Pod's nodeAffinity/nodeSelector
                                  when calculating pod topology spread skew. Options are:
                                  - Honor: only nodes matching nodeAffinity/nodeSelector are included in the calculations.
                                  - Ignore: nodeAffinity/nodeSelector are ignored. All nodes are included in the calculations.

                                  If this value is nil, the behavior is equivalent to the Honor policy.
                                type: string
                              nodeTaintsPolicy:
                                description: |-
                                  nodeTaintsPolicy indicates how we will treat node taints when calculating
                                  pod topology spread skew. Options are:
                                  - Honor: nodes without taints, along with tainted nodes for which the incoming pod
                                  has a toleration, are included.
                                  - Ignore: node taints are ignored. All nodes are included.

                                  If this value is nil, the behavior is equivalent to the Ignore policy.
                                type: string
                              topologyKey:
                                description: |-
                                  topologyKey is the key of node labels. Nodes that have a label with this key
                                  and identical values are considered to be in the same topology.
                                  We consider each <key, value> as a "bucket", and try to put balanced number
                                  of pods into each bucket.
                                  We define a domain as a particular instance of a topology.
                                  Also, we define an eligible domain as a domain whose nodes meet the requirements of
                                  nodeAffinityPolicy and nodeTaintsPolicy.
                                  e.g. If TopologyKey is "kubernetes.io/hostname", each Node is a domain of that topology.
                                  And, if TopologyKey is "topology.kubernetes.io/zone", each zone is a domain of that topology.
                                  It's a required field.
                                type: string
                              whenUnsatisfiable:
                                description: |-
                                  whenUnsatisfiable indicates how to deal with a pod if it doesn't satisfy
                                  the spread constraint.
                                  - DoNotSchedule (default) tells the scheduler not to schedule it.
                                  - ScheduleAnyway tells the scheduler to schedule the pod in any location,
                                    but giving higher precedence to topologies that would help reduce the
                                    skew.
                                  A constraint is considered "Unsatisfiable" for an incoming pod
                                  if and only if every possible node assignment for that pod would violate
                                  "MaxSkew" on some topology.
                                  For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                                  labelSelector spread as 3/1/1:
                                  | zone1 | zone2 | zone3 |
                                  | P P P |   P   |   P   |
                                  If WhenUnsatisfiable is set to DoNotSchedule, incoming pod can only be scheduled
                                  to zone2(zone3) to become 3/2/1(3/1/2) as ActualSkew(2-1) on zone2(zone3) satisfies
                                  MaxSkew(1). In other words, the cluster can still be imbalanced, but scheduler
                                  won't make it *more* imbalanced.
                                  It's a required field.
                                type: string
                            required:
                              - maxSkew
                              - topologyKey
                              - whenUnsatisfiable
                            type: object
                          maxItems: 4
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                  type: object
              required:
                - ipPools
              type: object
              x-kubernetes-validations:
                - fieldPath: .replicas
                  message: replicas is less than the number of addresses of one family; raise or remove it
                  rule: '!has(self.replicas) || !has(self.addresses) || (self.addresses.filter(a, a.contains('':'')).size() <= self.replicas && self.addresses.filter(a, !a.contains('':'')).size() <= self.replicas)'
                - fieldPath: .externalNetworks
                  message: Causeway has no external networks and uses the main routing table of the nodes; remove the field
                  rule: '!has(self.externalNetworks) || self.externalNetworks.size() == 0'
                - fieldPath: .aws
                  message: Causeway advertises egress addresses by BGP and has no AWS integration; remove the field
                  rule: '!has(self.aws)'
            status:
              description: Status is written by Causeway's controller.
              properties:
                addresses:
                  description: Addresses are the allocated addresses, sorted.
                  items:
                    description: Address is an allocated address and its holders.
                    properties:
                      address:
                        type: string
                      nodes:
                        description: Nodes advertise the address, the preferred one first. The fabric selects the active one.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: atomic
                    required:
                      - address
                    type: object
                  type: array
                  x-kubernetes-list-type: atomic
                clientNamespaceSelector:
                  description: ClientNamespaceSelector is the last valid value of that field of the spec. It applies while the spec has an invalid one.
                  maxLength: 1024
                  type: string
                conditions:
                  description: Conditions has the condition Ready.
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
---
# Not generated. internal/datastore/nodeshard has the Go types.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: nodeshards.causeway-net.github.io
spec:
  group: causeway-net.github.io
  names:
    kind: NodeShard
    listKind: NodeShardList
    plural: nodeshards
    singular: nodeshard
  scope: Cluster
  versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns:
        - {name: Shards, type: integer, jsonPath: .index.shards}
        - {name: Nodes, type: integer, jsonPath: .index.nodes}
        - {name: Renewed, type: date, jsonPath: .index.renewTime}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          description: |-
            NodeShard is a copy of the parts of Nodes that Causeway's agents read. Only Causeway's controller writes it.
            Deleting it is safe, and it needs no backup.
          type: object
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata:
              type: object
              properties:
                name:
                  type: string
                  pattern: ^(index|replicas|shard-([0-9]|[1-9][0-9]|[1-4][0-9][0-9]|50[0-9]|51[01]))$
            nodes:
              description: Names, labels, addresses and annotations of nodes, as a JSON array, compressed with gzip, in base64.
              type: string
              maxLength: 699052
            replicas:
              description: The controller replicas that serve the pods to the agents. Only the object "replicas" has them.
              type: array
              maxItems: 64
              items:
                type: object
                required: [address, key, renewTime]
                properties:
                  address:
                    description: An IP address and a TCP port.
                    type: string
                    maxLength: 64
                  key:
                    description: The replica's Ed25519 public key, in base64.
                    type: string
                    maxLength: 44
                  renewTime:
                    description: The time at which the replica wrote this entry.
                    type: string
                    format: date-time
            index:
              description: Commits the shards. Only the object "index" has it.
              type: object
              required: [format, shards, nodes, digest, nodesVersion, renewTime, renewSeconds]
              properties:
                format:
                  description: The version of the shards' content. Agents ignore a format that they do not know.
                  type: integer
                shards:
                  description: The number of shards.
                  type: integer
                  minimum: 1
                  maximum: 512
                nodes:
                  description: The number of nodes.
                  type: integer
                  minimum: 0
                digest:
                  description: A hash of all shards. Agents ignore shards that do not match it.
                  type: string
                  maxLength: 64
                nodesVersion:
                  description: A resourceVersion of Nodes. The shards contain every change up to it.
                  type: string
                  maxLength: 64
                renewTime:
                  description: The time of this write.
                  type: string
                  format: date-time
                renewSeconds:
                  description: The longest time between two writes.
                  type: integer
                  minimum: 1
                  maximum: 60
                empty:
                  description: Resources that have no objects. Agents do not watch some of them.
                  type: array
                  maxItems: 32
                  items: {type: string, maxLength: 63}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: causeway-agent
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
---
# Agents write Calico's pod annotations through the status subresource, which cannot change a pod's spec.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-agent-pods
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
rules:
  - {apiGroups: [""], resources: [pods/status], verbs: [patch]}
---
# Exactly the rights that are used: test/cluster/rights compares them with an audit log.
# What an agent's token may write is narrowed to its own node by the admission policies.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-agent
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch]} # get: --cleanup
  - {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
  - {apiGroups: [""], resources: [namespaces, pods, serviceaccounts, services], verbs: [list, watch]}
  - {apiGroups: [causeway-net.github.io], resources: [egressgateways, nodeshards], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [create, patch]}
  - {apiGroups: [projectcalico.org], resources: [ipamblocks], verbs: [get, list, watch, create, update, delete]}
  - apiGroups: [projectcalico.org]
    resources: [bgpconfigurations, bgpfilters, bgppeers, ipamconfigurations, ippools, ipreservations]
    verbs: [list, watch]
  - {apiGroups: [projectcalico.org], resources: [caliconodestatuses], verbs: [get, list, watch]}
  - {apiGroups: [projectcalico.org], resources: [caliconodestatuses/status], verbs: [patch]}
  - apiGroups: [projectcalico.org]
    resources:
      - bfdconfigurations
      - egressgatewaypolicies
      - felixconfigurations
      - globalnetworkpolicies
      - globalnetworksets
      - hostendpoints
      - kubecontrollersconfigurations
      - networkpolicies
      - networksets
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
      - tiers
    verbs: [list, watch]
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
  - {apiGroups: [policy.networking.k8s.io], resources: [clusternetworkpolicies], verbs: [list, watch]}
  # The owners of persistent addresses, only for pods that have one.
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get]}
  - {apiGroups: [kubevirt.io], resources: [virtualmachineinstances], verbs: [get, watch]}
  - {apiGroups: [kubevirt.io], resources: [virtualmachineinstancemigrations], verbs: [list, watch]}
---
# internal/controller/doc.go lists these.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-controller
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
rules:
  - {apiGroups: [""], resources: [namespaces], verbs: [get]} # the namespaceSelector of LoadBalancer pools
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch]} # patch: the autodetection methods
  - {apiGroups: [""], resources: [pods], verbs: [list, watch]}
  - {apiGroups: [""], resources: [services], verbs: [list, watch]}
  - {apiGroups: [""], resources: [services/status], verbs: [patch]}
  # The owners of persistent addresses that no pod holds.
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get]}
  - {apiGroups: [kubevirt.io], resources: [virtualmachineinstances, virtualmachines], verbs: [get]}
  - {apiGroups: [causeway-net.github.io], resources: [egressgateways], verbs: [list, watch]}
  - {apiGroups: [causeway-net.github.io], resources: [egressgateways/status], verbs: [update]}
  - {apiGroups: [causeway-net.github.io], resources: [nodeshards], verbs: [list, watch, create, update, delete]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [create, patch]}
  - {apiGroups: [networking.k8s.io], resources: [servicecidrs], verbs: [list]}
  - {apiGroups: [projectcalico.org], resources: [ippools], verbs: [list, watch, create, patch, delete]} # delete: placeholders
  - {apiGroups: [projectcalico.org], resources: [ippools/status], verbs: [patch]}
  - {apiGroups: [projectcalico.org], resources: [ipamblocks], verbs: [list, watch, create, update, delete]}
  - apiGroups: [projectcalico.org]
    resources: [bfdconfigurations, bgpconfigurations, felixconfigurations, ipamconfigurations, ipreservations, kubecontrollersconfigurations]
    verbs: [list, watch]
  - apiGroups: [projectcalico.org] # whether any exist, so that agents need not watch them
    resources: [bgpfilters, caliconodestatuses, globalnetworksets, networksets]
    verbs: [list, watch]
  - apiGroups: [projectcalico.org] # the objects "default"
    resources: [bgpconfigurations, felixconfigurations, ipamconfigurations, kubecontrollersconfigurations]
    verbs: [create]
  - apiGroups: [projectcalico.org] # their managedFields, so that users' server-side apply has no conflict
    resources: [bgpconfigurations, felixconfigurations, ipamconfigurations, kubecontrollersconfigurations]
    resourceNames: [default]
    verbs: [patch]
  - {apiGroups: [projectcalico.org], resources: [kubecontrollersconfigurations/status], verbs: [update]}
  - {apiGroups: [projectcalico.org], resources: [clusterinformations], verbs: [get, create, patch]}
  - {apiGroups: [projectcalico.org], resources: [hostendpoints], verbs: [list, watch, create, update, delete]} # the automatic ones
  - {apiGroups: [projectcalico.org], resources: [tiers], verbs: [list, watch, create, patch]}
  # What is wrong with policies is said once, here: events, and conditions where the kind has any.
  - {apiGroups: [projectcalico.org], resources: [tiers/status], verbs: [patch]}
  - apiGroups: [projectcalico.org]
    resources:
      - globalnetworkpolicies
      - networkpolicies
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
    verbs: [list, watch]
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
  - {apiGroups: [policy.networking.k8s.io], resources: [clusternetworkpolicies], verbs: [list]}
  - {apiGroups: [policy.networking.k8s.io], resources: [clusternetworkpolicies/status], verbs: [patch]}
---
# The rights on Calico's objects. The normal rights stay, because the running processes switch to Causeway's CRDs.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-agent-takeover
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
rules:
  - {apiGroups: [crd.projectcalico.org], resources: [ipamblocks], verbs: [get, list, watch, create, update, delete]}
  - {apiGroups: [crd.projectcalico.org], resources: [blockaffinities], verbs: [list]}
  - {apiGroups: [crd.projectcalico.org], resources: [ipamhandles], verbs: [get]}
  - {apiGroups: [crd.projectcalico.org], resources: [caliconodestatuses], verbs: [get, list, watch, patch]}
  - {apiGroups: [crd.projectcalico.org], resources: [caliconodestatuses/status], verbs: [patch]}
  - apiGroups: [crd.projectcalico.org]
    resources:
      - bgpconfigurations
      - bgpfilters
      - bgppeers
      - felixconfigurations
      - globalnetworkpolicies
      - globalnetworksets
      - hostendpoints
      - ipamconfigs
      - ippools
      - ipreservations
      - kubecontrollersconfigurations
      - networkpolicies
      - networksets
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
      - tiers
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-controller-takeover
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
rules:
  - {apiGroups: [crd.projectcalico.org], resources: [ipamblocks], verbs: [get, list, watch, update, delete]}
  - {apiGroups: [crd.projectcalico.org], resources: [blockaffinities, ipamhandles], verbs: [list, watch, create, update, delete]}
  - apiGroups: [crd.projectcalico.org]
    resources: [stagedglobalnetworkpolicies, stagedkubernetesnetworkpolicies, stagednetworkpolicies]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-agent-pods
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-agent-pods}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-agent
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-agent}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-controller
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-controller}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-agent-takeover
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-agent-takeover}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-controller-takeover
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-controller-takeover}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: kube-system}
---
# The key of announcements, and BGP passwords, by name; there is no right to list all.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-agent
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames:
      - causeway-announce
      - bgp-secrets
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [causeway-controller], verbs: [get, list, watch, update]}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [causeway-announce], verbs: [get, list, watch]}
  - {apiGroups: [apps], resources: [daemonsets], resourceNames: [causeway-agent], verbs: [list, watch]}
---
# Where the cluster's pod network stands, for the first pools.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-controller-cluster-settings
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [kubeadm-config, kube-proxy], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-agent-takeover
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [causeway-takeover], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-controller-takeover
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [causeway-takeover], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-agent
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-agent}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-controller}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-controller-cluster-settings
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-controller-cluster-settings}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-agent-takeover
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-agent-takeover}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-controller-takeover
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-controller-takeover}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: kube-system}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: causeway-agent
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent, causeway-net.github.io/dns-names: "true"}
    spec:
      serviceAccountName: causeway-agent
      priorityClassName: system-node-critical
      hostNetwork: true
      enableServiceLinks: false
      dnsPolicy: Default # the cluster's DNS needs this network first
      terminationGracePeriodSeconds: 15
      nodeSelector:
        kubernetes.io/os: linux
      tolerations: # a node is tainted until its network is up, and needs it whatever its taints
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
        # The host's folders and the pods' network namespaces carry the host's labels.
        appArmorProfile: {type: Unconfined}
        seLinuxOptions: {level: s0, type: spc_t}
      initContainers:
        - name: install # the CNI plugins, onto the host
          image: ghcr.io/causeway-net/causeway:v0.7.0
          imagePullPolicy: IfNotPresent
          args: [install, --source-dir=/opt/cni/bin, --bin-dir=/host/opt/cni/bin, --takeover]
          resources: # a ResourceQuota requires them; the pod's total is that of its largest step, so it does not grow
            requests:
              cpu: 100m
              memory: 96Mi
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [DAC_OVERRIDE, FOWNER] # the host's directory may belong to another user
          volumeMounts:
            - {name: cni-bin, mountPath: /host/opt/cni/bin}
      containers:
        - name: agent
          image: ghcr.io/causeway-net/causeway:v0.7.0
          imagePullPolicy: IfNotPresent
          args:
            - agent
            - --datastore=kubernetes
            - --proc-sys=/host/proc/sys
            - --cni-conf-dir=/host/etc/cni/net.d
            - --secret-namespace=kube-system
            - --health-address=127.0.0.1:9097
            - --log-level=info
            - --iptables-backend=auto
            - --takeover
            - --takeover-cni-bin-dir=/host/opt/cni/bin
          env:
            - name: CAUSEWAY_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          livenessProbe:
            httpGet: {host: "127.0.0.1", port: 9097, path: /livez}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {host: "127.0.0.1", port: 9097, path: /readyz}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 100m
              memory: 96Mi
          securityContext: # not privileged; cmd/causeway/agent.go says what each capability is for
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN, NET_RAW, NET_BIND_SERVICE, SYS_ADMIN, SETUID, SETGID, SETPCAP, CHOWN, FOWNER, DAC_OVERRIDE, KILL]
          volumeMounts:
            - {name: run, mountPath: /run/causeway}
            - {name: state, mountPath: /var/lib/causeway}
            - {name: cni-conf, mountPath: /host/etc/cni/net.d}
            - {name: sysctl-net, mountPath: /host/proc/sys/net}
            - {name: xtables-lock, mountPath: /run/xtables.lock}
            - {name: cni-bin, mountPath: /host/opt/cni/bin}
            - {name: host-local, mountPath: /var/lib/cni/networks}
      volumes:
        - {name: run, hostPath: {path: /run/causeway, type: DirectoryOrCreate}}
        - {name: state, hostPath: {path: /var/lib/causeway, type: DirectoryOrCreate}}
        - {name: cni-bin, hostPath: {path: /opt/cni/bin, type: DirectoryOrCreate}}
        - {name: cni-conf, hostPath: {path: /etc/cni/net.d, type: DirectoryOrCreate}}
        # of the network namespace of the thread that opens a file there: the host's or a pod's
        - {name: sysctl-net, hostPath: {path: /proc/sys/net, type: Directory}}
        - {name: xtables-lock, hostPath: {path: /run/xtables.lock, type: FileOrCreate}}
        - {name: host-local, hostPath: {path: /var/lib/cni/networks, type: DirectoryOrCreate}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  strategy: # there may be no third node for one more
    type: RollingUpdate
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
    spec:
      serviceAccountName: causeway-controller
      priorityClassName: system-cluster-critical
      # It makes the first pools, so it must run before any pod can have an address.
      hostNetwork: true
      enableServiceLinks: false
      dnsPolicy: Default
      terminationGracePeriodSeconds: 15
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoSchedule}
        - {key: node.kubernetes.io/network-unavailable, operator: Exists, effect: NoSchedule}
        - {key: node.cloudprovider.kubernetes.io/uninitialized, operator: Exists, effect: NoSchedule}
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
        - {key: node-role.kubernetes.io/etcd, operator: Exists} # Rancher's first node has it, with NoExecute
        - {key: CriticalAddonsOnly, operator: Exists}
      affinity:
        podAntiAffinity: # two on one node would want the same port
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: controller
          image: ghcr.io/causeway-net/causeway:v0.7.0
          imagePullPolicy: IfNotPresent
          args:
            - controller
            - --namespace=kube-system
            - --health-address=127.0.0.1:9096
            - --log-level=info
            - --takeover
          env:
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          livenessProbe:
            httpGet: {host: "127.0.0.1", port: 9096, path: /livez}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {host: "127.0.0.1", port: 9096, path: /readyz}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 20m
              memory: 48Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: causeway-agent-watches
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  matchingPrecedence: 850 # before kube-system-service-accounts (900)
  priorityLevelConfiguration: {name: causeway-agent-watches}
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {name: causeway-agent, namespace: kube-system}
      resourceRules:
        - {verbs: [list, watch], apiGroups: ["*"], resources: ["*"], clusterScope: true, namespaces: ["*"]}
---
# A CNI ADD can wait for a list of blocks or for its pod, so such lists bypass that queue.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: causeway-agent-attach
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  matchingPrecedence: 849
  priorityLevelConfiguration: {name: workload-high}
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {name: causeway-agent, namespace: kube-system}
      resourceRules:
        # The API server returns null for missing namespaces, which Argo CD counts as a difference.
        - {verbs: [list], apiGroups: [projectcalico.org, crd.projectcalico.org], resources: [ipamblocks], clusterScope: true, namespaces: ["*"]}
        - {verbs: [list], apiGroups: [""], resources: [pods], namespaces: ["*"]} # the watches list all namespaces at once
        - {verbs: [list, watch], apiGroups: [kubevirt.io], resources: ["*"], namespaces: ["*"]} # a live migration waits for these
---
# API priority and fairness. By default the agents share one queue with the controller, and in kube-system one priority
# level with kube-controller-manager and the scheduler. After a restart of the API server all agents list at once, so
# their lists and watches get a level of their own. Their other requests keep the default.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: causeway-agent-watches
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 20
    lendablePercent: 50
    borrowingLimitPercent: 100
    limitResponse:
      type: Queue
      queuing: {queues: 1, handSize: 1, queueLengthLimit: 6000} # all agents are one user, with one request each
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-pods
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [pods/status], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: oldObject.metadata.?annotations.orValue({})
    - name: changed
      expression: |-
        variables.annotations.filter(k, variables.oldAnnotations[?k] != variables.annotations[?k])
        + variables.oldAnnotations.filter(k, !(k in variables.annotations))
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: oldObject.spec.?nodeName.orValue('') == variables.node
      message: an agent may annotate the pods of the node that its token is bound to and no others
    - expression: |-
        dyn(object).?status == dyn(oldObject).?status && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?finalizers == oldObject.metadata.?finalizers && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
        && variables.changed.all(k, k in ['cni.projectcalico.org/podIP', 'cni.projectcalico.org/podIPs', 'cni.projectcalico.org/containerID'])
      message: an agent may change the annotations podIP, podIPs and containerID of cni.projectcalico.org, and nothing else of a pod
---
# What ties an agent's token to its node. RBAC lets every agent write Nodes, IPAMBlocks, Events and
# the status of CalicoNodeStatuses; these policies narrow each write to the node that the token was issued for. The
# API server puts that node's name into the user's extra attributes, out of the token itself
# (Kubernetes 1.30 and later), so that a token stolen from one node changes nothing of another.
#
# Other users are not concerned: the matchConditions name the agents' ServiceAccount.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-nodes
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [nodes, nodes/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: oldObject.metadata.?annotations.orValue({})
    - name: changed
      expression: |-
        variables.annotations.filter(k, variables.oldAnnotations[?k] != variables.annotations[?k])
        + variables.oldAnnotations.filter(k, !(k in variables.annotations))
    - name: status
      expression: dyn(object).status
    - name: oldStatus
      expression: dyn(oldObject).status
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: request.name == variables.node
      message: an agent may change the Node that its token is bound to and no other
    - expression: request.operation == 'UPDATE' && request.?subResource.orValue('') in ['', 'status']
      message: an agent may only patch its Node and the Node's status
    - expression: request.operation != 'UPDATE' || object.?spec == oldObject.?spec
      message: an agent may not change .spec of its Node, and so no taints
    - expression: |-
        request.operation != 'UPDATE' || object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: an agent may not change labels, finalizers or owners of its Node
    # The list is internal/datastore/node's: what else an annotation can say (AS number, route reflector) is the operator's.
    - expression: |-
        request.operation != 'UPDATE' || variables.changed.all(k, k in [
          'causeway-net.github.io/takeover-status',
          'projectcalico.org/IPv4Address', 'projectcalico.org/IPv6Address', 'projectcalico.org/IPv4IPIPTunnelAddr',
          'projectcalico.org/Interfaces', 'causeway-net.github.io/egress-ports',
          'projectcalico.org/IPv4VXLANTunnelAddr', 'projectcalico.org/VXLANTunnelMACAddr',
          'projectcalico.org/IPv6VXLANTunnelAddr', 'projectcalico.org/VXLANTunnelMACAddrV6',
          'projectcalico.org/IPv4WireguardInterfaceAddr', 'projectcalico.org/WireguardPublicKey',
          'projectcalico.org/IPv6WireguardInterfaceAddr', 'projectcalico.org/WireguardPublicKeyV6'])
      message: an agent may change the annotations of its Node that hold its addresses and its tunnel endpoints, and no others
    - expression: |-
        request.operation != 'UPDATE' || variables.changed.all(k, !k.matches('(Tunnel|WireguardInterface)Addr$') || !(k in variables.annotations)
          || isIP(variables.annotations[k]) && ip(variables.annotations[k]).isGlobalUnicast()
            && ip(variables.annotations[k]).family() == (k.contains('IPv6') ? 6 : 4))
      message: a tunnel address annotation must be a global unicast address of the annotation's IP family
    - expression: |-
        request.operation != 'UPDATE' || variables.changed.all(k, !k.contains('WireguardPublicKey') || !(k in variables.annotations)
          || variables.annotations[k].matches('^[A-Za-z0-9+/]{43}=$'))
      message: a WireGuard key annotation must be 32 bytes in base64
    - expression: |-
        request.operation != 'UPDATE' ||
        variables.status.all(k, k == 'conditions' || k in variables.oldStatus && variables.status[k] == variables.oldStatus[k])
        && variables.oldStatus.all(k, k == 'conditions' || k in variables.status)
        && variables.status.?conditions.orValue([]).filter(c, c.type != 'NetworkUnavailable')
          == variables.oldStatus.?conditions.orValue([]).filter(c, c.type != 'NetworkUnavailable')
      message: an agent may change the condition NetworkUnavailable of its Node's status and nothing else
---
# The addresses that other nodes peer with and encapsulate to. An address must be in the Node's
# status, unless the agents have an autodetection method: with cidr= it must be in those networks,
# and the results of other methods cannot be checked. The controller copies the methods from the
# DaemonSet to annotations of the Node, which agents cannot write.
#
# The DaemonSet cannot be a parameter: after the last binding of a built-in parameter kind is
# deleted, the API server never reads that kind again (kubernetes/kubernetes#130887).
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-addresses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [nodes, nodes/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: families
      expression: |-
        [{'annotation': 'projectcalico.org/IPv4Address', 'method': 'causeway-net.github.io/ip-autodetection-method'},
         {'annotation': 'projectcalico.org/IPv6Address', 'method': 'causeway-net.github.io/ip6-autodetection-method'}]
    # For each family the addresses that change; none, and "none", take the node out of the mesh and need no proof.
    - name: addresses
      expression: |-
        variables.families.map(f, [object.metadata.?annotations[?f.annotation].orValue('none')].filter(a,
          a != 'none' && a != oldObject.metadata.?annotations[?f.annotation].orValue('none')))
    # Helm puts the methods of its values into the first list, so that a new node does not wait for the controller.
    - name: methods
      expression: |-
        [0, 1].map(i, [["",""][i], oldObject.metadata.?annotations[?variables.families[i].method].orValue('')])
  validations:
    - expression: |-
        request.operation != 'UPDATE' || [0, 1].all(i, variables.addresses[i].all(a, isCIDR(a) && (
          oldObject.?status.?addresses.orValue([]).exists(own, isIP(own.address) && ip(own.address) == cidr(a).ip())
          || variables.methods[i].exists(m, !(m in ['', 'kubernetes-internal-ip', 'none', 'off']) && (!m.startsWith('cidr=')
            || m.substring(5).split(',').exists(n, isCIDR(n.trim()) && cidr(n.trim()).containsIP(cidr(a).ip())))))))
      message: an agent may write an address of its Node that is in .status.addresses, or that the autodetection method of the DaemonSet causeway-agent can find
---
# Blocks. An address is free, or rests after its release (an attribute without a handle that
# says since when), or is its attribute's. Writers may number attributes as they like, so
# addresses are compared one by one, through their index. "Foreign" is an attribute of
# another node, or of nobody who can be told. A persistent address is foreign to every agent: an
# agent may change only its own node's holder, and only the controller frees the address.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-ipamblocks
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [projectcalico.org], apiVersions: ["*"], resources: [ipamblocks, ipamblocks/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
    - name: mine
      expression: "'host:' + variables.node"
    # The value of this node's borrower label; a label holds 63 characters.
    - name: borrower
      expression: "size(variables.node) <= 63 ? variables.node : variables.node.substring(0, 62) + '0'"
    - name: affinity
      expression: object.spec.?affinity.orValue('')
    - name: oldAffinity
      expression: oldObject.spec.?affinity.orValue('')
    - name: allocations
      expression: object.spec.allocations
    - name: oldAllocations
      expression: oldObject.spec.allocations
    - name: others
      expression: variables.oldAffinity != '' && variables.oldAffinity != variables.mine
    # For each attribute, whether it is persistent (ipam.Slot.Persistent).
    - name: persistent
      expression: |-
        object.spec.attributes.map(a,
          (!has(a.secondary) || size(a.secondary) == 0 || a.secondary[?'vmi-name'].orValue('') != '' || a.secondary[?'statefulset'].orValue('') != '')
          && has(a.handle_id) && (a.handle_id.contains('.vmi.') || a.handle_id.contains('.sts.')))
    - name: oldPersistent
      expression: |-
        oldObject.spec.attributes.map(a,
          (!has(a.secondary) || size(a.secondary) == 0 || a.secondary[?'vmi-name'].orValue('') != '' || a.secondary[?'statefulset'].orValue('') != '')
          && has(a.handle_id) && (a.handle_id.contains('.vmi.') || a.handle_id.contains('.sts.')))
    # For each attribute, whether it is foreign.
    - name: foreign
      expression: |-
        object.spec.attributes.map(a, a.?secondary[?'node'].orValue('') != variables.node
          && !(a.?handle_id.orValue('') == '' && has(a.releasedAt))
          || has(a.alternateOwnerAttrs) || has(a.secondary) && ('vmi-name' in a.secondary || 'statefulset' in a.secondary))
    - name: oldForeign
      expression: |-
        oldObject.spec.attributes.map(a, a.?secondary[?'node'].orValue('') != variables.node
          && !(a.?handle_id.orValue('') == '' && has(a.releasedAt))
          || has(a.alternateOwnerAttrs) || has(a.secondary) && ('vmi-name' in a.secondary || 'statefulset' in a.secondary))
    # For each attribute, whether this node has its only holder.
    - name: heldAlone
      expression: |-
        object.spec.attributes.map(a, has(a.secondary) != has(a.alternateOwnerAttrs)
          && a.?secondary.or(a.?alternateOwnerAttrs)[?'node'].orValue('') == variables.node)
    - name: oldHasForeign
      expression: oldObject.spec.allocations.exists(n, n != null && variables.oldForeign[n])
    - name: labels
      expression: object.metadata.?labels.orValue({})
    - name: oldLabels
      expression: "request.operation == 'UPDATE' ? oldObject.metadata.?labels.orValue({}) : {}"
    # What the annotation that other nodes make routes of says: the form, the generation, the
    # block, its owner and who holds what is lent of it (internal/datastore/blockroutes).
    - name: owner
      expression: "variables.affinity.matches('^host:[a-zA-Z0-9._-]+$') ? string(variables.affinity).substring(5) : ''"
    - name: holders
      expression: |-
        object.spec.attributes.map(a, a.?handle_id.orValue('') == '' && has(a.releasedAt) ? '' : a.?secondary[?'node'].orValue(''))
    - name: lent
      expression: variables.holders.map(h, h != variables.owner && h.matches('^[a-zA-Z0-9._-]+$'))
    # Kubernetes before 1.33 has no comprehension with an index. The index of an address is first + n, for each
    # first in rows and n in columns.
    - name: columns
      expression: |-
        [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31,
         32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57, 58, 59, 60, 61, 62, 63]
    - name: rows
      expression: variables.columns.map(n, n * 64).filter(first, first < size(variables.allocations))
    - name: routes
      expression: |-
        ['1', string(object.metadata.generation), string(object.spec.cidr), variables.owner == '' ? '-' : variables.owner].join(' ')
        + variables.rows.map(first, variables.columns.map(n, first + n).map(i,
          i < size(variables.allocations) && variables.allocations[i] != null && variables.lent[variables.allocations[i]],
          ' ' + string(i) + '=' + variables.holders[variables.allocations[i]]).join('')).join('')
    # By row, the addresses with a change that involves a foreign attribute.
    - name: changed
      expression: |-
        variables.rows.map(first, variables.columns.map(n, first + n).filter(i, i < size(variables.allocations) && !(
          variables.allocations[i] == null || !variables.foreign[variables.allocations[i]]
          ? variables.oldAllocations[i] == null || !variables.oldForeign[variables.oldAllocations[i]]
          : variables.oldAllocations[i] != null
            && object.spec.attributes[variables.allocations[i]] == oldObject.spec.attributes[variables.oldAllocations[i]])))
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: "request.operation == 'UPDATE' ? oldObject.metadata.?annotations.orValue({}) : {}"
    - name: hostBits
      expression: "(cidr(object.spec.cidr).ip().family() == 4 ? 32 : 128) - cidr(object.spec.cidr).prefixLength()"
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: request.operation in ['CREATE', 'UPDATE', 'DELETE'] && request.?subResource.orValue('') == ''
      message: an agent may only create, update and delete IPAMBlocks

    # Create.
    - expression: request.operation != 'CREATE' || variables.affinity == variables.mine
      message: an agent may claim blocks for its own node only; .spec.affinity must be "host:" and the node that the token is bound to
    - expression: |-
        request.operation != 'CREATE' || isCIDR(object.spec.cidr) && string(cidr(object.spec.cidr).masked()) == object.spec.cidr
        && object.metadata.name == object.spec.cidr.replace('.', '-').replace(':', '-').replace('/', '-')
      message: a block's name must be its .spec.cidr, written in the shortest form, with dashes for dots, colons and the slash
    - expression: |-
        request.operation != 'CREATE' || variables.hostBits <= 12
        && size(object.spec.allocations) == [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096][variables.hostBits]
      message: a block must have one element in .spec.allocations for each of its addresses, 4096 at most
    - expression: request.operation != 'CREATE' || object.spec.allocations.all(n, n == null || !variables.foreign[n] || variables.persistent[n] && variables.heldAlone[n])
      message: an agent may attribute addresses to its own node only (.spec.attributes[].secondary.node)
    - expression: |-
        request.operation != 'CREATE' || !object.spec.?deleted.orValue(false)
        && !has(object.metadata.finalizers) && !has(object.metadata.ownerReferences)
      message: a new block may have no finalizers and no owners and must not be marked as deleted

    # Create and update.
    - expression: |-
        request.operation == 'DELETE' || size(object.spec.attributes) <= size(object.spec.allocations)
        && object.spec.allocations.all(n, n == null || n >= 0 && n < size(object.spec.attributes))
        && object.spec.unallocated.all(n, n >= 0 && n < size(object.spec.allocations))
      message: .spec.allocations must be indexes into .spec.attributes, .spec.unallocated into .spec.allocations, and there may be no more attributes than addresses
    - expression: |-
        request.operation == 'DELETE' ||
        variables.labels.all(k, variables.oldLabels[?k] == variables.labels[?k]
          || k.startsWith('causeway-net.github.io/borrower-') && variables.labels[k] == variables.borrower
            && variables.oldLabels[?k].orValue(variables.borrower) == variables.borrower
          || k.startsWith('causeway-net.github.io/handle-') && variables.labels[k] == ''
          || k == 'causeway-net.github.io/ip-family' && variables.labels[k] == string(cidr(object.spec.cidr).ip().family())
          || k == 'causeway-net.github.io/block-size' && variables.labels[k] == string(cidr(object.spec.cidr).prefixLength()))
        && variables.oldLabels.all(k, k in variables.labels || k.startsWith('causeway-net.github.io/handle-')
          || k.startsWith('causeway-net.github.io/borrower-') && variables.oldLabels[k] == variables.borrower)
      message: an agent may set and remove the borrower label of its own node (its value is the node's name), set the labels for a block's IP family, size and persistent handles, and change no other label

    - expression: |-
        request.operation == 'DELETE' ||
        variables.annotations[?'causeway-net.github.io/routes'] == variables.oldAnnotations[?'causeway-net.github.io/routes']
        || variables.annotations[?'causeway-net.github.io/routes'].orValue('') == variables.routes
      message: the annotation causeway-net.github.io/routes must match the address owners in .spec

    # Update.
    - expression: request.operation != 'UPDATE' || object.spec.cidr == oldObject.spec.cidr
      message: a block's .spec.cidr cannot change
    - expression: |-
        request.operation != 'UPDATE' || variables.affinity == variables.oldAffinity
        || !variables.others && variables.affinity in ['', variables.mine]
      message: an agent may not change the owner of another node's block, nor give a block to another node (.spec.affinity)
    - expression: |-
        request.operation != 'UPDATE' || !variables.others
        || object.spec.?affinityClaimTime == oldObject.spec.?affinityClaimTime
        && object.spec.strictAffinity == oldObject.spec.strictAffinity
      message: an agent may change nothing but addresses in another node's block
    - expression: |-
        request.operation != 'UPDATE' || object.spec.?deleted.orValue(false) == oldObject.spec.?deleted.orValue(false)
        || !variables.others && !variables.oldHasForeign
      message: an agent may not mark a block as deleted that is another node's or has addresses of one
    - expression: |-
        request.operation != 'UPDATE' || object.spec.?sequenceNumber.orValue(0) >= oldObject.spec.?sequenceNumber.orValue(0)
        && object.spec.?sequenceNumber.orValue(0) - oldObject.spec.?sequenceNumber.orValue(0) <= 1000
      message: a block's .spec.sequenceNumber must not decrease, or increase by more than 1000
    - expression: |-
        request.operation != 'UPDATE' ||
        variables.annotations.all(k, k == 'causeway-net.github.io/routes' || variables.oldAnnotations[?k] == variables.annotations[?k])
        && variables.oldAnnotations.all(k, k in variables.annotations)
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: an agent may not change other annotations, finalizers or owners of a block
    - expression: |-
        request.operation != 'UPDATE' || size(variables.allocations) == size(variables.oldAllocations) && size(variables.allocations) <= 4096
        && variables.changed.all(row, row.all(i, variables.allocations[i] != null && variables.persistent[variables.allocations[i]] && (
          variables.oldAllocations[i] == null || !variables.oldForeign[variables.oldAllocations[i]]
          ? variables.heldAlone[variables.allocations[i]]
          : variables.oldPersistent[variables.oldAllocations[i]])))
      message: an agent may change addresses that are free or attributed to its own node, and make them only free or its own (.spec.attributes[].secondary.node); only the controller frees a persistent address
    # "now" and "was" are the active and the alternate holder. Only a virtual machine has an alternate.
    - expression: |-
        request.operation != 'UPDATE' || size(variables.allocations) != size(variables.oldAllocations)
        || variables.changed.all(row, row.all(i,
          variables.allocations[i] == null || variables.oldAllocations[i] == null || !variables.oldPersistent[variables.oldAllocations[i]]
          || [object.spec.attributes[variables.allocations[i]]].all(a, [oldObject.spec.attributes[variables.oldAllocations[i]]].all(old,
            a.?handle_id == old.?handle_id && a.?releasedAt == old.?releasedAt
            && (!has(a.alternateOwnerAttrs) || a.alternateOwnerAttrs[?'vmi-name'].orValue('') != '' && a.handle_id.contains('.vmi.'))
            && [[a.?secondary.orValue({}), a.?alternateOwnerAttrs.orValue({})]].all(now,
              [[old.?secondary.orValue({}), old.?alternateOwnerAttrs.orValue({})]].all(was,
                [0, 1].all(k, now[k] == was[k] || [now[k], was[k]].all(h, h[?'node'].orValue(variables.node) == variables.node))
                || now == [was[1], was[0]] && now[0][?'node'].orValue('') == variables.node))))))
      message: an agent may only add, promote or remove its own node's holder of a persistent address

    # Delete.
    - expression: request.operation != 'DELETE' || !variables.others
      message: an agent may not delete another node's block
    - expression: request.operation != 'DELETE' || !variables.oldHasForeign
      message: an agent may not delete a block with addresses of another node
---
# CalicoNodeStatus objects, which ask a node how it is.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-caliconodestatuses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [projectcalico.org], apiVersions: ["*"], resources: [caliconodestatuses, caliconodestatuses/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: request.operation == 'UPDATE' && request.?subResource.orValue('') == 'status'
      message: an agent may write only the status of a CalicoNodeStatus
    - expression: request.operation != 'UPDATE' || oldObject.spec.?node.orValue('') == variables.node
      message: an agent may write a CalicoNodeStatus for the node that its token is bound to and for no other
---
# Events. Which node a pod is on the policy cannot see, so an event may be about any pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-events
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [events.k8s.io], apiVersions: ["*"], resources: [events, events/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
    - name: regarding
      expression: "request.operation == 'DELETE' ? oldObject.regarding : object.regarding"
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: request.operation in ['CREATE', 'UPDATE']
      message: an agent may only create and update events
    - expression: |-
        variables.regarding.?kind.orValue('') == 'Pod'
        || variables.regarding.?kind.orValue('') == 'Node' && variables.regarding.?name.orValue('') == variables.node
        || variables.regarding.?apiVersion.orValue('').startsWith('projectcalico.org/')
      message: an agent may write events about its own Node, about pods and about objects of projectcalico.org
    - expression: request.operation != 'UPDATE' || object.regarding == oldObject.regarding && object.?reportingController == oldObject.?reportingController
      message: an agent may not change what an event is about or who reported it
---
# Restricts the controller's token to the writes that it needs. RBAC cannot limit `create` to one name.
# With the right to create Secrets, the controller could create a bootstrap token, or a token of any other
# ServiceAccount of its namespace.
#
# Other users are not affected: the matchConditions name the controller's ServiceAccount.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-controller-namespace
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [secrets, secrets/*], operations: ["*"]}
      - {apiGroups: [coordination.k8s.io], apiVersions: ["*"], resources: [leases, leases/*], operations: ["*"]}
  matchConditions:
    - name: controller
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-controller'
  validations:
    - expression: |-
        request.resource.resource != 'secrets' || request.operation == 'CREATE' && object.metadata.name == 'causeway-announce'
        && dyn(object).?type.orValue('') == 'Opaque'
      message: the controller may create the Secret causeway-announce, of type Opaque, and write no other
    - expression: |-
        request.resource.resource != 'leases' || request.operation in ['CREATE', 'UPDATE'] && object.metadata.name == 'causeway-controller'
      message: the controller may write the Lease causeway-controller and no other
---
# Services. An address in their status redirects traffic on every node to the Service's pods. The controller
# may write only IP addresses, only for the type LoadBalancer, and no other field.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-controller-services
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [services, services/*], operations: ["*"]}
  matchConditions:
    - name: controller
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-controller'
  variables:
    - name: status
      expression: dyn(object).?status.orValue({})
    - name: oldStatus
      expression: dyn(oldObject).?status.orValue({})
  validations:
    - expression: request.operation == 'UPDATE' && request.?subResource.orValue('') == 'status'
      message: the controller may only patch the status subresource of a Service
    - expression: |-
        request.operation != 'UPDATE' || object.?spec == oldObject.?spec && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
        && variables.status.all(k, k == 'loadBalancer' || variables.status[?k] == variables.oldStatus[?k])
        && variables.oldStatus.all(k, k == 'loadBalancer' || k in variables.status)
      message: the controller may change .status.loadBalancer of a Service and nothing else
    - expression: |-
        request.operation != 'UPDATE' || variables.status.?loadBalancer.?ingress.orValue([]).all(i,
          i in variables.oldStatus.?loadBalancer.?ingress.orValue([])
          || object.spec.?type.orValue('') == 'LoadBalancer' && i.?hostname.orValue('') == ''
            && isIP(i.?ip.orValue('')) && ip(i.ip).isGlobalUnicast())
      message: the controller may write addresses, and no names, to the status of Services of type LoadBalancer
---
# Nodes. The controller copies the agents' autodetection methods to two annotations.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-controller-nodes
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [nodes, nodes/*], operations: ["*"]}
  matchConditions:
    - name: controller
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-controller'
  variables:
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: oldObject.metadata.?annotations.orValue({})
    - name: changed
      expression: |-
        variables.annotations.filter(k, variables.oldAnnotations[?k] != variables.annotations[?k])
        + variables.oldAnnotations.filter(k, !(k in variables.annotations))
  validations:
    - expression: |-
        request.operation == 'UPDATE' && request.?subResource.orValue('') == '' && object.?spec == oldObject.?spec
        && object.metadata.?labels == oldObject.metadata.?labels && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
        && variables.changed.all(k, k in ['causeway-net.github.io/ip-autodetection-method', 'causeway-net.github.io/ip6-autodetection-method'])
      message: the controller may change the annotations of a Node that hold the autodetection methods, and nothing else
---
# The configurations named "default". The controller may patch them only to remove itself from their managedFields.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-controller-configurations
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: ["*"]
        resources: [bgpconfigurations, felixconfigurations, ipamconfigurations, kubecontrollersconfigurations]
        operations: [UPDATE]
  matchConditions:
    - name: controller
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-controller'
  validations:
    - expression: |-
        dyn(object).?spec == dyn(oldObject).?spec && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: the controller may change .metadata.managedFields of a configuration and nothing else
---
# NodeShards. Agents read the addresses and labels of other nodes from them, so only the controller may write them. This
# policy applies to all other users: a role with wildcards does not suffice. Deleting a NodeShard is harmless.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-nodeshards
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [causeway-net.github.io], apiVersions: ["*"], resources: [nodeshards], operations: [CREATE, UPDATE]}
  matchConditions:
    - name: not-the-controller
      expression: request.userInfo.username != 'system:serviceaccount:kube-system:causeway-controller'
  validations:
    - expression: >-
        request.operation == 'UPDATE' && dyn(object).?index == dyn(oldObject).?index && dyn(object).?nodes == dyn(oldObject).?nodes &&
        dyn(object).?replicas == dyn(oldObject).?replicas
      message: only Causeway's controller may write NodeShards; it copies them from the Nodes, so change the Node, and omit NodeShards from a restore
---
# The status of EgressGateways. Agents advertise its addresses by BGP, so only the controller may write it. This policy
# applies to all other users: a role with wildcards does not suffice.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-egressgateways
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [causeway-net.github.io], apiVersions: ["*"], resources: [egressgateways/status], operations: [UPDATE]}
  matchConditions:
    - name: not-the-controller
      expression: request.userInfo.username != 'system:serviceaccount:kube-system:causeway-controller'
  validations:
    - expression: dyn(object).?status.?addresses == dyn(oldObject).?status.?addresses
      message: only Causeway's controller may write .status.addresses of an EgressGateway; request an address in .spec.addresses
    - expression: dyn(object).?status.?clientNamespaceSelector == dyn(oldObject).?status.?clientNamespaceSelector
      message: only Causeway's controller may write .status.clientNamespaceSelector of an EgressGateway; set it in the spec
---
# IPAMBlocks. A saved copy lacks the addresses that were given out since, so that they would be given out again (I1).
# This policy applies to all other users.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-ipamblocks-restore
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [projectcalico.org], apiVersions: ["*"], resources: [ipamblocks], operations: [UPDATE]}
  matchConditions:
    - name: not-a-takeover
      expression: dyn(request).?options.?fieldManager.orValue('') != 'causeway-takeover'
    - name: not-causeway
      expression: >-
        request.userInfo.username != 'system:serviceaccount:kube-system:causeway-agent' &&
        request.userInfo.username != 'system:serviceaccount:kube-system:causeway-controller'
  validations:
    - expression: object.spec.?sequenceNumber.orValue(0) >= oldObject.spec.?sequenceNumber.orValue(0)
      message: >-
        this IPAMBlock is older than the one in the cluster (.spec.sequenceNumber), and could give one address to two pods;
        omit IPAMBlocks from a restore
---
# Keeps a user who may only write pods from taking a workload's persistent addresses. virt-controller accepts any pod with
# an instance's UID in its ownerReferences, and a StatefulSet adopts any matching pod, so agents cannot detect a forged one.
#
# The policy applies only to pods of a VirtualMachineInstance, and to pods that request persistent addresses.
# It checks rights instead of names, so controllers and backup tools pass with any identity.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-address-owners
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: # a write of the status can change labels and annotations
      - {apiGroups: [""], apiVersions: [v1], resources: [pods, pods/status], operations: [CREATE, UPDATE]}
  matchConditions:
    - name: claims-addresses
      expression: |-
        object.metadata.?annotations[?'causeway-net.github.io/persistent-addresses'].orValue('') == 'true'
        || object.metadata.?ownerReferences.orValue([]).exists(r,
          r.kind == 'VirtualMachineInstance' && r.apiVersion == 'kubevirt.io/v1' && r.?controller.orValue(false))
  variables:
    # The new pod, and in an update the old one.
    - name: pods
      expression: "request.operation == 'CREATE' ? [object] : [object, oldObject]"
    - name: instances
      expression: |-
        variables.pods.map(p, p.metadata.?ownerReferences.orValue([])
          .filter(r, r.kind == 'VirtualMachineInstance' && r.apiVersion == 'kubevirt.io/v1' && r.?controller.orValue(false))
          .map(r, r.name + '/' + r.uid))
    - name: annotations
      expression: variables.pods.map(p, p.metadata.?annotations[?'causeway-net.github.io/persistent-addresses'].orValue(''))
    - name: migrations
      expression: variables.pods.map(p, p.metadata.?labels[?'kubevirt.io/migrationJobUID'].orValue(''))
    - name: unchanged
      expression: |-
        request.operation == 'UPDATE' && variables.instances[0] == variables.instances[1]
        && variables.annotations[0] == variables.annotations[1] && variables.migrations[0] == variables.migrations[1]
  validations:
    - expression: |-
        variables.unchanged || size(variables.instances[0]) == 0
        || authorizer.group('kubevirt.io').resource('virtualmachineinstances').namespace(request.namespace).check('update').allowed()
      reason: Forbidden
      message: >-
        a pod with a VirtualMachineInstance in metadata.ownerReferences gets that machine's addresses;
        remove the reference, or obtain the right to update virtualmachineinstances in the namespace
    - expression: |-
        variables.unchanged || size(variables.instances[0]) > 0
        || authorizer.group('apps').resource('statefulsets').subresource('status').namespace(request.namespace).check('update').allowed()
        || authorizer.group('apps').resource('statefulsets').namespace(request.namespace).check('update').allowed()
      reason: Forbidden
      message: >-
        the annotation causeway-net.github.io/persistent-addresses belongs in the pod template of a StatefulSet;
        remove it, or obtain the right to update statefulsets in the namespace
---
# Blocks. An address is free, or rests after its release (an attribute without a handle that
# says since when), or is its attribute's. Writers may number attributes as they like, so
# addresses are compared one by one, through their index. "Foreign" is an attribute of
# another node, or of nobody who can be told. A persistent address is foreign to every agent: an
# agent may change only its own node's holder, and only the controller frees the address.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-takeover-ipamblocks
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [crd.projectcalico.org], apiVersions: ["*"], resources: [ipamblocks, ipamblocks/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
    - name: mine
      expression: "'host:' + variables.node"
    # The value of this node's borrower label; a label holds 63 characters.
    - name: borrower
      expression: "size(variables.node) <= 63 ? variables.node : variables.node.substring(0, 62) + '0'"
    - name: affinity
      expression: object.spec.?affinity.orValue('')
    - name: oldAffinity
      expression: oldObject.spec.?affinity.orValue('')
    - name: allocations
      expression: object.spec.allocations
    - name: oldAllocations
      expression: oldObject.spec.allocations
    - name: others
      expression: variables.oldAffinity != '' && variables.oldAffinity != variables.mine
    # For each attribute, whether it is persistent (ipam.Slot.Persistent).
    - name: persistent
      expression: |-
        object.spec.attributes.map(a,
          (!has(a.secondary) || size(a.secondary) == 0 || a.secondary[?'vmi-name'].orValue('') != '' || a.secondary[?'statefulset'].orValue('') != '')
          && has(a.handle_id) && (a.handle_id.contains('.vmi.') || a.handle_id.contains('.sts.')))
    - name: oldPersistent
      expression: |-
        oldObject.spec.attributes.map(a,
          (!has(a.secondary) || size(a.secondary) == 0 || a.secondary[?'vmi-name'].orValue('') != '' || a.secondary[?'statefulset'].orValue('') != '')
          && has(a.handle_id) && (a.handle_id.contains('.vmi.') || a.handle_id.contains('.sts.')))
    # For each attribute, whether it is foreign.
    - name: foreign
      expression: |-
        object.spec.attributes.map(a, a.?secondary[?'node'].orValue('') != variables.node
          && !(a.?handle_id.orValue('') == '' && has(a.releasedAt))
          || has(a.alternateOwnerAttrs) || has(a.secondary) && ('vmi-name' in a.secondary || 'statefulset' in a.secondary))
    - name: oldForeign
      expression: |-
        oldObject.spec.attributes.map(a, a.?secondary[?'node'].orValue('') != variables.node
          && !(a.?handle_id.orValue('') == '' && has(a.releasedAt))
          || has(a.alternateOwnerAttrs) || has(a.secondary) && ('vmi-name' in a.secondary || 'statefulset' in a.secondary))
    # For each attribute, whether this node has its only holder.
    - name: heldAlone
      expression: |-
        object.spec.attributes.map(a, has(a.secondary) != has(a.alternateOwnerAttrs)
          && a.?secondary.or(a.?alternateOwnerAttrs)[?'node'].orValue('') == variables.node)
    - name: oldHasForeign
      expression: oldObject.spec.allocations.exists(n, n != null && variables.oldForeign[n])
    - name: labels
      expression: object.metadata.?labels.orValue({})
    - name: oldLabels
      expression: "request.operation == 'UPDATE' ? oldObject.metadata.?labels.orValue({}) : {}"
    # What the annotation that other nodes make routes of says: the form, the generation, the
    # block, its owner and who holds what is lent of it (internal/datastore/blockroutes).
    - name: owner
      expression: "variables.affinity.matches('^host:[a-zA-Z0-9._-]+$') ? string(variables.affinity).substring(5) : ''"
    - name: holders
      expression: |-
        object.spec.attributes.map(a, a.?handle_id.orValue('') == '' && has(a.releasedAt) ? '' : a.?secondary[?'node'].orValue(''))
    - name: lent
      expression: variables.holders.map(h, h != variables.owner && h.matches('^[a-zA-Z0-9._-]+$'))
    # Kubernetes before 1.33 has no comprehension with an index. The index of an address is first + n, for each
    # first in rows and n in columns.
    - name: columns
      expression: |-
        [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31,
         32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57, 58, 59, 60, 61, 62, 63]
    - name: rows
      expression: variables.columns.map(n, n * 64).filter(first, first < size(variables.allocations))
    - name: routes
      expression: |-
        ['1', string(object.metadata.generation), string(object.spec.cidr), variables.owner == '' ? '-' : variables.owner].join(' ')
        + variables.rows.map(first, variables.columns.map(n, first + n).map(i,
          i < size(variables.allocations) && variables.allocations[i] != null && variables.lent[variables.allocations[i]],
          ' ' + string(i) + '=' + variables.holders[variables.allocations[i]]).join('')).join('')
    # By row, the addresses with a change that involves a foreign attribute.
    - name: changed
      expression: |-
        variables.rows.map(first, variables.columns.map(n, first + n).filter(i, i < size(variables.allocations) && !(
          variables.allocations[i] == null || !variables.foreign[variables.allocations[i]]
          ? variables.oldAllocations[i] == null || !variables.oldForeign[variables.oldAllocations[i]]
          : variables.oldAllocations[i] != null
            && object.spec.attributes[variables.allocations[i]] == oldObject.spec.attributes[variables.oldAllocations[i]])))
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: "request.operation == 'UPDATE' ? oldObject.metadata.?annotations.orValue({}) : {}"
    - name: hostBits
      expression: "(cidr(object.spec.cidr).ip().family() == 4 ? 32 : 128) - cidr(object.spec.cidr).prefixLength()"
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: request.operation in ['CREATE', 'UPDATE', 'DELETE'] && request.?subResource.orValue('') == ''
      message: an agent may only create, update and delete IPAMBlocks

    # Create.
    - expression: request.operation != 'CREATE' || variables.affinity == variables.mine
      message: an agent may claim blocks for its own node only; .spec.affinity must be "host:" and the node that the token is bound to
    - expression: |-
        request.operation != 'CREATE' || isCIDR(object.spec.cidr) && string(cidr(object.spec.cidr).masked()) == object.spec.cidr
        && object.metadata.name == object.spec.cidr.replace('.', '-').replace(':', '-').replace('/', '-')
      message: a block's name must be its .spec.cidr, written in the shortest form, with dashes for dots, colons and the slash
    - expression: |-
        request.operation != 'CREATE' || variables.hostBits <= 12
        && size(object.spec.allocations) == [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096][variables.hostBits]
      message: a block must have one element in .spec.allocations for each of its addresses, 4096 at most
    - expression: request.operation != 'CREATE' || object.spec.allocations.all(n, n == null || !variables.foreign[n] || variables.persistent[n] && variables.heldAlone[n])
      message: an agent may attribute addresses to its own node only (.spec.attributes[].secondary.node)
    - expression: |-
        request.operation != 'CREATE' || !object.spec.?deleted.orValue(false)
        && !has(object.metadata.finalizers) && !has(object.metadata.ownerReferences)
      message: a new block may have no finalizers and no owners and must not be marked as deleted

    # Create and update.
    - expression: |-
        request.operation == 'DELETE' || size(object.spec.attributes) <= size(object.spec.allocations)
        && object.spec.allocations.all(n, n == null || n >= 0 && n < size(object.spec.attributes))
        && object.spec.unallocated.all(n, n >= 0 && n < size(object.spec.allocations))
      message: .spec.allocations must be indexes into .spec.attributes, .spec.unallocated into .spec.allocations, and there may be no more attributes than addresses
    - expression: |-
        request.operation == 'DELETE' ||
        variables.labels.all(k, variables.oldLabels[?k] == variables.labels[?k]
          || k.startsWith('causeway-net.github.io/borrower-') && variables.labels[k] == variables.borrower
            && variables.oldLabels[?k].orValue(variables.borrower) == variables.borrower
          || k.startsWith('causeway-net.github.io/handle-') && variables.labels[k] == ''
          || k == 'causeway-net.github.io/ip-family' && variables.labels[k] == string(cidr(object.spec.cidr).ip().family())
          || k == 'causeway-net.github.io/block-size' && variables.labels[k] == string(cidr(object.spec.cidr).prefixLength()))
        && variables.oldLabels.all(k, k in variables.labels || k.startsWith('causeway-net.github.io/handle-')
          || k.startsWith('causeway-net.github.io/borrower-') && variables.oldLabels[k] == variables.borrower)
      message: an agent may set and remove the borrower label of its own node (its value is the node's name), set the labels for a block's IP family, size and persistent handles, and change no other label

    - expression: |-
        request.operation == 'DELETE' ||
        variables.annotations[?'causeway-net.github.io/routes'] == variables.oldAnnotations[?'causeway-net.github.io/routes']
        || variables.annotations[?'causeway-net.github.io/routes'].orValue('') == variables.routes
      message: the annotation causeway-net.github.io/routes must match the address owners in .spec

    # Update.
    - expression: request.operation != 'UPDATE' || !oldObject.spec.?deleted.orValue(false)
      message: a block that is marked as deleted cannot change
    - expression: request.operation != 'UPDATE' || object.spec.cidr == oldObject.spec.cidr
      message: a block's .spec.cidr cannot change
    - expression: |-
        request.operation != 'UPDATE' || variables.affinity == variables.oldAffinity
        || !variables.others && variables.affinity in ['', variables.mine]
      message: an agent may not change the owner of another node's block, nor give a block to another node (.spec.affinity)
    - expression: |-
        request.operation != 'UPDATE' || !variables.others
        || object.spec.?affinityClaimTime == oldObject.spec.?affinityClaimTime
        && object.spec.strictAffinity == oldObject.spec.strictAffinity
      message: an agent may change nothing but addresses in another node's block
    - expression: |-
        request.operation != 'UPDATE' || object.spec.?deleted.orValue(false) == oldObject.spec.?deleted.orValue(false)
        || !variables.others && !variables.oldHasForeign
      message: an agent may not mark a block as deleted that is another node's or has addresses of one
    - expression: |-
        request.operation != 'UPDATE' || object.spec.?sequenceNumber.orValue(0) >= oldObject.spec.?sequenceNumber.orValue(0)
        && object.spec.?sequenceNumber.orValue(0) - oldObject.spec.?sequenceNumber.orValue(0) <= 1000
      message: a block's .spec.sequenceNumber must not decrease, or increase by more than 1000
    - expression: |-
        request.operation != 'UPDATE' ||
        variables.annotations.all(k, k == 'causeway-net.github.io/routes' || variables.oldAnnotations[?k] == variables.annotations[?k])
        && variables.oldAnnotations.all(k, k in variables.annotations)
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: an agent may not change other annotations, finalizers or owners of a block
    - expression: |-
        request.operation != 'UPDATE' || size(variables.allocations) == size(variables.oldAllocations) && size(variables.allocations) <= 4096
        && variables.changed.all(row, row.all(i, variables.allocations[i] != null && variables.persistent[variables.allocations[i]] && (
          variables.oldAllocations[i] == null || !variables.oldForeign[variables.oldAllocations[i]]
          ? variables.heldAlone[variables.allocations[i]]
          : variables.oldPersistent[variables.oldAllocations[i]])))
      message: an agent may change addresses that are free or attributed to its own node, and make them only free or its own (.spec.attributes[].secondary.node); only the controller frees a persistent address
    # "now" and "was" are the active and the alternate holder. Only a virtual machine has an alternate.
    - expression: |-
        request.operation != 'UPDATE' || size(variables.allocations) != size(variables.oldAllocations)
        || variables.changed.all(row, row.all(i,
          variables.allocations[i] == null || variables.oldAllocations[i] == null || !variables.oldPersistent[variables.oldAllocations[i]]
          || [object.spec.attributes[variables.allocations[i]]].all(a, [oldObject.spec.attributes[variables.oldAllocations[i]]].all(old,
            a.?handle_id == old.?handle_id && a.?releasedAt == old.?releasedAt
            && (!has(a.alternateOwnerAttrs) || a.alternateOwnerAttrs[?'vmi-name'].orValue('') != '' && a.handle_id.contains('.vmi.'))
            && [[a.?secondary.orValue({}), a.?alternateOwnerAttrs.orValue({})]].all(now,
              [[old.?secondary.orValue({}), old.?alternateOwnerAttrs.orValue({})]].all(was,
                [0, 1].all(k, now[k] == was[k] || [now[k], was[k]].all(h, h[?'node'].orValue(variables.node) == variables.node))
                || now == [was[1], was[0]] && now[0][?'node'].orValue('') == variables.node))))))
      message: an agent may only add, promote or remove its own node's holder of a persistent address

    # Delete.
    - expression: request.operation != 'DELETE' || oldObject.spec.?deleted.orValue(false) || !variables.others
      message: an agent may not delete another node's block
    - expression: request.operation != 'DELETE' || oldObject.spec.?deleted.orValue(false) || !variables.oldHasForeign
      message: an agent may not delete a block with addresses of another node
---
# Calico's CalicoNodeStatus has no status subresource, so the agent patches the object.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-takeover-caliconodestatuses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [crd.projectcalico.org], apiVersions: ["*"], resources: [caliconodestatuses, caliconodestatuses/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: |-
        request.operation == 'UPDATE' && object.?spec == oldObject.?spec && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: an agent may write only the status of a CalicoNodeStatus
    - expression: request.operation != 'UPDATE' || oldObject.spec.?node.orValue('') == variables.node
      message: an agent may write a CalicoNodeStatus for the node that its token is bound to and for no other
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-pods
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  policyName: causeway-agent-pods
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-nodes
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-nodes
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-addresses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-addresses
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-ipamblocks
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-ipamblocks
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-caliconodestatuses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-caliconodestatuses
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-events
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-events
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-controller-namespace
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-controller-namespace
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-controller-services
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-controller-services
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-controller-nodes
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-controller-nodes
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-controller-configurations
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-controller-configurations
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-nodeshards
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-nodeshards
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-egressgateways
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-egressgateways
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-ipamblocks-restore
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-ipamblocks-restore
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-address-owners
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-address-owners
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-takeover-ipamblocks
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-takeover-ipamblocks
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-takeover-caliconodestatuses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  policyName: causeway-agent-takeover-caliconodestatuses
  validationActions: [Deny]
