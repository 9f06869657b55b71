package watch

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// TestFelixFieldsMerge checks for every supported field that "default" overrides the built-in default, that "node.NAME"
// overrides "default" on that node only, and that a node's object without the field inherits it.
func TestFelixFieldsMerge(t *testing.T) {
	values := map[string][2]string{ // for "default" and for the node
		"natOutgoingAddress":                 {"192.0.2.1", "192.0.2.2"},
		"natPortRange":                       {`"1000:2000"`, "0"},
		"natOutgoingExclusions":              {"IPPoolsAndHostIPs", "IPPoolsOnly"},
		"iptablesNATOutgoingInterfaceFilter": {"eth+", "bond0"},
		"deviceRouteSourceAddress":           {"192.0.2.1", "192.0.2.2"},
		"deviceRouteSourceAddressIPv6":       {`"fd00::1"`, `"fd00::2"`},
		"dnsTrustedServers":                  {"[192.0.2.53]", "[]"},
		"dnsExtraTTL":                        {"1m", "0s"},
		"dnsCacheEpoch":                      {"1", "0"},
		"flowLogsDestDomainsByClient":        {"true, flowLogsFileEnabled: true", "false, flowLogsFileEnabled: true"},
		"ipipEnabled":                        {"false", "true"},
		"vxlanEnabled":                       {"false", "true"},
		"allowIPIPPacketsFromWorkloads":      {"true", "false"},
		"allowVXLANPacketsFromWorkloads":     {"true", "false"},
		"ipipMTU":                            {"1400", "0"},
		"vxlanMTU":                           {"1400", "0"},
		"vxlanMTUV6":                         {"1400", "0"},
		"vxlanVNI":                           {"7", "0"},
		"vxlanPort":                          {"8472", "0"},
		"mtuIfacePattern":                    {"eth.*", "bond.*"},
		"externalNodesList":                  {"[192.0.2.1]", "[]"},
		"wireguardEnabled":                   {"true", "false"},
		"wireguardEnabledV6":                 {"true", "false"},
		"wireguardInterfaceName":             {"wg0", "wg1"},
		"wireguardInterfaceNameV6":           {"wg0", "wg1"},
		"wireguardListeningPort":             {"7", "0"},
		"wireguardListeningPortV6":           {"7", "0"},
		"wireguardMTU":                       {"1400", "0"},
		"wireguardMTUV6":                     {"1400", "0"},
		"wireguardRoutingRulePriority":       {"7", "0"},
		"wireguardKeepAlive":                 {"5s", "0s"},
		"prometheusWireGuardMetricsEnabled":  {"false", "true"},
		"flowLogsLocalReporter":              {"Enabled", "Disabled"},
		"flowLogsGoldmaneServer":             {"goldmane", "none"},
		"flowLogsFileEnabled":                {"true", "false"},
		"flowLogsFlushInterval":              {"1s", "1h"},
		"ipv4ElevatedRoutePriority":          {"100", "200"},
		"ipv6ElevatedRoutePriority":          {"100", "200"},
		"liveMigrationRouteConvergenceTime":  {"5s", "0s"},
		"egressIPSupport":                    {"EnabledPerNamespace", "Disabled"},
		"egressIPVXLANPort":                  {"7", "0"},
		"egressIPVXLANVNI":                   {"7", "0"},
		"egressIPRoutingRulePriority":        {"7", "0"},
		"featureDetectOverride":              {"ChecksumOffloadBroken=false", "ChecksumOffloadBroken=true"},
		"iptablesBackend":                    {"Legacy", "Auto"},
		"nftablesMode":                       {"Enabled", "Auto"},
		"nftablesFlowTableOffload":           {"All", "Disabled"},
		"nftablesFlowTableDataIfacePattern":  {"eth.*", "bond.*"},
		"routeRefreshInterval":               {"5s", "0s"},
		"iptablesRefreshInterval":            {"5s", "0s"},
		"failsafeInboundHostPorts":           {"[{port: 22}]", "[]"},
		"failsafeOutboundHostPorts":          {"[{port: 22}]", "[]"},
		"defaultEndpointToHostAction":        {"Drop", "Accept"},
		"disableConntrackInvalidCheck":       {"true", "false"},
		"workloadSourceSpoofing":             {"Any", "Disabled"},
		"logActionRateLimit":                 {"1/second", "2/day"},
		"logActionRateLimitBurst":            {"9", "0"},
		"chainInsertMode":                    {"append", "Insert"},
		"serviceLoopPrevention":              {"Disabled", "Drop"},
		"logSeverityScreen":                  {"WARNING", "Info"},
		"prometheusMetricsEnabled":           {"true", "false"},
		"prometheusMetricsHost":              {"localhost", "0.0.0.0"},
		"prometheusMetricsPort":              {"7", "0"},
		"prometheusGoMetricsEnabled":         {"false", "true"},
		"prometheusProcessMetricsEnabled":    {"false", "true"},
	}
	// merge returns the settings of node n1. Each object is written as "name field: value".
	merge := func(objects ...string) felixSettings {
		configs := map[string]felixConfiguration{}
		for _, text := range objects {
			var f v3.FelixConfiguration
			name, spec, _ := strings.Cut(text, " ")
			if err := yaml.UnmarshalStrict([]byte("{metadata: {name: "+name+"}, spec: {"+spec+"}}"), &f); err != nil {
				t.Fatal(err)
			}
			o := Check(&f, Options{Policy: true})
			if !o.Valid() {
				t.Fatalf("%s: %v", text, o.Problems)
			}
			config := o.value.(felixConfiguration)
			configs[config.node] = config
		}
		return mergeFelixConfigurations(configs, "n1")
	}
	seen := []felixSettings{merge()}
	for _, f := range felixFields(&v3.FelixConfigurationSpec{}, &felixSettings{}) {
		if f.name == "prometheusMetricsCertFile" || f.name == "prometheusMetricsKeyFile" {
			if got := merge("default "+f.name+": /tls", "node.n1 prometheusMetricsEnabled: true").dataplane.Metrics.Address; got != "" {
				t.Errorf("metrics are served on %s without TLS despite %s", got, f.name)
			}
			continue
		}
		v, ok := values[f.name]
		if !ok {
			t.Fatalf("%s has no test values", f.name)
		}
		cluster, node := " "+f.name+": "+v[0], " "+f.name+": "+v[1]
		base := merge("default" + cluster)
		for _, other := range seen {
			if reflect.DeepEqual(base, other) {
				t.Errorf("%s has no effect, or the same effect as another field", f.name)
			}
		}
		seen = append(seen, base)
		if got := merge("default"+cluster, "node.n1", "node.n2"+node); !reflect.DeepEqual(got, base) {
			t.Errorf("%s is not inherited: got %+v, want %+v", f.name, got, base)
		}
		got, want := merge("default"+cluster, "node.n1"+node), merge("default"+node)
		if slices.Contains(egressClusterFields, f.name) {
			if !reflect.DeepEqual(got, base) {
				t.Errorf("%s is overridden, but must be equal on all nodes", f.name)
			}
		} else if !reflect.DeepEqual(got, want) || reflect.DeepEqual(got, base) {
			t.Errorf("%s is not overridden: got %+v, want %+v", f.name, got, want)
		}
	}
}
