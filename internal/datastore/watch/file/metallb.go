package file

import (
	stdjson "encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/metallb"
	"github.com/causeway-net/causeway/internal/model"
)

func isMetalLBAPI(apiVersion string) bool { return strings.HasPrefix(apiVersion, metallb.Group+"/") }

// isMetalLBConfigMap reports whether m is the configuration of MetalLB up to 0.12.
func isMetalLBConfigMap(m map[string]any) bool {
	data, _ := m["data"].(map[string]any)
	config, _ := data["config"].(string)
	return m["kind"] == "ConfigMap" && strings.Contains(config, "address-pools")
}

// metalLBProblems reports an object of MetalLB, unless Check converts it.
func metalLBProblems(kind string, opt watch.Options) []model.Problem {
	switch {
	case !opt.KeepContent:
		return []model.Problem{{Message: "is MetalLB's, and is not read by the agent; `causewayctl check` prints the equivalent objects"}}
	case metallb.NewSpec(kind) != nil:
		return nil
	case kind == "ConfigMap":
		return []model.Problem{{Message: "is the configuration of MetalLB up to 0.12; convert it with MetalLB's configmaptocrs, and check the result"}}
	case kind == "AddressPool":
		return []model.Problem{{Message: "is a former kind of MetalLB; write it as an IPAddressPool, and a BGPAdvertisement if its protocol is bgp"}}
	case slices.Contains([]string{"MetalLB", "ConfigurationState", "ServiceBGPStatus", "ServiceL2Status"}, kind):
		return []model.Problem{{Message: "is not converted, because it describes MetalLB's own pods or state", Ignored: true}}
	}
	return []model.Problem{{Field: ".kind", Message: "must be IPAddressPool, BGPPeer, BGPAdvertisement, L2Advertisement, Community or BFDProfile"}}
}

// metalLBInput collects the input of metallb.Convert.
type metalLBInput struct {
	objects []*metallb.Object
	cluster metallb.Cluster
}

// add checks the fields of one of MetalLB's objects, and stores it if they are valid.
func (in *metalLBInput) add(v *version, source string) (problems []model.Problem) {
	var envelope struct {
		metav1.TypeMeta `json:",inline"`
		Metadata        metav1.ObjectMeta `json:"metadata"`
		Spec            any               `json:"spec"`
		Status          any               `json:"status"`
	}
	spec := metallb.NewSpec(v.key.Kind)
	s := strict{kind: v.key.Kind}
	s.check("", v.content, reflect.TypeOf(envelope))
	s.check(".spec", v.content["spec"], reflect.TypeOf(spec))
	if v.key.Name == "" {
		s.fail(".metadata.name", "is missing; every object needs a name")
	}
	for _, o := range in.objects {
		if o.Key.Kind == v.key.Kind && o.Key.Name == v.key.Name {
			s.fail("", "is defined in %s too; remove one of them", o.Source)
		}
	}
	for _, e := range s.errs {
		problems = append(problems, model.Problem{Field: e.path, Message: e.message})
	}
	for _, p := range v.ambiguous {
		if !secretOfText.MatchString(p.Field) { // the message has the value (I7)
			problems = append(problems, p)
		}
	}
	if len(problems) > 0 {
		return problems
	}
	envelope.Spec = spec
	if err := (Manifest{Key: v.key, Content: v.content}).Decode(&envelope); err != nil {
		return []model.Problem{{Message: err.Error()}}
	}
	in.objects = append(in.objects, &metallb.Object{Key: v.key, Source: source, Labels: envelope.Metadata.Labels, Spec: spec})
	return nil
}

// addExisting stores a valid object of Causeway if the conversion depends on its kind.
func (in *metalLBInput) addExisting(v *version) {
	if !slices.Contains([]string{v3.KindBGPConfiguration, v3.KindBGPPeer, v3.KindIPPool}, v.key.Kind) {
		return
	}
	typed, _ := Manifest{Key: v.key, Content: v.content}.Typed(watch.Options{}) // it was decoded before
	switch o := typed.(type) {
	case *v3.BGPPeer:
		in.cluster.Peers = append(in.cluster.Peers, o)
	case *v3.IPPool:
		in.cluster.Pools = append(in.cluster.Pools, o)
	case *v3.BGPConfiguration:
		if o.Name == "default" {
			in.cluster.Configuration = o
		}
	}
}

// convertMetalLB converts MetalLB's objects of all files together, because they refer to each other.
func (r *review) convertMetalLB() {
	if len(r.metalLB.objects) == 0 {
		return
	}
	result := metallb.Convert(r.metalLB.objects, r.metalLB.cluster)
	r.problems = append(r.problems, result.Problems...)
	if len(result.Objects) == 0 {
		return
	}
	out := Converted{Object: model.Object{Kind: "MetalLB", Name: "configuration"}, Source: "all files", Complete: true}
	out.Objects = result.Objects
	if result.Patch != "" {
		out.Commands = []string{fmt.Sprintf("kubectl patch bgpconfiguration default --type merge -p '%s'", result.Patch)}
	}
	r.converted = append(r.converted, out)
	// MetalLB accepts values that exceed Causeway's limits, such as a link-local pool.
	for _, o := range result.Objects {
		data, _ := stdjson.Marshal(o) // API types always encode
		manifests, _ := ParseManifests("", data, "", watch.Options{NamespaceLabels: true})
		for _, m := range manifests {
			for _, p := range m.Problems {
				p.Source = "the equivalent of MetalLB's objects"
				r.problems = append(r.problems, p)
			}
		}
	}
}
