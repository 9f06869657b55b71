// Package docs_test holds docs/reference/fields.md to the code: every field has one row, and
// what the row says is what happens.
package docs_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/node/nodestatus"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/tools/compat"
)

const works = compat.Works

// types are the kinds that agents read.
var types = map[string]reflect.Type{
	v3.KindIPPool:             reflect.TypeFor[v3.IPPool](),
	v3.KindBGPConfiguration:   reflect.TypeFor[v3.BGPConfiguration](),
	v3.KindBGPPeer:            reflect.TypeFor[v3.BGPPeer](),
	v3.KindBFDConfiguration:   reflect.TypeFor[v3.BFDConfiguration](),
	v3.KindBGPFilter:          reflect.TypeFor[v3.BGPFilter](),
	v3.KindFelixConfiguration: reflect.TypeFor[v3.FelixConfiguration](),
	v3.KindIPAMConfiguration:  reflect.TypeFor[v3.IPAMConfiguration](),
	v3.KindIPReservation:      reflect.TypeFor[v3.IPReservation](),
	v3.KindIPAMBlock:          reflect.TypeFor[v3.IPAMBlock](),

	v3.KindTier:                          reflect.TypeFor[v3.Tier](),
	v3.KindNetworkPolicy:                 reflect.TypeFor[v3.NetworkPolicy](),
	v3.KindGlobalNetworkPolicy:           reflect.TypeFor[v3.GlobalNetworkPolicy](),
	v3.KindStagedNetworkPolicy:           reflect.TypeFor[v3.StagedNetworkPolicy](),
	v3.KindStagedGlobalNetworkPolicy:     reflect.TypeFor[v3.StagedGlobalNetworkPolicy](),
	v3.KindStagedKubernetesNetworkPolicy: reflect.TypeFor[v3.StagedKubernetesNetworkPolicy](),
	v3.KindNetworkSet:                    reflect.TypeFor[v3.NetworkSet](),
	v3.KindGlobalNetworkSet:              reflect.TypeFor[v3.GlobalNetworkSet](),
	v3.KindHostEndpoint:                  reflect.TypeFor[v3.HostEndpoint](),
	v3.KindKubeControllersConfiguration:  reflect.TypeFor[v3.KubeControllersConfiguration](),
}

// byController are fields that the controller reads or writes, with the words of its code
// that do so.
var byController = map[string]string{
	"IPPool .status.conditions[]": "p.Status.Conditions",
	"Tier .status.conditions[]":   "out.conditions = x.Status.Conditions",
	"KubeControllersConfiguration .spec.controllers.loadBalancer.assignIPs": "lb.AssignIPs",
	"KubeControllersConfiguration .status.runningConfig":                    "RunningConfig: f.running",
	"ClusterInformation .spec.clusterGUID":                                  "ClusterGUID:",
	"ClusterInformation .spec.clusterType":                                  "ClusterType:",

	"KubeControllersConfiguration .spec.controllers.node.hostEndpoint.templates[].generateName":     "t.GenerateName",
	"KubeControllersConfiguration .spec.controllers.node.hostEndpoint.templates[].interfaceCIDRs":   "t.CIDRs",
	"KubeControllersConfiguration .spec.controllers.node.hostEndpoint.templates[].interfacePattern": "t.Pattern.MatchString",
	"KubeControllersConfiguration .spec.controllers.node.hostEndpoint.templates[].labels":           "t.Labels",
	"KubeControllersConfiguration .spec.controllers.node.hostEndpoint.templates[].annotations":      "t.Annotations",
	"KubeControllersConfiguration .spec.controllers.node.hostEndpoint.templates[].nodeSelector":     "t.Selector.Matches",
}

// readTables returns the rows of reference/fields.md by the heading they stand under.
func readTables(t *testing.T) map[string][]compat.Row {
	t.Helper()
	text, err := os.ReadFile("reference/fields.md")
	if err != nil {
		t.Fatal(err)
	}
	tables, err := compat.Tables(text)
	if err != nil {
		t.Fatal(err)
	}
	return tables
}

// otherKinds are those that no agent reads, among them three that have no CRD.
func otherKinds() []string {
	out := []string{"Profile", "RemoteClusterConfiguration", "WorkloadEndpoint"}
	for _, k := range compat.Kinds {
		if types[k.Name] == nil && k.Name != v3.KindEgressGatewayPolicy {
			out = append(out, k.Name)
		}
	}
	return out
}

// TestEveryFieldHasARow compares the tables with the types, both ways.
func TestEveryFieldHasARow(t *testing.T) {
	tables := readTables(t)
	want := map[string][]string{compat.EgressGateway.Name: compat.Paths(compat.EgressGateway.Type)}
	for _, k := range compat.Kinds {
		want[k.Name] = compat.Paths(k.Type)
	}
	for heading, list := range compat.Parts {
		for _, typ := range list {
			if have := compat.Paths(typ); want[heading] != nil && !slices.Equal(want[heading], have) {
				t.Errorf("%s: %v differs from %v: it needs a table of its own", heading, typ, list)
			}
			want[heading] = compat.Paths(typ)
		}
	}
	for heading, fields := range want {
		count := map[string]int{}
		for _, r := range tables[heading] {
			count[r.Name]++
			if !slices.Contains(fields, r.Name) {
				t.Errorf("line %d: %s has no field %s", r.Line, heading, r.Name)
			}
		}
		for _, p := range fields {
			if count[p] != 1 {
				t.Errorf("%s %s has %d rows, want 1", heading, p, count[p])
			}
		}
	}
}

// TestWhatNoAgentReads holds that a field of a kind that no agent reads does not work,
// unless the controller's code is named that works on it.
func TestWhatNoAgentReads(t *testing.T) {
	tables := readTables(t)
	code := controllerCode(t)
	for _, k := range compat.Kinds {
		for _, r := range tables[k.Name] {
			words, named := byController[k.Name+" "+r.Name]
			switch {
			case k.Name == v3.KindCalicoNodeStatus: // TestNodeStatus
			case k.Name == v3.KindEgressGatewayPolicy: // TestEgressPolicyFields
			case named && (r.Status != works || !strings.Contains(code, words)):
				t.Errorf("line %d: %s %s is said to be %s; the controller's code has %q: %v", r.Line, k.Name, r.Name, r.Status, words, strings.Contains(code, words))
			case !named && r.Status == works && (types[k.Name] == nil || strings.HasPrefix(r.Name, ".status")):
				t.Errorf("line %d: %s %s is said to work, and nothing is named that acts on it", r.Line, k.Name, r.Name)
			}
		}
	}
}

// TestNodeStatus holds that agents write each field of a CalicoNodeStatus that is said to work, and no other.
func TestNodeStatus(t *testing.T) {
	one, hop := netip.MustParsePrefix("10.0.0.0/26"), netip.MustParseAddr("192.0.2.2")
	one6, hop6 := netip.MustParsePrefix("fd00::/122"), netip.MustParseAddr("2001:db8::2")
	facts := nodestatus.Facts{
		Version: "v", Speaker: status.Speaker{Since: time.Now(), Changed: time.Now(), RouterID: hop},
		Table: []model.TableRoute{
			{Prefix: one, Type: "unicast", Owner: model.OwnerBGP, NextHops: []model.NextHop{{Addr: hop, Device: "eth0"}}},
			{Prefix: one6, Type: "unicast", Owner: model.OwnerBGP, NextHops: []model.NextHop{{Addr: hop6, Device: "eth0"}}},
		},
		Learned: map[netip.Prefix][]model.ReceivedRoute{one: {{Peer: hop, NextHop: hop}}, one6: {{Peer: hop6, NextHop: hop6}}},
	}
	for _, a := range []netip.Addr{hop, hop6} {
		facts.Peers = append(facts.Peers, status.Peer{Address: a, State: "Established", Since: time.Now()}, status.Peer{Address: a, State: "Idle"})
	}
	answer := facts.Fill([]v3.NodeStatusClass{v3.NodeStatusClassAgent, v3.NodeStatusClassBGP, v3.NodeStatusClassRoutes})
	answer.LastUpdated = metav1.Now()
	written := map[string]bool{".spec.node": true, ".spec.classes": true, ".spec.updatePeriodSeconds": true}
	var walk func(string, any)
	walk = func(at string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for k, x := range v {
				walk(at+"."+k, x)
			}
		case []any:
			walk(at+"[]", v[0])
		default:
			written[at] = v != 0.
		}
	}
	text, err := json.Marshal(answer)
	if err != nil {
		t.Fatal(err)
	}
	var fields any
	if err := json.Unmarshal(text, &fields); err != nil {
		t.Fatal(err)
	}
	walk(".status", fields)
	for _, r := range readTables(t)[v3.KindCalicoNodeStatus] {
		if written[r.Name] != (r.Status == works) {
			t.Errorf("line %d: %s is said to be %s; agents write it: %v", r.Line, r.Name, r.Status, written[r.Name])
		}
	}
}

// controllerCode is the text of the controller without its tests.
func controllerCode(t *testing.T) string {
	t.Helper()
	var files []string
	for _, pattern := range []string{"../ipam/controller/*.go", "../internal/controller/*.go", "../internal/controller/*/*.go", "../internal/serviceaddr/*.go", "../takeover/controller/*.go"} {
		matches, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, matches...)
	}
	var out strings.Builder
	for _, f := range files {
		if strings.HasSuffix(f, "_test.go") {
			continue
		}
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		out.Write(text)
	}
	return out.String()
}

// TestWarningsAreUpToDate holds deploy/policies/warnings.yaml to the page.
func TestWarningsAreUpToDate(t *testing.T) {
	want, err := compat.Warnings(readTables(t))
	if err != nil {
		t.Fatal(err)
	}
	have, err := os.ReadFile("../deploy/policies/warnings.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if string(have) != string(want) {
		t.Error("deploy/policies/warnings.yaml does not say what reference/fields.md says: run `go generate ./tools/...`")
	}
}

// TestStatuses feeds each sample through Check and Build. A field that works brings no
// problem and changes what comes out; any other brings a problem that names it, with the page's two
// exceptions: IPAMBlock and KubeControllersConfiguration.
func TestStatuses(t *testing.T) {
	tables := readTables(t)
	for kind := range types {
		seen := map[string]bool{}
		for _, r := range tables[kind] {
			onlyAdmissionWarns := kind == v3.KindKubeControllersConfiguration && r.Status != works
			if _, named := byController[kind+" "+r.Name]; named || onlyAdmissionWarns || strings.HasPrefix(r.Name, ".status") {
				continue
			}
			s, ok := samples[kind][r.Name]
			seen[r.Name] = true
			if !ok {
				t.Errorf("%s %s has no sample", kind, r.Name)
				continue
			}
			given := merged(t, kind, s.given)
			set := mergedInto(t, given, s.set)
			was, _ := outcome(t, kind, given)
			is, problems := outcome(t, kind, set)
			changed := !reflect.DeepEqual(was, is)
			what := fmt.Sprintf("line %d: %s %s is said to be %s", r.Line, kind, r.Name, r.Status)
			switch {
			case r.Status == works:
				if len(problems) > 0 || !changed {
					t.Errorf("%s; changes what comes out: %v; problems: %v", what, changed, problems)
				}
			case kind != v3.KindIPAMBlock:
				if !slices.ContainsFunc(problems, func(p model.Problem) bool { return names(p.Field, r.Name) }) {
					t.Errorf("%s; problems: %v", what, problems)
				}
			default:
				if len(problems) > 0 || changed {
					t.Errorf("%s; changes what comes out: %v; problems: %v", what, changed, problems)
				}
			}
		}
		for name := range samples[kind] {
			if !seen[name] {
				t.Errorf("%s: the sample of %s has no row that needs one", kind, name)
			}
		}
	}
}

// filterRules has, for each field of a rule, the rule without it and with it.
var filterRules = map[string][2]string{
	".cidr":                              {"cidr: 10.0.0.0/8, matchOperator: In", "cidr: 11.0.0.0/8, matchOperator: In"},
	".prefixLength.min":                  {"cidr: 10.0.0.0/8, matchOperator: In", "cidr: 10.0.0.0/8, matchOperator: In, prefixLength: {min: 16}"},
	".prefixLength.max":                  {"cidr: 10.0.0.0/8, matchOperator: In", "cidr: 10.0.0.0/8, matchOperator: In, prefixLength: {max: 16}"},
	".source":                            {"", "source: RemotePeers"},
	".interface":                         {"", "interface: eth0"},
	".matchOperator":                     {"cidr: 10.0.0.0/8, matchOperator: In", "cidr: 10.0.0.0/8, matchOperator: NotIn"},
	".peerType":                          {"", "peerType: eBGP"},
	".communities.values":                {"", `communities: {values: ["1:2"]}`},
	".asPathPrefix":                      {"", "asPathPrefix: [65001]"},
	".priority":                          {"", "priority: 1024"},
	".action":                            {"action: Reject", "action: Accept"},
	".operations[].addCommunity.value":   {"", `operations: [{addCommunity: {value: "1:2"}}]`},
	".operations[].prependASPath.prefix": {"", "operations: [{prependASPath: {prefix: [64512]}}]"},
	".operations[].setPriority.value":    {"", "operations: [{setPriority: {value: 7}}]"},
}

// TestFilterRules holds that each field of a rule reaches the node's speaker, without a complaint.
// What the speaker does with it: bgp/gobgp.TestRandomFilters.
func TestFilterRules(t *testing.T) {
	for _, r := range readTables(t)["Rules of BGPFilters"] {
		pair, ok := filterRules[r.Name]
		if !ok || r.Status != works {
			t.Errorf("line %d: %s is said to be %s; it has a sample: %v", r.Line, r.Name, r.Status, ok)
			continue
		}
		var out [2][]any
		for i, rule := range pair {
			if !strings.Contains(rule, "action") {
				rule = strings.TrimSuffix("action: Accept, "+rule, ", ")
			}
			var problems []model.Problem
			out[i], problems = outcome(t, v3.KindBGPFilter, merged(t, v3.KindBGPFilter, "{spec: {importV4: [{"+rule+"}]}}"))
			if len(problems) > 0 {
				t.Errorf("%s: %s: %v", r.Name, rule, problems)
			}
		}
		if reflect.DeepEqual(out[0], out[1]) {
			t.Errorf("%s changes nothing", r.Name)
		}
	}
}

// names reports whether a problem's field is the row's, or the list or object around it.
func names(field, name string) bool {
	if field == "" {
		return false
	}
	field = regexp.MustCompile(`\[\d+\]`).ReplaceAllString(field, "[]")
	return name == field || strings.HasPrefix(name, field+".") || strings.HasPrefix(name, field+"[].")
}

// TestOtherKindsAreReported reads a folder that holds one of each: all are named as not
// acted on, and none keeps the Node beside them from being in force.
func TestOtherKindsAreReported(t *testing.T) {
	dir := t.TempDir()
	var text strings.Builder
	text.WriteString("apiVersion: v1\nkind: Node\nmetadata: {name: n1}\n")
	for _, kind := range otherKinds() {
		fmt.Fprintf(&text, "---\napiVersion: projectcalico.org/v3\nkind: %s\nmetadata: {name: x}\n", kind)
	}
	if err := os.WriteFile(filepath.Join(dir, "all.yaml"), []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	snaps := make(chan *model.Snapshot, 16)
	source, err := file.New(file.Config{
		Dir: dir, Node: "n1", Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Publish: func(s *model.Snapshot) { snaps <- s },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	done := make(chan error, 1)
	go func() { done <- source.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	var snap *model.Snapshot
	for snap == nil || len(snap.Problems) < len(otherKinds()) || snap.Node("n1") == nil {
		select {
		case snap = <-snaps:
		case <-ctx.Done():
			t.Fatalf("no snapshot with all problems in time; the last: %+v", snap)
		}
	}
	for _, kind := range otherKinds() {
		if !slices.ContainsFunc(snap.Problems, func(p model.Problem) bool {
			return p.Object.Kind == kind && p.Field == ".kind" && p.Ignored
		}) {
			t.Errorf("%s is not reported; problems: %v", kind, snap.Problems)
		}
	}
}

// TestNodeAnnotations holds that the annotations that are read, and no others of theirs,
// are said to work.
func TestNodeAnnotations(t *testing.T) {
	want := []string{
		watch.AnnotationASNumber, watch.AnnotationIPv4Address, watch.AnnotationIPv6Address, watch.AnnotationRouteReflectorClusterID,
		watch.AnnotationIPv4IPIPTunnelAddr, watch.AnnotationIPv4VXLANTunnelAddr, watch.AnnotationIPv6VXLANTunnelAddr,
		watch.AnnotationVXLANTunnelMACAddr, watch.AnnotationVXLANTunnelMACAddrV6, watch.AnnotationDrain, "projectcalico.org/Interfaces",
		watch.AnnotationWireGuardKey, watch.AnnotationWireGuardKeyV6, watch.AnnotationWireGuardAddr, watch.AnnotationWireGuardAddrV6,
		watch.AnnotationEgressPorts,
	}
	slices.Sort(want)
	var got []string
	for _, r := range readTables(t)["Node annotations"] {
		if r.Status == works {
			got = append(got, r.Name)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("annotations that work: %v, want %v", got, want)
	}
}

// TestServiceAnnotations holds that the controller reads the annotations that work.
func TestServiceAnnotations(t *testing.T) {
	code := controllerCode(t)
	rows := readTables(t)["Service annotations"]
	for _, r := range rows {
		if r.Status != works || !strings.Contains(code, strconv.Quote(r.Name)) {
			t.Errorf("line %d: %s is said to be %s; the controller names it: %v", r.Line, r.Name, r.Status, strings.Contains(code, strconv.Quote(r.Name)))
		}
	}
	if len(rows) == 0 {
		t.Error("no rows")
	}
}
