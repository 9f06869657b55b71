package policies

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/felix/felixtest"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/calico/meaning"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// Cluster is a set as Causeway's agent reads it.
type Cluster struct {
	objects    []metav1.Object // without namespaces, service accounts, pods and EndpointSlices
	kinds      map[metav1.Object]string
	namespaces map[string]map[string]string // their labels

	findings   []meaning.Finding     // of the objects before their translation
	translated map[string]bool       // the names of the translations that were applied
	global     map[model.Object]bool // see makePolicyGlobal

	inputs []model.PolicyInput
	trial  *felixtest.Trial
	nat    [2]model.OutgoingNAT // IPv4 and IPv6
	guards [2]model.EncapGuard
}

var options = watch.Options{Node: Node, Policy: true, NamespaceLabels: true, Interface: podInterface}

// Read converts the objects as they are. The error names those that Causeway refuses.
func Read(s *Set) (*Cluster, error) { return read(s, nil) }

func read(s *Set, translations []translation) (*Cluster, error) {
	c := &Cluster{
		kinds: map[metav1.Object]string{}, namespaces: map[string]map[string]string{},
		translated: map[string]bool{}, global: map[model.Object]bool{},
	}
	source := watch.NewPolicies(options, func(*watch.PolicyUpdate) {}, func() {})
	source.SetInterfaces(interfaces())
	for _, content := range s.Objects {
		if err := c.decode(source, file.Manifest{Content: content}); err != nil {
			return nil, err
		}
	}
	c.translate(translations)
	var in watch.Input
	for _, o := range c.objects {
		checked := watch.Check(o, options)
		if !checked.Valid() {
			return nil, fmt.Errorf("refused: %v", checked.Problems)
		}
		source.Set(checked)
		in.Objects = append(in.Objects, watch.Sourced{Object: checked})
	}
	snap := watch.Build(in, options)
	c.nat = [2]model.OutgoingNAT{dataplane.OutgoingNAT(snap, false), dataplane.OutgoingNAT(snap, true)}
	c.guards[0], c.guards[1] = dataplane.NewOverlay(snap, Node).Guard()
	c.trial = felixtest.NewTrial()
	source.SetPending(nil)
	if err := source.Take().Apply(c); err != nil {
		return nil, err
	}
	err := c.trial.Flush()
	c.trial.World.Host = c.trial.Program.Host // the engine has added the ports of BFD
	return c, err
}

// decode gives an object of a workload to the source, and adds any other to c.objects.
func (c *Cluster) decode(source *watch.Policies, m file.Manifest) error {
	switch m.Content["kind"] {
	case "Namespace":
		var n corev1.Namespace
		err := m.Decode(&n)
		metav1.SetMetaDataLabel(&n.ObjectMeta, corev1.LabelMetadataName, n.Name) // as the API server does
		c.namespaces[n.Name] = n.Labels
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
	c.objects = append(c.objects, typed)
	c.kinds[typed] = fmt.Sprint(m.Content["kind"])
	if m.Content["apiVersion"] == "networking.k8s.io/v1" {
		c.kinds[typed] = string(model.PolicyKubernetes)
	}
	return nil
}

// Set implements watch.PolicySink.
func (c *Cluster) Set(input model.PolicyInput) error {
	if p, ok := input.(model.Policy); ok && c.global[p.Key()] {
		p.ID = model.PolicyID{Kind: model.PolicyGlobal, Name: p.ID.Name + "/cluster"} // sorts like the original name
		input = p
	}
	c.inputs = append(c.inputs, input)
	return c.trial.Change(felixtest.Change{Object: input})
}

// Remove implements watch.PolicySink. A new source has nothing to remove.
func (c *Cluster) Remove(model.Object) {}

func (c *Cluster) golden(probes []Probe) Verdicts {
	return c.verdicts(probes, func(p trace.Packet) (allowed, untracked bool) {
		v := c.trial.World.Verdict(p)
		return v.Allowed, v.Untracked
	})
}

func (c *Cluster) traced(probes []Probe) Verdicts {
	return c.verdicts(probes, func(p trace.Packet) (allowed, untracked bool) {
		r := trace.Trace(c.trial.Program, p)
		return r.Allowed, r.Untracked
	})
}

// verdicts combines a model of policy with the node's declared encapsulation guard and source NAT.
func (c *Cluster) verdicts(probes []Probe, evaluate func(trace.Packet) (allowed, untracked bool)) Verdicts {
	out := bytes.Repeat([]byte{unknown}, len(probes))
	for i, p := range probes {
		if !p.modelled() || c.mayEscapeDNAT(p) {
			continue
		}
		guard := &c.guards[family(p)]
		tunnel := isTunnel(guard, p)
		allowed, untracked := evaluate(p.Packet)
		switch {
		case tunnel && p.Out == "" && !guard.IsPeer(p.Src):
			out[i] = dropped
		case tunnel && (p.Out == "" || p.In == "" && guard.IsPeer(p.Dst)):
			// The models do not know that a node's own tunnels skip the policies of host endpoints.
		case !allowed:
			out[i] = dropped
		case untracked:
			out[i] = passed
		default:
			out[i] = passedFrom(p, sourceAfter(&c.nat[family(p)], p))
		}
	}
	return Verdicts(out)
}

// family returns the index of a probe's family.
func family(p Probe) int {
	if p.Src.Is6() {
		return 1
	}
	return 0
}

func isTunnel(g *model.EncapGuard, p Probe) bool {
	return g.IPIP && p.Protocol == unix.IPPROTO_IPIP || p.Protocol == unix.IPPROTO_UDP && p.DstPort == g.VXLANPort
}

// sourceAfter returns the source with which a tracked packet leaves the node.
func sourceAfter(nat *model.OutgoingNAT, p Probe) netip.Addr {
	contains := func(prefixes []netip.Prefix, a netip.Addr) bool {
		return slices.ContainsFunc(prefixes, func(n netip.Prefix) bool { return n.Contains(a) })
	}
	uplink := slices.Index(uplinks, p.Out)
	switch {
	case uplink < 0 || !strings.HasPrefix(p.Out, strings.TrimSuffix(nat.Interface, "+")):
		return p.Src
	case !contains(nat.Sources, p.Src) || contains(nat.Exempt, p.Dst):
		return p.Src
	case p.Protocol == unix.IPPROTO_UDP && p.DstPort == nat.VXLANPort:
		return p.Src
	}
	return cmp.Or(nat.Address, inFamily(nodeAddresses[uplink].addr, p.Src.Is6()))
}

// mayEscapeDNAT reports whether a doNotTrack policy can keep the packet from being translated. The models take the
// translation as given.
func (c *Cluster) mayEscapeDNAT(p Probe) bool {
	return p.FirstDst.IsValid() && slices.ContainsFunc(c.inputs, func(input model.PolicyInput) bool {
		policy, ok := input.(model.Policy)
		return ok && policy.Untracked
	})
}
