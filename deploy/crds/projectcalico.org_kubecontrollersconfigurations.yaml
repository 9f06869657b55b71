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
