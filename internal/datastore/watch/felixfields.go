package watch

import (
	"cmp"
	"strconv"
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// felixSettings is the effective FelixConfiguration of one node. Build publishes dataplane in the snapshot, and
// Policies publishes host in the policy stream.
type felixSettings struct {
	dataplane model.Felix
	host      model.HostPolicy
	spoofing  bool // workloadSourceSpoofing is Any
	// dnsServers is nil if dnsTrustedServers is not set.
	dnsServers []dnsServer

	// mergeFelixConfigurations derives fields of dataplane and host from these.
	nftablesMode  string
	offloadBroken string
	logBurst      int
	goldmane      bool
	metrics       metricsListener
}

// felixFields lists every supported field of a FelixConfiguration: its JSON name, its value in s, its parser and its
// destination in out. To support a new field, add a line here. Its default is the zero value, unless
// mergeFelixConfigurations sets another one.
func felixFields(s *v3.FelixConfigurationSpec, out *felixSettings) []felixField {
	const autoMTU = "the uplink's MTU minus the tunnel overhead"
	d, h := &out.dataplane, &out.host
	mtu, wg := &d.TunnelMTU, &d.WireGuard
	return []felixField{
		bind("natOutgoingAddress", s.NATOutgoingAddress, parseNATAddress, &d.NATOutgoingAddress),
		bind("natPortRange", s.NATPortRange, parseNATPorts, &d.NATPorts),
		bind("natOutgoingExclusions", s.NATOutgoingExclusions, parseNATExclusions, &d.NATExcludesHosts),
		bind("iptablesNATOutgoingInterfaceFilter", s.IptablesNATOutgoingInterfaceFilter, parseInterfaceFilter, &d.NATInterface),
		bind("deviceRouteSourceAddress", s.DeviceRouteSourceAddress, sourceAddressParser(4), &d.Source4),
		bind("deviceRouteSourceAddressIPv6", s.DeviceRouteSourceAddressIPv6, sourceAddressParser(6), &d.Source6),

		bind("ipipEnabled", s.IPIPEnabled, parseNegatedBool, &d.IPIPOff),
		bind("vxlanEnabled", s.VXLANEnabled, parseNegatedBool, &d.VXLANOff),
		bind("allowIPIPPacketsFromWorkloads", s.AllowIPIPPacketsFromWorkloads, parseBool, &d.PodsIPIP),
		bind("allowVXLANPacketsFromWorkloads", s.AllowVXLANPacketsFromWorkloads, parseBool, &d.PodsVXLAN),
		bind("ipipMTU", s.IPIPMTU, intParser(minMTU4, maxMTU, autoMTU), &mtu[model.TunnelIPIP]),
		bind("vxlanMTU", s.VXLANMTU, intParser(minMTU4, maxMTU, autoMTU), &mtu[model.TunnelVXLAN4]),
		bind("vxlanMTUV6", s.VXLANMTUV6, intParser(minMTU6, maxMTU, autoMTU), &mtu[model.TunnelVXLAN6]),
		bind("vxlanVNI", s.VXLANVNI, intParser(1, 1<<24-1, "4096"), &d.VXLANVNI),
		bind("vxlanPort", s.VXLANPort, intParser(1, 65535, "4789"), &d.VXLANPort),
		bind("mtuIfacePattern", s.MTUIfacePattern, parseInterfacePattern, &d.MTULinks),
		bind("externalNodesList", s.ExternalNodesList, parseExternalNodes, &d.ExternalNodes),

		bind("wireguardEnabled", s.WireguardEnabled, parseBool, &wg.Devices[0].Enabled),
		bind("wireguardEnabledV6", s.WireguardEnabledV6, parseBool, &wg.Devices[1].Enabled),
		bind("wireguardInterfaceName", s.WireguardInterfaceName, parseWireGuardName, &wg.Devices[0].Name),
		bind("wireguardInterfaceNameV6", s.WireguardInterfaceNameV6, parseWireGuardName, &wg.Devices[1].Name),
		bind("wireguardListeningPort", s.WireguardListeningPort, intParser(1, 65535, "51820"), &wg.Devices[0].Port),
		bind("wireguardListeningPortV6", s.WireguardListeningPortV6, intParser(1, 65535, "51821"), &wg.Devices[1].Port),
		bind("wireguardMTU", s.WireguardMTU, intParser(minMTU4, maxMTU, autoMTU), &wg.Devices[0].MTU),
		bind("wireguardMTUV6", s.WireguardMTUV6, intParser(minMTU6, maxMTU, autoMTU), &wg.Devices[1].MTU),
		bind("wireguardRoutingRulePriority", s.WireguardRoutingRulePriority, intParser(1, 32765, "99"), &wg.RulePriority),
		bind("wireguardKeepAlive", s.WireguardKeepAlive, parseKeepAlive, &wg.KeepAlive),
		bind("prometheusWireGuardMetricsEnabled", s.PrometheusWireGuardMetricsEnabled, parseNegatedBool, &wg.NoMetrics),

		bind("egressIPSupport", s.EgressIPSupport, parseEgressSupport, &d.Egress.Support),
		bind("egressIPVXLANPort", s.EgressIPVXLANPort, intParser(1, 65535, "4790"), &d.Egress.Port),
		bind("egressIPVXLANVNI", s.EgressIPVXLANVNI, intParser(1, maxEgressVNI, "4097"), &d.Egress.VNI),
		bind("egressIPRoutingRulePriority", s.EgressIPRoutingRulePriority, intParser(1, 32765, "100"), &d.Egress.RulePriority),

		bind("ipv4ElevatedRoutePriority", s.IPv4ElevatedRoutePriority, parseElevatedPriority, &d.LiveMigration.Priority4),
		bind("ipv6ElevatedRoutePriority", s.IPv6ElevatedRoutePriority, parseElevatedPriority, &d.LiveMigration.Priority6),
		bind("liveMigrationRouteConvergenceTime", s.LiveMigrationRouteConvergenceTime, parseConvergenceTime, &d.LiveMigration.Convergence),

		bind("flowLogsLocalReporter", s.FlowLogsLocalReporter, parseLocalReporter, &d.FlowLogs.Enabled),
		bind("flowLogsGoldmaneServer", s.FlowLogsGoldmaneServer, parseGoldmaneServer, &out.goldmane),
		bind("flowLogsFileEnabled", s.FlowLogsFileEnabled, parseBool, &d.FlowLogs.File),
		bind("flowLogsFlushInterval", s.FlowLogsFlushInterval, parseFlushInterval, &d.FlowLogs.FlushInterval),

		bind(fieldDNSServers, s.DNSTrustedServers, parseDNSServers, &out.dnsServers).policyOnly(),
		bind("dnsExtraTTL", s.DNSExtraTTL, parseExtraTTL, &d.DNS.ExtraTTL).policyOnly(),
		bind("dnsCacheEpoch", s.DNSCacheEpoch, parseCacheEpoch, &d.DNS.CacheEpoch).policyOnly(),
		bind("flowLogsDestDomainsByClient", s.FlowLogsDestDomainsByClient, parseBool, &d.DNS.AllPods).policyOnly(),

		bind("featureDetectOverride", s.FeatureDetectOverride, parseChecksumOffload, &out.offloadBroken),
		bind("iptablesBackend", s.IptablesBackend, parseIPTablesBackend, &d.IPTables),
		bind("nftablesMode", s.NftablesMode, parseNFTablesMode, &out.nftablesMode),
		bind("nftablesFlowTableOffload", s.NftablesFlowTableOffload, parseFlowOffload, &d.FlowOffload),
		bind("nftablesFlowTableDataIfacePattern", s.NftablesFlowTableDataIfacePattern, parseInterfacePattern, &d.FlowOffloadLinks),
		bind("routeRefreshInterval", s.RouteRefreshInterval, parseRefreshInterval, &d.RoutesResync),
		bind("iptablesRefreshInterval", s.IptablesRefreshInterval, parseRefreshInterval, &d.RulesResync),
		bind("chainInsertMode", s.ChainInsertMode, parseInsertMode, &d.AppendHooks),
		bind("serviceLoopPrevention", s.ServiceLoopPrevention, parseServiceLoop, &d.ServiceLoop),

		bind("logSeverityScreen", s.LogSeverityScreen, parseLogSeverity, &d.LogLevel),
		bind("prometheusMetricsEnabled", s.PrometheusMetricsEnabled, parseBool, &out.metrics.enabled),
		bind("prometheusMetricsHost", s.PrometheusMetricsHost, parseMetricsHost, &out.metrics.host),
		bind("prometheusMetricsPort", s.PrometheusMetricsPort, parseMetricsPort, &out.metrics.port),
		bind("prometheusMetricsCertFile", s.PrometheusMetricsCertFile, parseMetricsTLS, &out.metrics.tls),
		bind("prometheusMetricsKeyFile", s.PrometheusMetricsKeyFile, parseMetricsTLS, &out.metrics.tls),
		bind("prometheusGoMetricsEnabled", s.PrometheusGoMetricsEnabled, parseNegatedBool, &d.Metrics.NoGo),
		bind("prometheusProcessMetricsEnabled", s.PrometheusProcessMetricsEnabled, parseNegatedBool, &d.Metrics.NoProcess),

		bind("failsafeInboundHostPorts", s.FailsafeInboundHostPorts, parseFailsafePorts, &h.FailsafeIn).policyOnly(),
		bind("failsafeOutboundHostPorts", s.FailsafeOutboundHostPorts, parseFailsafePorts, &h.FailsafeOut).policyOnly(),
		bind("defaultEndpointToHostAction", s.DefaultEndpointToHostAction, parseHostAction, &h.EndpointToHost).policyOnly(),
		bind("disableConntrackInvalidCheck", s.DisableConntrackInvalidCheck, parseBool, &h.KeepInvalid).policyOnly(),
		bind("workloadSourceSpoofing", s.WorkloadSourceSpoofing, parseSpoofing, &out.spoofing).policyOnly(),
		bind("logActionRateLimit", s.LogActionRateLimit, parseLogLimit, &h.LogLimit).policyOnly(),
		bind("logActionRateLimitBurst", s.LogActionRateLimitBurst, parseLogBurst, &out.logBurst).policyOnly(),
	}
}

// mergeFelixConfigurations returns the settings of node. configs holds the valid FelixConfigurations by node name,
// with "default" under "". For each field, "node.NAME" overrides "default", which overrides the built-in default.
func mergeFelixConfigurations(configs map[string]felixConfiguration, node string) felixSettings {
	out := felixSettings{logBurst: defaultLogBurst, metrics: metricsListener{port: defaultMetricsPort}}
	out.host.FailsafeIn, out.host.FailsafeOut = defaultFailsafe()
	// Calico's manifests and operator set Accept (FELIX_DEFAULTENDPOINTTOHOSTACTION). With Felix's own default, Drop,
	// pods on a control plane node cannot reach the API server.
	out.host.EndpointToHost = model.EndpointToHostAccept

	for _, f := range felixFields(&v3.FelixConfigurationSpec{}, &out) {
		for _, scope := range []string{"", node} {
			if value, ok := configs[scope].values[f.name]; ok {
				f.store(value)
			}
		}
	}

	out.dataplane.NFTables, out.dataplane.NFTablesDisabled = out.nftablesMode == "Enabled", out.nftablesMode == "Disabled"
	out.dataplane.ChecksumOffload, out.dataplane.ChecksumOffloadBroken = out.offloadBroken == "false", out.offloadBroken == "true"
	out.dataplane.Metrics.Address = out.metrics.address()
	if out.goldmane || out.dataplane.FlowLogs.File {
		out.dataplane.FlowLogs.Enabled = true
	}
	out.dataplane.DNS.AllPods = out.dataplane.DNS.AllPods && out.dataplane.FlowLogs.Enabled
	out.host.PodTunnels.IPIP = !out.dataplane.PodsIPIP
	if !out.dataplane.PodsVXLAN {
		out.host.PodTunnels.VXLANPort = uint16(cmp.Or(out.dataplane.VXLANPort, model.DefaultVXLANPort))
	}
	if out.host.LogLimit != "" {
		out.host.LogBurst = clampLogBurst(out.host.LogLimit, out.logBurst)
	}
	return out
}

// felixField is one line of felixFields.
type felixField struct {
	name        string
	needsPolicy bool // the field is supported only with Options.Policy
	// parse validates and converts the field. It returns false if the field does not override a less specific value.
	parse func(c *checker) (any, bool)
	// store writes a result of parse to the destination.
	store func(value any)
}

// bind returns a felixField. parse is called only if in is not the zero value, so a pointer is never nil.
func bind[In comparable, Out any](name string, in In, parse func(c *checker, path string, in In) (Out, bool), to *Out) felixField {
	return felixField{
		name: name,
		parse: func(c *checker) (any, bool) {
			var unset In
			if in == unset {
				return nil, false
			}
			return parse(c, ".spec."+name, in)
		},
		store: func(value any) { *to = value.(Out) },
	}
}

func (f felixField) policyOnly() felixField {
	f.needsPolicy = true
	return f
}

// defaultLogBurst is the default burst of the limit match in iptables and nft.
const defaultLogBurst = 5

// clampLogBurst limits burst to what the kernel accepts with a rate such as "10/second": at least 1, and at most the
// packets of one day. net/netfilter/xt_limit.c rejects a burst that overflows its credit counter.
func clampLogBurst(limit string, burst int) int {
	rate, unit, _ := strings.Cut(limit, "/")
	n, _ := strconv.Atoi(rate)
	perDay := n * map[string]int{"second": 24 * 60 * 60, "minute": 24 * 60, "hour": 24, "day": 1}[unit]
	return max(1, min(burst, perDay))
}

// defaultFailsafe returns Calico's default failsafe ports: BGP, etcd, Typha, the API server and DHCP in both
// directions, inbound SSH and outbound DNS.
func defaultFailsafe() (in, out []model.FailsafePort) {
	tcp := []uint16{179, 2379, 2380, 5473, 6443, 6666, 6667}
	in = append(in, model.FailsafePort{Protocol: model.ProtocolTCP, Port: 22}, model.FailsafePort{Protocol: model.ProtocolUDP, Port: 68})
	out = append(out, model.FailsafePort{Protocol: model.ProtocolUDP, Port: 53}, model.FailsafePort{Protocol: model.ProtocolUDP, Port: 67})
	for _, p := range tcp {
		in = append(in, model.FailsafePort{Protocol: model.ProtocolTCP, Port: p})
		out = append(out, model.FailsafePort{Protocol: model.ProtocolTCP, Port: p})
	}
	return in, out
}
