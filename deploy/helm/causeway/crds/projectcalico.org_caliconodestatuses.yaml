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
