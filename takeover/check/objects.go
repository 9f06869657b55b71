package check

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	cnpv1alpha2 "sigs.k8s.io/network-policy-api/apis/v1alpha2"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/crdschema"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/takeover/export"
)

func keyOf(o *unstructured.Unstructured) model.Object {
	return model.Object{Kind: o.GetKind(), Namespace: o.GetNamespace(), Name: o.GetName()}
}

// readObjects converts Calico's configuration as the agents and `takeover finish` will.
func (c *checker) readObjects(ctx context.Context) error {
	stored, err := export.ReadResources(ctx, c.client, export.Settings())
	if err != nil {
		return err
	}
	for _, o := range stored {
		converted := c.convert(o)
		if converted == nil {
			continue
		}
		key := keyOf(converted)
		if first, ok := c.stored[key]; ok {
			c.reject(model.Problem{Object: key, Field: ".metadata.name", Message: fmt.Sprintf("is stored twice, as %s and as %s", first, o.GetName())})
			continue
		}
		c.stored[key] = o.GetName()
		c.checkPolicyName(o, key)
		for _, field := range convert.Unknown(o) {
			c.addProblem(model.Problem{Object: key, Field: field, Message: unknownMessage, Ignored: true})
		}
		c.converted = append(c.converted, converted)
	}
	c.checkFelix()
	var notes []string
	c.converted, notes = convert.Settings(c.Calico, c.converted)
	for _, note := range notes {
		c.addNote(note)
	}
	for _, o := range c.converted {
		c.addConverted(o)
	}
	return c.client.Each(ctx, convert.Stored.WithResource("clusterinformations"), func(o *unstructured.Unstructured) { c.addConverted(c.convert(o)) })
}

// convert returns nil, and records a blocker, if the object cannot be converted.
func (c *checker) convert(stored *unstructured.Unstructured) *unstructured.Unstructured {
	o, err := convert.ToV3(stored)
	if err != nil {
		c.reject(model.Problem{Object: keyOf(stored), Message: err.Error()})
		return nil
	}
	return o
}

// addConverted checks an object against its CRD, and adds it to the agents' input. It returns the decoded object, or nil.
func (c *checker) addConverted(o *unstructured.Unstructured) runtime.Object {
	if o == nil {
		return nil
	}
	key := keyOf(o)
	typed, content, err := decode(o)
	if err != nil {
		c.reject(model.Problem{Object: key, Message: err.Error()})
		return nil
	}
	isInput := key.Kind != v3.KindCalicoNodeStatus && key.Kind != v3.KindClusterInformation
	if isInput && !c.addObject(typed.(metav1.Object)).Valid() {
		return typed // its problems include the limits of the CRD
	}
	for _, p := range append(crdschema.Validate(key.Kind, content), refusalsOf(o, typed)...) {
		p.Object = key
		c.reject(p)
	}
	return typed
}

const unknownMessage = "is a field that Causeway does not have"

// decode returns the typed object, and its content with numbers as json.Number.
func decode(o *unstructured.Unstructured) (typed runtime.Object, content map[string]any, err error) {
	if typed, err = kubeapi.Scheme.New(o.GroupVersionKind()); err != nil {
		return nil, nil, err
	}
	data, err := json.Marshal(o.Object)
	if err != nil {
		return nil, nil, err
	}
	numbers := json.NewDecoder(bytes.NewReader(data))
	numbers.UseNumber()
	if err := numbers.Decode(&content); err != nil {
		return nil, nil, err
	}
	return typed, content, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, typed)
}

func (c *checker) addObject(o metav1.Object) *watch.Object {
	checked := watch.Check(o, c.options)
	if checked.HasDomains() {
		c.blockPolicy(model.Problem{Object: checked.Key, Message: "has domains, allowedEgressDomains or domainNames, which Calico ignores; add them after `takeover finish`"})
	}
	c.objects = append(c.objects, watch.Sourced{Object: checked})
	c.typed = append(c.typed, o)
	return checked
}

// readKubernetesPolicies reads the policies that are not Calico's objects.
func (c *checker) readKubernetesPolicies(ctx context.Context) error {
	err := detect.EachItem(ctx, "networkpolicies", c.client.Core.NetworkingV1().NetworkPolicies("").List, func(p *networkingv1.NetworkPolicy) { c.addObject(p) })
	if err != nil {
		return err
	}
	for _, resource := range []string{"adminnetworkpolicies", "baselineadminnetworkpolicies"} {
		err := c.client.Each(ctx, schema.GroupVersionResource{Group: cnpv1alpha2.GroupName, Version: "v1alpha1", Resource: resource}, func(o *unstructured.Unstructured) {
			c.faulty[string(model.PolicyCluster)] = true
			c.block("Causeway does not enforce AdminNetworkPolicies and BaselineAdminNetworkPolicies.",
				"Rewrite them as GlobalNetworkPolicies in a tier, or with Calico 3.32 as ClusterNetworkPolicies.", keyOf(o).String())
		})
		if err != nil {
			return err
		}
	}
	return c.client.Each(ctx, schema.GroupVersion(cnpv1alpha2.GroupVersion).WithResource("clusternetworkpolicies"), func(o *unstructured.Unstructured) {
		var p cnpv1alpha2.ClusterNetworkPolicy
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &p); err != nil {
			c.reject(model.Problem{Object: keyOf(o), Message: err.Error()})
			return
		}
		c.addObject(&p)
		if !c.Calico.AtLeast(32) {
			c.faulty[string(model.PolicyCluster)] = true
			c.block("Causeway enforces ClusterNetworkPolicies, which Calico ignores before 3.32.", "Delete them until the takeover is finished.", keyOf(o).String())
		}
	})
}

// readSecrets reads the BGP passwords. checkObjects reports the peers whose Secret is missing.
func (c *checker) readSecrets(ctx context.Context) error {
	for _, name := range export.PasswordSecrets(c.converted) {
		secret, err := c.client.Core.CoreV1().Secrets(c.Calico.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err == nil {
			c.addObject(secret)
		} else if !apierrors.IsNotFound(err) {
			return fmt.Errorf("get the Secret with BGP passwords: %w", err)
		}
	}
	return nil
}

// checkObjects builds an agent's snapshot, and classifies its problems.
func (c *checker) checkObjects() *model.Snapshot {
	snapshot := watch.Build(watch.Input{Objects: c.objects}, c.options)
	for _, p := range snapshot.Problems {
		c.addProblem(p)
	}
	c.checkRoutes(snapshot)
	return snapshot
}

func (c *checker) reject(p model.Problem) {
	c.faulty[p.Object.Kind] = true
	c.block("Causeway would reject these objects.", "Correct or delete them.", p.String())
}

func (c *checker) addProblem(p model.Problem) {
	kind := p.Object.Kind
	switch unknown := p.Message == unknownMessage; {
	case !p.Ignored:
		c.reject(p)
	case kind == v3.KindFelixConfiguration:
		c.addIgnoredSetting(strings.TrimPrefix(p.Field, ".spec."), p.Object.String()+": "+p.Field, p.String())
	case export.Enforced(kind) && (unknown || kind == string(model.PolicyCluster)):
		c.blockPolicy(p)
	case kind == watch.KindNode, kind == v3.KindBGPConfiguration && p.Field == ".spec.programClusterRoutes",
		unknown && (kind == v3.KindBGPFilter || kind == v3.KindBGPPeer || kind == v3.KindIPPool):
		c.faulty[kind] = true
		c.block("Causeway would route differently because of these fields.", "Correct or remove them.", p.String())
	default:
		c.differ("Causeway accepts these objects with a warning.", "Correct the fields, or make sure that you do not need them.", p.String())
	}
}

// sameGroups are the lines of "Works the same", with the kinds that each counts.
var sameGroups = []struct {
	title string
	kinds []string
}{
	{"Pools", []string{v3.KindIPPool, v3.KindIPReservation, v3.KindIPAMConfiguration}},
	{"BGP", []string{v3.KindBGPConfiguration, v3.KindBGPPeer, v3.KindBGPFilter}},
	{"Policy", []string{
		string(model.PolicyKubernetes), string(model.PolicyCluster), v3.KindNetworkPolicy, v3.KindGlobalNetworkPolicy, v3.KindTier,
		v3.KindNetworkSet, v3.KindGlobalNetworkSet, v3.KindHostEndpoint,
		string(model.PolicyStagedKubernetes), string(model.PolicyStagedNamespaced), string(model.PolicyStagedGlobal),
	}},
}

// listSame lists the kinds of which no object has a blocker.
func (c *checker) listSame() {
	count := map[string]int{}
	for _, o := range c.objects {
		count[o.Key.Kind]++
	}
	if c.Calico.NoBGP { // convert.Settings creates or changes it
		delete(count, v3.KindBGPConfiguration)
	}
	for _, group := range sameGroups {
		var parts []string
		for _, kind := range group.kinds {
			if count[kind] > 0 && !c.faulty[kind] {
				parts = append(parts, plural.Count(count[kind], kind, strings.Replace(kind+"s", "Policys", "Policies", 1)))
			}
		}
		if len(parts) > 0 {
			c.Same = append(c.Same, group.title+": "+strings.Join(parts, ", ")+".")
		}
	}
}
