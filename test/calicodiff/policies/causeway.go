package policies

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/felix/felixtest"
	"github.com/causeway-net/causeway/felix/trace"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// Cluster is a set as Causeway's agent reads it.
type Cluster struct {
	objects []metav1.Object
	inputs  []model.PolicyInput
}

var options = watch.Options{Node: Node, Policy: true, NamespaceLabels: true, Interface: podInterface}

// Read converts the objects. The error names those that Causeway refuses, and the Cluster has the others.
func Read(s *Set) (*Cluster, error) {
	c := &Cluster{}
	source := watch.NewPolicies(options, func(*watch.PolicyUpdate) {}, func() {})
	source.SetInterfaces(interfaces())
	var errs []error
	for _, content := range s.Objects {
		errs = append(errs, c.read(source, file.Manifest{Content: content}))
	}
	source.SetPending(nil)
	errs = append(errs, source.Take().Apply(c))
	return c, errors.Join(errs...)
}

func (c *Cluster) read(source *watch.Policies, m file.Manifest) error {
	switch m.Content["kind"] {
	case "Namespace":
		var n corev1.Namespace
		err := m.Decode(&n)
		metav1.SetMetaDataLabel(&n.ObjectMeta, corev1.LabelMetadataName, n.Name) // as the API server does
		source.SetNamespace(model.Namespace{Name: n.Name, Labels: n.Labels})
		return err
	case "ServiceAccount":
		var a corev1.ServiceAccount
		err := m.Decode(&a)
		source.SetServiceAccount(model.ServiceAccount{Namespace: a.Namespace, Name: a.Name, Labels: a.Labels})
		return err
	case "Pod":
		var p corev1.Pod
		err := m.Decode(&p)
		pod, _ := watch.ReadPod(&p)
		if pod.Node == Node {
			source.SetPod(&pod)
		} else {
			source.SetRemote(&pod)
		}
		return err
	case "EndpointSlice":
		var s discoveryv1.EndpointSlice
		err := m.Decode(&s)
		id, endpoints := watch.ReadSlice(&s)
		source.SetSlice(id, s.Name, endpoints)
		return err
	}
	typed, err := m.Typed(options)
	if err != nil {
		return err
	}
	checked := watch.Check(typed, options)
	if !checked.Valid() {
		return fmt.Errorf("refused: %v", checked.Problems)
	}
	c.objects = append(c.objects, typed)
	source.Set(checked)
	return nil
}

// Set implements watch.PolicySink.
func (c *Cluster) Set(input model.PolicyInput) error {
	c.inputs = append(c.inputs, input)
	return nil
}

// Remove implements watch.PolicySink. A new source has nothing to remove.
func (c *Cluster) Remove(model.Object) {}

// Results are Causeway's verdicts, by the name of a backend or a model.
type Results map[string]Verdicts

func (r Results) names() []string { return slices.Sorted(maps.Keys(r)) }

// The names of the models in Results.
const (
	golden  = "golden model"
	explain = "explain"
)

// Models returns the verdicts of the golden model and of the tracer, which `explain` and the preview use.
func (c *Cluster) Models(probes []Probe) (Results, error) {
	trial, err := c.trial()
	if err != nil {
		return nil, err
	}
	return Results{
		golden:  c.verdicts(probes, func(p trace.Packet) bool { return trial.World.Verdict(p).Allowed }),
		explain: c.verdicts(probes, func(p trace.Packet) bool { return trace.Trace(trial.Program, p).Allowed }),
	}, nil
}

func (c *Cluster) trial() (*felixtest.Trial, error) {
	trial := felixtest.NewTrial()
	for _, input := range c.inputs {
		if err := trial.Change(felixtest.Change{Object: input}); err != nil {
			return nil, err
		}
	}
	return trial, trial.Flush()
}

func (c *Cluster) verdicts(probes []Probe, allowed func(trace.Packet) bool) Verdicts {
	out := bytes.Repeat([]byte{unknown}, len(probes))
	for i, p := range probes {
		if p.modelled() && !c.mayEscapeDNAT(p) {
			out[i] = verdict(allowed(p.Packet))
		}
	}
	return Verdicts(out)
}

// mayEscapeDNAT reports whether a doNotTrack policy can keep the packet from being translated. The models take the
// translation as given.
func (c *Cluster) mayEscapeDNAT(p Probe) bool {
	return p.FirstDst.IsValid() && slices.ContainsFunc(c.inputs, func(input model.PolicyInput) bool {
		policy, ok := input.(model.Policy)
		return ok && policy.Untracked
	})
}
