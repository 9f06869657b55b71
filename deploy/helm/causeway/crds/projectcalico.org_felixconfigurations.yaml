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
