package docs_test

import (
	"fmt"
	"reflect"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/tools/compat"
)

// sample sets one field of a kind. Both members are JSON merge patches (RFC 7386). given sets the other fields that
// this field depends on. set is applied next, and must give the field a value other than its default.
type sample struct{ given, set string }

// bases has one valid object of each kind, to which the samples are applied.
var bases = map[string]string{
	v3.KindIPPool:                        `{metadata: {name: pods}, spec: {cidr: 10.244.0.0/16, blockSize: 30}}`,
	v3.KindBGPConfiguration:              `{metadata: {name: default}, spec: {}}`,
	v3.KindBGPPeer:                       `{metadata: {name: tor}, spec: {node: n1, peerIP: 192.0.2.1, asNumber: 65001}}`,
	v3.KindBFDConfiguration:              `{metadata: {name: default}, spec: {interfaces: [{matchPattern: eth0}]}}`,
	v3.KindBGPFilter:                     `{metadata: {name: f}, spec: {importV4: [{action: Reject}]}}`,
	v3.KindFelixConfiguration:            `{metadata: {name: default}, spec: {}}`,
	v3.KindIPAMConfiguration:             `{metadata: {name: default}, spec: {}}`,
	v3.KindIPReservation:                 `{metadata: {name: gone}, spec: {}}`,
	v3.KindTier:                          `{metadata: {name: mine}, spec: {}}`,
	v3.KindNetworkPolicy:                 `{metadata: {name: p, namespace: prod}, spec: {}}`,
	v3.KindGlobalNetworkPolicy:           `{metadata: {name: p}, spec: {}}`,
	v3.KindStagedNetworkPolicy:           `{metadata: {name: p, namespace: prod}, spec: {}}`,
	v3.KindStagedGlobalNetworkPolicy:     `{metadata: {name: p}, spec: {}}`,
	v3.KindStagedKubernetesNetworkPolicy: `{metadata: {name: p, namespace: prod}, spec: {}}`,
	v3.KindNetworkSet:                    `{metadata: {name: s, namespace: prod}, spec: {}}`,
	v3.KindGlobalNetworkSet:              `{metadata: {name: s}, spec: {}}`,
	v3.KindHostEndpoint:                  `{metadata: {name: h}, spec: {node: n1, interfaceName: eth0}}`,
	v3.KindKubeControllersConfiguration:  `{metadata: {name: default}, spec: {}}`,
	v3.KindIPAMBlock: `{metadata: {name: 10-244-0-0-30}, spec: {cidr: 10.244.0.0/30, affinity: "host:n1",
	  affinityClaimTime: "2026-01-01T00:00:00Z", allocations: [null, null, null, null], unallocated: [0, 1, 2, 3],
	  attributes: [], strictAffinity: false, sequenceNumber: 1}}`,
}

// world has the fixtures around the object under test: three Nodes and two Secrets.
const world = `
- {kind: Node, metadata: {name: n1, labels: {rack: "1"}, annotations: {projectcalico.org/IPv4Address: 192.0.2.11/24, projectcalico.org/IPv6Address: "fd00::11/64"}}}
- {kind: Node, metadata: {name: n2, labels: {rack: "2"}, annotations: {projectcalico.org/IPv4Address: 192.0.2.12/24}}}
- {kind: Node, metadata: {name: n3, labels: {rack: "2"}, annotations: {projectcalico.org/IPv4Address: 192.0.2.13/24}}}
- {kind: Secret, metadata: {name: bgp}, stringData: {password: one, other: two}}
- {kind: Secret, metadata: {name: bgp2}, stringData: {password: three}}
`

const (
	secretRef = `{spec: {password: {secretKeyRef: {name: bgp, key: password}}}}`
	meshRef   = `{spec: {nodeMeshPassword: {secretKeyRef: {name: bgp, key: password}}}}`
	held      = `{spec: {allocations: [0, null, null, null], unallocated: [1, 2, 3], attributes: [{handle_id: a, secondary: {node: n1}}]}}`
	heldBy    = `{spec: {allocations: [0, null, null, null], unallocated: [1, 2, 3], attributes: [{handle_id: a, secondary: {node: n1}, %s}]}}`
	community = `{spec: {communities: [{name: rack, value: "65001:1"}, {name: row, value: "65001:2"}],
	  prefixAdvertisements: [{cidr: 10.244.0.0/16, communities: [rack]}]}}`
)

var samples = map[string]map[string]sample{
	v3.KindIPPool: {
		".spec.cidr":              {set: `{spec: {cidr: 10.245.0.0/16}}`},
		".spec.vxlanMode":         {set: `{spec: {vxlanMode: CrossSubnet}}`},
		".spec.ipipMode":          {set: `{spec: {ipipMode: Always}}`},
		".spec.natOutgoing":       {set: `{spec: {natOutgoing: true}}`},
		".spec.disabled":          {set: `{spec: {disabled: true}}`},
		".spec.disableBGPExport":  {set: `{spec: {disableBGPExport: true}}`},
		".spec.blockSize":         {set: `{spec: {blockSize: 28}}`},
		".spec.nodeSelector":      {set: `{spec: {nodeSelector: "rack == '1'"}}`},
		".spec.namespaceSelector": {set: `{spec: {namespaceSelector: "team == 'a'"}}`},
		".spec.allowedUses":       {set: `{spec: {allowedUses: [Workload]}}`},
		".spec.assignmentMode":    {set: `{spec: {assignmentMode: Manual}}`},
	},
	v3.KindBGPConfiguration: {
		".spec.logSeverityScreen":                      {set: `{spec: {logSeverityScreen: Debug}}`},
		".spec.nodeToNodeMeshEnabled":                  {set: `{spec: {nodeToNodeMeshEnabled: false}}`},
		".spec.asNumber":                               {set: `{spec: {asNumber: 4200000000}}`},
		".spec.serviceLoadBalancerIPs[].cidr":          {set: `{spec: {serviceLoadBalancerIPs: [{cidr: 203.0.113.0/24}]}}`},
		".spec.serviceExternalIPs[].cidr":              {set: `{spec: {serviceExternalIPs: [{cidr: 203.0.113.0/24}]}}`},
		".spec.serviceClusterIPs[].cidr":               {set: `{spec: {serviceClusterIPs: [{cidr: 10.96.0.0/12}]}}`},
		".spec.serviceLoadBalancerAggregation":         {given: `{spec: {serviceLoadBalancerIPs: [{cidr: 203.0.113.0/24}]}}`, set: `{spec: {serviceLoadBalancerAggregation: Disabled}}`},
		".spec.communities[].name":                     {given: community, set: `{spec: {prefixAdvertisements: [{cidr: 10.244.0.0/16, communities: [row]}]}}`},
		".spec.communities[].value":                    {given: community, set: `{spec: {communities: [{name: rack, value: "65001:3:4"}]}}`},
		".spec.prefixAdvertisements[].cidr":            {given: community, set: `{spec: {prefixAdvertisements: [{cidr: 10.245.0.0/16, communities: [rack]}]}}`},
		".spec.prefixAdvertisements[].communities":     {given: community, set: `{spec: {prefixAdvertisements: [{cidr: 10.244.0.0/16, communities: ["1:2"]}]}}`},
		".spec.listenPort":                             {set: `{spec: {listenPort: 1790}}`},
		".spec.nodeMeshPassword.secretKeyRef.name":     {given: meshRef, set: `{spec: {nodeMeshPassword: {secretKeyRef: {name: bgp2}}}}`},
		".spec.nodeMeshPassword.secretKeyRef.key":      {given: meshRef, set: `{spec: {nodeMeshPassword: {secretKeyRef: {key: other}}}}`},
		".spec.nodeMeshPassword.secretKeyRef.optional": {given: `{spec: {nodeMeshPassword: {secretKeyRef: {name: none, key: none}}}}`, set: `{spec: {nodeMeshPassword: {secretKeyRef: {optional: true}}}}`},
		".spec.nodeMeshMaxRestartTime":                 {set: `{spec: {nodeMeshMaxRestartTime: 60s}}`},
		".spec.bindMode":                               {set: `{spec: {bindMode: NodeIP}}`},
		".spec.ignoredInterfaces":                      {given: `{metadata: {annotations: {causeway-net.github.io/announce-interfaces: "*"}}}`, set: `{spec: {ignoredInterfaces: [dummy0]}}`},
		".spec.localWorkloadPeeringIPV4":               {set: `{spec: {localWorkloadPeeringIPV4: 169.254.0.179}}`},
		".spec.localWorkloadPeeringIPV6":               {set: `{spec: {localWorkloadPeeringIPV6: "fd00::99"}}`},
		".spec.programClusterRoutes":                   {set: `{spec: {programClusterRoutes: Disabled}}`},
		".spec.ipv4NormalRoutePriority":                {set: `{spec: {ipv4NormalRoutePriority: 512}}`},
		".spec.ipv6NormalRoutePriority":                {set: `{spec: {ipv6NormalRoutePriority: 512}}`},
	},
	v3.KindBFDConfiguration: {
		".spec.nodeSelector":                     {set: `{spec: {nodeSelector: "rack == '2'"}}`},
		".spec.interfaces[].matchPattern":        {set: `{spec: {interfaces: [{matchPattern: "eth*"}]}}`},
		".spec.interfaces[].minimumRecvInterval": {set: `{spec: {interfaces: [{matchPattern: eth0, minimumRecvInterval: 50ms}]}}`},
		".spec.interfaces[].minimumSendInterval": {set: `{spec: {interfaces: [{matchPattern: eth0, minimumSendInterval: 50ms}]}}`},
		".spec.interfaces[].idleSendInterval":    {set: `{spec: {interfaces: [{matchPattern: eth0, idleSendInterval: 10s}]}}`},
		".spec.interfaces[].multiplier":          {set: `{spec: {interfaces: [{matchPattern: eth0, multiplier: 5}]}}`},
	},
	v3.KindBGPPeer: {
		".spec.node":                           {set: `{spec: {node: n2}}`},
		".spec.nodeSelector":                   {set: `{spec: {node: null, nodeSelector: "rack == '2'"}}`},
		".spec.peerIP":                         {set: `{spec: {peerIP: "192.0.2.1:1790"}}`},
		".spec.asNumber":                       {set: `{spec: {asNumber: 65002}}`},
		".spec.localASNumber":                  {set: `{spec: {localASNumber: 65100}}`},
		".spec.peerSelector":                   {set: `{spec: {peerIP: null, asNumber: null, peerSelector: "rack == '2'"}}`},
		".spec.keepOriginalNextHop":            {set: `{spec: {keepOriginalNextHop: true}}`},
		".spec.nextHopMode":                    {set: `{spec: {nextHopMode: Self}}`},
		".spec.password.secretKeyRef.name":     {given: secretRef, set: `{spec: {password: {secretKeyRef: {name: bgp2}}}}`},
		".spec.password.secretKeyRef.key":      {given: secretRef, set: `{spec: {password: {secretKeyRef: {key: other}}}}`},
		".spec.password.secretKeyRef.optional": {given: `{spec: {password: {secretKeyRef: {name: none, key: none}}}}`, set: `{spec: {password: {secretKeyRef: {optional: true}}}}`},
		".spec.sourceAddress":                  {set: `{spec: {sourceAddress: None}}`},
		".spec.maxRestartTime":                 {set: `{spec: {maxRestartTime: 60s}}`},
		".spec.keepaliveTime":                  {set: `{spec: {keepaliveTime: 10s}}`},
		".spec.numAllowedLocalASNumbers":       {set: `{spec: {numAllowedLocalASNumbers: 1}}`},
		".spec.ttlSecurity":                    {set: `{spec: {ttlSecurity: 1}}`},
		".spec.peerDefaultGateway":             {given: `{spec: {peerIP: null, asNumber: null, peerDefaultGateway: IPv4}}`, set: `{spec: {peerDefaultGateway: DualStack}}`},
		".spec.peerInterface":                  {given: `{spec: {peerIP: null, asNumber: null, peerInterface: eth0}}`, set: `{spec: {peerInterface: eth1}}`},
		".spec.failureDetectionMode":           {set: `{spec: {failureDetectionMode: BFDIfDirectlyConnected}}`},
		".spec.reachableBy":                    {set: `{spec: {reachableBy: 192.0.2.254}}`},
		".spec.filters":                        {set: `{spec: {filters: [f]}}`},
		".spec.localWorkloadSelector":          {set: `{spec: {peerIP: null, localWorkloadSelector: "all()", filters: [f]}}`},
		".spec.reversePeering": {given: `{spec: {peerIP: null, asNumber: null, peerSelector: "rack == '2'"}}`,
			set: `{spec: {reversePeering: Manual}}`},
	},
	v3.KindBGPFilter: {
		".spec.exportV4[]": {set: `{spec: {exportV4: [{action: Reject}]}}`},
		".spec.importV4[]": {set: `{spec: {importV4: []}}`},
		".spec.exportV6[]": {set: `{spec: {exportV6: [{action: Reject}]}}`},
		".spec.importV6[]": {set: `{spec: {importV6: [{action: Reject}]}}`},
	},
	v3.KindFelixConfiguration: felixSamples(map[string]sample{
		".spec.chainInsertMode":                 {set: `{spec: {chainInsertMode: Append}}`},
		".spec.serviceLoopPrevention":           {set: `{spec: {serviceLoopPrevention: Reject}}`},
		".spec.logSeverityScreen":               {set: `{spec: {logSeverityScreen: Debug}}`},
		".spec.prometheusMetricsHost":           {given: `{spec: {prometheusMetricsEnabled: true}}`, set: `{spec: {prometheusMetricsHost: "::1"}}`},
		".spec.prometheusMetricsPort":           {given: `{spec: {prometheusMetricsEnabled: true}}`, set: `{spec: {prometheusMetricsPort: 9191}}`},
		".spec.prometheusGoMetricsEnabled":      {set: `{spec: {prometheusGoMetricsEnabled: false}}`},
		".spec.prometheusProcessMetricsEnabled": {set: `{spec: {prometheusProcessMetricsEnabled: false}}`},

		".spec.deviceRouteSourceAddress":             {set: `{spec: {deviceRouteSourceAddress: 192.0.2.11}}`},
		".spec.deviceRouteSourceAddressIPv6":         {set: `{spec: {deviceRouteSourceAddressIPv6: "fd00::11"}}`},
		".spec.natOutgoingAddress":                   {set: `{spec: {natOutgoingAddress: 198.51.100.1}}`},
		".spec.natPortRange":                         {set: `{spec: {natPortRange: "32768:65535"}}`},
		".spec.natOutgoingExclusions":                {set: `{spec: {natOutgoingExclusions: IPPoolsAndHostIPs}}`},
		".spec.iptablesNATOutgoingInterfaceFilter":   {set: `{spec: {iptablesNATOutgoingInterfaceFilter: eth0}}`},
		".spec.ipv6Support":                          {set: `{spec: {ipv6Support: false}}`},
		".spec.featureDetectOverride":                {set: `{spec: {featureDetectOverride: ChecksumOffloadBroken=false}}`},
		".spec.externalNodesList":                    {set: `{spec: {externalNodesList: [198.51.100.7]}}`},
		".spec.iptablesBackend":                      {set: `{spec: {iptablesBackend: Legacy}}`},
		".spec.ipipEnabled":                          {set: `{spec: {ipipEnabled: false}}`},
		".spec.vxlanEnabled":                         {set: `{spec: {vxlanEnabled: false}}`},
		".spec.ipipMTU":                              {set: `{spec: {ipipMTU: 1400}}`},
		".spec.vxlanMTU":                             {set: `{spec: {vxlanMTU: 1400}}`},
		".spec.wireguardEnabledV6":                   {given: `{spec: {wireguardEnabled: true}}`, set: `{spec: {wireguardEnabledV6: true}}`},
		".spec.wireguardMTU":                         {set: `{spec: {wireguardMTU: 1400}}`},
		".spec.wireguardMTUV6":                       {set: `{spec: {wireguardMTUV6: 1400}}`},
		".spec.prometheusWireGuardMetricsEnabled":    {set: `{spec: {prometheusWireGuardMetricsEnabled: false}}`},
		".spec.flowLogsLocalReporter":                {set: `{spec: {flowLogsLocalReporter: Enabled}}`},
		".spec.flowLogsGoldmaneServer":               {set: `{spec: {flowLogsGoldmaneServer: "goldmane:7443"}}`},
		".spec.flowLogsFileEnabled":                  {set: `{spec: {flowLogsFileEnabled: true}}`},
		".spec.ipv4ElevatedRoutePriority":            {set: `{spec: {ipv4ElevatedRoutePriority: 256}}`},
		".spec.ipv6ElevatedRoutePriority":            {set: `{spec: {ipv6ElevatedRoutePriority: 256}}`},
		".spec.liveMigrationRouteConvergenceTime":    {set: `{spec: {liveMigrationRouteConvergenceTime: 10s}}`},
		".spec.flowLogsFlushInterval":                {set: `{spec: {flowLogsFlushInterval: 15s}}`},
		".spec.flowLogsDestDomainsByClient":          {given: `{spec: {flowLogsFileEnabled: true}}`, set: `{spec: {flowLogsDestDomainsByClient: true}}`},
		".spec.dnsTrustedServers":                    {set: `{spec: {dnsTrustedServers: [192.0.2.53]}}`},
		".spec.egressIPSupport":                      {set: `{spec: {egressIPSupport: EnabledPerNamespace}}`},
		".spec.egressIPVXLANPort":                    {set: `{spec: {egressIPVXLANPort: 4791}}`},
		".spec.egressIPVXLANVNI":                     {set: `{spec: {egressIPVXLANVNI: 4098}}`},
		".spec.egressIPRoutingRulePriority":          {set: `{spec: {egressIPRoutingRulePriority: 101}}`},
		".spec.vxlanMTUV6":                           {set: `{spec: {vxlanMTUV6: 1400}}`},
		".spec.nftablesMode":                         {set: `{spec: {nftablesMode: Enabled}}`},
		".spec.nftablesFlowTableOffload":             {set: `{spec: {nftablesFlowTableOffload: All}}`},
		".spec.defaultEndpointToHostAction":          {set: `{spec: {defaultEndpointToHostAction: Drop}}`},
		".spec.disableConntrackInvalidCheck":         {set: `{spec: {disableConntrackInvalidCheck: true}}`},
		".spec.workloadSourceSpoofing":               {set: `{spec: {workloadSourceSpoofing: Any}}`},
		".spec.logActionRateLimit":                   {set: `{spec: {logActionRateLimit: 10/second}}`},
		".spec.logActionRateLimitBurst":              {given: `{spec: {logActionRateLimit: 10/second}}`, set: `{spec: {logActionRateLimitBurst: 7}}`},
		".spec.failsafeInboundHostPorts[].protocol":  {given: failsafe, set: `{spec: {failsafeInboundHostPorts: [{protocol: udp, port: 1}]}}`},
		".spec.failsafeInboundHostPorts[].port":      {given: failsafe, set: `{spec: {failsafeInboundHostPorts: [{port: 2}]}}`},
		".spec.failsafeInboundHostPorts[].net":       {given: failsafe, set: `{spec: {failsafeInboundHostPorts: [{port: 1, net: 10.0.0.0/8}]}}`},
		".spec.failsafeOutboundHostPorts[].protocol": {given: failsafe, set: `{spec: {failsafeOutboundHostPorts: [{protocol: udp, port: 1}]}}`},
		".spec.failsafeOutboundHostPorts[].port":     {given: failsafe, set: `{spec: {failsafeOutboundHostPorts: [{port: 2}]}}`},
		".spec.failsafeOutboundHostPorts[].net":      {given: failsafe, set: `{spec: {failsafeOutboundHostPorts: [{port: 1, net: 10.0.0.0/8}]}}`},
	}),
	v3.KindTier: {
		".spec.order":         {set: `{spec: {order: 7}}`},
		".spec.defaultAction": {set: `{spec: {defaultAction: Pass}}`},
	},
	v3.KindNetworkPolicy:             policySamples(nil),
	v3.KindGlobalNetworkPolicy:       policySamples(globalSamples),
	v3.KindStagedNetworkPolicy:       policySamples(map[string]sample{".spec.stagedAction": {set: `{spec: {stagedAction: Ignore}}`}}),
	v3.KindStagedGlobalNetworkPolicy: policySamples(globalSamples, map[string]sample{".spec.stagedAction": {set: `{spec: {stagedAction: Ignore}}`}}),
	v3.KindStagedKubernetesNetworkPolicy: {
		".spec.stagedAction": {set: `{spec: {stagedAction: Ignore}}`},
		".spec.podSelector":  {set: `{spec: {podSelector: {matchLabels: {a: b}}}}`},
		".spec.ingress[]":    {set: `{spec: {ingress: [{}]}}`},
		".spec.egress[]":     {set: `{spec: {egress: [{}]}}`},
		".spec.policyTypes":  {set: `{spec: {policyTypes: [Egress]}}`},
	},
	v3.KindNetworkSet:       networkSetSamples,
	v3.KindGlobalNetworkSet: networkSetSamples,
	v3.KindHostEndpoint: {
		".spec.node":             {set: `{spec: {node: n2}}`},
		".spec.interfaceName":    {set: `{spec: {interfaceName: eth1}}`},
		".spec.expectedIPs":      {set: `{spec: {expectedIPs: [192.0.2.1]}}`},
		".spec.profiles":         {set: `{spec: {profiles: [projectcalico-default-allow]}}`},
		".spec.ports[].name":     {given: hostPort, set: `{spec: {ports: [{name: q, protocol: TCP, port: 1}]}}`},
		".spec.ports[].protocol": {given: hostPort, set: `{spec: {ports: [{name: p, protocol: UDP, port: 1}]}}`},
		".spec.ports[].port":     {given: hostPort, set: `{spec: {ports: [{name: p, protocol: TCP, port: 2}]}}`},
	},
	v3.KindKubeControllersConfiguration: {
		".spec.controllers.node.hostEndpoint.autoCreate": {set: `{spec: {controllers: {node: {hostEndpoint: {autoCreate: Enabled}}}}}`},
		".spec.controllers.node.hostEndpoint.createDefaultHostEndpoint": {given: `{spec: {controllers: {node: {hostEndpoint: {autoCreate: Enabled}}}}}`,
			set: `{spec: {controllers: {node: {hostEndpoint: {createDefaultHostEndpoint: Disabled}}}}}`},
		".spec.controllers.node.leakGracePeriod": {set: `{spec: {controllers: {node: {leakGracePeriod: 1h}}}}`},
	},
	v3.KindIPAMConfiguration: {
		".spec.strictAffinity":               {set: `{spec: {strictAffinity: true}}`},
		".spec.autoAllocateBlocks":           {set: `{spec: {autoAllocateBlocks: false}}`},
		".spec.maxBlocksPerHost":             {set: `{spec: {maxBlocksPerHost: 4}}`},
		".spec.ipCooldownSeconds":            {set: `{spec: {ipCooldownSeconds: 60}}`},
		".spec.kubeVirtVMAddressPersistence": {set: `{spec: {kubeVirtVMAddressPersistence: Disabled}}`},
	},
	v3.KindIPReservation: {
		".spec.reservedCIDRs": {set: `{spec: {reservedCIDRs: [10.244.0.0/28, 10.244.9.9]}}`},
	},
	v3.KindIPAMBlock: {
		".spec.cidr":                             {set: `{metadata: {name: 10-244-0-4-30}, spec: {cidr: 10.244.0.4/30}}`},
		".spec.affinity":                         {set: `{spec: {affinity: "host:n2"}}`},
		".spec.affinityClaimTime":                {set: `{spec: {affinityClaimTime: "2026-02-01T00:00:00Z"}}`},
		".spec.allocations":                      {given: held, set: `{spec: {allocations: [null, 0, null, null], unallocated: [0, 2, 3]}}`},
		".spec.unallocated":                      {set: `{spec: {unallocated: [3, 2, 1, 0]}}`},
		".spec.attributes[].handle_id":           {given: held, set: `{spec: {attributes: [{handle_id: b, secondary: {node: n1}}]}}`},
		".spec.attributes[].secondary":           {given: held, set: `{spec: {attributes: [{handle_id: a, secondary: {node: n2}}]}}`},
		".spec.attributes[].alternateOwnerAttrs": {given: held, set: fmt.Sprintf(heldBy, `alternateOwnerAttrs: {node: n2}`)},
		".spec.attributes[].releasedAt":          {given: held, set: fmt.Sprintf(heldBy, `releasedAt: "2026-01-02T00:00:00Z"`)},
		".spec.sequenceNumber":                   {set: `{spec: {sequenceNumber: 7}}`},
		".spec.sequenceNumberForAllocation":      {given: held, set: `{spec: {sequenceNumberForAllocation: {"0": 1}}}`},
		".spec.strictAffinity":                   {set: `{spec: {strictAffinity: true}}`},
		".spec.deleted":                          {set: `{spec: {deleted: true}}`},
	},
}

var networkSetSamples = map[string]sample{
	".spec.nets":                 {set: `{spec: {nets: [192.0.2.0/24]}}`},
	".spec.allowedEgressDomains": {set: `{spec: {allowedEgressDomains: [example.org]}}`},
}

const failsafe = `{spec: {failsafeInboundHostPorts: [{port: 1}], failsafeOutboundHostPorts: [{port: 1}]}}`

const hostPort = `{spec: {ports: [{name: p, protocol: TCP, port: 1}]}}`

var globalSamples = map[string]sample{
	".spec.doNotTrack":        {given: `{spec: {applyOnForward: true}}`, set: `{spec: {doNotTrack: true}}`},
	".spec.preDNAT":           {given: `{spec: {applyOnForward: true}}`, set: `{spec: {preDNAT: true}}`},
	".spec.applyOnForward":    {set: `{spec: {applyOnForward: true}}`},
	".spec.namespaceSelector": {set: `{spec: {namespaceSelector: "a == 'b'"}}`},
}

// policySamples returns the samples for the fields that all Calico policy kinds share, merged with more.
func policySamples(more ...map[string]sample) map[string]sample {
	out := map[string]sample{
		".spec.tier":                   {set: `{spec: {tier: mine}}`},
		".spec.order":                  {set: `{spec: {order: 7}}`},
		".spec.ingress[]":              {set: `{spec: {ingress: [{action: Deny}]}}`},
		".spec.egress[]":               {set: `{spec: {egress: [{action: Deny}]}}`},
		".spec.selector":               {set: `{spec: {selector: "a == 'b'"}}`},
		".spec.types":                  {set: `{spec: {types: [Egress]}}`},
		".spec.serviceAccountSelector": {set: `{spec: {serviceAccountSelector: "a == 'b'"}}`},
		".spec.performanceHints":       {set: `{spec: {performanceHints: [AssumeNeededOnEveryNode]}}`},
	}
	for _, m := range more {
		for k, v := range m {
			out[k] = v
		}
	}
	return out
}

// felixSamples adds a sample of the right type to out for each FelixConfiguration field that has none.
func felixSamples(out map[string]sample) map[string]sample {
	for _, path := range compat.Paths(reflect.TypeFor[v3.FelixConfiguration]()) {
		if _, there := out[path]; there {
			continue
		}
		typ := reflect.TypeFor[v3.FelixConfiguration]()
		text, end := "", ""
		for _, name := range strings.Split(strings.TrimPrefix(path, "."), ".") {
			name, list := strings.CutSuffix(name, "[]")
			for typ.Kind() == reflect.Pointer {
				typ = typ.Elem()
			}
			for i := range typ.NumField() {
				if tag, _, _ := strings.Cut(typ.Field(i).Tag.Get("json"), ","); tag == name {
					typ = typ.Field(i).Type
					break
				}
			}
			text, end = text+"{"+name+": ", "}"+end
			if list {
				for typ.Kind() != reflect.Slice {
					typ = typ.Elem()
				}
				typ, text, end = typ.Elem(), text+"[", "]"+end
			}
		}
		for typ.Kind() == reflect.Pointer {
			typ = typ.Elem()
		}
		value := "x"
		switch {
		case typ == reflect.TypeFor[metav1.Duration]():
			value = "7s"
		case typ.Kind() == reflect.Bool:
			value = "true"
		case typ.Kind() == reflect.Slice && typ.Elem() == reflect.TypeFor[string]():
			value = "[x]"
		case typ.Kind() == reflect.Slice:
			value = `["7"]`
		case typ.Kind() == reflect.Map:
			value = "{x: x}"
		case typ.Kind() != reflect.String: // numbers, ports and DSCP values
			value = "7"
		}
		out[path] = sample{set: text + value + end}
	}
	return out
}
