# Causeway: kubectl apply --server-side -f causeway.yaml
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
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: bfdconfigurations.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: BFDConfiguration
    listKind: BFDConfigurationList
    plural: bfdconfigurations
    singular: bfdconfiguration
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.nodeSelector
          name: Node Selector
          type: string
        - jsonPath: .spec.interfaces[0].matchPattern
          name: First Interface
          type: string
        - jsonPath: .spec.interfaces[0].minimumSendInterval
          name: Send
          type: string
        - jsonPath: .spec.interfaces[0].minimumRecvInterval
          name: Receive
          type: string
        - jsonPath: .spec.interfaces[0].multiplier
          name: Multiplier
          type: integer
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: |-
            BFDConfiguration sets the BFD timers (RFC 5880) of some or all nodes. This kind exists in Calico Enterprise, but not
            in Calico.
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
              description: BFDConfigurationSpec is the desired state of a BFDConfiguration.
              properties:
                interfaces:
                  description: Interfaces are evaluated in order; the first match applies.
                  items:
                    description: BFDInterface sets the timers of the BFD sessions on matching interfaces.
                    properties:
                      idleSendInterval:
                        description: IdleSendInterval is the transmit interval while the session is not up; default and minimum 1s.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                          - message: must be from 10ms to 10m
                            rule: duration(self) >= duration('10ms') && duration(self) <= duration('10m')
                      matchPattern:
                        description: |-
                          MatchPattern is an interface name, a name prefix followed by "*" ("eth*"), or "*", which matches all interfaces
                          and multihop peers.
                        maxLength: 16
                        minLength: 1
                        pattern: ^[^*/\s]*[*]?$
                        type: string
                      minimumRecvInterval:
                        description: MinimumRecvInterval is the shortest interval at which the peer may send BFD packets; default 300ms.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                          - message: must be from 10ms to 1m
                            rule: duration(self) >= duration('10ms') && duration(self) <= duration('1m')
                      minimumSendInterval:
                        description: MinimumSendInterval is the shortest interval at which the node sends BFD packets; default 300ms.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                          - message: must be from 10ms to 1m
                            rule: duration(self) >= duration('10ms') && duration(self) <= duration('1m')
                      multiplier:
                        description: Multiplier is the number of missed packets after which the session is declared down; default 3.
                        maximum: 255
                        minimum: 1
                        type: integer
                    required:
                      - matchPattern
                    type: object
                  maxItems: 64
                  type: array
                  x-kubernetes-list-type: atomic
                nodeSelector:
                  description: NodeSelector selects the nodes. If empty, it selects all nodes.
                  maxLength: 1024
                  type: string
              type: object
          type: object
      served: true
      storage: true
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: blockaffinities.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: BlockAffinity
    listKind: BlockAffinityList
    plural: blockaffinities
    shortNames:
      - affinity
      - affinities
    singular: blockaffinity
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.cidr
          name: CIDR
          type: string
        - jsonPath: .spec.node
          name: Node
          type: string
        - jsonPath: .spec.type
          name: Type
          type: string
        - jsonPath: .spec.state
          name: State
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: BlockAffinity records which node owns a block in Calico's IPAM.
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
              description: BlockAffinitySpec is the state of a BlockAffinity.
              properties:
                cidr:
                  description: CIDR of the block.
                  format: cidr
                  type: string
                deleted:
                  default: false
                  description: Deleted marks an affinity that is about to be deleted.
                  type: boolean
                node:
                  type: string
                state:
                  description: BlockAffinityState is the state of a claim; empty means confirmed.
                  enum:
                    - ""
                    - confirmed
                    - pending
                    - pendingDeletion
                  type: string
                type:
                  description: 'Type of the owner: "host" or "virtual".'
                  type: string
              required:
                - cidr
                - deleted
                - node
                - state
              type: object
          type: object
      served: true
      storage: true
      subresources: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: caliconodestatuses.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: CalicoNodeStatus
    listKind: CalicoNodeStatusList
    plural: caliconodestatuses
    singular: caliconodestatus
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.node
          name: Node
          type: string
        - jsonPath: .spec.classes
          name: Classes
          type: string
        - jsonPath: .status.bgp.numberEstablishedV4
          name: Up V4
          type: integer
        - jsonPath: .status.bgp.numberNotEstablishedV4
          name: Down V4
          type: integer
        - jsonPath: .status.bgp.numberEstablishedV6
          name: Up V6
          type: integer
        - jsonPath: .status.bgp.numberNotEstablishedV6
          name: Down V6
          type: integer
        - jsonPath: .status.lastUpdated
          name: Updated
          type: date
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: CalicoNodeStatus requests the state of a node. The node's agent writes it to the status.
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
              description: CalicoNodeStatusSpec selects the node and the information to report.
              properties:
                classes:
                  description: Classes are the parts of the status to report.
                  items:
                    description: NodeStatusClass is a part of a node's status.
                    enum:
                      - Agent
                      - BGP
                      - Routes
                    type: string
                  type: array
                  x-kubernetes-list-type: set
                node:
                  description: Node is the name of the node to report on.
                  type: string
                updatePeriodSeconds:
                  description: |-
                    UpdatePeriodSeconds is the interval between status updates. With 0, the status is written once and after each
                    change of the spec.
                  format: int32
                  type: integer
              type: object
            status:
              description: CalicoNodeStatusStatus is the state that the node reported.
              properties:
                agent:
                  description: CalicoNodeAgentStatus is the state of the BGP daemons.
                  properties:
                    birdV4:
                      description: BGPDaemonStatus is the state of a BGP daemon.
                      properties:
                        lastBootTime:
                          type: string
                        lastReconfigurationTime:
                          type: string
                        routerID:
                          type: string
                        state:
                          enum:
                            - Ready
                            - NotReady
                          type: string
                        version:
                          type: string
                      type: object
                    birdV6:
                      description: BGPDaemonStatus is the state of a BGP daemon.
                      properties:
                        lastBootTime:
                          type: string
                        lastReconfigurationTime:
                          type: string
                        routerID:
                          type: string
                        state:
                          enum:
                            - Ready
                            - NotReady
                          type: string
                        version:
                          type: string
                      type: object
                  type: object
                bgp:
                  description: CalicoNodeBGPStatus is the state of the node's sessions.
                  properties:
                    numberEstablishedV4:
                      type: integer
                    numberEstablishedV6:
                      type: integer
                    numberNotEstablishedV4:
                      type: integer
                    numberNotEstablishedV6:
                      type: integer
                    peersV4:
                      items:
                        description: CalicoNodePeer is the state of one session.
                        properties:
                          peerIP:
                            type: string
                          since:
                            description: Since is the time at which the session entered its current state.
                            type: string
                          state:
                            enum:
                              - Idle
                              - Connect
                              - Active
                              - OpenSent
                              - OpenConfirm
                              - Established
                              - Close
                            type: string
                          type:
                            enum:
                              - NodeMesh
                              - NodePeer
                              - GlobalPeer
                            type: string
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    peersV6:
                      items:
                        description: CalicoNodePeer is the state of one session.
                        properties:
                          peerIP:
                            type: string
                          since:
                            description: Since is the time at which the session entered its current state.
                            type: string
                          state:
                            enum:
                              - Idle
                              - Connect
                              - Active
                              - OpenSent
                              - OpenConfirm
                              - Established
                              - Close
                            type: string
                          type:
                            enum:
                              - NodeMesh
                              - NodePeer
                              - GlobalPeer
                            type: string
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                    - numberEstablishedV4
                    - numberEstablishedV6
                    - numberNotEstablishedV4
                    - numberNotEstablishedV6
                  type: object
                lastUpdated:
                  description: LastUpdated is the time of the last status update.
                  format: date-time
                  nullable: true
                  type: string
                routes:
                  description: CalicoNodeRouteStatus are the node's routes.
                  properties:
                    routesV4:
                      items:
                        description: CalicoNodeRoute is one route.
                        properties:
                          destination:
                            type: string
                          gateway:
                            type: string
                          interface:
                            type: string
                          learnedFrom:
                            description: LearnedFrom is where the route came from.
                            properties:
                              peerIP:
                                type: string
                              sourceType:
                                enum:
                                  - Kernel
                                  - Static
                                  - Direct
                                  - NodeMesh
                                  - BGPPeer
                                type: string
                            type: object
                          type:
                            enum:
                              - FIB
                              - RIB
                            type: string
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    routesV6:
                      items:
                        description: CalicoNodeRoute is one route.
                        properties:
                          destination:
                            type: string
                          gateway:
                            type: string
                          interface:
                            type: string
                          learnedFrom:
                            description: LearnedFrom is where the route came from.
                            properties:
                              peerIP:
                                type: string
                              sourceType:
                                enum:
                                  - Kernel
                                  - Static
                                  - Direct
                                  - NodeMesh
                                  - BGPPeer
                                type: string
                            type: object
                          type:
                            enum:
                              - FIB
                              - RIB
                            type: string
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
              type: object
          type: object
      selectableFields:
        - jsonPath: .spec.node
      served: true
      storage: true
      subresources:
        status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: clusterinformations.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: ClusterInformation
    listKind: ClusterInformationList
    plural: clusterinformations
    shortNames:
      - clusterinfo
      - clusterinfos
    singular: clusterinformation
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.calicoVersion
          name: Version
          type: string
        - jsonPath: .spec.datastoreReady
          name: Ready
          type: boolean
        - jsonPath: .spec.clusterType
          name: Types
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: ClusterInformation describes the cluster; its name is "default".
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
              description: ClusterInformationSpec holds the identity and version of the cluster.
              properties:
                calicoVersion:
                  description: CalicoVersion is the version of Calico that runs.
                  type: string
                clusterGUID:
                  description: ClusterGUID identifies the cluster.
                  type: string
                clusterType:
                  description: ClusterType is a list of words, separated by commas.
                  type: string
                datastoreReady:
                  description: DatastoreReady is false while Calico's components must not use the datastore, as during an upgrade.
                  type: boolean
                variant:
                  description: Variant of Calico.
                  type: string
              type: object
          type: object
          x-kubernetes-validations:
            - message: metadata.name of the ClusterInformation must be default
              rule: self.metadata.name == 'default'
      served: true
      storage: true
      subresources: {}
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: felixconfigurations.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: FelixConfiguration
    listKind: FelixConfigurationList
    plural: felixconfigurations
    singular: felixconfiguration
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.nftablesMode
          name: Nftables
          type: string
        - jsonPath: .spec.defaultEndpointToHostAction
          name: Endpoint To Host
          type: string
        - jsonPath: .spec.ipipEnabled
          name: IPIP
          type: boolean
        - jsonPath: .spec.vxlanEnabled
          name: VXLAN
          type: boolean
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: |-
            FelixConfiguration configures the dataplane of all nodes (name "default"), of one node
            (name "node.<node>") or of the nodes that its nodeSelector selects.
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
              description: |-
                FelixConfigurationSpec holds the settings of a FelixConfiguration. A field that is not set inherits its value from a
                less specific object, or has its default.
              properties:
                allowIPIPPacketsFromWorkloads:
                  description: AllowIPIPPacketsFromWorkloads lets workloads send IPIP packets.
                  type: boolean
                allowVXLANPacketsFromWorkloads:
                  description: AllowVXLANPacketsFromWorkloads lets workloads send VXLAN packets.
                  type: boolean
                awsSrcDstCheck:
                  description: AWSSrcDstCheck sets the source/destination check of EC2 instances.
                  enum:
                    - DoNothing
                    - Enable
                    - Disable
                  type: string
                bpfAttachType:
                  description: BPFAttachType is how programs are attached.
                  enum:
                    - TC
                    - TCX
                    - Netkit
                  type: string
                bpfCTLBLogFilter:
                  description: BPFCTLBLogFilter is the filter of the connect-time load balancer's log.
                  type: string
                bpfConnectTimeLoadBalancing:
                  description: BPFConnectTimeLoadBalancing resolves services when a socket connects.
                  enum:
                    - TCP
                    - Enabled
                    - Disabled
                  type: string
                bpfConnectTimeLoadBalancingEnabled:
                  description: |-
                    BPFConnectTimeLoadBalancingEnabled resolves services when a socket connects;
                    deprecated, use bpfConnectTimeLoadBalancing.
                  type: boolean
                bpfConntrackLogLevel:
                  description: BPFConntrackLogLevel is the level of the conntrack log.
                  enum:
                    - "Off"
                    - Debug
                  type: string
                bpfConntrackMode:
                  description: BPFConntrackMode selects how expired conntrack entries are removed.
                  enum:
                    - Auto
                    - Userspace
                    - BPFProgram
                  type: string
                bpfConntrackTimeouts:
                  description: BPFConntrackTimeouts are the timeouts of conntrack entries.
                  properties:
                    creationGracePeriod:
                      description: BPFConntrackTimeout is a duration, or "Auto" for what the kernel's own conntrack uses.
                      pattern: ^(([0-9]*(\.[0-9]*)?(ms|s|h|m|us)+)+|Auto)$
                      type: string
                    genericTimeout:
                      description: BPFConntrackTimeout is a duration, or "Auto" for what the kernel's own conntrack uses.
                      pattern: ^(([0-9]*(\.[0-9]*)?(ms|s|h|m|us)+)+|Auto)$
                      type: string
                    icmpTimeout:
                      description: BPFConntrackTimeout is a duration, or "Auto" for what the kernel's own conntrack uses.
                      pattern: ^(([0-9]*(\.[0-9]*)?(ms|s|h|m|us)+)+|Auto)$
                      type: string
                    tcpEstablished:
                      description: BPFConntrackTimeout is a duration, or "Auto" for what the kernel's own conntrack uses.
                      pattern: ^(([0-9]*(\.[0-9]*)?(ms|s|h|m|us)+)+|Auto)$
                      type: string
                    tcpFinsSeen:
                      description: BPFConntrackTimeout is a duration, or "Auto" for what the kernel's own conntrack uses.
                      pattern: ^(([0-9]*(\.[0-9]*)?(ms|s|h|m|us)+)+|Auto)$
                      type: string
                    tcpResetSeen:
                      description: BPFConntrackTimeout is a duration, or "Auto" for what the kernel's own conntrack uses.
                      pattern: ^(([0-9]*(\.[0-9]*)?(ms|s|h|m|us)+)+|Auto)$
                      type: string
                    tcpSynSent:
                      description: BPFConntrackTimeout is a duration, or "Auto" for what the kernel's own conntrack uses.
                      pattern: ^(([0-9]*(\.[0-9]*)?(ms|s|h|m|us)+)+|Auto)$
                      type: string
                    udpTimeout:
                      description: BPFConntrackTimeout is a duration, or "Auto" for what the kernel's own conntrack uses.
                      pattern: ^(([0-9]*(\.[0-9]*)?(ms|s|h|m|us)+)+|Auto)$
                      type: string
                  type: object
                bpfDSROptoutCIDRs:
                  description: BPFDSROptoutCIDRs are clients that get no direct server return.
                  items:
                    type: string
                  type: array
                bpfDataIfacePattern:
                  description: BPFDataIfacePattern is a regular expression for the host interfaces that carry workload traffic.
                  type: string
                bpfDisableGROForIfaces:
                  description: |-
                    BPFDisableGROForIfaces is a regular expression of interfaces without generic receive
                    offload.
                  type: string
                bpfDisableUnprivileged:
                  description: BPFDisableUnprivileged forbids eBPF to unprivileged users.
                  type: boolean
                bpfEnabled:
                  description: BPFEnabled uses the eBPF dataplane.
                  type: boolean
                bpfEnforceRPF:
                  description: BPFEnforceRPF is the reverse path filter.
                  pattern: ^(?i)(Disabled|Strict|Loose)?$
                  type: string
                bpfExcludeCIDRsFromNAT:
                  description: BPFExcludeCIDRsFromNAT are Service addresses that are not translated.
                  items:
                    type: string
                  type: array
                bpfExportBufferSizeMB:
                  description: BPFExportBufferSizeMB is the size of the buffer for events, in MiB.
                  type: integer
                bpfExtToServiceConnmark:
                  description: BPFExtToServiceConnmark is the mark of connections from outside to services.
                  type: integer
                bpfExternalServiceMode:
                  description: BPFExternalServiceMode is how packets from outside reach a service's node.
                  pattern: ^(?i)(Tunnel|DSR)?$
                  type: string
                bpfForceTrackPacketsFromIfaces:
                  description: |-
                    BPFForceTrackPacketsFromIfaces are interfaces whose packets the kernel's conntrack
                    sees.
                  items:
                    type: string
                  type: array
                bpfHostConntrackBypass:
                  description: BPFHostConntrackBypass makes forwarded packets bypass the kernel's conntrack.
                  type: boolean
                bpfHostNetworkedNATWithoutCTLB:
                  description: |-
                    BPFHostNetworkedNATWithoutCTLB resolves services of host processes without the
                    connect-time load balancer.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                bpfIPFragTimeout:
                  description: BPFIPFragTimeout is how long fragments are kept.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                bpfIPFragmentReassemblyEnabled:
                  description: BPFIPFragmentReassemblyEnabled reassembles IP fragments.
                  type: boolean
                bpfJITHardening:
                  description: BPFJITHardening sets the hardening of the JIT.
                  enum:
                    - Auto
                    - Strict
                  type: string
                bpfKubeProxyHealthzPort:
                  description: BPFKubeProxyHealthzPort is the port of health checks in kube-proxy's place.
                  type: integer
                bpfKubeProxyIptablesCleanupEnabled:
                  description: BPFKubeProxyIptablesCleanupEnabled removes the rules of kube-proxy.
                  type: boolean
                bpfKubeProxyMinSyncPeriod:
                  description: BPFKubeProxyMinSyncPeriod is the shortest time between two updates of services.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                bpfL3IfacePattern:
                  description: BPFL3IfacePattern is a regular expression of interfaces without link layer.
                  type: string
                bpfLogFilters:
                  additionalProperties:
                    type: string
                  description: BPFLogFilters are filters of that log, by interface.
                  type: object
                bpfLogLevel:
                  description: BPFLogLevel is the level of the programs' log.
                  pattern: ^(?i)(Off|Info|Debug)?$
                  type: string
                bpfMaglevMaxEndpointsPerService:
                  description: |-
                    BPFMaglevMaxEndpointsPerService is the largest number of endpoints of a service with
                    Maglev.
                  type: integer
                bpfMaglevMaxServices:
                  description: BPFMaglevMaxServices is the largest number of services with Maglev.
                  type: integer
                bpfMapSizeConntrack:
                  description: BPFMapSizeConntrack is the size of the conntrack map.
                  type: integer
                bpfMapSizeConntrackCleanupQueue:
                  description: |-
                    BPFMapSizeConntrackCleanupQueue is the size of the queue of conntrack entries to
                    remove.
                  minimum: 1
                  type: integer
                bpfMapSizeConntrackScaling:
                  description: BPFMapSizeConntrackScaling is how the conntrack map grows.
                  pattern: ^(?i)(Disabled|DoubleIfFull)?$
                  type: string
                bpfMapSizeIPSets:
                  description: BPFMapSizeIPSets is the size of the map of IP sets.
                  type: integer
                bpfMapSizeIfState:
                  description: BPFMapSizeIfState is the size of the map of interfaces.
                  type: integer
                bpfMapSizeNATAffinity:
                  description: BPFMapSizeNATAffinity is the size of the map of session affinity.
                  type: integer
                bpfMapSizeNATBackend:
                  description: BPFMapSizeNATBackend is the size of the map of service backends.
                  type: integer
                bpfMapSizeNATFrontend:
                  description: BPFMapSizeNATFrontend is the size of the map of service addresses.
                  type: integer
                bpfMapSizePerCpuConntrack:
                  description: BPFMapSizePerCpuConntrack is the size of the conntrack map for each CPU.
                  type: integer
                bpfMapSizeRoute:
                  description: BPFMapSizeRoute is the size of the map of routes.
                  type: integer
                bpfOverlayHostSourceIP:
                  description: BPFOverlayHostSourceIP is the source address of the host's packets into the overlay.
                  enum:
                    - TunnelAddress
                    - HostAddress
                  type: string
                bpfPSNATPorts:
                  anyOf:
                    - type: integer
                    - type: string
                  description: BPFPSNATPorts is the port range used to resolve source port collisions.
                  pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                  x-kubernetes-int-or-string: true
                bpfPolicyDebugEnabled:
                  description: BPFPolicyDebugEnabled keeps the policies' instructions readable.
                  type: boolean
                bpfProfiling:
                  description: BPFProfiling measures the programs.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                bpfRedirectToPeer:
                  description: BPFRedirectToPeer redirects packets directly to the workload's side of its veth pair.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                cgroupV2Path:
                  description: CgroupV2Path is where cgroup v2 is mounted.
                  type: string
                chainInsertMode:
                  description: ChainInsertMode inserts or appends the hook rules.
                  pattern: ^(?i)(Insert|Append)?$
                  type: string
                dataplaneDriver:
                  description: DataplaneDriver is the program that serves as an external dataplane.
                  type: string
                dataplaneWatchdogTimeout:
                  description: DataplaneWatchdogTimeout is how long the dataplane may be unresponsive before it is reported as unhealthy.
                  type: string
                debugDisableLogDropping:
                  description: DebugDisableLogDropping never drops log lines.
                  type: boolean
                debugHost:
                  description: DebugHost is the address of the profiler.
                  type: string
                debugMemoryProfilePath:
                  description: DebugMemoryProfilePath is where memory profiles go.
                  type: string
                debugPort:
                  description: DebugPort is the port of the profiler.
                  type: integer
                debugSimulateCalcGraphHangAfter:
                  description: DebugSimulateCalcGraphHangAfter simulates a hang, for tests.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                debugSimulateDataplaneApplyDelay:
                  description: DebugSimulateDataplaneApplyDelay simulates a delay, for tests.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                debugSimulateDataplaneHangAfter:
                  description: DebugSimulateDataplaneHangAfter simulates a hang, for tests.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                defaultEndpointToHostAction:
                  description: |-
                    DefaultEndpointToHostAction is the action for packets from a workload to its own
                    host.
                  pattern: ^(?i)(Drop|Accept|Return)?$
                  type: string
                deviceRouteProtocol:
                  description: DeviceRouteProtocol is the protocol number of routes (rtnetlink rtm_protocol).
                  type: integer
                deviceRouteSourceAddress:
                  description: DeviceRouteSourceAddress is the source address of IPv4 routes to workloads.
                  maxLength: 45
                  type: string
                deviceRouteSourceAddressIPv6:
                  description: DeviceRouteSourceAddressIPv6 is the source address of IPv6 routes to workloads.
                  maxLength: 45
                  type: string
                disableConntrackInvalidCheck:
                  description: DisableConntrackInvalidCheck disables the dropping of packets in conntrack state INVALID.
                  type: boolean
                dnsCacheEpoch:
                  description: DNSCacheEpoch ends the lifetime of all learned addresses when it changes. Established connections stay.
                  type: integer
                dnsCacheFile:
                  description: DNSCacheFile is the file of learned addresses.
                  type: string
                dnsCacheSaveInterval:
                  description: DNSCacheSaveInterval is the time between writes of that file.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                dnsExtraTTL:
                  description: DNSExtraTTL is added to the lifetime of each learned address.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                dnsLogsFileAggregationKind:
                  description: DNSLogsFileAggregationKind selects how DNS logs are aggregated.
                  type: integer
                dnsLogsFileDirectory:
                  description: DNSLogsFileDirectory is their directory.
                  type: string
                dnsLogsFileEnabled:
                  description: DNSLogsFileEnabled writes DNS logs to files.
                  type: boolean
                dnsLogsFileIncludeLabels:
                  description: DNSLogsFileIncludeLabels adds labels to DNS logs.
                  type: boolean
                dnsLogsFileMaxFileSizeMB:
                  description: DNSLogsFileMaxFileSizeMB is the size of each file.
                  type: integer
                dnsLogsFileMaxFiles:
                  description: DNSLogsFileMaxFiles is the number of those files.
                  type: integer
                dnsLogsFilePerNodeLimit:
                  description: DNSLogsFilePerNodeLimit limits the DNS logs of one interval.
                  type: integer
                dnsLogsFlushInterval:
                  description: DNSLogsFlushInterval is the time between writes of DNS logs.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                dnsLogsLatency:
                  description: DNSLogsLatency adds latencies to DNS logs.
                  type: boolean
                dnsPacketsNfqueueID:
                  description: DNSPacketsNfqueueID is the queue of DNS answers.
                  type: integer
                dnsPacketsNfqueueMaxHoldDuration:
                  description: DNSPacketsNfqueueMaxHoldDuration limits the delay of an answer.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                dnsPacketsNfqueueSize:
                  description: DNSPacketsNfqueueSize is the length of that queue.
                  type: integer
                dnsPolicyMode:
                  description: DNSPolicyMode selects the packets that wait until a learned address is programmed.
                  enum:
                    - NoDelay
                    - DelayDeniedPacket
                    - DelayDNSResponse
                    - Inline
                  type: string
                dnsPolicyNfqueueID:
                  description: DNSPolicyNfqueueID is the queue of denied packets.
                  type: integer
                dnsPolicyNfqueueSize:
                  description: DNSPolicyNfqueueSize is the length of that queue.
                  type: integer
                dnsTrustedServers:
                  description: |-
                    DNSTrustedServers are the servers whose answers count for DNS names in policies. An entry is IP[:port] or
                    k8s-service:[namespace/]name[:port]. The default is the cluster's DNS Service and NodeLocal DNSCache.
                  items:
                    maxLength: 145
                    type: string
                    x-kubernetes-validations:
                      - message: must be a server such as 192.0.2.53, [2001:db8::53]:5353 or k8s-service:kube-system/kube-dns
                        rule: isIP(self) || self.matches('^([0-9.]+|[[][0-9a-fA-F:.]+]):[0-9]{1,5}$') || self.matches('^k8s-service:([-a-z0-9]+/)?[-a-z0-9]+(:[0-9]{1,5})?$')
                  maxItems: 64
                  type: array
                  x-kubernetes-list-type: atomic
                egressIPRoutingRulePriority:
                  description: EgressIPRoutingRulePriority is the priority of the routing rules for egress addresses.
                  maximum: 32765
                  minimum: 1
                  type: integer
                egressIPSupport:
                  description: EgressIPSupport selects the annotations that assign egress addresses. The egressIP fields are Calico Enterprise's.
                  enum:
                    - Disabled
                    - EnabledPerNamespace
                    - EnabledPerNamespaceOrPerPod
                  type: string
                egressIPVXLANPort:
                  description: EgressIPVXLANPort is the UDP port of the tunnel to egress gateways.
                  maximum: 65535
                  minimum: 1
                  type: integer
                egressIPVXLANVNI:
                  description: EgressIPVXLANVNI is the network identifier of that tunnel.
                  maximum: 16777200
                  minimum: 1
                  type: integer
                endpointReportingDelay:
                  description: EndpointReportingDelay is the delay before the state of an endpoint is reported.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                endpointReportingEnabled:
                  description: EndpointReportingEnabled reports the state of endpoints.
                  type: boolean
                endpointStatusPathPrefix:
                  description: EndpointStatusPathPrefix is the directory of the endpoint status files.
                  type: string
                externalNodesList:
                  description: |-
                    ExternalNodesList are addresses outside the cluster that may send encapsulated
                    packets.
                  items:
                    type: string
                  type: array
                failsafeInboundHostPorts:
                  description: FailsafeInboundHostPorts are ports that host endpoints always accept.
                  items:
                    description: ProtoPort is a port of a protocol, and of a network when one is given.
                    properties:
                      net:
                        description: Net is the network at the other end.
                        type: string
                      port:
                        type: integer
                      protocol:
                        description: Protocol is TCP, UDP or SCTP, in any case.
                        type: string
                    required:
                      - port
                    type: object
                  type: array
                failsafeOutboundHostPorts:
                  description: FailsafeOutboundHostPorts are ports that host endpoints can always connect to.
                  items:
                    description: ProtoPort is a port of a protocol, and of a network when one is given.
                    properties:
                      net:
                        description: Net is the network at the other end.
                        type: string
                      port:
                        type: integer
                      protocol:
                        description: Protocol is TCP, UDP or SCTP, in any case.
                        type: string
                    required:
                      - port
                    type: object
                  type: array
                featureDetectOverride:
                  description: 'FeatureDetectOverride overrides the detection of kernel features: "name=true,name=false".'
                  pattern: ^([a-zA-Z0-9-_]+=(true|false|),)*([a-zA-Z0-9-_]+=(true|false|))?$
                  type: string
                featureGates:
                  description: 'FeatureGates enables or disables experimental features: "name=value,name=value".'
                  pattern: ^([a-zA-Z0-9-_]+=([^=]+),)*([a-zA-Z0-9-_]+=([^=]+))?$
                  type: string
                floatingIPs:
                  description: FloatingIPs enables floating IP addresses for pods.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                flowLogsCollectorDebugTrace:
                  description: FlowLogsCollectorDebugTrace logs the work of the flow collector.
                  type: boolean
                flowLogsDestDomainsByClient:
                  description: FlowLogsDestDomainsByClient adds DNS names to the flow records of all pods, also of those whose policies have none.
                  type: boolean
                flowLogsFileEnabled:
                  description: FlowLogsFileEnabled enables flow records, and also writes them to a file as JSON lines.
                  type: boolean
                flowLogsFlushInterval:
                  description: FlowLogsFlushInterval is the time between writes of flow records to disk.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                flowLogsGoldmaneServer:
                  description: FlowLogsGoldmaneServer enables flow records if it is set. Nothing is sent to the address.
                  type: string
                flowLogsLocalReporter:
                  description: FlowLogsLocalReporter enables flow records.
                  enum:
                    - Disabled
                    - Enabled
                  type: string
                flowLogsPolicyEvaluationMode:
                  description: FlowLogsPolicyEvaluationMode evaluates policies for flows again while they last.
                  enum:
                    - None
                    - Continuous
                  type: string
                genericXDPEnabled:
                  description: GenericXDPEnabled uses generic XDP where the driver has none.
                  type: boolean
                goGCThreshold:
                  description: GoGCThreshold is the threshold of the garbage collector, in percent.
                  type: integer
                goMaxProcs:
                  description: GoMaxProcs is the number of threads that run Go code.
                  type: integer
                goMemoryLimitMB:
                  description: GoMemoryLimitMB is the memory limit of the Go runtime, in MiB.
                  type: integer
                healthEnabled:
                  description: HealthEnabled serves health checks.
                  type: boolean
                healthHost:
                  description: HealthHost is the address of health checks.
                  type: string
                healthPort:
                  description: HealthPort is the port of health checks.
                  type: integer
                healthTimeoutOverrides:
                  description: HealthTimeoutOverrides are timeouts of single health reports.
                  items:
                    description: HealthTimeoutOverride is the timeout of one health report.
                    properties:
                      name:
                        type: string
                      timeout:
                        type: string
                    required:
                      - name
                      - timeout
                    type: object
                  type: array
                  x-kubernetes-list-type: atomic
                interfaceExclude:
                  description: InterfaceExclude lists interfaces that are not treated as host interfaces, separated by commas.
                  type: string
                interfacePrefix:
                  description: InterfacePrefix are the prefixes of workloads' interfaces, separated by commas.
                  type: string
                interfaceRefreshInterval:
                  description: InterfaceRefreshInterval is how often interfaces are resynchronized.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                ipForwarding:
                  description: IPForwarding switches on IP forwarding on the host.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                ipipEnabled:
                  description: IPIPEnabled enables the IPIP device. By default it is enabled if a pool uses IPIP.
                  type: boolean
                ipipMTU:
                  description: IPIPMTU is the MTU of the IPIP device.
                  type: integer
                ipsetsRefreshInterval:
                  description: IPSetsRefreshInterval is how often IP sets are resynchronized.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                iptablesBackend:
                  description: IptablesBackend is the iptables variant.
                  enum:
                    - Legacy
                    - NFT
                    - Auto
                  pattern: ^(?i)(Auto|Legacy|NFT)?$
                  type: string
                iptablesFilterAllowAction:
                  description: IptablesFilterAllowAction is the action for allowed packets in the filter table.
                  pattern: ^(?i)(Accept|Return)?$
                  type: string
                iptablesFilterDenyAction:
                  description: IptablesFilterDenyAction is the action for denied packets in the filter table.
                  pattern: ^(?i)(Drop|Reject)?$
                  type: string
                iptablesLockProbeInterval:
                  description: IptablesLockProbeInterval is how often the lock of iptables is tried.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                iptablesMangleAllowAction:
                  description: IptablesMangleAllowAction is the action for allowed packets in the mangle table.
                  pattern: ^(?i)(Accept|Return)?$
                  type: string
                iptablesMarkMask:
                  description: IptablesMarkMask are the bits of packet marks to use.
                  format: int64
                  maximum: 4294967295
                  minimum: 0
                  type: integer
                iptablesNATOutgoingInterfaceFilter:
                  description: IptablesNATOutgoingInterfaceFilter is the interface that natOutgoing is limited to.
                  type: string
                iptablesPostWriteCheckInterval:
                  description: IptablesPostWriteCheckInterval is how soon after a write the rules are resynchronized.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                iptablesRefreshInterval:
                  description: IptablesRefreshInterval is how often the rules are resynchronized.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                ipv4ElevatedRoutePriority:
                  description: IPv4ElevatedRoutePriority is the metric of IPv4 routes that take precedence over normal ones.
                  type: integer
                ipv4NormalRoutePriority:
                  description: IPv4NormalRoutePriority is the metric of IPv4 routes.
                  type: integer
                ipv6ElevatedRoutePriority:
                  description: IPv6ElevatedRoutePriority is the metric of IPv6 routes that take precedence over normal ones.
                  type: integer
                ipv6NormalRoutePriority:
                  description: IPv6NormalRoutePriority is the metric of IPv6 routes.
                  type: integer
                ipv6Support:
                  description: IPv6Support programs IPv6.
                  type: boolean
                istioAmbientMode:
                  description: IstioAmbientMode enables support for Istio's ambient mode.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                istioDSCPMark:
                  anyOf:
                    - type: integer
                    - type: string
                  description: IstioDSCPMark is the DSCP that marks traffic of Istio.
                  pattern: ^.*
                  x-kubernetes-int-or-string: true
                kubeNodePortRanges:
                  description: KubeNodePortRanges are the port ranges of NodePort Services.
                  items:
                    anyOf:
                      - type: integer
                      - type: string
                    description: Port is a number, a range "80:90", or the name of a port of the endpoint.
                    pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                    x-kubernetes-int-or-string: true
                  maxItems: 7
                  type: array
                liveMigrationRouteConvergenceTime:
                  description: |-
                    LiveMigrationRouteConvergenceTime is the time allowed for routes to converge after a live migration of a virtual
                    machine.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                localSubnetL2Reachability:
                  description: |-
                    LocalSubnetL2Reachability answers ARP and neighbour discovery for pods and load
                    balancers on the local subnet.
                  enum:
                    - Disabled
                    - PodsAndLoadBalancers
                  type: string
                localSubnetL2ReachabilityRefreshInterval:
                  description: LocalSubnetL2ReachabilityRefreshInterval is the refresh interval of localSubnetL2Reachability.
                  type: string
                logActionRateLimit:
                  description: LogActionRateLimit limits the rate at which Log rules log packets, such as "10/second".
                  pattern: ^[1-9]\d{0,3}/(?:second|minute|hour|day)$
                  type: string
                logActionRateLimitBurst:
                  description: LogActionRateLimitBurst is the number of packets that Log rules log before the rate limit applies.
                  maximum: 9999
                  minimum: 0
                  type: integer
                logDebugFilenameRegex:
                  description: LogDebugFilenameRegex selects the source files whose debug lines are logged.
                  type: string
                logFilePath:
                  description: LogFilePath is the log file.
                  type: string
                logPrefix:
                  description: LogPrefix is the prefix of messages from Log rules; %n, %p, %k and %t are replaced with details of the policy.
                  pattern: '^([a-zA-Z0-9%: /_-])*$'
                  type: string
                logSeverityFile:
                  description: LogSeverityFile is the level of the log file.
                  pattern: ^(?i)(Trace|Debug|Info|Warning|Error|Fatal)?$
                  type: string
                logSeverityScreen:
                  description: LogSeverityScreen is the level of the log on stdout.
                  pattern: ^(?i)(Trace|Debug|Info|Warning|Error|Fatal)?$
                  type: string
                logSeveritySys:
                  description: LogSeveritySys is the log level for syslog.
                  pattern: ^(?i)(Trace|Debug|Info|Warning|Error|Fatal)?$
                  type: string
                maxIpsetSize:
                  description: MaxIpsetSize is the largest number of members of an IP set.
                  type: integer
                metadataAddr:
                  description: MetadataAddr is the address of the cloud's metadata service.
                  type: string
                metadataPort:
                  description: MetadataPort is the port of the cloud's metadata service.
                  type: integer
                mtuIfacePattern:
                  description: MTUIfacePattern is a regular expression for the interfaces from which the node's MTU is detected.
                  type: string
                natOutgoingAddress:
                  description: NATOutgoingAddress is the source address for natOutgoing.
                  maxLength: 45
                  type: string
                natOutgoingExclusions:
                  description: NATOutgoingExclusions are the destinations that are not translated.
                  enum:
                    - IPPoolsOnly
                    - IPPoolsAndHostIPs
                  type: string
                natPortRange:
                  anyOf:
                    - type: integer
                    - type: string
                  description: NATPortRange is the range of ports for natOutgoing.
                  pattern: ^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$
                  x-kubernetes-int-or-string: true
                netlinkTimeout:
                  description: NetlinkTimeout is how long a netlink request may take.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                nftablesFilterAllowAction:
                  description: NftablesFilterAllowAction is the action for allowed packets in the filter chains.
                  pattern: ^(?i)(Accept|Return)?$
                  type: string
                nftablesFilterDenyAction:
                  description: NftablesFilterDenyAction is the action for denied packets in the filter chains.
                  pattern: ^(?i)(Drop|Reject)?$
                  type: string
                nftablesFlowTableDataIfacePattern:
                  description: |-
                    NftablesFlowTableDataIfacePattern is a regular expression of the interfaces of the
                    flow table.
                  type: string
                nftablesFlowTableOffload:
                  default: Disabled
                  description: NftablesFlowTableOffload sends established flows through a flow table.
                  enum:
                    - All
                    - Disabled
                  type: string
                nftablesMangleAllowAction:
                  description: NftablesMangleAllowAction is the action for allowed packets in the mangle chains.
                  pattern: ^(?i)(Accept|Return)?$
                  type: string
                nftablesMarkMask:
                  description: NftablesMarkMask are the bits of packet marks to use.
                  format: int64
                  maximum: 4294967295
                  minimum: 0
                  type: integer
                nftablesMode:
                  default: Auto
                  description: NftablesMode selects whether rules are programmed with nftables or iptables.
                  enum:
                    - Disabled
                    - Enabled
                    - Auto
                  type: string
                nftablesRefreshInterval:
                  description: NftablesRefreshInterval is how often the rules of nftables are resynchronized.
                  type: string
                nodeSelector:
                  description: NodeSelector selects the nodes that this object applies to.
                  maxLength: 1024
                  type: string
                openstackRegion:
                  description: OpenstackRegion is the OpenStack region of this cluster.
                  type: string
                policySyncPathPrefix:
                  description: PolicySyncPathPrefix is the directory of the policy sync socket.
                  type: string
                programClusterRoutes:
                  description: ProgramClusterRoutes selects the cluster routes that Felix programs instead of BGP.
                  enum:
                    - Enabled
                    - Disabled
                    - EnabledIPIPOnly
                    - EnabledNoEncapOnly
                  type: string
                prometheusGoMetricsEnabled:
                  description: PrometheusGoMetricsEnabled adds metrics of the Go runtime.
                  type: boolean
                prometheusMetricsCAFile:
                  description: PrometheusMetricsCAFile is the CA certificate that verifies clients of the metrics server.
                  type: string
                prometheusMetricsCertFile:
                  description: PrometheusMetricsCertFile is the TLS certificate of the metrics server.
                  type: string
                prometheusMetricsClientAuth:
                  description: PrometheusMetricsClientAuth is the TLS client authentication mode of the metrics server.
                  enum:
                    - RequireAndVerifyClientCert
                    - RequireAnyClientCert
                    - VerifyClientCertIfGiven
                    - NoClientCert
                  type: string
                prometheusMetricsEnabled:
                  description: PrometheusMetricsEnabled serves metrics.
                  type: boolean
                prometheusMetricsHost:
                  description: PrometheusMetricsHost is the address of metrics.
                  type: string
                prometheusMetricsKeyFile:
                  description: PrometheusMetricsKeyFile is the TLS private key of the metrics server.
                  type: string
                prometheusMetricsPort:
                  description: PrometheusMetricsPort is the port of metrics.
                  type: integer
                prometheusProcessMetricsEnabled:
                  description: PrometheusProcessMetricsEnabled adds metrics of the process.
                  type: boolean
                prometheusWireGuardMetricsEnabled:
                  description: PrometheusWireGuardMetricsEnabled adds metrics of WireGuard.
                  type: boolean
                removeExternalRoutes:
                  description: RemoveExternalRoutes removes routes to workload interfaces that other software added.
                  type: boolean
                reportingInterval:
                  description: ReportingInterval is how often the agent reports its own state.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                reportingTTL:
                  description: ReportingTTL is how long the agent's status report is valid.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                requireMTUFile:
                  description: RequireMTUFile makes a missing MTU file an error.
                  type: boolean
                routeRefreshInterval:
                  description: RouteRefreshInterval is how often routes are resynchronized.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                routeSource:
                  description: 'RouteSource is the source of routing information: WorkloadIPs or CalicoIPAM.'
                  pattern: ^(?i)(WorkloadIPs|CalicoIPAM)?$
                  type: string
                routeSyncDisabled:
                  description: RouteSyncDisabled disables all changes to the routing tables.
                  type: boolean
                routeTableRange:
                  description: |-
                    RouteTableRange is the range of routing tables to use; deprecated, use
                    routeTableRanges.
                  properties:
                    max:
                      type: integer
                    min:
                      type: integer
                  required:
                    - max
                    - min
                  type: object
                routeTableRanges:
                  description: RouteTableRanges are the ranges of routing tables to use.
                  items:
                    description: RouteTableIDRange is a range of routing tables, both ends included.
                    properties:
                      max:
                        type: integer
                      min:
                        type: integer
                    required:
                      - max
                      - min
                    type: object
                  type: array
                serviceLoopPrevention:
                  description: ServiceLoopPrevention is the action for packets to unused addresses in Service ranges.
                  pattern: ^(?i)(Drop|Reject|Disabled)?$
                  type: string
                sidecarAccelerationEnabled:
                  description: SidecarAccelerationEnabled accelerates traffic to sidecar proxies.
                  type: boolean
                usageReportingEnabled:
                  description: UsageReportingEnabled reports usage to the vendor.
                  type: boolean
                usageReportingInitialDelay:
                  description: UsageReportingInitialDelay is the delay before the first usage report.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                usageReportingInterval:
                  description: UsageReportingInterval is how often usage is reported.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                useInternalDataplaneDriver:
                  description: UseInternalDataplaneDriver uses the built-in dataplane.
                  type: boolean
                vxlanEnabled:
                  description: VXLANEnabled enables the VXLAN device. By default it is enabled if a pool uses VXLAN.
                  type: boolean
                vxlanMTU:
                  description: VXLANMTU is the MTU of the VXLAN device for IPv4.
                  type: integer
                vxlanMTUV6:
                  description: VXLANMTUV6 is the MTU of the VXLAN device for IPv6.
                  type: integer
                vxlanPort:
                  description: VXLANPort is the UDP port of VXLAN.
                  type: integer
                vxlanVNI:
                  description: VXLANVNI is the network identifier of VXLAN.
                  type: integer
                windowsManageFirewallRules:
                  description: WindowsManageFirewallRules manages the firewall of Windows nodes.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                wireguardEnabled:
                  description: WireguardEnabled encrypts IPv4 between nodes.
                  type: boolean
                wireguardEnabledV6:
                  description: WireguardEnabledV6 encrypts IPv6 between nodes.
                  type: boolean
                wireguardHostEncryptionEnabled:
                  description: WireguardHostEncryptionEnabled also encrypts host-to-host traffic.
                  type: boolean
                wireguardInterfaceName:
                  description: WireguardInterfaceName is the device for IPv4.
                  type: string
                wireguardInterfaceNameV6:
                  description: WireguardInterfaceNameV6 is the device for IPv6.
                  type: string
                wireguardKeepAlive:
                  description: WireguardKeepAlive is the persistent keepalive interval of WireGuard.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
                wireguardListeningPort:
                  description: WireguardListeningPort is the UDP port for IPv4.
                  type: integer
                wireguardListeningPortV6:
                  description: WireguardListeningPortV6 is the UDP port for IPv6.
                  type: integer
                wireguardMTU:
                  description: WireguardMTU is the MTU of the device for IPv4.
                  type: integer
                wireguardMTUV6:
                  description: WireguardMTUV6 is the MTU of the device for IPv6.
                  type: integer
                wireguardRoutingRulePriority:
                  description: WireguardRoutingRulePriority is the priority of the routing rule.
                  type: integer
                wireguardThreadingEnabled:
                  description: WireguardThreadingEnabled polls the devices in threads.
                  type: boolean
                workloadSourceSpoofing:
                  description: WorkloadSourceSpoofing Any lets pods send from the prefixes in their allowedSourcePrefixes annotation.
                  pattern: ^(?i)(Disabled|Any)?$
                  type: string
                xdpEnabled:
                  description: XDPEnabled drops early with XDP where policies allow it.
                  type: boolean
                xdpRefreshInterval:
                  description: XDPRefreshInterval is how often XDP programs are resynchronized.
                  pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))*$
                  type: string
              type: object
              x-kubernetes-validations:
                - message: routeTableRange and routeTableRanges are both set; remove routeTableRange
                  rule: '!has(self.routeTableRange) || !has(self.routeTableRanges)'
          type: object
      served: true
      storage: true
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: globalnetworksets.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: GlobalNetworkSet
    listKind: GlobalNetworkSetList
    plural: globalnetworksets
    shortNames:
      - gns
    singular: globalnetworkset
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.nets[0]
          name: First Net
          type: string
        - jsonPath: .spec.nets
          name: Nets
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: GlobalNetworkSet is a labelled set of networks that policies can select. It belongs to no namespace.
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
              description: GlobalNetworkSetSpec is the desired state of a GlobalNetworkSet.
              properties:
                allowedEgressDomains:
                  description: |-
                    AllowedEgressDomains are DNS names, such as api.example.org or *.example.org. They count only where the
                    destination of an egress rule with the action Allow selects the set.
                  items:
                    type: string
                  maxItems: 10000
                  type: array
                  x-kubernetes-list-type: atomic
                nets:
                  description: Nets are networks and single addresses.
                  items:
                    type: string
                    anyOf: [{format: cidr}, {format: ipv4}, {format: ipv6}, {maxLength: 0}]
                    pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                  type: array
                  x-kubernetes-list-type: set
              type: object
          type: object
      served: true
      storage: true
      subresources: {}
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: ipamblocks.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: IPAMBlock
    listKind: IPAMBlockList
    plural: ipamblocks
    singular: ipamblock
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.cidr
          name: CIDR
          type: string
        - jsonPath: .spec.affinity
          name: Affinity
          type: string
        - jsonPath: .spec.affinityClaimTime
          name: ClaimTime
          type: date
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: IPAMBlock records the node that owns a block of addresses, and the allocations in the block.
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
              description: IPAMBlockSpec is the state of a block.
              properties:
                affinity:
                  description: Affinity is "host:<node>", "virtual:<name>" or nil.
                  pattern: ^(host|virtual):[a-zA-Z0-9\.\-_]+$
                  type: string
                affinityClaimTime:
                  description: AffinityClaimTime is when Affinity was set.
                  format: date-time
                  type: string
                allocations:
                  description: |-
                    Allocations has one element for each address of the block: null when it is free,
                    otherwise an index into Attributes.
                  items:
                    type: integer
                    nullable: true
                  type: array
                  x-kubernetes-list-type: atomic
                  x-kubernetes-preserve-unknown-fields: true
                attributes:
                  description: Attributes of the allocations.
                  items:
                    description: AllocationAttribute describes the holder of one or more addresses.
                    properties:
                      alternateOwnerAttrs:
                        additionalProperties:
                          type: string
                        description: AlternateOwnerAttrs describe the next holder of the address.
                        type: object
                      handle_id:
                        description: 'HandleID names the holder: "<network>.<containerID>".'
                        type: string
                      releasedAt:
                        description: ReleasedAt is the time at which the address was released and its cooldown began.
                        format: date-time
                        type: string
                      secondary:
                        additionalProperties:
                          type: string
                        description: ActiveOwnerAttrs describe the holder (pod, namespace, node, timestamp).
                        type: object
                    type: object
                  type: array
                  x-kubernetes-list-type: atomic
                cidr:
                  description: CIDR of the block; its BlockName is the object's name.
                  format: cidr
                  maxLength: 49
                  type: string
                deleted:
                  description: Deleted marks a block that is about to be deleted and must not be used.
                  type: boolean
                sequenceNumber:
                  default: 0
                  description: SequenceNumber increases with each change of the block.
                  format: int64
                  type: integer
                sequenceNumberForAllocation:
                  additionalProperties:
                    format: int64
                    type: integer
                  description: |-
                    SequenceNumberForAllocation is, for each allocated ordinal, the sequence number
                    of its allocation.
                  type: object
                strictAffinity:
                  description: StrictAffinity lets only the owning node allocate from the block.
                  type: boolean
                unallocated:
                  description: Unallocated lists the free ordinals, longest idle first.
                  items:
                    type: integer
                  type: array
                  x-kubernetes-list-type: atomic
              required:
                - allocations
                - attributes
                - cidr
                - strictAffinity
                - unallocated
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: metadata.name must be spec.cidr with dashes, as in 10-244-0-0-26, so that a block has one owner
              rule: '!isCIDR(self.spec.cidr) || self.metadata.name == self.spec.cidr.replace(''.'', ''-'').replace('':'', ''-'').replace(''/'', ''-'')'
            - message: spec.cidr cannot be changed
              rule: self.spec.cidr == oldSelf.spec.cidr
      selectableFields:
        - jsonPath: .spec.affinity
      served: true
      storage: true
      subresources: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: ipamconfigurations.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: IPAMConfiguration
    listKind: IPAMConfigurationList
    plural: ipamconfigurations
    shortNames:
      - ipamconfig
      - ipamconfigs
    singular: ipamconfiguration
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.strictAffinity
          name: StrictAffinity
          type: boolean
        - jsonPath: .spec.maxBlocksPerHost
          name: MaxBlocksPerHost
          type: integer
        - jsonPath: .spec.autoAllocateBlocks
          name: AutoAllocateBlocks
          type: boolean
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: IPAMConfiguration is the IPAM configuration of the cluster; its name is "default".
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
              description: IPAMConfigurationSpec is the desired state of an IPAMConfiguration.
              properties:
                autoAllocateBlocks:
                  default: true
                  description: AutoAllocateBlocks lets nodes claim blocks on demand; default true.
                  type: boolean
                ipCooldownSeconds:
                  description: IPCooldownSeconds is how long a released address is not reused.
                  format: int32
                  maximum: 1200
                  minimum: 0
                  type: integer
                kubeVirtVMAddressPersistence:
                  description: KubeVirtVMAddressPersistence lets virtual machines keep their addresses.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                maxBlocksPerHost:
                  default: 0
                  description: MaxBlocksPerHost is how many blocks a node may claim; 0 means 20.
                  format: int32
                  maximum: 1000000
                  minimum: 0
                  type: integer
                strictAffinity:
                  default: false
                  description: StrictAffinity prevents a node from borrowing addresses from other nodes' blocks.
                  type: boolean
              required:
                - autoAllocateBlocks
                - strictAffinity
              type: object
          type: object
          x-kubernetes-validations:
            - message: metadata.name of the IPAMConfiguration must be default
              rule: self.metadata.name == 'default'
      served: true
      storage: true
      subresources: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: ipamhandles.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: IPAMHandle
    listKind: IPAMHandleList
    plural: ipamhandles
    singular: ipamhandle
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.handleID
          name: ID
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: IPAMHandle records which blocks have addresses of one holder in Calico's IPAM.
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
              description: IPAMHandleSpec is the state of an IPAMHandle.
              properties:
                block:
                  additionalProperties:
                    type: integer
                  description: Block maps the CIDR of each block to the number of addresses held in it.
                  type: object
                deleted:
                  type: boolean
                handleID:
                  type: string
              required:
                - block
                - handleID
              type: object
          type: object
      served: true
      storage: true
      subresources: {}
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: kubecontrollersconfigurations.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: KubeControllersConfiguration
    listKind: KubeControllersConfigurationList
    plural: kubecontrollersconfigurations
    shortNames:
      - kcc
      - kccs
    singular: kubecontrollersconfiguration
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.controllers.loadBalancer.assignIPs
          name: Assign IPs
          type: string
        - jsonPath: .spec.controllers.node.hostEndpoint.autoCreate
          name: Host Endpoints
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: |-
            KubeControllersConfiguration configures Calico's cluster-wide controllers; its name is
            "default".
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
              description: KubeControllersConfigurationSpec is the desired state of a KubeControllersConfiguration.
              properties:
                controllers:
                  description: Controllers configures the controllers. A controller that is not set does not run.
                  properties:
                    loadBalancer:
                      description: LoadBalancer gives Services their LoadBalancer addresses.
                      properties:
                        assignIPs:
                          default: AllServices
                          description: AssignIPs specifies which Services get addresses.
                          enum:
                            - AllServices
                            - RequestedServicesOnly
                          type: string
                      type: object
                    migration:
                      description: Migration renames objects of older versions.
                      properties:
                        policyNameMigrator:
                          default: Enabled
                          description: PolicyNameMigrator renames policies whose names have the tier as a prefix.
                          enum:
                            - Disabled
                            - Enabled
                          type: string
                      type: object
                    namespace:
                      description: Namespace copies namespaces to etcd.
                      properties:
                        reconcilerPeriod:
                          description: ReconcilerPeriod is the interval between full reconciliations.
                          type: string
                      type: object
                    node:
                      description: Node cleans up the resources of deleted nodes.
                      properties:
                        hostEndpoint:
                          description: HostEndpoint configures automatic HostEndpoints for nodes.
                          properties:
                            autoCreate:
                              description: AutoCreate enables automatic HostEndpoints.
                              enum:
                                - Enabled
                                - Disabled
                              type: string
                            createDefaultHostEndpoint:
                              description: 'CreateDefaultHostEndpoint creates one HostEndpoint for all interfaces of each node: Enabled or Disabled.'
                              type: string
                            templates:
                              description: Templates create HostEndpoints for matching interfaces.
                              items:
                                description: HostEndpointTemplate creates HostEndpoints for matching interfaces.
                                properties:
                                  annotations:
                                    additionalProperties:
                                      type: string
                                    type: object
                                  generateName:
                                    description: GenerateName is part of the name of each generated HostEndpoint.
                                    maxLength: 253
                                    type: string
                                  interfaceCIDRs:
                                    description: InterfaceCIDRs match interfaces by their addresses.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: set
                                  interfacePattern:
                                    description: InterfacePattern is a regular expression that matches interfaces by their names.
                                    type: string
                                  labels:
                                    additionalProperties:
                                      type: string
                                    type: object
                                  nodeSelector:
                                    description: NodeSelector selects the nodes.
                                    type: string
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                          type: object
                        leakGracePeriod:
                          description: LeakGracePeriod is how long an apparently leaked address is kept before it is released.
                          type: string
                        reconcilerPeriod:
                          description: ReconcilerPeriod is the interval between full reconciliations.
                          type: string
                        syncLabels:
                          description: SyncLabels copies the labels of Kubernetes' nodes.
                          enum:
                            - Enabled
                            - Disabled
                          type: string
                      type: object
                    policy:
                      description: Policy copies the policies of Kubernetes to etcd.
                      properties:
                        reconcilerPeriod:
                          description: ReconcilerPeriod is the interval between full reconciliations.
                          type: string
                      type: object
                    serviceAccount:
                      description: ServiceAccount copies service accounts to etcd.
                      properties:
                        reconcilerPeriod:
                          description: ReconcilerPeriod is the interval between full reconciliations.
                          type: string
                      type: object
                    workloadEndpoint:
                      description: WorkloadEndpoint copies the labels of pods to etcd.
                      properties:
                        reconcilerPeriod:
                          description: ReconcilerPeriod is the interval between full reconciliations.
                          type: string
                      type: object
                  type: object
                debugProfilePort:
                  description: 'DebugProfilePort is the port of the profiler; 0: none.'
                  format: int32
                  maximum: 65535
                  minimum: 0
                  type: integer
                etcdV3CompactionPeriod:
                  description: EtcdV3CompactionPeriod is how often etcd is compacted.
                  type: string
                healthChecks:
                  default: Enabled
                  description: HealthChecks enables the health checks.
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                logSeverityScreen:
                  description: LogSeverityScreen is the level of the log on stdout.
                  enum:
                    - None
                    - Debug
                    - Info
                    - Warning
                    - Error
                    - Fatal
                    - Panic
                  type: string
                prometheusMetricsPort:
                  description: 'PrometheusMetricsPort is the port of metrics; 0: none.'
                  maximum: 65535
                  minimum: 0
                  type: integer
              required:
                - controllers
              type: object
            status:
              description: KubeControllersConfigurationStatus is the configuration that the controllers use.
              properties:
                environmentVars:
                  additionalProperties:
                    type: string
                  description: EnvironmentVars override the configuration.
                  type: object
                runningConfig:
                  description: RunningConfig is the effective configuration.
                  properties:
                    controllers:
                      description: Controllers configures the controllers. A controller that is not set does not run.
                      properties:
                        loadBalancer:
                          description: LoadBalancer gives Services their LoadBalancer addresses.
                          properties:
                            assignIPs:
                              default: AllServices
                              description: AssignIPs specifies which Services get addresses.
                              enum:
                                - AllServices
                                - RequestedServicesOnly
                              type: string
                          type: object
                        migration:
                          description: Migration renames objects of older versions.
                          properties:
                            policyNameMigrator:
                              default: Enabled
                              description: PolicyNameMigrator renames policies whose names have the tier as a prefix.
                              enum:
                                - Disabled
                                - Enabled
                              type: string
                          type: object
                        namespace:
                          description: Namespace copies namespaces to etcd.
                          properties:
                            reconcilerPeriod:
                              description: ReconcilerPeriod is the interval between full reconciliations.
                              type: string
                          type: object
                        node:
                          description: Node cleans up the resources of deleted nodes.
                          properties:
                            hostEndpoint:
                              description: HostEndpoint configures automatic HostEndpoints for nodes.
                              properties:
                                autoCreate:
                                  description: AutoCreate enables automatic HostEndpoints.
                                  enum:
                                    - Enabled
                                    - Disabled
                                  type: string
                                createDefaultHostEndpoint:
                                  description: 'CreateDefaultHostEndpoint creates one HostEndpoint for all interfaces of each node: Enabled or Disabled.'
                                  type: string
                                templates:
                                  description: Templates create HostEndpoints for matching interfaces.
                                  items:
                                    description: HostEndpointTemplate creates HostEndpoints for matching interfaces.
                                    properties:
                                      annotations:
                                        additionalProperties:
                                          type: string
                                        type: object
                                      generateName:
                                        description: GenerateName is part of the name of each generated HostEndpoint.
                                        maxLength: 253
                                        type: string
                                      interfaceCIDRs:
                                        description: InterfaceCIDRs match interfaces by their addresses.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: set
                                      interfacePattern:
                                        description: InterfacePattern is a regular expression that matches interfaces by their names.
                                        type: string
                                      labels:
                                        additionalProperties:
                                          type: string
                                        type: object
                                      nodeSelector:
                                        description: NodeSelector selects the nodes.
                                        type: string
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                            leakGracePeriod:
                              description: LeakGracePeriod is how long an apparently leaked address is kept before it is released.
                              type: string
                            reconcilerPeriod:
                              description: ReconcilerPeriod is the interval between full reconciliations.
                              type: string
                            syncLabels:
                              description: SyncLabels copies the labels of Kubernetes' nodes.
                              enum:
                                - Enabled
                                - Disabled
                              type: string
                          type: object
                        policy:
                          description: Policy copies the policies of Kubernetes to etcd.
                          properties:
                            reconcilerPeriod:
                              description: ReconcilerPeriod is the interval between full reconciliations.
                              type: string
                          type: object
                        serviceAccount:
                          description: ServiceAccount copies service accounts to etcd.
                          properties:
                            reconcilerPeriod:
                              description: ReconcilerPeriod is the interval between full reconciliations.
                              type: string
                          type: object
                        workloadEndpoint:
                          description: WorkloadEndpoint copies the labels of pods to etcd.
                          properties:
                            reconcilerPeriod:
                              description: ReconcilerPeriod is the interval between full reconciliations.
                              type: string
                          type: object
                      type: object
                    debugProfilePort:
                      description: 'DebugProfilePort is the port of the profiler; 0: none.'
                      format: int32
                      maximum: 65535
                      minimum: 0
                      type: integer
                    etcdV3CompactionPeriod:
                      description: EtcdV3CompactionPeriod is how often etcd is compacted.
                      type: string
                    healthChecks:
                      default: Enabled
                      description: HealthChecks enables the health checks.
                      enum:
                        - Enabled
                        - Disabled
                      type: string
                    logSeverityScreen:
                      description: LogSeverityScreen is the level of the log on stdout.
                      enum:
                        - None
                        - Debug
                        - Info
                        - Warning
                        - Error
                        - Fatal
                        - Panic
                      type: string
                    prometheusMetricsPort:
                      description: 'PrometheusMetricsPort is the port of metrics; 0: none.'
                      maximum: 65535
                      minimum: 0
                      type: integer
                  required:
                    - controllers
                  type: object
              type: object
          type: object
          x-kubernetes-validations:
            - message: metadata.name of the KubeControllersConfiguration must be default
              rule: self.metadata.name == 'default'
      served: true
      storage: true
      subresources:
        status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: networkpolicies.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: NetworkPolicy
    listKind: NetworkPolicyList
    plural: networkpolicies
    shortNames:
      - cnp
      - caliconetworkpolicy
    singular: networkpolicy
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.tier
          name: Tier
          type: string
        - jsonPath: .spec.order
          name: Order
          type: number
        - jsonPath: .spec.selector
          name: Selector
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.types
          name: Types
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: NetworkPolicy is a policy for the pods of one namespace.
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
              description: NetworkPolicySpec is the desired state of a NetworkPolicy.
              properties:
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: networksets.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: NetworkSet
    listKind: NetworkSetList
    plural: networksets
    singular: networkset
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.nets[0]
          name: First Net
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.nets
          name: Nets
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: NetworkSet is a labelled set of networks that policies can select. It belongs to a namespace.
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
              description: NetworkSetSpec is the desired state of a NetworkSet.
              properties:
                allowedEgressDomains:
                  description: |-
                    AllowedEgressDomains are DNS names, such as api.example.org or *.example.org. They count only where the
                    destination of an egress rule with the action Allow selects the set.
                  items:
                    type: string
                  maxItems: 10000
                  type: array
                  x-kubernetes-list-type: atomic
                nets:
                  description: Nets are networks and single addresses.
                  items:
                    type: string
                    anyOf: [{format: cidr}, {format: ipv4}, {format: ipv6}, {maxLength: 0}]
                    pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'
                  type: array
                  x-kubernetes-list-type: set
              type: object
          type: object
      served: true
      storage: true
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: stagedglobalnetworkpolicies.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: StagedGlobalNetworkPolicy
    listKind: StagedGlobalNetworkPolicyList
    plural: stagedglobalnetworkpolicies
    shortNames:
      - sgnp
    singular: stagedglobalnetworkpolicy
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.tier
          name: Tier
          type: string
        - jsonPath: .spec.order
          name: Order
          type: number
        - jsonPath: .spec.selector
          name: Selector
          type: string
        - jsonPath: .spec.stagedAction
          name: Action
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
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
          description: StagedGlobalNetworkPolicy is a GlobalNetworkPolicy that is evaluated but not enforced.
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
              description: StagedGlobalNetworkPolicySpec is the desired state of a StagedGlobalNetworkPolicy.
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
                stagedAction:
                  default: Set
                  description: StagedAction is the previewed change to the policy of this name.
                  enum:
                    - Set
                    - Delete
                    - Learn
                    - Ignore
                    - ""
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
                - message: stagedAction is Delete; no other field except tier and types can be set
                  rule: '!has(self.stagedAction) || self.stagedAction != ''Delete'' || !(has(self.order) || has(self.ingress) && size(self.ingress) > 0 || has(self.egress) && size(self.egress) > 0 || has(self.selector) && size(self.selector) > 0 || has(self.serviceAccountSelector) && size(self.serviceAccountSelector) > 0 || has(self.performanceHints) && size(self.performanceHints) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.doNotTrack) && self.doNotTrack || has(self.preDNAT) && self.preDNAT || has(self.applyOnForward) && self.applyOnForward)'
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: stagedkubernetesnetworkpolicies.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: StagedKubernetesNetworkPolicy
    listKind: StagedKubernetesNetworkPolicyList
    plural: stagedkubernetesnetworkpolicies
    shortNames:
      - sknp
    singular: stagedkubernetesnetworkpolicy
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.podSelector
          name: Pod Selector
          type: string
        - jsonPath: .spec.stagedAction
          name: Action
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.policyTypes
          name: Types
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: |-
            StagedKubernetesNetworkPolicy is a NetworkPolicy of networking.k8s.io that is evaluated
            and not enforced.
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
              description: StagedKubernetesNetworkPolicySpec has the fields of a networking.k8s.io/v1 NetworkPolicy.
              properties:
                egress:
                  description: Egress rules.
                  items:
                    description: |-
                      NetworkPolicyEgressRule describes a particular set of traffic that is allowed out of pods
                      matched by a NetworkPolicySpec's podSelector. The traffic must match both ports and to.
                      This type is beta-level in 1.8
                    properties:
                      ports:
                        description: |-
                          ports is a list of destination ports for outgoing traffic.
                          Each item in this list is combined using a logical OR. If this field is
                          empty or missing, this rule matches all ports (traffic not restricted by port).
                          If this field is present and contains at least one item, then this rule allows
                          traffic only if the traffic matches at least one port in the list.
                        items:
                          description: NetworkPolicyPort describes a port to allow traffic on
                          properties:
                            endPort:
                              description: |-
                                endPort indicates that the range of ports from port to endPort if set, inclusive,
                                should be allowed by the policy. This field cannot be defined if the port field
                                is not defined or if the port field is defined as a named (string) port.
                                The endPort must be equal or greater than port.
                              format: int32
                              type: integer
                            port:
                              anyOf:
                                - type: integer
                                - type: string
                              description: |-
                                port represents the port on the given protocol. This can either be a numerical or named
                                port on a pod. If this field is not provided, this matches all port names and
                                numbers.
                                If present, only traffic on the specified protocol AND port will be matched.
                              x-kubernetes-int-or-string: true
                            protocol:
                              description: |-
                                protocol represents the protocol (TCP, UDP, or SCTP) which traffic must match.
                                If not specified, this field defaults to TCP.
                              type: string
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      to:
                        description: |-
                          to is a list of destinations for outgoing traffic of pods selected for this rule.
                          Items in this list are combined using a logical OR operation. If this field is
                          empty or missing, this rule matches all destinations (traffic not restricted by
                          destination). If this field is present and contains at least one item, this rule
                          allows traffic only if the traffic matches at least one item in the to list.
                        items:
                          description: |-
                            NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                            fields are allowed
                          properties:
                            ipBlock:
                              description: |-
                                ipBlock defines policy on a particular IPBlock. If this field is set then
                                neither of the other fields can be.
                              properties:
                                cidr:
                                  description: |-
                                    cidr is a string representing the IPBlock
                                    Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                  type: string
                                except:
                                  description: |-
                                    except is a slice of CIDRs that should not be included within an IPBlock
                                    Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                    Except values will be rejected if they are outside the cidr range
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                              required:
                                - cidr
                              type: object
                            namespaceSelector:
                              description: |-
                                namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                                standard label selector semantics; if present but empty, it selects all namespaces.

                                If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                                the pods matching podSelector in the namespaces selected by namespaceSelector.
                                Otherwise it selects all pods in the namespaces selected by namespaceSelector.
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
                            podSelector:
                              description: |-
                                podSelector is a label selector which selects pods. This field follows standard label
                                selector semantics; if present but empty, it selects all pods.

                                If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                                the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                                Otherwise it selects the pods matching podSelector in the policy's own namespace.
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
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  type: array
                  x-kubernetes-list-type: atomic
                ingress:
                  description: Ingress rules.
                  items:
                    description: |-
                      NetworkPolicyIngressRule describes a particular set of traffic that is allowed to the pods
                      matched by a NetworkPolicySpec's podSelector. The traffic must match both ports and from.
                    properties:
                      from:
                        description: |-
                          from is a list of sources which should be able to access the pods selected for this rule.
                          Items in this list are combined using a logical OR operation. If this field is
                          empty or missing, this rule matches all sources (traffic not restricted by
                          source). If this field is present and contains at least one item, this rule
                          allows traffic only if the traffic matches at least one item in the from list.
                        items:
                          description: |-
                            NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                            fields are allowed
                          properties:
                            ipBlock:
                              description: |-
                                ipBlock defines policy on a particular IPBlock. If this field is set then
                                neither of the other fields can be.
                              properties:
                                cidr:
                                  description: |-
                                    cidr is a string representing the IPBlock
                                    Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                  type: string
                                except:
                                  description: |-
                                    except is a slice of CIDRs that should not be included within an IPBlock
                                    Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                    Except values will be rejected if they are outside the cidr range
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                              required:
                                - cidr
                              type: object
                            namespaceSelector:
                              description: |-
                                namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                                standard label selector semantics; if present but empty, it selects all namespaces.

                                If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                                the pods matching podSelector in the namespaces selected by namespaceSelector.
                                Otherwise it selects all pods in the namespaces selected by namespaceSelector.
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
                            podSelector:
                              description: |-
                                podSelector is a label selector which selects pods. This field follows standard label
                                selector semantics; if present but empty, it selects all pods.

                                If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                                the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                                Otherwise it selects the pods matching podSelector in the policy's own namespace.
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
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      ports:
                        description: |-
                          ports is a list of ports which should be made accessible on the pods selected for
                          this rule. Each item in this list is combined using a logical OR. If this field is
                          empty or missing, this rule matches all ports (traffic not restricted by port).
                          If this field is present and contains at least one item, then this rule allows
                          traffic only if the traffic matches at least one port in the list.
                        items:
                          description: NetworkPolicyPort describes a port to allow traffic on
                          properties:
                            endPort:
                              description: |-
                                endPort indicates that the range of ports from port to endPort if set, inclusive,
                                should be allowed by the policy. This field cannot be defined if the port field
                                is not defined or if the port field is defined as a named (string) port.
                                The endPort must be equal or greater than port.
                              format: int32
                              type: integer
                            port:
                              anyOf:
                                - type: integer
                                - type: string
                              description: |-
                                port represents the port on the given protocol. This can either be a numerical or named
                                port on a pod. If this field is not provided, this matches all port names and
                                numbers.
                                If present, only traffic on the specified protocol AND port will be matched.
                              x-kubernetes-int-or-string: true
                            protocol:
                              description: |-
                                protocol represents the protocol (TCP, UDP, or SCTP) which traffic must match.
                                If not specified, this field defaults to TCP.
                              type: string
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  type: array
                  x-kubernetes-list-type: atomic
                podSelector:
                  description: PodSelector selects the pods that the policy applies to.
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
                policyTypes:
                  description: PolicyTypes are the directions that the policy applies to.
                  items:
                    description: |-
                      PolicyType string describes the NetworkPolicy type
                      This type is beta-level in 1.8
                    type: string
                  maxItems: 2
                  type: array
                  x-kubernetes-list-type: set
                stagedAction:
                  default: Set
                  description: StagedAction is the previewed change to the policy of this name.
                  enum:
                    - Set
                    - Delete
                    - Learn
                    - Ignore
                    - ""
                  type: string
              type: object
              x-kubernetes-validations:
                - message: stagedAction is Delete; no other field can be set
                  rule: '!has(self.stagedAction) || self.stagedAction != ''Delete'' || !(has(self.ingress) && size(self.ingress) > 0 || has(self.egress) && size(self.egress) > 0 || has(self.policyTypes) && size(self.policyTypes) > 0 || has(self.podSelector) && (has(self.podSelector.matchLabels) && size(self.podSelector.matchLabels) > 0 || has(self.podSelector.matchExpressions) && size(self.podSelector.matchExpressions) > 0))'
          type: object
      served: true
      storage: true
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: stagednetworkpolicies.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: StagedNetworkPolicy
    listKind: StagedNetworkPolicyList
    plural: stagednetworkpolicies
    shortNames:
      - scnp
      - snp
    singular: stagednetworkpolicy
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.tier
          name: Tier
          type: string
        - jsonPath: .spec.order
          name: Order
          type: number
        - jsonPath: .spec.selector
          name: Selector
          type: string
        - jsonPath: .spec.stagedAction
          name: Action
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - jsonPath: .spec.types
          name: Types
          priority: 1
          type: string
      name: v3
      schema:
        openAPIV3Schema:
          description: StagedNetworkPolicy is a NetworkPolicy that is evaluated but not enforced.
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
              description: StagedNetworkPolicySpec is the desired state of a StagedNetworkPolicy.
              properties:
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
                selector:
                  description: Selector selects the endpoints that the policy applies to; default all.
                  type: string
                serviceAccountSelector:
                  description: ServiceAccountSelector selects pods by the labels of their service accounts.
                  type: string
                stagedAction:
                  default: Set
                  description: StagedAction is the previewed change to the policy of this name.
                  enum:
                    - Set
                    - Delete
                    - Learn
                    - Ignore
                    - ""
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
                - message: stagedAction is Delete; no other field except tier and types can be set
                  rule: '!has(self.stagedAction) || self.stagedAction != ''Delete'' || !(has(self.order) || has(self.ingress) && size(self.ingress) > 0 || has(self.egress) && size(self.egress) > 0 || has(self.selector) && size(self.selector) > 0 || has(self.serviceAccountSelector) && size(self.serviceAccountSelector) > 0 || has(self.performanceHints) && size(self.performanceHints) > 0)'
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
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
---
# Exactly the rights that are used: test/cluster/rights compares them with an audit log.
# What an agent's token may write is narrowed to its own node by the admission policies.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-agent
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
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
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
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
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-agent
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-agent}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-controller
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-controller}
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
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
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
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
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
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [kubeadm-config, kube-proxy], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-agent
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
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
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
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
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-controller-cluster-settings}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: kube-system}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: causeway-agent
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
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
          args: [install, --source-dir=/opt/cni/bin, --bin-dir=/host/opt/cni/bin]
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
            - --health-address=127.0.0.1:9099
            - --log-level=info
            - --iptables-backend=auto
          env:
            - name: CAUSEWAY_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          livenessProbe:
            httpGet: {host: "127.0.0.1", port: 9099, path: /livez}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {host: "127.0.0.1", port: 9099, path: /readyz}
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
            - {name: cni-bin, mountPath: /host/cni-plugins, readOnly: true} # the default of --cni-chain-dir
      volumes:
        - {name: run, hostPath: {path: /run/causeway, type: DirectoryOrCreate}}
        - {name: state, hostPath: {path: /var/lib/causeway, type: DirectoryOrCreate}}
        - {name: cni-bin, hostPath: {path: /opt/cni/bin, type: DirectoryOrCreate}}
        - {name: cni-conf, hostPath: {path: /etc/cni/net.d, type: DirectoryOrCreate}}
        # of the network namespace of the thread that opens a file there: the host's or a pod's
        - {name: sysctl-net, hostPath: {path: /proc/sys/net, type: Directory}}
        - {name: xtables-lock, hostPath: {path: /run/xtables.lock, type: FileOrCreate}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
            - --health-address=127.0.0.1:9098
            - --log-level=info
            - --pod-stream-address=[$(HOST_IP)]:5473
            - --pod-stream-min-nodes=50
          env:
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          livenessProbe:
            httpGet: {host: "127.0.0.1", port: 9098, path: /livez}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {host: "127.0.0.1", port: 9098, path: /readyz}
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
# Made by `go generate ./tools/...` from docs/reference/fields.md.
#
# These policies refuse nothing. An object that sets a field that Causeway ignores is
# stored, and kubectl prints a warning that names the field.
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
# Implements Calico's "Configure RBAC for tiered policies". In addition to access to the policy's kind,
# a user needs `get` on the Tier, and the verb (create, update, delete) on tier.KIND of projectcalico.org,
# such as tier.networkpolicies. The resource name is TIER.*, TIER.POLICY or POLICY. Calico accepts the last form
# because policy names need no tier prefix (apiserver/pkg/registry/projectcalico/authorizer). Moving a policy
# requires these permissions for both tiers.
#
# The check applies only if some ClusterRole has rules for tier.KIND. Otherwise access to the kind is
# enough for every tier. CEL cannot list objects, so all ClusterRoles are parameters: the policy is
# evaluated once for each, and one denial rejects the request.
#
# ClusterRole is one of the few built-in kinds that are safe as a parameter. The RBAC authorizer starts its
# informer, so deleting the binding does not stop it (kubernetes/kubernetes#130887). Every cluster has
# ClusterRoles, so the binding denies if it finds none.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tiered-policies
  labels: {app.kubernetes.io/name: causeway}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole}
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [networkpolicies, globalnetworkpolicies, stagednetworkpolicies, stagedglobalnetworkpolicies]
  variables:
    - name: tiered
      expression: |-
        params.rules != null && params.rules.exists(r, 'projectcalico.org' in r.?apiGroups.orValue([]) && r.?resources.orValue([]).exists(x, x.startsWith('tier.')))
    - name: policy # the new object, or the old one for a deletion
      expression: "request.operation == 'DELETE' ? dyn(oldObject) : dyn(object)"
    - name: tier
      expression: "variables.policy.?spec.?tier.orValue('') == '' ? 'default' : variables.policy.spec.tier"
    - name: oldTier
      expression: |-
        request.operation != 'UPDATE' ? variables.tier : dyn(oldObject).?spec.?tier.orValue('') == '' ? 'default' : dyn(oldObject).spec.tier
    - name: within # a namespace; empty for a global policy
      expression: variables.policy.metadata.?namespace.orValue('')
    - name: kind
      expression: "'tier.' + request.resource.resource"
    - name: verb
      expression: request.operation.lowerAscii()
    # Each check has its own variable, because one expression may call the authorizer only twice.
    - name: seesTier
      expression: authorizer.group('projectcalico.org').resource('tiers').name(variables.tier).check('get').allowed()
    - name: wholeTier
      expression: |-
        authorizer.group('projectcalico.org').resource(variables.kind).namespace(variables.within)
          .name(variables.tier + '.*').check(variables.verb).allowed()
    - name: onePolicy
      expression: |-
        authorizer.group('projectcalico.org').resource(variables.kind).namespace(variables.within)
          .name((variables.policy.metadata.name.startsWith(variables.tier + '.') ? '' : variables.tier + '.') + variables.policy.metadata.name)
          .check(variables.verb).allowed()
    - name: bareName
      expression: |-
        authorizer.group('projectcalico.org').resource(variables.kind).namespace(variables.within)
          .name(variables.policy.metadata.name).check(variables.verb).allowed()
    - name: seesOldTier
      expression: authorizer.group('projectcalico.org').resource('tiers').name(variables.oldTier).check('get').allowed()
    - name: wholeOldTier
      expression: |-
        authorizer.group('projectcalico.org').resource(variables.kind).namespace(variables.within)
          .name(variables.oldTier + '.*').check(variables.verb).allowed()
    - name: oneOldPolicy
      expression: |-
        authorizer.group('projectcalico.org').resource(variables.kind).namespace(variables.within)
          .name((variables.policy.metadata.name.startsWith(variables.oldTier + '.') ? '' : variables.oldTier + '.') + variables.policy.metadata.name)
          .check(variables.verb).allowed()
  validations:
    - expression: "!variables.tiered || variables.seesTier && (variables.wholeTier || variables.onePolicy || variables.bareName)"
      reason: Forbidden
      messageExpression: |-
        'User "' + request.userInfo.username + '" cannot ' + variables.verb + ' ' + request.resource.resource + '.projectcalico.org in tier "' + variables.tier
        + '": this requires get on that Tier, and ' + variables.verb + ' on ' + variables.kind + ' for the name ' + variables.tier + '.*'
    - expression: "!variables.tiered || variables.oldTier == variables.tier || variables.seesOldTier && (variables.wholeOldTier || variables.oneOldPolicy || variables.bareName)"
      reason: Forbidden
      messageExpression: |-
        'User "' + request.userInfo.username + '" cannot take ' + request.resource.resource + '.projectcalico.org out of tier "' + variables.oldTier
        + '": this requires get on that Tier, and ' + variables.verb + ' on ' + variables.kind + ' for the name ' + variables.oldTier + '.*'
---
# Protects the built-in tiers, under their current and former Calico names. Other tiers can be
# deleted, but the controller's finalizer keeps them while they have policies.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-builtin-tiers
  labels: {app.kubernetes.io/name: causeway}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [projectcalico.org], apiVersions: ["*"], resources: [tiers], operations: [DELETE]}
  validations:
    - expression: "!(oldObject.metadata.name in ['default', 'kube-admin', 'kube-baseline', 'adminnetworkpolicy', 'baselineadminnetworkpolicy'])"
      messageExpression: "'the tier ' + oldObject.metadata.name + ' is built in and cannot be deleted'"
---
# Rejects the DNS names that internal/match/domain rejects, and rules whose names the API server has dropped. These checks
# exceed the cost limit of a CRD's rules, and the CRD of ClusterNetworkPolicy is not Causeway's.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-policy-domains
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources: [networkpolicies, globalnetworkpolicies, stagednetworkpolicies, stagedglobalnetworkpolicies, networksets, globalnetworksets]
      - apiGroups: [policy.networking.k8s.io]
        apiVersions: [v1alpha2]
        operations: [CREATE, UPDATE]
        resources: [clusternetworkpolicies]
  matchConditions:
    - name: changed
      expression: |-
        request.operation == 'CREATE' || object.?spec != oldObject.?spec ||
        object.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'] !=
        oldObject.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration']
  variables:
    - name: egress
      expression: dyn(object).?spec.?egress.orValue([])
    - name: destinations # those with names
      expression: variables.egress.map(r, r.?destination.orValue({})).filter(d, 'domains' in d)
    - name: clusterRules # those with names
      expression: variables.egress.filter(r, r.?to.orValue([]).exists(p, has(p.domainNames)))
    - name: lists # of names; the pattern of domainNames admits no space
      expression: |-
        [dyn(object).?spec.?allowedEgressDomains.orValue([])] +
        variables.destinations.filter(d, d.domains != null).map(d, d.domains) +
        variables.clusterRules.map(r, r.to.filter(p, has(p.domainNames)).map(p, p.domainNames.join(' ')).join(' ').split(' '))
    - name: field
      expression: |-
        size(variables.destinations) > 0 ? 'spec.egress[].destination.domains' :
        size(variables.clusterRules) > 0 ? 'spec.egress[].to[].domainNames' : 'spec.allowedEgressDomains'
    - name: applied # the object that a client-side apply has sent in this request, as JSON
      expression: |-
        ['kubectl.kubernetes.io/last-applied-configuration'].map(key,
          oldObject != null && dyn(oldObject).metadata.?annotations[?key] == dyn(object).metadata.?annotations[?key] ? '' :
          dyn(object).metadata.?annotations[?key].orValue(''))[0]
    # Each of these has the invalid names of one kind, and its own cost limit.
    - name: addresses
      expression: |-
        variables.lists.map(l, l.filter(n, isCIDR(n) || isIP(n.endsWith('.') ? n.substring(0, size(n) - 1) : n))).filter(l, size(l) > 0)
    - name: characters
      expression: |-
        variables.lists.map(l, l.filter(n, n.matches(r'[^-\w.*]'))).filter(l, size(l) > 0)
    - name: wildcards
      expression: |-
        variables.lists.map(l, l.filter(n, n.matches(r'[^.]\*|\*([^.]|.*\*|\.?$)'))).filter(l, size(l) > 0)
    - name: lengths
      expression: |-
        variables.lists.map(l, l.filter(n, n.matches(r'(^|\.)\.|^$|[^.]{64}') || size(n) > (n.endsWith('.') ? 254 : 253))).filter(l, size(l) > 0)
  validations:
    - expression: size(variables.addresses) == 0
      messageExpression: >-
        variables.field + ': ' + strings.quote(variables.addresses[0][0]) +
        ' must be a DNS name; list addresses as networks'
    - expression: size(variables.characters) == 0
      messageExpression: >-
        variables.field + ': ' + strings.quote(variables.characters[0][0]) +
        ' must be a DNS name such as api.example.org, without a scheme, port, path or other punctuation; write an international name in its xn-- form'
    - expression: size(variables.wildcards) == 0
      messageExpression: >-
        variables.field + ': ' + strings.quote(variables.wildcards[0][0]) +
        ' must have at most one *, as a whole label that is not the last, as in *.example.org'
    - expression: size(variables.lengths) == 0
      messageExpression: >-
        variables.field + ': ' + strings.quote(variables.lengths[0][0]) +
        ' must consist of labels with 1 to 63 characters, and have at most 253 characters, as in api.example.org or *.example.org'
    - expression: |-
        !variables.applied.contains('"domains":null') && !dyn(object).?spec.?ingress.orValue([]).exists(r, 'domains' in r.?source.orValue({}) || 'domains' in r.?destination.orValue({})) &&
        !variables.egress.exists(r, 'domains' in r.?source.orValue({})) && variables.destinations.all(d, d.domains != null)
      message: "domains is null; list a name or remove the rule"
    - expression: |-
        size(variables.destinations) > 0 || !variables.applied.contains('"domains":[')
      message: >-
        spec.egress[].destination.domains was dropped, so the rule would allow every address;
        use projectcalico.org/v3, and apply the CustomResourceDefinitions of a release that has the field
    - expression: |-
        !variables.destinations.exists(d, (d.?ports.orValue([]) + d.?notPorts.orValue([])).exists(p, type(p) == string && p.matches('[^0-9:]')))
      message: "spec.egress[].destination.domains cannot be combined with named ports; use port numbers"
    - expression: variables.clusterRules.all(r, r.action == 'Accept')
      message: "spec.egress[].to[].domainNames is allowed only in Accept rules; deny other traffic in a later rule"
---
# Rejects a rule with destination.domains while an agent runs that drops the field. That agent would allow every address.
#
# The parameters are the agents' pods without the label below, so normally there is none. Release 0.4.0 has DNS names
# and lacks the label. Its pods differ from all earlier ones in enableServiceLinks.
#
# Pod is safe as a parameter: the API server runs its informer for service account tokens (kubernetes/kubernetes#130887).
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-policy-older-agents
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: v1, kind: Pod}
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources: [networkpolicies, globalnetworkpolicies]
  matchConditions:
    - name: changed
      expression: request.operation == 'CREATE' || object.?spec != oldObject.?spec
    - name: domains
      expression: dyn(object).?spec.?egress.orValue([]).exists(r, 'domains' in r.?destination.orValue({}))
  validations:
    - expression: >-
        !params.spec.?enableServiceLinks.orValue(true) || params.?status.?phase.orValue('') in ['Failed', 'Succeeded']
      messageExpression: >-
        'spec.egress[].destination.domains would allow every address on the node ' + params.spec.?nodeName.orValue('') +
        ', whose agent ' + params.metadata.name + ' has no DNS names; finish the upgrade of the agents first'
---
# Catches typos that can never match a packet. A port range with a dash is rejected. A network set with the address
# 0.0.0.0 instead of 0.0.0.0/0 causes a warning. A stored policy with such a port range can still be updated,
# as long as its .spec does not change.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-policy-ports
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources: [networkpolicies, globalnetworkpolicies, stagednetworkpolicies, stagedglobalnetworkpolicies]
  matchConditions:
    - name: changed
      expression: request.operation == 'CREATE' || object.?spec != oldObject.?spec
  validations:
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?source.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].source.ports: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?source.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].source.notPorts: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?destination.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].destination.ports: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?destination.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].destination.notPorts: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?source.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].source.ports: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?source.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].source.notPorts: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?destination.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].destination.ports: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?destination.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].destination.notPorts: a range is written 80:90; 80-90 matches no port"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-warnings-networksets-any
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources: [networksets, globalnetworksets]
  validations:
    - expression: |-
        !object.?spec.?nets.orValue([]).exists(n, n in ['0.0.0.0', '::'])
      message: "spec.nets has 0.0.0.0 or ::, which is a single address; to match all addresses, write 0.0.0.0/0 or ::/0"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-bgpconfiguration
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources:
          - bgpconfigurations
  validations:
    - expression: '!(has(object.spec) && has(object.spec.logSeverityScreen) && !(object.spec.logSeverityScreen in ['''', ''Info'', ''info'', ''INFO'']))'
      message: spec.logSeverityScreen is stored, but Causeway ignores it (The agent's flag --log-level sets the level)
    - expression: '!(has(object.spec) && has(object.spec.programClusterRoutes) && object.spec.programClusterRoutes != ''Enabled'')'
      message: spec.programClusterRoutes is stored, but Causeway ignores it (Causeway always behaves as with Enabled)
    - expression: '!(object.metadata.name.startsWith(''node.'') && has(object.spec) && has(object.spec.nodeMeshPassword))'
      message: spec.nodeMeshPassword is stored, but Causeway reads it only from the BGPConfiguration default
    - expression: '!(object.metadata.name.startsWith(''node.'') && has(object.spec) && has(object.spec.nodeMeshMaxRestartTime))'
      message: spec.nodeMeshMaxRestartTime is stored, but Causeway reads it only from the BGPConfiguration default
    - expression: '!(object.metadata.name.startsWith(''node.'') && has(object.spec) && has(object.spec.bindMode))'
      message: spec.bindMode is stored, but Causeway reads it only from the BGPConfiguration default
    - expression: '!(object.metadata.name.startsWith(''node.'') && has(object.spec) && has(object.spec.ipv4NormalRoutePriority))'
      message: spec.ipv4NormalRoutePriority is stored, but Causeway reads it only from the BGPConfiguration default
    - expression: '!(object.metadata.name.startsWith(''node.'') && has(object.spec) && has(object.spec.ipv6NormalRoutePriority))'
      message: spec.ipv6NormalRoutePriority is stored, but Causeway reads it only from the BGPConfiguration default
    - expression: '!(object.metadata.name.startsWith(''node.'') && has(object.spec) && has(object.spec.serviceClusterIPs))'
      message: spec.serviceClusterIPs is stored, but Causeway reads it only from the BGPConfiguration default
    - expression: '!(object.metadata.name.startsWith(''node.'') && has(object.spec) && has(object.spec.serviceExternalIPs))'
      message: spec.serviceExternalIPs is stored, but Causeway reads it only from the BGPConfiguration default
    - expression: '!(object.metadata.name.startsWith(''node.'') && has(object.spec) && has(object.spec.serviceLoadBalancerIPs))'
      message: spec.serviceLoadBalancerIPs is stored, but Causeway reads it only from the BGPConfiguration default
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-felixconfiguration
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources:
          - felixconfigurations
  validations:
    - expression: '!(has(object.spec) && has(object.spec.nodeSelector) && size(object.spec.nodeSelector) > 0)'
      message: spec.nodeSelector is stored, but Causeway ignores it (An object applies to all nodes, or to the node in its name)
    - expression: '!(has(object.spec) && has(object.spec.logSeverityFile) && size(object.spec.logSeverityFile) > 0)'
      message: spec.logSeverityFile is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.logSeveritySys) && size(object.spec.logSeveritySys) > 0)'
      message: spec.logSeveritySys is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.logFilePath) && size(object.spec.logFilePath) > 0)'
      message: spec.logFilePath is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.logPrefix) && size(object.spec.logPrefix) > 0)'
      message: spec.logPrefix is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.logDebugFilenameRegex) && size(object.spec.logDebugFilenameRegex) > 0)'
      message: spec.logDebugFilenameRegex is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dataplaneDriver) && size(object.spec.dataplaneDriver) > 0)'
      message: spec.dataplaneDriver is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.useInternalDataplaneDriver) && object.spec.useInternalDataplaneDriver)'
      message: spec.useInternalDataplaneDriver is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dataplaneWatchdogTimeout))'
      message: spec.dataplaneWatchdogTimeout is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.featureGates) && size(object.spec.featureGates) > 0)'
      message: spec.featureGates is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.policySyncPathPrefix) && size(object.spec.policySyncPathPrefix) > 0)'
      message: spec.policySyncPathPrefix is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.openstackRegion) && size(object.spec.openstackRegion) > 0)'
      message: spec.openstackRegion is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.requireMTUFile) && object.spec.requireMTUFile)'
      message: spec.requireMTUFile is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.metadataAddr) && size(object.spec.metadataAddr) > 0)'
      message: spec.metadataAddr is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.metadataPort))'
      message: spec.metadataPort is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.ipv6Support) && !object.spec.ipv6Support)'
      message: spec.ipv6Support is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.interfacePrefix) && size(object.spec.interfacePrefix) > 0)'
      message: spec.interfacePrefix is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.interfaceExclude) && size(object.spec.interfaceExclude) > 0)'
      message: spec.interfaceExclude is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.interfaceRefreshInterval))'
      message: spec.interfaceRefreshInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.netlinkTimeout))'
      message: spec.netlinkTimeout is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.windowsManageFirewallRules) && size(object.spec.windowsManageFirewallRules) > 0)'
      message: spec.windowsManageFirewallRules is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.floatingIPs) && object.spec.floatingIPs != ''Disabled'')'
      message: spec.floatingIPs is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.sidecarAccelerationEnabled) && object.spec.sidecarAccelerationEnabled)'
      message: spec.sidecarAccelerationEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.istioAmbientMode) && size(object.spec.istioAmbientMode) > 0)'
      message: spec.istioAmbientMode is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.istioDSCPMark))'
      message: spec.istioDSCPMark is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.ipForwarding) && size(object.spec.ipForwarding) > 0)'
      message: spec.ipForwarding is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.routeSyncDisabled) && object.spec.routeSyncDisabled)'
      message: spec.routeSyncDisabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.routeSource) && size(object.spec.routeSource) > 0)'
      message: spec.routeSource is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.routeTableRange) && has(object.spec.routeTableRange.min))'
      message: spec.routeTableRange.min is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.routeTableRange) && has(object.spec.routeTableRange.max))'
      message: spec.routeTableRange.max is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.routeTableRanges) && size(object.spec.routeTableRanges) > 0)'
      message: spec.routeTableRanges is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.removeExternalRoutes) && object.spec.removeExternalRoutes)'
      message: spec.removeExternalRoutes is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.deviceRouteProtocol))'
      message: spec.deviceRouteProtocol is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.ipv4NormalRoutePriority))'
      message: spec.ipv4NormalRoutePriority is stored, but Causeway ignores it (Set it in the BGPConfiguration instead)
    - expression: '!(has(object.spec) && has(object.spec.ipv6NormalRoutePriority))'
      message: spec.ipv6NormalRoutePriority is stored, but Causeway ignores it (Set it in the BGPConfiguration instead)
    - expression: '!(has(object.spec) && has(object.spec.programClusterRoutes) && size(object.spec.programClusterRoutes) > 0)'
      message: spec.programClusterRoutes is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.localSubnetL2Reachability) && size(object.spec.localSubnetL2Reachability) > 0)'
      message: spec.localSubnetL2Reachability is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.localSubnetL2ReachabilityRefreshInterval))'
      message: spec.localSubnetL2ReachabilityRefreshInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.iptablesPostWriteCheckInterval))'
      message: spec.iptablesPostWriteCheckInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.iptablesLockProbeInterval))'
      message: spec.iptablesLockProbeInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.iptablesMarkMask))'
      message: spec.iptablesMarkMask is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.iptablesFilterAllowAction) && size(object.spec.iptablesFilterAllowAction) > 0)'
      message: spec.iptablesFilterAllowAction is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.iptablesFilterDenyAction) && size(object.spec.iptablesFilterDenyAction) > 0)'
      message: spec.iptablesFilterDenyAction is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.iptablesMangleAllowAction) && size(object.spec.iptablesMangleAllowAction) > 0)'
      message: spec.iptablesMangleAllowAction is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.kubeNodePortRanges) && size(object.spec.kubeNodePortRanges) > 0)'
      message: spec.kubeNodePortRanges is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.ipsetsRefreshInterval))'
      message: spec.ipsetsRefreshInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.maxIpsetSize))'
      message: spec.maxIpsetSize is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.nftablesRefreshInterval))'
      message: spec.nftablesRefreshInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.nftablesFilterAllowAction) && size(object.spec.nftablesFilterAllowAction) > 0)'
      message: spec.nftablesFilterAllowAction is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.nftablesFilterDenyAction) && size(object.spec.nftablesFilterDenyAction) > 0)'
      message: spec.nftablesFilterDenyAction is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.nftablesMangleAllowAction) && size(object.spec.nftablesMangleAllowAction) > 0)'
      message: spec.nftablesMangleAllowAction is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.nftablesMarkMask))'
      message: spec.nftablesMarkMask is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.xdpEnabled) && object.spec.xdpEnabled)'
      message: spec.xdpEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.xdpRefreshInterval))'
      message: spec.xdpRefreshInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.genericXDPEnabled) && object.spec.genericXDPEnabled)'
      message: spec.genericXDPEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.awsSrcDstCheck) && size(object.spec.awsSrcDstCheck) > 0)'
      message: spec.awsSrcDstCheck is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.wireguardHostEncryptionEnabled) && object.spec.wireguardHostEncryptionEnabled)'
      message: spec.wireguardHostEncryptionEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.wireguardThreadingEnabled) && object.spec.wireguardThreadingEnabled)'
      message: spec.wireguardThreadingEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.healthEnabled) && object.spec.healthEnabled)'
      message: spec.healthEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.healthHost) && size(object.spec.healthHost) > 0)'
      message: spec.healthHost is stored, but Causeway ignores it (The agent's flag --health-address)
    - expression: '!(has(object.spec) && has(object.spec.healthPort) && object.spec.healthPort != 9099)'
      message: spec.healthPort is stored, but Causeway ignores it (The agent's flag --health-address)
    - expression: '!(has(object.spec) && has(object.spec.healthTimeoutOverrides) && size(object.spec.healthTimeoutOverrides) > 0)'
      message: spec.healthTimeoutOverrides is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.endpointReportingEnabled) && object.spec.endpointReportingEnabled)'
      message: spec.endpointReportingEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.endpointReportingDelay))'
      message: spec.endpointReportingDelay is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.endpointStatusPathPrefix) && size(object.spec.endpointStatusPathPrefix) > 0)'
      message: spec.endpointStatusPathPrefix is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.reportingInterval) && object.spec.reportingInterval != ''0s'')'
      message: spec.reportingInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.reportingTTL))'
      message: spec.reportingTTL is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.usageReportingEnabled) && object.spec.usageReportingEnabled)'
      message: spec.usageReportingEnabled is stored, but Causeway ignores it (Causeway sends no usage reports)
    - expression: '!(has(object.spec) && has(object.spec.usageReportingInitialDelay))'
      message: spec.usageReportingInitialDelay is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.usageReportingInterval))'
      message: spec.usageReportingInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.prometheusMetricsCAFile) && size(object.spec.prometheusMetricsCAFile) > 0)'
      message: spec.prometheusMetricsCAFile is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.prometheusMetricsCertFile) && size(object.spec.prometheusMetricsCertFile) > 0)'
      message: spec.prometheusMetricsCertFile is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.prometheusMetricsKeyFile) && size(object.spec.prometheusMetricsKeyFile) > 0)'
      message: spec.prometheusMetricsKeyFile is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.prometheusMetricsClientAuth) && size(object.spec.prometheusMetricsClientAuth) > 0)'
      message: spec.prometheusMetricsClientAuth is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.flowLogsCollectorDebugTrace) && object.spec.flowLogsCollectorDebugTrace)'
      message: spec.flowLogsCollectorDebugTrace is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.flowLogsPolicyEvaluationMode) && size(object.spec.flowLogsPolicyEvaluationMode) > 0)'
      message: spec.flowLogsPolicyEvaluationMode is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsCacheFile) && size(object.spec.dnsCacheFile) > 0)'
      message: spec.dnsCacheFile is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsCacheSaveInterval))'
      message: spec.dnsCacheSaveInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsPolicyMode) && object.spec.dnsPolicyMode != ''DelayDNSResponse'')'
      message: spec.dnsPolicyMode is stored, but Causeway ignores it (Answers always wait until their addresses are allowed, as with DelayDNSResponse)
    - expression: '!(has(object.spec) && has(object.spec.dnsPolicyNfqueueID))'
      message: spec.dnsPolicyNfqueueID is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsPolicyNfqueueSize))'
      message: spec.dnsPolicyNfqueueSize is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsPacketsNfqueueID))'
      message: spec.dnsPacketsNfqueueID is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsPacketsNfqueueSize))'
      message: spec.dnsPacketsNfqueueSize is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsPacketsNfqueueMaxHoldDuration))'
      message: spec.dnsPacketsNfqueueMaxHoldDuration is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsLogsFlushInterval))'
      message: spec.dnsLogsFlushInterval is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsLogsFileEnabled) && object.spec.dnsLogsFileEnabled)'
      message: spec.dnsLogsFileEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsLogsFileMaxFiles))'
      message: spec.dnsLogsFileMaxFiles is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsLogsFileMaxFileSizeMB))'
      message: spec.dnsLogsFileMaxFileSizeMB is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsLogsFileDirectory) && size(object.spec.dnsLogsFileDirectory) > 0)'
      message: spec.dnsLogsFileDirectory is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsLogsFileIncludeLabels) && object.spec.dnsLogsFileIncludeLabels)'
      message: spec.dnsLogsFileIncludeLabels is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsLogsFileAggregationKind))'
      message: spec.dnsLogsFileAggregationKind is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsLogsFilePerNodeLimit))'
      message: spec.dnsLogsFilePerNodeLimit is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.dnsLogsLatency) && object.spec.dnsLogsLatency)'
      message: spec.dnsLogsLatency is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.debugDisableLogDropping) && object.spec.debugDisableLogDropping)'
      message: spec.debugDisableLogDropping is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.debugHost) && size(object.spec.debugHost) > 0)'
      message: spec.debugHost is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.debugPort))'
      message: spec.debugPort is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.debugMemoryProfilePath) && size(object.spec.debugMemoryProfilePath) > 0)'
      message: spec.debugMemoryProfilePath is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.debugSimulateCalcGraphHangAfter))'
      message: spec.debugSimulateCalcGraphHangAfter is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.debugSimulateDataplaneApplyDelay))'
      message: spec.debugSimulateDataplaneApplyDelay is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.debugSimulateDataplaneHangAfter))'
      message: spec.debugSimulateDataplaneHangAfter is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.goGCThreshold))'
      message: spec.goGCThreshold is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.goMaxProcs))'
      message: spec.goMaxProcs is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.goMemoryLimitMB))'
      message: spec.goMemoryLimitMB is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfEnabled) && object.spec.bpfEnabled)'
      message: spec.bpfEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfDisableUnprivileged) && object.spec.bpfDisableUnprivileged)'
      message: spec.bpfDisableUnprivileged is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfJITHardening) && size(object.spec.bpfJITHardening) > 0)'
      message: spec.bpfJITHardening is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfLogLevel) && size(object.spec.bpfLogLevel) > 0)'
      message: spec.bpfLogLevel is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfLogFilters) && size(object.spec.bpfLogFilters) > 0)'
      message: spec.bpfLogFilters is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfCTLBLogFilter) && size(object.spec.bpfCTLBLogFilter) > 0)'
      message: spec.bpfCTLBLogFilter is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfDataIfacePattern) && size(object.spec.bpfDataIfacePattern) > 0)'
      message: spec.bpfDataIfacePattern is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfL3IfacePattern) && size(object.spec.bpfL3IfacePattern) > 0)'
      message: spec.bpfL3IfacePattern is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfAttachType) && size(object.spec.bpfAttachType) > 0)'
      message: spec.bpfAttachType is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConnectTimeLoadBalancing) && object.spec.bpfConnectTimeLoadBalancing != ''TCP'')'
      message: spec.bpfConnectTimeLoadBalancing is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConnectTimeLoadBalancingEnabled) && object.spec.bpfConnectTimeLoadBalancingEnabled)'
      message: spec.bpfConnectTimeLoadBalancingEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConntrackLogLevel) && size(object.spec.bpfConntrackLogLevel) > 0)'
      message: spec.bpfConntrackLogLevel is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConntrackMode) && size(object.spec.bpfConntrackMode) > 0)'
      message: spec.bpfConntrackMode is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConntrackTimeouts) && has(object.spec.bpfConntrackTimeouts.creationGracePeriod) && size(object.spec.bpfConntrackTimeouts.creationGracePeriod) > 0)'
      message: spec.bpfConntrackTimeouts.creationGracePeriod is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConntrackTimeouts) && has(object.spec.bpfConntrackTimeouts.tcpSynSent) && size(object.spec.bpfConntrackTimeouts.tcpSynSent) > 0)'
      message: spec.bpfConntrackTimeouts.tcpSynSent is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConntrackTimeouts) && has(object.spec.bpfConntrackTimeouts.tcpEstablished) && size(object.spec.bpfConntrackTimeouts.tcpEstablished) > 0)'
      message: spec.bpfConntrackTimeouts.tcpEstablished is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConntrackTimeouts) && has(object.spec.bpfConntrackTimeouts.tcpFinsSeen) && size(object.spec.bpfConntrackTimeouts.tcpFinsSeen) > 0)'
      message: spec.bpfConntrackTimeouts.tcpFinsSeen is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConntrackTimeouts) && has(object.spec.bpfConntrackTimeouts.tcpResetSeen) && size(object.spec.bpfConntrackTimeouts.tcpResetSeen) > 0)'
      message: spec.bpfConntrackTimeouts.tcpResetSeen is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConntrackTimeouts) && has(object.spec.bpfConntrackTimeouts.udpTimeout) && size(object.spec.bpfConntrackTimeouts.udpTimeout) > 0)'
      message: spec.bpfConntrackTimeouts.udpTimeout is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConntrackTimeouts) && has(object.spec.bpfConntrackTimeouts.genericTimeout) && size(object.spec.bpfConntrackTimeouts.genericTimeout) > 0)'
      message: spec.bpfConntrackTimeouts.genericTimeout is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfConntrackTimeouts) && has(object.spec.bpfConntrackTimeouts.icmpTimeout) && size(object.spec.bpfConntrackTimeouts.icmpTimeout) > 0)'
      message: spec.bpfConntrackTimeouts.icmpTimeout is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfDSROptoutCIDRs) && size(object.spec.bpfDSROptoutCIDRs) > 0)'
      message: spec.bpfDSROptoutCIDRs is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfDisableGROForIfaces) && size(object.spec.bpfDisableGROForIfaces) > 0)'
      message: spec.bpfDisableGROForIfaces is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfEnforceRPF) && size(object.spec.bpfEnforceRPF) > 0)'
      message: spec.bpfEnforceRPF is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfExcludeCIDRsFromNAT) && size(object.spec.bpfExcludeCIDRsFromNAT) > 0)'
      message: spec.bpfExcludeCIDRsFromNAT is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfExportBufferSizeMB))'
      message: spec.bpfExportBufferSizeMB is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfExtToServiceConnmark))'
      message: spec.bpfExtToServiceConnmark is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfExternalServiceMode) && size(object.spec.bpfExternalServiceMode) > 0)'
      message: spec.bpfExternalServiceMode is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfForceTrackPacketsFromIfaces) && size(object.spec.bpfForceTrackPacketsFromIfaces) > 0)'
      message: spec.bpfForceTrackPacketsFromIfaces is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfHostConntrackBypass) && object.spec.bpfHostConntrackBypass)'
      message: spec.bpfHostConntrackBypass is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfHostNetworkedNATWithoutCTLB) && object.spec.bpfHostNetworkedNATWithoutCTLB != ''Enabled'')'
      message: spec.bpfHostNetworkedNATWithoutCTLB is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfIPFragTimeout))'
      message: spec.bpfIPFragTimeout is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfIPFragmentReassemblyEnabled) && object.spec.bpfIPFragmentReassemblyEnabled)'
      message: spec.bpfIPFragmentReassemblyEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfKubeProxyHealthzPort))'
      message: spec.bpfKubeProxyHealthzPort is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfKubeProxyIptablesCleanupEnabled) && object.spec.bpfKubeProxyIptablesCleanupEnabled)'
      message: spec.bpfKubeProxyIptablesCleanupEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfKubeProxyMinSyncPeriod))'
      message: spec.bpfKubeProxyMinSyncPeriod is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMaglevMaxEndpointsPerService))'
      message: spec.bpfMaglevMaxEndpointsPerService is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMaglevMaxServices))'
      message: spec.bpfMaglevMaxServices is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMapSizeConntrack))'
      message: spec.bpfMapSizeConntrack is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMapSizeConntrackCleanupQueue))'
      message: spec.bpfMapSizeConntrackCleanupQueue is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMapSizeConntrackScaling) && size(object.spec.bpfMapSizeConntrackScaling) > 0)'
      message: spec.bpfMapSizeConntrackScaling is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMapSizePerCpuConntrack))'
      message: spec.bpfMapSizePerCpuConntrack is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMapSizeIPSets))'
      message: spec.bpfMapSizeIPSets is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMapSizeIfState))'
      message: spec.bpfMapSizeIfState is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMapSizeNATAffinity))'
      message: spec.bpfMapSizeNATAffinity is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMapSizeNATBackend))'
      message: spec.bpfMapSizeNATBackend is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMapSizeNATFrontend))'
      message: spec.bpfMapSizeNATFrontend is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfMapSizeRoute))'
      message: spec.bpfMapSizeRoute is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfOverlayHostSourceIP) && size(object.spec.bpfOverlayHostSourceIP) > 0)'
      message: spec.bpfOverlayHostSourceIP is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfPSNATPorts))'
      message: spec.bpfPSNATPorts is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfPolicyDebugEnabled) && object.spec.bpfPolicyDebugEnabled)'
      message: spec.bpfPolicyDebugEnabled is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfProfiling) && size(object.spec.bpfProfiling) > 0)'
      message: spec.bpfProfiling is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.bpfRedirectToPeer) && size(object.spec.bpfRedirectToPeer) > 0)'
      message: spec.bpfRedirectToPeer is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.cgroupV2Path) && size(object.spec.cgroupV2Path) > 0)'
      message: spec.cgroupV2Path is stored, but Causeway ignores it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-kubecontrollersconfiguration
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources:
          - kubecontrollersconfigurations
  validations:
    - expression: '!(has(object.spec) && has(object.spec.logSeverityScreen) && !(object.spec.logSeverityScreen in ['''', ''Info'']))'
      message: spec.logSeverityScreen is stored, but Causeway ignores it (The level is the controller's flag --log-level)
    - expression: '!(has(object.spec) && has(object.spec.healthChecks) && object.spec.healthChecks != ''Enabled'')'
      message: spec.healthChecks is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.etcdV3CompactionPeriod))'
      message: spec.etcdV3CompactionPeriod is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.prometheusMetricsPort))'
      message: spec.prometheusMetricsPort is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.controllers) && has(object.spec.controllers.node) && has(object.spec.controllers.node.reconcilerPeriod))'
      message: spec.controllers.node.reconcilerPeriod is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.controllers) && has(object.spec.controllers.node) && has(object.spec.controllers.node.syncLabels) && size(object.spec.controllers.node.syncLabels) > 0)'
      message: spec.controllers.node.syncLabels is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.controllers) && has(object.spec.controllers.policy) && has(object.spec.controllers.policy.reconcilerPeriod))'
      message: spec.controllers.policy.reconcilerPeriod is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.controllers) && has(object.spec.controllers.workloadEndpoint) && has(object.spec.controllers.workloadEndpoint.reconcilerPeriod))'
      message: spec.controllers.workloadEndpoint.reconcilerPeriod is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.controllers) && has(object.spec.controllers.serviceAccount) && has(object.spec.controllers.serviceAccount.reconcilerPeriod))'
      message: spec.controllers.serviceAccount.reconcilerPeriod is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.controllers) && has(object.spec.controllers.namespace) && has(object.spec.controllers.namespace.reconcilerPeriod))'
      message: spec.controllers.namespace.reconcilerPeriod is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.controllers) && has(object.spec.controllers.migration) && has(object.spec.controllers.migration.policyNameMigrator) && object.spec.controllers.migration.policyNameMigrator != ''Enabled'')'
      message: spec.controllers.migration.policyNameMigrator is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.debugProfilePort))'
      message: spec.debugProfilePort is stored, but Causeway ignores it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-clusterinformation
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources:
          - clusterinformations
  validations:
    - expression: '!(has(object.spec) && has(object.spec.calicoVersion) && size(object.spec.calicoVersion) > 0)'
      message: spec.calicoVersion is stored, but Causeway ignores it (Left empty)
    - expression: '!(has(object.spec) && has(object.spec.datastoreReady) && !object.spec.datastoreReady)'
      message: spec.datastoreReady is stored, but Causeway ignores it (Written as true; false does not stop agents and controller)
    - expression: '!(has(object.spec) && has(object.spec.variant) && size(object.spec.variant) > 0)'
      message: spec.variant is stored, but Causeway ignores it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-egressgateway
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [causeway-net.github.io]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources:
          - egressgateways
  validations:
    - expression: '!(has(object.spec) && has(object.spec.template) && has(object.spec.template.spec) && has(object.spec.template.spec.affinity) && has(object.spec.template.spec.affinity.podAffinity))'
      message: spec.template.spec.affinity.podAffinity is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.template) && has(object.spec.template.spec) && has(object.spec.template.spec.affinity) && has(object.spec.template.spec.affinity.podAntiAffinity))'
      message: spec.template.spec.affinity.podAntiAffinity is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.template) && has(object.spec.template.spec) && has(object.spec.template.spec.tolerations) && size(object.spec.template.spec.tolerations) > 0)'
      message: spec.template.spec.tolerations is stored, but Causeway ignores it (Taints do not exclude a node)
    - expression: '!(has(object.spec) && has(object.spec.template) && has(object.spec.template.spec) && has(object.spec.template.spec.containers) && size(object.spec.template.spec.containers) > 0)'
      message: spec.template.spec.containers is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.template) && has(object.spec.template.spec) && has(object.spec.template.spec.initContainers) && size(object.spec.template.spec.initContainers) > 0)'
      message: spec.template.spec.initContainers is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.template) && has(object.spec.template.spec) && has(object.spec.template.spec.priorityClassName) && size(object.spec.template.spec.priorityClassName) > 0)'
      message: spec.template.spec.priorityClassName is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.template) && has(object.spec.template.spec) && has(object.spec.template.spec.terminationGracePeriodSeconds))'
      message: spec.template.spec.terminationGracePeriodSeconds is stored, but Causeway ignores it
    - expression: '!(has(object.spec) && has(object.spec.egressGatewayFailureDetection))'
      message: spec.egressGatewayFailureDetection is stored, but Causeway ignores it (BGP and BFD detect a failed node)
    - expression: '!(has(object.spec) && has(object.spec.logSeverity) && size(object.spec.logSeverity) > 0)'
      message: spec.logSeverity is stored, but Causeway ignores it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-foreign-kinds
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources:
          - blockaffinities
          - ipamhandles
  validations:
    - expression: "false"
      messageExpression: 'request.kind.kind + '' '' + object.metadata.name + '' is stored, but Causeway does not read this kind: IPAMBlocks hold this information'''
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
  name: causeway-tiered-policies
  labels: {app.kubernetes.io/name: causeway}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-tiered-policies
  paramRef:
    selector: {}
    parameterNotFoundAction: Deny
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-builtin-tiers
  labels: {app.kubernetes.io/name: causeway}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-builtin-tiers
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-policy-domains
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-policy-domains
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-policy-older-agents
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-policy-older-agents
  validationActions: [Deny]
  paramRef:
    namespace: kube-system
    selector:
      matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
      matchExpressions: [{key: causeway-net.github.io/dns-names, operator: DoesNotExist}]
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-policy-ports
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-policy-ports
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-warnings-networksets-any
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-warnings-networksets-any
  validationActions: [Warn]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-bgpconfiguration
spec:
  policyName: causeway-warnings-bgpconfiguration
  validationActions: [Warn]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-felixconfiguration
spec:
  policyName: causeway-warnings-felixconfiguration
  validationActions: [Warn]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-kubecontrollersconfiguration
spec:
  policyName: causeway-warnings-kubecontrollersconfiguration
  validationActions: [Warn]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-clusterinformation
spec:
  policyName: causeway-warnings-clusterinformation
  validationActions: [Warn]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-egressgateway
spec:
  policyName: causeway-warnings-egressgateway
  validationActions: [Warn]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-foreign-kinds
spec:
  policyName: causeway-warnings-foreign-kinds
  validationActions: [Warn]
