// Package analysis evaluates recorded flows against policies. It previews a change, suggests NetworkPolicies and finds
// unused rules. It is pure, and converts and evaluates policies with the agent's code.
package analysis

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// Cluster has the present inputs of policy. Its JSON is part of the export file.
type Cluster struct {
	// Standalone is set for a directory datastore, where policy has no Namespaces, Services or pods of other nodes.
	Standalone bool `json:"standalone,omitempty"`
	// Objects are Namespaces, ServiceAccounts and the kinds of watch.PolicyObject.
	Objects  []file.Manifest `json:"objects"`
	Pods     []Pod           `json:"pods,omitempty"`
	Services []Service       `json:"services,omitempty"`
	// Applications has the Services, and the workloads that no other object controls. HasApplications is set if all
	// kinds of them were read.
	Applications    []file.Manifest `json:"applications,omitempty"`
	HasApplications bool            `json:"hasApplications,omitempty"`
	// Pools has the CIDRs of the IPPools.
	Pools []netip.Prefix `json:"pools,omitempty"`
	// NodeLocalDNS has the addresses of NodeLocal DNSCache. Its traffic is untracked, and so has no records.
	NodeLocalDNS []netip.Addr `json:"nodeLocalDNS,omitempty"`
	// Rejected describes the invalid objects that are missing from Objects.
	Rejected []string `json:"rejected,omitempty"`
}

// Pod is a pod of the pod network that has not ended.
type Pod struct {
	flows.Identity
	Node      string       `json:"node"`
	Addresses []netip.Addr `json:"addresses"`
	// Owner is set if a custom resource controls the pod or its Job.
	Owner *Owner `json:"owner,omitempty"`
	// Probes has the ports to which the kubelet connects. It is nil if they are unknown.
	Probes []uint16 `json:"probes"`
}

// Owner is a custom resource that controls pods.
type Owner struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

// Options returns the options with which the cluster's agents convert objects.
func (c *Cluster) Options() watch.Options {
	return watch.Options{Policy: true, NamespaceLabels: !c.Standalone}
}

// inputs are converted objects, without staged policies. It implements watch.PolicySink.
type inputs struct {
	source    *watch.Policies
	ordered   []model.PolicyInput
	byKey     map[model.Object]model.PolicyInput
	rejected  map[model.Object]error
	services  services
	workloads map[model.Object]*release.Workload
}

func (in *inputs) Set(v model.PolicyInput) error {
	in.ordered, in.byKey[v.Key()] = append(in.ordered, v), v
	return nil
}

func (*inputs) Remove(model.Object) {}

func (c *Cluster) convert(objects []file.Manifest) *inputs {
	in := &inputs{source: watch.NewPolicies(c.Options(), nil, func() {}), byKey: map[model.Object]model.PolicyInput{}, rejected: map[model.Object]error{}}
	in.services, in.workloads = services{}, map[model.Object]*release.Workload{}
	for i := range c.Services {
		in.services[c.Services[i].ID] = &c.Services[i]
	}
	for _, m := range objects {
		if err := in.add(m, c.Options()); err != nil {
			in.rejected[m.Key] = err
		}
	}
	in.source.SetPending(nil)
	_ = in.source.Take().Apply(in) // Set does not fail
	return in
}

func (in *inputs) add(m file.Manifest, opt watch.Options) (err error) {
	var meta metav1.PartialObjectMetadata
	switch role := release.RoleOf(m); {
	case role == release.Balancer: // see editServices
	case role == release.Template:
		var w *release.Workload
		if w, err = release.WorkloadOf(m); err == nil {
			in.workloads[m.Key] = w
		}
	case m.Key.Kind == release.Namespace:
		err = m.Decode(&meta)
		metav1.SetMetaDataLabel(&meta.ObjectMeta, corev1.LabelMetadataName, meta.Name) // as the API server does
		in.source.SetNamespace(model.Namespace{Name: meta.Name, Labels: meta.Labels})
	case m.Key.Kind == release.ServiceAccount:
		err = m.Decode(&meta)
		in.source.SetServiceAccount(model.ServiceAccount{Namespace: meta.Namespace, Name: meta.Name, Labels: meta.Labels})
	case !model.PolicyKind(m.Key.Kind).Staged():
		var o *watch.Object
		if o, err = m.Convert(opt); err == nil {
			in.source.Set(o)
			err = rejection(o.Problems)
		}
	}
	return err
}

// editServices replaces the Services that a change has edited.
func (in *inputs) editServices(edited *editor) {
	for _, x := range edited.edits {
		id := model.ServiceID{Namespace: x.Namespace, Name: x.Name}
		switch {
		case x.Kind != release.Service || x.Action == Ignored:
		case x.Action == Deleted:
			delete(in.services, id)
		default:
			var object corev1.Service
			if err := edited.objects[x.Object].Decode(&object); err != nil {
				in.rejected[x.Object] = err
				continue
			}
			s := NewService(&object)
			s.complete(in.services.get(id))
			in.services[id] = &s
		}
	}
}

// rejection joins the problems that make an object invalid.
func rejection(problems []model.Problem) (err error) {
	for _, p := range problems {
		if !p.Ignored {
			err = errors.Join(err, errors.New(p.String()))
		}
	}
	return err
}

// inputsOf returns the inputs of one type, sorted by key.
func inputsOf[T model.PolicyInput](in *inputs) (out []T) {
	for _, v := range in.ordered {
		if t, ok := v.(T); ok {
			out = append(out, t)
		}
	}
	slices.SortFunc(out, func(a, b T) int { return compareKeys(a.Key(), b.Key()) })
	return out
}

func compareKeys(a, b model.Object) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// ErrNoRecords is returned instead of a result that would rest on no evidence.
var ErrNoRecords = errors.New("there are no flow records in the period")

// noRecords returns ErrNoRecords with the first node whose records are unavailable.
func noRecords(gaps []flows.Gap) error {
	i := slices.IndexFunc(gaps, flows.Gap.HidesRecords)
	if i < 0 {
		return ErrNoRecords
	}
	return fmt.Errorf("%w; %s", ErrNoRecords, gaps[i])
}

// Coverage describes the evidence behind a result.
type Coverage struct {
	Since   time.Time   `json:"since"`
	Until   time.Time   `json:"until"`
	Nodes   int         `json:"nodes"`
	Records int         `json:"records"`
	Gaps    []flows.Gap `json:"gaps"`
	// Warnings name further reasons for which the result may be incomplete.
	Warnings []string `json:"warnings"`
}

func (c *Coverage) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

func newCoverage(r *flows.Report, c *Cluster, in *inputs) Coverage {
	out := Coverage{r.Since, r.Until, len(r.Nodes), len(r.Records), append([]flows.Gap{}, r.Gaps...), []string{}}
	for _, n := range inputsOf[model.PolicyNode](in) {
		if !slices.Contains(r.Nodes, n.Name) && !slices.ContainsFunc(r.Gaps, func(g flows.Gap) bool { return g.Node == n.Name }) {
			out.Gaps = append(out.Gaps, flows.Gap{Node: n.Name, Kind: flows.NoHistory, Detail: "the node was not queried"})
		}
	}
	rejected := slices.Clone(c.Rejected)
	for _, key := range slices.SortedFunc(maps.Keys(in.rejected), compareKeys) {
		rejected = append(rejected, in.rejected[key].Error())
	}
	for _, text := range rejected {
		out.warn("an invalid object is left out, but agents may apply an earlier version: %s", text)
	}
	return out
}
