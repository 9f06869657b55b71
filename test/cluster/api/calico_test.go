package api_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"

	"github.com/causeway-net/causeway/internal/datastore/crdschema"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// exception excuses the objects with a problem that matches "KIND FIELD MESSAGE".
type exception struct {
	name    string
	problem *regexp.Regexp
}

// invalidKubernetesPolicy applies only if the API server rejects the same spec in a NetworkPolicy.
var invalidKubernetesPolicy = exception{"a staged policy that Kubernetes rejects", regexp.MustCompile(`^StagedKubernetesNetworkPolicy `)}

// stayRejected are the objects that Calico accepts and Causeway rejects. docs/reference/compatibility.md lists them.
var stayRejected = []exception{
	{"notICMP without an ICMP protocol", regexp.MustCompile(`\.notICMP is set; the rule's protocol`)},
	{"more than 1,000 nested parentheses", regexp.MustCompile(`at most 1000 nested parentheses`)},
	{"more than 20,000 rules", regexp.MustCompile(`gress has \d+ items; the CRD allows at most 20000`)},
	{"more than 256 ports at both ends", regexp.MustCompile(`\.source\.ports has \d+ items; the CRD allows at most 256`)},
	{"invalid types with stagedAction Delete", regexp.MustCompile(`^Staged\w+ \.spec\.(types|policyTypes)\[`)},
	{"an invalid failsafe port", regexp.MustCompile(`^FelixConfiguration \.spec\.failsafe\w+\[\d+\]\.(protocol|port|net) is`)},
	invalidKubernetesPolicy,
}

// passAdmission are the faults that only the agent detects. Calico's CRDs admit them too.
var passAdmission = []exception{
	{"a selector's syntax", regexp.MustCompile(`elector selector ".*": column`)},
	{"a reversed port range, or a port above 65535 in a string", regexp.MustCompile(`orts\[\d+\] is "[0-9:]+"; (the end of the range|must be a port)`)},
	{"an unusual spelling of a wrong protocol", regexp.MustCompile(`rotocol is "\d+"; must be|rule's protocol must then be|ipVersion is \d with protocol`)},
	{"a HostEndpoint's interface or port", regexp.MustCompile(`^HostEndpoint \.spec\.(interfaceName|ports)`)},
	{"an invalid failsafe port", regexp.MustCompile(`^FelixConfiguration .*failsafe`)},
	invalidKubernetesPolicy,
}

// outcome has the reasons for which each part of Causeway rejects an object. All are empty for an accepted object.
type outcome struct {
	admission error
	agent     []string
	schema    []string // `takeover check` reports these and the agent's
	check     []string // of `causewayctl check`
}

func rejections(kind string, problems []model.Problem) []string {
	var out []string
	for _, p := range problems {
		if !p.Ignored {
			out = append(out, kind+" "+p.Field+" "+p.Message)
		}
	}
	return out
}

// admissionError returns the error of a dry run, or nil if the object is valid.
func admissionError(t *testing.T, r dynamic.ResourceInterface, c candidate) error {
	t.Helper()
	_, err := r.Create(t.Context(), c.Unstructured, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}, FieldValidation: metav1.FieldValidationStrict})
	switch {
	case err == nil, apierrors.IsAlreadyExists(err):
		return nil
	case !apierrors.IsInvalid(err) && !apierrors.IsBadRequest(err):
		t.Fatalf("%.300s: %v", c.text, err)
	}
	return err
}

func agentRejections(t *testing.T, c candidate) []string {
	t.Helper()
	typed, err := kubeapi.Scheme.New(c.GroupVersionKind())
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(c.text, typed); err != nil {
		return []string{c.GetKind() + " " + err.Error()}
	}
	return rejections(c.GetKind(), watch.Check(typed.(metav1.Object), watch.Options{Node: "a", NamespaceLabels: true, Policy: true}).Problems)
}

func outcomeOf(t *testing.T, c candidate) outcome {
	t.Helper()
	var content map[string]any
	decoder := json.NewDecoder(bytes.NewReader(c.text))
	decoder.UseNumber()
	if err := decoder.Decode(&content); err != nil {
		t.Fatal(err)
	}
	result, err := file.Check([]string{manifestFile(t, string(c.text))}, watch.Options{Policy: true})
	if err != nil {
		t.Fatal(err)
	}
	return outcome{
		admission: admissionError(t, resource(t, c.Unstructured), c),
		agent:     agentRejections(t, c),
		schema:    rejections(c.GetKind(), crdschema.Validate(c.GetKind(), content)),
		check:     rejections(c.GetKind(), result.Problems),
	}
}

// kubernetesRejects reports whether the API server rejects the NetworkPolicy that a staged policy previews.
func kubernetesRejects(t *testing.T, staged candidate) bool {
	t.Helper()
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	enforced := candidate{Unstructured: staged.DeepCopy(), text: staged.text}
	enforced.SetGroupVersionKind(networkingv1.SchemeGroupVersion.WithKind("NetworkPolicy"))
	spec, _ := enforced.Object["spec"].(map[string]any)
	delete(spec, "stagedAction")
	policies := client.Resource(networkingv1.SchemeGroupVersion.WithResource("networkpolicies")).Namespace(staged.GetNamespace())
	return admissionError(t, policies, enforced) != nil
}

// excuse returns the name of an exception for the first problem. It returns "" unless each problem has an exception.
func excuse(t *testing.T, c candidate, exceptions []exception, problems []string) string {
	t.Helper()
	name := ""
	for _, problem := range slices.Backward(problems) {
		i := slices.IndexFunc(exceptions, func(e exception) bool { return e.problem.MatchString(problem) })
		if i < 0 {
			return ""
		}
		name = exceptions[i].name
		if name == invalidKubernetesPolicy.name && !kubernetesRejects(t, c) {
			return ""
		}
	}
	return name
}

func admitsTypo(t *testing.T) bool { return dryRun(t, egressTo("ports: [80-90]")) == nil }

// rejectTypos adds the admission policies with which a default installation rejects policies.
func rejectTypos(t *testing.T) {
	t.Helper()
	domainsReady(t)
	applyFile(t, typos)
	briefly.Until(t, "the admission policy applies", func() bool { return !admitsTypo(t) })
}

// allowTypos removes the admission policy for ports, because TestTypos begins without it.
func allowTypos(t *testing.T) {
	t.Helper()
	if out, err := kubectl(t, "delete", "-f", typos); err != nil {
		t.Fatal(out, err)
	}
	briefly.Until(t, "the admission policy is gone", func() bool { return admitsTypo(t) })
}

// TestCalicoObjects checks that Causeway accepts the objects that Calico 3.32.1 accepts, that `takeover check` can name
// the exceptions, and that the agent applies the objects that the API server admits.
func TestCalicoObjects(t *testing.T) {
	rejectTypos(t)
	defer allowTypos(t)
	t.Log("seed", *calicoSeed)
	objects := candidates(t, *calicoSeed, *calicoMutations)
	verdicts := calicoVerdicts(t, objects)
	counts := map[string]int{}
	for _, c := range objects {
		calicoAccepts, recorded := verdicts[c.id]
		if !recorded {
			t.Fatalf("%s has no verdict for %.300s; run the test with -calico", verdictsFile, c.text)
		}
		o := outcomeOf(t, c)
		fail := func(fault string) {
			t.Errorf("%s: %.400s\nadmission: %.400v\nagent: %.300q\nschema: %.300q\ncheck: %.300q", fault, c.text, o.admission, o.agent, o.schema, o.check)
		}
		accepted := o.admission == nil && len(o.agent)+len(o.schema)+len(o.check) == 0
		counts[fmt.Sprintf("Calico accepts: %t, Causeway accepts: %t", calicoAccepts, accepted)]++
		if calicoAccepts && !accepted {
			name := excuse(t, c, stayRejected, slices.Concat(o.agent, o.schema))
			counts["stays rejected: "+name]++
			if name == "" || len(o.check) == 0 {
				fail("only Calico accepts")
			}
		}
		if o.admission == nil && len(o.agent) > 0 {
			name := excuse(t, c, passAdmission, o.agent)
			counts["passes admission: "+name]++
			if name == "" {
				fail("admitted, but not applied")
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%5d %s", counts[name], name)
	}
	for _, e := range stayRejected {
		if counts["stays rejected: "+e.name] == 0 {
			t.Errorf("no object is rejected for %s; remove the exception, also from docs/reference/compatibility.md", e.name)
		}
	}
}
