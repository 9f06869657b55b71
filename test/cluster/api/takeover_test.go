package api_test

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/check"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/takeover/detect/detecttest"
	"github.com/causeway-net/causeway/takeover/transfer"
)

// storedObjects returns the corpus, the examples of the CRDs' rules, and the unusual pools and BGP objects, as objects of
// crd.projectcalico.org/v1. It omits those whose metadata no CRD accepts.
func storedObjects(t *testing.T) (out []*unstructured.Unstructured) {
	t.Helper()
	all := candidates(t, *calicoSeed, *calicoMutations)
	var manifests []string
	for _, r := range refusals {
		manifests = append(manifests, r.manifest)
	}
	routing, err := os.ReadFile("../../calicodiff/routes/testdata/objects.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(routing)) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.SplitN(line, " ", 4); len(words) == 4 {
			manifests = append(manifests, object(words[1], words[2], "spec: "+words[3]))
		}
	}
	manifests = append(manifests,
		object(v3.KindGlobalNetworkSet, `label, annotations: {projectcalico.org/metadata: '{"labels":{"a b":"c"}}'}`, "spec: {}"),
		object(v3.KindBGPConfiguration, "default", "spec: {serviceExternalIPs: [{cidr: 192.0.2.1}]}"),
		object(v3.KindBGPConfiguration, "default", "spec: {prefixAdvertisements: [{cidr: 192.0.2.1, communities: ['1:1']}]}"),
		object(v3.KindBGPFilter, "single", "spec: {exportV4: [{action: Accept, matchOperator: In, cidr: 192.0.2.1}]}"),
		object(v3.KindBGPFilter, "single", "spec: {exportV6: [{action: Accept, matchOperator: In, cidr: 192.0.2.0/24}]}"),
		pool("balancer", "cidr: 10.0.0.0/16, allowedUses: [LoadBalancer], nodeSelector: ''"),
		peer("peerIP: 192.0.2.1, asNumber: 1, peerInterface: eth0"),
		object(v3.KindFelixConfiguration, "default", "spec: {dnsTrustedServers: [example.org]}"),
		pool("balancer", "cidr: 10.0.0.0/16, allowedUses: [LoadBalancer], ipipMode: Always"),
		rule("ingress", "source: {nets: [0.0.0.0]}"),
		rule("ingress", "ipVersion: 6, source: {nets: [192.0.2.1, '2001:db8::1']}"),
		rule("ingress", "source: {nets: ['::ffff:10.0.0.0/104', 'fd00::/8']}"),
		rule("ingress", "source: {nets: ['::ffff:192.0.2.1']}"))
	var texts [][]byte
	for _, c := range all {
		texts = append(texts, c.text)
	}
	for _, manifest := range manifests {
		texts = append(texts, encodeJSON(t, decodeYAML(t, manifest)))
	}
	for _, text := range texts {
		o := &unstructured.Unstructured{}
		if err := o.UnmarshalJSON(text); err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(convert.Kinds, func(k convert.Kind) bool { return k.Kind == o.GetKind() })
		if i < 0 || o.GetKind() == v3.KindIPAMBlock { // only the complete check reads blocks
			continue
		}
		kind := convert.Kinds[i]
		o.SetGroupVersionKind(convert.Stored.WithKind(kind.CalicoKind))
		if kind.Namespaced {
			o.SetNamespace("default")
		}
		if len(validation.ValidateObjectMetaAccessor(o, kind.Namespaced, validation.NameIsDNSSubdomain, field.NewPath("metadata"))) == 0 {
			out = append(out, o)
		}
	}
	return out
}

// clustersOf distributes objects over clusters, so that no two objects of a cluster conflict.
func clustersOf(objects []*unstructured.Unstructured) (clusters [][]*unstructured.Unstructured) {
	taken := map[string]int{}
	for _, o := range objects {
		key := o.GetKind()
		if key != v3.KindIPPool && key != v3.KindBGPPeer {
			key += " " + strings.TrimPrefix(o.GetName(), "default.")
		}
		if taken[key] == len(clusters) {
			clusters = append(clusters, nil)
		}
		clusters[taken[key]] = append(clusters[taken[key]], o)
		taken[key]++
	}
	return clusters
}

// TestTakeoverCheckAgrees compares the blockers of `takeover check` with the API server's verdicts on the copies that
// `takeover finish` would write.
func TestTakeoverCheckAgrees(t *testing.T) {
	rejectTypos(t)
	defer allowTypos(t)
	t.Log("seed", *calicoSeed)
	calico := takeover.Calico{Version: "v3.32.1", Namespace: "kube-system"}
	counts := map[string]int{}
	var answers strings.Builder
	for _, objects := range clustersOf(storedObjects(t)) {
		server := detecttest.NewServer(t, "")
		for _, o := range objects {
			server.Add(o)
		}
		report, err := check.Objects(t.Context(), server.Config, calico)
		if err != nil {
			t.Fatal(err)
		}
		client, err := detect.NewClient(server.Config)
		if err != nil {
			t.Fatal(err)
		}
		copies, err := transfer.Read(t.Context(), client, calico)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range copies {
			_, err := resource(t, o.Unstructured).Create(t.Context(), o.Unstructured, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			fmt.Fprintln(&answers, err)
			counts[compareVerdicts(t, report, o.Unstructured, err)]++
		}
	}
	t.Log(counts)
	for _, k := range convert.Kinds {
		for _, message := range creationRules(documents(t, crds+"/"+v3.GroupName+"_"+k.Resource+".yaml")[0].Object) {
			if !strings.Contains(answers.String(), message) && k.Kind != v3.KindIPAMBlock && !needsNoExample.MatchString(message) {
				t.Errorf("no copy breaks the rule %q of %s; add an example to refusals", message, k.Kind)
			}
		}
	}
}

// needsNoExample matches the rules that the conversion fulfils, and those of DNS names, which always block a takeover.
var needsNoExample = regexp.MustCompile(`^stagedAction is Delete|domains|^list a name`)

// creationRules returns the messages of the CEL rules in a part of a CRD that apply to a new object.
func creationRules(value any) (messages []string) {
	children, _ := value.([]any)
	if fields, ok := value.(map[string]any); ok {
		if rule, ok := fields["rule"].(string); ok && !strings.Contains(rule, "oldSelf") {
			return []string{fmt.Sprint(fields["message"])}
		}
		children = slices.Collect(maps.Values(fields))
	}
	for _, child := range children {
		messages = append(messages, creationRules(child)...)
	}
	return messages
}

// compareVerdicts returns the class of a copy. err is the result of its dry run.
func compareVerdicts(t *testing.T, report *check.Report, o *unstructured.Unstructured, err error) string {
	t.Helper()
	prefix := model.Object{Kind: o.GetKind(), Namespace: o.GetNamespace(), Name: o.GetName()}.String() + ": "
	var blockers, invalid []string
	for _, f := range report.Blockers {
		for _, line := range f.Objects {
			if problem, ok := strings.CutPrefix(line, prefix); ok {
				blockers = append(blockers, problem)
				if f.Problem == "Causeway would reject these objects." {
					invalid = append(invalid, problem)
				}
			}
		}
	}
	c := candidate{Unstructured: o, text: encodeJSON(t, o.Object)}
	switch {
	case err != nil && !apierrors.IsAlreadyExists(err):
		if len(blockers) == 0 {
			t.Errorf("the check misses a refusal: %.400s\n%.400v", c.text, err)
		}
		return "refused"
	case len(invalid) == 0:
		return "admitted"
	case len(agentRejections(t, c)) == 0 && !strings.Contains(fmt.Sprint(invalid), "Secret"):
		t.Errorf("the check rejects a valid object: %.400s\n%.400q", c.text, invalid)
	}
	return "admitted, but invalid for the agents"
}
