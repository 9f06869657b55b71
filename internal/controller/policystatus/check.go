package policystatus

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cnpv1alpha2 "sigs.k8s.io/network-policy-api/apis/v1alpha2"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// conditionReady is Calico's condition type for Tiers. It is also used for ClusterNetworkPolicies, whose API defines
// none.
const (
	conditionReady = "Ready"

	reasonActive        = "Active"
	reasonNotInForce    = "NotInForce"
	reasonNotActedOn    = "PartlyActedOn"
	eventNotInForce     = "NotInForce"
	eventNotActedOn     = "NotActedOn"
	lastValidStays      = "The last valid version, if any, remains active."
	eventRepeatInterval = 30 * time.Minute // the API server deletes events after an hour
	clusterPolicyPath   = "/apis/policy.networking.k8s.io/v1alpha2/clusternetworkpolicies"
)

// checkedObject is the cached form of a policy or tier: its identity and its validation problems.
type checkedObject struct {
	metav1.ObjectMeta // see minimalMeta
	key               model.Object
	kind, apiVersion  string // for the event's object reference
	tier              string // the policy's tier
	problems          []model.Problem
	conditions        []metav1.Condition // only for Tiers and ClusterNetworkPolicies
}

// minimalMeta returns only the identity, versions and deletion state of an object.
func minimalMeta(o *metav1.ObjectMeta) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Name: o.Name, Namespace: o.Namespace, UID: o.UID, ResourceVersion: o.ResourceVersion, Generation: o.Generation,
		DeletionTimestamp: o.DeletionTimestamp, Finalizers: o.Finalizers,
	}
}

// checkTransform is the informers' transform. It replaces each object with its checkedObject.
func checkTransform(obj any) (any, error) {
	if o := checkObject(obj); o != nil {
		return o, nil
	}
	return obj, nil
}

// checkObject validates a policy or tier with the agents' rules. It returns nil for any other type.
func checkObject(obj any) *checkedObject {
	var out checkedObject
	var fields *v3.PolicyFields
	own := v3.SchemeGroupVersion.String()
	switch x := obj.(type) {
	case *networkingv1.NetworkPolicy:
		out = checkedObject{ObjectMeta: x.ObjectMeta, kind: "NetworkPolicy", apiVersion: "networking.k8s.io/v1", tier: model.TierDefault}
	case *cnpv1alpha2.ClusterNetworkPolicy:
		out = checkedObject{ObjectMeta: x.ObjectMeta, kind: "ClusterNetworkPolicy", apiVersion: cnpv1alpha2.GroupVersion.String(), conditions: x.Status.Conditions}
	case *v3.Tier:
		out = checkedObject{ObjectMeta: x.ObjectMeta, kind: v3.KindTier, apiVersion: own}
		if x.Status != nil {
			out.conditions = x.Status.Conditions
		}
	case *v3.NetworkPolicy:
		out, fields = checkedObject{ObjectMeta: x.ObjectMeta, kind: "NetworkPolicy"}, &x.Spec.PolicyFields
	case *v3.GlobalNetworkPolicy:
		out, fields = checkedObject{ObjectMeta: x.ObjectMeta, kind: "GlobalNetworkPolicy"}, &x.Spec.PolicyFields
	case *v3.StagedNetworkPolicy:
		out, fields = checkedObject{ObjectMeta: x.ObjectMeta, kind: "StagedNetworkPolicy"}, &x.Spec.PolicyFields
	case *v3.StagedGlobalNetworkPolicy:
		out, fields = checkedObject{ObjectMeta: x.ObjectMeta, kind: "StagedGlobalNetworkPolicy"}, &x.Spec.PolicyFields
	case *v3.StagedKubernetesNetworkPolicy:
		out = checkedObject{ObjectMeta: x.ObjectMeta, kind: "StagedKubernetesNetworkPolicy", apiVersion: own, tier: model.TierDefault}
	default:
		return nil
	}
	checked := watch.Check(obj.(metav1.Object), watch.Options{NamespaceLabels: true, Policy: true})
	out.key, out.problems = checked.Key, checked.Problems
	if fields != nil {
		out.apiVersion, out.tier = own, cmp.Or(fields.Tier, model.TierDefault)
		for i, r := range fields.Ingress {
			if r.HTTP != nil {
				out.problems = append(out.problems, model.Problem{Object: out.key, Field: fmt.Sprintf(".spec.ingress[%d].http", i), Ignored: true,
					Message: "is not supported: the rule denies all traffic that its other fields match"})
			}
		}
	}
	out.ObjectMeta = minimalMeta(&out.ObjectMeta)
	return &out
}

// allProblems returns the object's own problems, plus one if its tier is missing or invalid. tier reports whether a
// tier exists and is valid.
func allProblems(o *checkedObject, tier func(string) bool) []model.Problem {
	if o.tier == "" || tier(o.tier) || slices.ContainsFunc(o.problems, disables) {
		return o.problems
	}
	return append(slices.Clone(o.problems), model.Problem{
		Object: o.key, Field: ".spec.tier", Message: fmt.Sprintf("is %s, which does not exist or is invalid; must be the name of a Tier", o.tier),
	})
}

func disables(p model.Problem) bool { return !p.Ignored }

// builtin lists the tiers that exist even without a Tier object.
var builtin = []string{model.TierAdmin, model.TierDefault, model.TierBaseline}

// texts joins problems into an event note: the ones that disable the object if disabling is set, else the rest.
func texts(of []model.Problem, disabling bool) string {
	var out []string
	for _, p := range of {
		if disables(p) == disabling {
			out = append(out, strings.TrimPrefix(p.Field+": "+p.Message, ": "))
		}
	}
	return strings.Join(out, "; ")
}

// readiness returns the Ready condition for an object with the given problems.
func readiness(of []model.Problem, generation int64) metav1.Condition {
	c := metav1.Condition{Type: conditionReady, Status: metav1.ConditionTrue, Reason: reasonActive, ObservedGeneration: generation}
	switch wrong, ignored := texts(of, true), texts(of, false); {
	case wrong != "":
		c.Status, c.Reason, c.Message = metav1.ConditionFalse, reasonNotInForce, wrong+". "+lastValidStays
	case ignored != "":
		c.Reason, c.Message = reasonNotActedOn, "Ignored: "+ignored
	}
	return c
}

// problemCount counts the objects of one kind that are disabled, and that have ignored fields.
type problemCount struct{ disabled, ignored int }

func countProblems(found map[string][]model.Problem) map[string]problemCount {
	out := map[string]problemCount{}
	for _, of := range found {
		t := out[of[0].Object.Kind]
		if slices.ContainsFunc(of, disables) {
			t.disabled++
		} else {
			t.ignored++
		}
		out[of[0].Object.Kind] = t
	}
	return out
}
