package analysis

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// markUnchanged marks the edits without effect.
func (e *evaluator) markUnchanged(edits []Edit) {
	before, after := e.rulesets[0], e.rulesets[1]
	for i, x := range edits {
		var same bool
		switch {
		case x.Action != Changed:
		case x.Kind == release.Service:
			id := model.ServiceID{Namespace: x.Namespace, Name: x.Name}
			same = before.services.get(id).equal(after.services.get(id))
		case after.workloads[x.Object] != nil:
			same = reflect.DeepEqual(before.workloads[x.Object], after.workloads[x.Object])
		case after.byKey[x.Object] != nil && x.Kind != v3.KindHostEndpoint:
			same = reflect.DeepEqual(before.byKey[x.Object], after.byKey[x.Object])
		}
		if same {
			edits[i].Action = Unchanged
		}
	}
}

// review warns of the edits that may not work as intended.
func (e *evaluator) review(out *Outcome, change Change) {
	before, after := e.rulesets[0], e.rulesets[1]
	live, previous := byKey(e.cluster.Objects), byKey(change.Previous)
	for _, m := range change.Apply {
		spec, _ := m.Content["spec"].(map[string]any)
		egress, _ := spec["egress"].([]any)
		was, _ := before.byKey[m.Key].(model.Policy)
		otherTypes := !was.ForIngress || was.ForEgress != (len(egress) > 0)
		if was.ID.Kind == model.PolicyKubernetes && !e.cluster.Standalone && spec["policyTypes"] == nil && otherTypes && !change.Replace {
			const text = "%s has no policyTypes, so an update may keep the present ones; add them"
			// The result of a client-side apply is certain with its earlier manifest, and that of a server-side apply with a dry run.
			update := change.Update(m, live[m.Key].Content, previous[m.Key].Content)
			_, tried := change.DryRun[m.Key]
			certain := update.Original != nil || update.Manager != "" && tried
			if certain || slices.Contains(out.Edits, Edit{Object: m.Key, Action: Unchanged}) {
				out.warn(text, m.Key)
			} else {
				out.lack(text, m.Key)
			}
		}
		for _, p := range m.Problems {
			if release.RoleOf(m) == release.Policy && p.Field != ".spec.stagedAction" {
				out.warn("%s", p)
			}
		}
	}
	for _, x := range out.Edits {
		was, _ := before.byKey[x.Object].(model.Policy)
		now, isPolicy := after.byKey[x.Object].(model.Policy)
		switch {
		case !x.effective():
		case was.Untracked || now.Untracked:
			out.warn("%s has doNotTrack: untracked traffic has no records, and its replies are not evaluated", x.Object)
		case isPolicy && after.engine.Applies(now.ID) == 0:
			out.warn("%s selects no pod and no host endpoint", x.Object)
		case x.Kind == v3.KindKubeControllersConfiguration:
			out.lack("%s: the HostEndpoints that the controller would delete, or create from templates, are not previewed", x.Object)
		}
	}
}

// reviewInput reports the parts of a change whose effect is unknown.
func (e *evaluator) reviewInput(out *Outcome, edited *editor, change Change) {
	for _, owner := range slices.SortedFunc(maps.Keys(edited.incomplete), func(a, b release.Owner) int { return compareKeys(ownerKey(a), ownerKey(b)) }) {
		out.lack("the release %s also has %s; pass --release %[1]s if the change removes them, or else the earlier files as --previous",
			owner.Name, list(edited.incomplete[owner]))
	}
	if edited.unmarkedRelease {
		out.lack("no object in the cluster is marked as part of the release %s, so its removed objects are unknown; pass the earlier files as --previous", change.Release.Name)
	}
	if len(edited.sharedPorts) > 0 {
		out.lack("%s: a client-side apply loses or mixes ports with the same number; apply on the server's side, and pass --field-manager", list(edited.sharedPorts))
	}
	hasApplications := change.Release.Name != ""
	for _, m := range slices.Concat(change.Apply, change.Previous) {
		role := release.RoleOf(m)
		hasApplications = hasApplications || role == release.Template || role == release.Balancer
	}
	if hasApplications && !e.cluster.Standalone && !e.cluster.HasApplications {
		out.lack("the cluster's workloads were not read; allow listing them as deploy/operator.yaml does, or write a new export")
	}
	for key, m := range byKey(e.cluster.Objects) {
		if key.Kind == v3.KindFelixConfiguration && e.ruleNames.all != "" && !reflect.DeepEqual(dnsSettings(m.Content), dnsSettings(edited.objects[key].Content)) {
			out.lack("%s: changes of dnsTrustedServers and dnsExtraTTL are not previewed", key)
		}
	}
}

func ownerKey(o release.Owner) model.Object {
	return model.Object{Namespace: o.Namespace, Name: o.Name}
}

func dnsSettings(configuration map[string]any) (out []string) {
	for _, field := range []string{"dnsTrustedServers", "dnsExtraTTL"} {
		value, _, _ := unstructured.NestedFieldNoCopy(configuration, "spec", field)
		out = append(out, fmt.Sprint(value))
	}
	return out
}

// reviewEvidence reports the records that the preview could not read or decide.
func (o *Outcome) reviewEvidence() {
	var nodes []string
	for _, g := range o.Gaps {
		if g.HidesRecords() {
			nodes = append(nodes, g.Node)
		}
	}
	if len(nodes) > 0 && slices.ContainsFunc(o.Edits, Edit.effective) {
		o.lack("the records of %s are unavailable", list(nodes))
	}
	// A flow that never worked cannot break, and neither can a flow of a deleted namespace.
	uncertain := slices.DeleteFunc(slices.Clone(o.Uncertain), func(f Finding) bool { return f.Failed || f.Doubt == DeletedNamespace })
	if len(uncertain) > 0 {
		o.lack("%s uncertain", plural.Count(len(uncertain), "flow is", "flows are"))
	}
}

// warnOfUnrecorded warns if the change concerns traffic that has no records.
func (e *evaluator) warnOfUnrecorded(out *Outcome) {
	before, after := e.rulesets[0], e.rulesets[1]
	var nodes, ambiguous, silent []string
	for node, names := range after.interfaces {
		if len(names) > 1 && names[0] == "" {
			ambiguous = append(ambiguous, node)
		}
		if slices.ContainsFunc(names, func(n string) bool { return !slices.Contains(before.interfaces[node], n) }) && !slices.Contains(before.interfaces[node], "*") {
			nodes = append(nodes, node)
		}
	}
	if len(ambiguous) > 0 {
		out.warn("a host endpoint without interfaceName may hide the others of %s from the preview", list(ambiguous))
	}
	if len(nodes) > 0 {
		out.warn("the change adds a host endpoint on %s: without one, a node records only its traffic with pods", list(nodes))
	}
	recorded := map[name]bool{}
	for _, s := range e.subjects {
		recorded[nameOf(&s.Identity)] = recorded[nameOf(&s.Identity)] || s.recorded
	}
	for _, s := range e.subjects {
		if was, now := before.program.Endpoints[s.link], after.program.Endpoints[s.link]; !recorded[nameOf(&s.Identity)] && !was.Equal(&now) {
			silent = append(silent, s.Title())
		}
	}
	if len(silent) > 0 {
		out.warn("the change selects workloads without records: %s", list(silent))
	}
}
