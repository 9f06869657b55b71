package check

import (
	"slices"
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/takeover/detect"
)

const (
	bpfProblem = "Calico uses its eBPF dataplane, whose programs Causeway cannot remove or replace."
	bpfRemedy  = "Restore kube-proxy and switch Calico to iptables or nftables, or follow docs/guides/migration.md."
)

func isNot(harmless ...string) func(string) bool {
	return func(value string) bool {
		return !slices.ContainsFunc(harmless, func(h string) bool { return strings.EqualFold(h, value) })
	}
}

// felixBlockers are the fields of a FelixConfiguration with values that prevent a takeover.
var felixBlockers = []struct {
	field           string
	blocks          func(value string) bool // called if the field is set
	problem, remedy string
}{
	{"bpfEnabled", detect.IsTrue, bpfProblem, bpfRemedy},
	{"interfacePrefix", isNot("cali"), "Pods' interfaces have another prefix than cali, so Causeway would not protect them.", migrate},
	{"useInternalDataplaneDriver", func(v string) bool { return !detect.IsTrue(v) }, "Felix uses an external dataplane driver.", migrate},
	{"routeSource", isNot("CalicoIPAM"), "Felix does not derive its routes from IPAMBlocks.", migrate},
	{"routeSyncDisabled", detect.IsTrue, "Felix does not program routes, and Causeway would.", migrate},
}

// checkFelix checks the variables of Felix, and the FelixConfigurations that they do not override.
func (c *checker) checkFelix() {
	for _, b := range felixBlockers {
		for _, place := range c.felixPlaces(b.field, b.blocks) {
			c.block(b.problem, b.remedy, place)
		}
	}
	for _, place := range c.felixPlaces("chainInsertMode", isNot("Insert")) {
		c.differ("The host's iptables rules precede Calico's. On taken nodes their drops still apply, but their accepts exempt no packet from policy.",
			"Allow such traffic in a policy before you take a node. After the finish, accepts bypass policy again on nodes with iptables (docs/reference/neighbours.md).", place)
	}
	for _, place := range c.felixPlaces("flowLogsGoldmaneServer", isNot("none")) {
		c.differ("Taken nodes record their flows on their own disks, so Goldmane and Whisker show nothing for them.",
			"Use `kubectl causeway flows` and the service map of `kubectl causeway fabric` instead of Whisker (docs/reference/flows.md).", place)
	}
	for _, place := range c.felixPlaces("prometheusMetricsEnabled", detect.IsTrue) {
		c.differ("Taken nodes serve Causeway's metrics instead of Felix's, and none if Felix uses TLS.",
			"Scrape the same port of the pods with app.kubernetes.io/name=causeway and app.kubernetes.io/component=agent. Use the dashboard and the alerts in deploy/monitoring.", place)
	}
}

// felixPlaces returns the variable of Felix, or else the FelixConfigurations, in which a field has a matching value.
func (c *checker) felixPlaces(field string, matches func(string) bool) (places []string) {
	if value := detect.FelixEnv(c.Calico.Env, field); value != "" {
		if matches(value) {
			return []string{"calico-node: FELIX_" + strings.ToUpper(field) + " is " + value}
		}
		return nil
	}
	for _, o := range c.converted {
		if value := detect.Field(o, "spec", field); o.GetKind() == v3.KindFelixConfiguration && value != "" && matches(value) {
			places = append(places, keyOf(o).String()+": .spec."+field+" is "+value)
		}
	}
	return places
}

// felixTopics group the ignored fields of a FelixConfiguration by the prefixes of their names. A topic without a problem
// has the fields that tune a feature that is off or a blocker, or Felix's internals.
var felixTopics = []struct {
	prefixes        string
	problem, remedy string
}{
	{
		"bpf wireguard interfacePrefix useInternal routeSource routeSync cgroupV2 typha usageReporting reporting endpointReporting debug " +
			"goGC goMax goMemory iptablesLock iptablesPostWrite ipsetsRefresh nftablesRefresh interfaceRefresh netlinkTimeout " +
			"dataplaneWatchdog requireMTUFile awsSrcDstCheck ignoreLooseRPF ipv6Support endpointStatus", "", "",
	},
	{
		"log health prometheus", "These settings of Felix for logs, health checks and metrics are ignored.",
		"Use the Helm values agent.logLevel, agent.healthAddress and agent.metricsAddress.",
	},
	{"flowLogs", "These settings of Felix's flow logs are ignored.", "docs/reference/flows.md has the settings of flow records."},
	{"xdp genericXDP", "Causeway does not use XDP.", "None: doNotTrack policies still apply, after the kernel has received the packet."},
	{
		"iptablesFilter iptablesMangle nftablesFilter nftablesMangle", "Causeway's actions for allowed and denied packets are fixed.",
		"If the host's rules must drop packets that policy allows, set nftablesMode to Enabled before the finish (docs/reference/neighbours.md).",
	},
}

// addIgnoredSetting reports an ignored parameter of Felix under its topic. place names the object or variable, and detail
// also has the reason.
func (c *checker) addIgnoredSetting(parameter, place, detail string) {
	for _, topic := range felixTopics {
		for prefix := range strings.FieldsSeq(strings.ToLower(topic.prefixes)) {
			if !strings.HasPrefix(strings.ToLower(parameter), prefix) {
				continue
			}
			if topic.problem != "" {
				c.differ(topic.problem, topic.remedy, place)
			}
			return
		}
	}
	c.differ("Causeway ignores these settings of Felix.", "Make sure that you do not need them; docs/reference/compatibility.md lists all fields.", detail)
}

// addNote reports a note of convert.Settings. A note about a variable begins with NAME=VALUE.
func (c *checker) addNote(note string) {
	variable, _, _ := strings.Cut(note, "=")
	if parameter, ok := strings.CutPrefix(strings.ToUpper(variable), "FELIX_"); ok {
		c.addIgnoredSetting(parameter, "calico-node: "+variable, note)
		return
	}
	c.differ("These settings of Calico's installation have no exact equivalent.", "Review the converted objects with `kubectl causeway export`.", note)
}
