package watch

import (
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

func filterObject(t *testing.T, spec string) *v3.BGPFilter {
	t.Helper()
	f := &v3.BGPFilter{ObjectMeta: meta("f")}
	if err := yaml.UnmarshalStrict([]byte(spec), &f.Spec); err != nil {
		t.Fatalf("%s: %v", spec, err)
	}
	return f
}

func namedBy(filters ...string) *v3.BGPPeer {
	return &v3.BGPPeer{ObjectMeta: meta("tor"), Spec: v3.BGPPeerSpec{PeerIP: "192.0.2.1", ASNumber: 65001, Filters: filters}}
}

func TestBGPFilterRules(t *testing.T) {
	cidr := netip.MustParsePrefix
	for _, tc := range []struct {
		rule string // of exportV4
		want model.FilterRule
	}{
		{`{action: Accept}`, model.FilterRule{Accept: true}},
		{`{action: Reject, cidr: 10.0.0.0/8, matchOperator: NotIn, prefixLength: {min: 16}}`,
			model.FilterRule{CIDR: cidr("10.0.0.0/8"), Match: model.FilterNotIn, Lengths: &model.FilterLengths{Min: 16, Max: 32}}},
		{`{action: Reject, source: RemotePeers, interface: "*.calico", peerType: iBGP, communities: {values: ["1:2"]}, asPathPrefix: [65001, 4200000000], priority: 512}`,
			model.FilterRule{Remote: true, Interface: "*.calico", PeerType: model.FilterIBGP, Community: "1:2", ASPath: []uint32{65001, 4200000000}, Priority: 512}},
		{`{action: Accept, operations: [{addCommunity: {value: "1:2:003"}}, {prependASPath: {prefix: [1, 1, 2]}}, {setPriority: {value: 7}}]}`,
			model.FilterRule{Accept: true, Operations: []model.FilterOperation{{AddCommunity: "1:2:3"}, {Prepend: []uint32{1, 1, 2}}, {SetPriority: 7}}}},
	} {
		s := build(namedBy("f"), filterObject(t, "exportV4: ["+tc.rule+"]"))
		if len(s.Problems) > 0 || len(s.Filters) != 1 || !reflect.DeepEqual(s.Filters[0].ExportV4, []model.FilterRule{tc.want}) {
			t.Errorf("%s: %+v, problems %v", tc.rule, s.Filters, s.Problems)
		}
	}
	s := build(namedBy("f"), filterObject(t, `{importV4: [{action: Accept}], importV6: [{action: Accept, priority: 1}], exportV4: [{action: Reject}],
	  exportV6: [{action: Reject, cidr: "fd00::/8", matchOperator: In, prefixLength: {max: 64}}]}`))
	want := model.BGPFilter{Name: "f", ImportV4: []model.FilterRule{{Accept: true}}, ImportV6: []model.FilterRule{{Accept: true, Priority: 1}},
		ExportV4: []model.FilterRule{{}}, ExportV6: []model.FilterRule{{CIDR: cidr("fd00::/8"), Match: model.FilterIn, Lengths: &model.FilterLengths{Max: 64}}}}
	if len(s.Filters) != 1 || !reflect.DeepEqual(s.Filters[0], want) {
		t.Errorf("%+v, want %+v", s.Filters, want)
	}
}

// TestBGPFilterRefused checks that the rules of Calico's schema and validator are enforced without an API server.
func TestBGPFilterRefused(t *testing.T) {
	for _, tc := range []struct{ rule, want string }{
		{`{}`, "bad .spec.importV4[0].action is missing"},
		{`{action: Maybe}`, "bad .spec.importV4[0].action is \"Maybe\""},
		{`{action: Accept, cidr: 10.0.0.0/8}`, "bad .spec.importV4[0].matchOperator is missing"},
		{`{action: Accept, matchOperator: In}`, "bad .spec.importV4[0].matchOperator is set without cidr"},
		{`{action: Accept, prefixLength: {min: 1}}`, "bad .spec.importV4[0].prefixLength is set without cidr"},
		{`{action: Accept, cidr: "fd00::/8", matchOperator: In}`, "bad .spec.importV4[0].cidr is \"fd00::/8\", which is not of the rule's address family"},
		{`{action: Accept, cidr: 10.0.0.1/8, matchOperator: In}`, "bad .spec.importV4[0].cidr is \"10.0.0.1/8\", which has bits set"},
		{`{action: Accept, cidr: 10.0.0.0/8, matchOperator: In, prefixLength: {max: 33}}`, "bad .spec.importV4[0].prefixLength.max is 33; must be 0 to 32"},
		{`{action: Accept, cidr: 10.0.0.0/8, matchOperator: Equal, prefixLength: {max: 9}}`, "ignored .spec.importV4[0].prefixLength is set with matchOperator Equal"},
		{`{action: Accept, cidr: 10.0.0.0/8, matchOperator: NotEqual, prefixLength: {max: 9}}`, "ignored .spec.importV4[0].prefixLength is set with matchOperator NotEqual"},
		{`{action: Accept, source: Elsewhere}`, "bad .spec.importV4[0].source"},
		{`{action: Accept, peerType: ibgp}`, "bad .spec.importV4[0].peerType"},
		{`{action: Accept, interface: "eth 0"}`, "bad .spec.importV4[0].interface"},
		{`{action: Accept, communities: {values: []}}`, "bad .spec.importV4[0].communities.values has 0 entries"},
		{`{action: Accept, communities: {values: ["1:65536"]}}`, "bad .spec.importV4[0].communities.values[0]"},
		{`{action: Accept, priority: 0}`, "bad .spec.importV4[0].priority is 0; must be 1 to 2147483646"},
		{`{action: Reject, operations: [{setPriority: {value: 1}}]}`, "bad .spec.importV4[0].operations are set with action Reject"},
		{`{action: Accept, operations: [{}]}`, "bad .spec.importV4[0].operations[0] sets 0 of"},
		{`{action: Accept, operations: [{setPriority: {value: 1}, addCommunity: {value: "1:1"}}]}`, "bad .spec.importV4[0].operations[0] sets 2 of"},
		{`{action: Accept, operations: [{prependASPath: {prefix: []}}]}`, "bad .spec.importV4[0].operations[0].prependASPath.prefix has 0"},
		{`{action: Accept, operations: [{prependASPath: {prefix: [0]}}]}`, "bad .spec.importV4[0].operations[0].prependASPath.prefix has the AS number 0"},
	} {
		expect(t, tc.rule, build(filterObject(t, "importV4: ["+tc.rule+"]")), tc.want)
	}
}

// TestFiltersStay checks that a session keeps the last valid version of a filter that is deleted or becomes invalid.
func TestFiltersStay(t *testing.T) {
	var snap *model.Snapshot
	p := &Publisher{Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Publish: func(s *model.Snapshot) { snap = s }}
	one := filterObject(t, "importV4: [{action: Reject}]")
	two := filterObject(t, "exportV4: [{action: Reject}]")
	mesh := config("default", nil)
	mesh.Annotations = map[string]string{AnnotationMeshFilters: "f, g"}
	for _, step := range []struct {
		name    string
		objects []metav1.Object
		filters string // "in" or "out": the direction in which filter f rejects; "": no filter
		problem string
	}{
		{"not there yet", []metav1.Object{namedBy("f")}, "", "names the BGPFilter f, of which there is no valid version; until there is one, these sessions import and export only"},
		{"invalid", []metav1.Object{namedBy("f"), filterObject(t, "importV4: [{}]")}, "", "no valid version"},
		{"there", []metav1.Object{namedBy("f"), one}, "in", ""},
		{"gone", []metav1.Object{namedBy("f")}, "in", "names the BGPFilter f, which was deleted; its last version stays applied"},
		{"still gone", []metav1.Object{namedBy("f", "f")}, "in", "its last version stays applied"},
		{"another one", []metav1.Object{namedBy("f"), two}, "out", ""},
		{"no longer referenced", []metav1.Object{namedBy(), two}, "", ""},
		{"named when it is gone", []metav1.Object{namedBy("f")}, "", "no valid version"},
		{"the mesh names it", []metav1.Object{mesh, two}, "out", "names the BGPFilter g, of which"},
	} {
		in := Input{}
		for _, o := range step.objects {
			in.Objects = append(in.Objects, Sourced{Object: Check(o, Options{})})
		}
		p.Update(in)
		got := ""
		for _, f := range snap.Filters {
			if got = "out"; len(f.ImportV4) > 0 {
				got = "in"
			}
		}
		if got != step.filters {
			t.Errorf("%s: filters %+v, want %q", step.name, snap.Filters, step.filters)
		}
		if reported := fmt.Sprint(snap.Problems); step.problem == "" && len(snap.Problems) > 0 || !strings.Contains(reported, step.problem) {
			t.Errorf("%s: problems %s, want %q", step.name, reported, step.problem)
		}
	}
}
