package policies

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/tools/compat"
)

// noVerdict matches the working fields that cannot decide a verdict in Calico Open Source.
var noVerdict = regexp.MustCompile(`performanceHints|\.metadata\.annotations|\.status|[dD]omains`)

// otherFields are those that docs/reference/fields.md does not list one by one.
var otherFields = map[string]string{
	"Kubernetes NetworkPolicy": ".spec.podSelector.matchLabels .spec.podSelector.matchExpressions .spec.policyTypes .spec.ingress[].from .spec.egress[].to " +
		".spec.ingress[].from[].podSelector .spec.ingress[].from[].namespaceSelector .spec.ingress[].from[].ipBlock.except .spec.egress[].to[].ipBlock.except " +
		".spec.egress[].to[].podSelector .spec.egress[].to[].namespaceSelector .spec.ingress[].ports[].port .spec.ingress[].ports[].endPort .spec.egress[].ports[].protocol",
	"ClusterNetworkPolicy": ".spec.tier .spec.priority .spec.subject.namespaces.matchLabels .spec.subject.pods.podSelector.matchLabels .spec.ingress[].action " +
		".spec.ingress[].from[].namespaces.matchLabels .spec.egress[].to[].pods.namespaceSelector.matchLabels .spec.egress[].to[].networks " +
		".spec.ingress[].protocols[].tcp .spec.egress[].protocols[].udp .spec.ingress[].protocols[].sctp .spec.ingress[].protocols[].destinationNamedPort",
	"FelixConfiguration": ".spec.defaultEndpointToHostAction .spec.allowIPIPPacketsFromWorkloads .spec.allowVXLANPacketsFromWorkloads .spec.vxlanPort " +
		".spec.failsafeInboundHostPorts .spec.failsafeInboundHostPorts[].net .spec.failsafeOutboundHostPorts .spec.failsafeOutboundHostPorts[].net " +
		".spec.externalNodesList .spec.natOutgoingExclusions .spec.natOutgoingAddress .spec.iptablesNATOutgoingInterfaceFilter",
	"IPPool":           ".spec.natOutgoing .spec.ipipMode .spec.vxlanMode .spec.allowedUses",
	"Pod":              ".metadata.labels",
	"Namespace":        ".metadata.labels",
	"ServiceAccount":   ".metadata.labels",
	"NetworkSet":       ".metadata.labels",
	"GlobalNetworkSet": ".metadata.labels .metadata.labels.projectcalico.org/orchestrator .metadata.labels.pcns.app",
	"HostEndpoint":     ".metadata.labels .metadata.labels.projectcalico.org/namespace",
}

// substitutes are other values for the fields that cannot be left out, by the end of their names.
var substitutes = map[string]any{
	"Rules of policies .action": "Log", "HostEndpoint .spec.node": "n9", "services.name": "other", "services.namespace": "ns9",
	".spec.ports[].name": "other", ".spec.ports[].protocol": "SCTP", ".spec.ports[].port": 9,
	"ClusterNetworkPolicy .spec.tier": "Baseline", ".spec.priority": 500, "ClusterNetworkPolicy .spec.ingress[].action": "Pass",
	".networks": []any{"100.64.0.0/24"}, ".tcp": noPort, ".udp": noPort, ".sctp": noPort, ".destinationNamedPort": "other",
}

var noPort = fields{"destinationPort": fields{"number": 9}}

func wantedFields(t *testing.T) map[string]bool {
	page, err := os.ReadFile("../../../docs/reference/fields.md")
	if err != nil {
		t.Fatal(err)
	}
	tables, err := compat.Tables(page)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]bool{}
	for _, heading := range []string{"Tier", "NetworkPolicy", "GlobalNetworkPolicy", "Rules of policies", "Ends of rules", "NetworkSet", "GlobalNetworkSet", "HostEndpoint"} {
		if len(tables[heading]) == 0 {
			t.Fatalf("fields.md has no table %q", heading)
		}
		for _, row := range tables[heading] {
			if row.Status == compat.Works && !noVerdict.MatchString(row.Name) {
				out[heading+" "+strings.TrimSuffix(row.Name, "[]")] = true
			}
		}
	}
	for kind, names := range otherFields {
		for _, name := range strings.Fields(names) {
			out[kind+" "+name] = true
		}
	}
	return out
}

var (
	inEntity = regexp.MustCompile(`^(Global)?NetworkPolicy \.spec\.\w+\[\]\.(source|destination)\.`)
	inRule   = regexp.MustCompile(`^(Global)?NetworkPolicy \.spec\.\w+\[\]\.`)
)

// fieldName returns the name of a part as in wantedFields.
func fieldName(s *Set, r removal) string {
	o := s.Objects[r.object]
	name := o["kind"].(string) + " "
	if o["apiVersion"] == "networking.k8s.io/v1" {
		name = "Kubernetes " + name
	}
	for _, step := range r.path {
		if key, ok := step.(string); ok {
			name += "." + key
		} else {
			name += "[]"
		}
	}
	return inRule.ReplaceAllString(inEntity.ReplaceAllString(name, "Ends of rules ."), "Rules of policies .")
}

// TestEveryFieldDecides_Slow shows that the recording proves each field. A field decides if a valid set without it changes a
// verdict on which Causeway and Calico agree.
func TestEveryFieldDecides_Slow(t *testing.T) {
	missing := wantedFields(t)
	t.Logf("%d fields", len(missing))
	for _, s := range recorded(t) {
		probes, err := s.Probes()
		if err != nil {
			t.Fatal(err)
		}
		before := traced(s, probes)
		for _, r := range s.removals() {
			name := fieldName(s, r)
			if missing[name] && decides(s.Calico, before, traced(s.with(r, substitute(name)), probes)) {
				delete(missing, name)
			}
		}
		if len(missing) == 0 {
			return
		}
	}
	t.Errorf("these fields decide no verdict:\n%s", strings.Join(slices.Sorted(maps.Keys(missing)), "\n"))
}

func substitute(name string) any {
	for suffix, value := range substitutes {
		if strings.HasSuffix(name, suffix) {
			return value
		}
	}
	return nil
}

// traced returns the tracer's verdicts for the translated set, or none if Causeway refuses an object.
func traced(s *Set, probes []Probe) Verdicts {
	cluster, err := read(s, translations)
	if err != nil {
		return ""
	}
	return cluster.traced(probes)
}

func decides(calico, before, after Verdicts) bool {
	for i := range min(len(before), len(after)) {
		if before[i] == calico[i] && after[i] != unknown && after[i] != before[i] {
			return true
		}
	}
	return false
}
