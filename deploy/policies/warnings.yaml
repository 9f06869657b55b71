# Made by `go generate ./tools/...` from docs/reference/fields.md.
#
# These policies refuse nothing. An object that sets a field that Causeway ignores is
# stored, and kubectl prints a warning that names the field.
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
  labels:
    app.kubernetes.io/name: causeway
  name: causeway-warnings-foreign-kinds
spec:
  policyName: causeway-warnings-foreign-kinds
  validationActions: [Warn]
