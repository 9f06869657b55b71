package convert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// defaultName is the name of the cluster-wide FelixConfiguration and BGPConfiguration.
const defaultName = "default"

// uplinkMTUs are the usual MTUs of an uplink. A pod MTU among them leaves no room for a tunnel's headers.
var uplinkMTUs = []int{1500, 9000, 9001}

// Overrides are the settings that an installation of Calico has outside of its objects.
type Overrides struct {
	felix  map[string]any // see felixOverrides
	noBGP  bool
	podMTU int
	notes  []string
	// tierInName is set for Calico 3.29 to 3.31, in which Felix takes a policy's tier from its name and ignores spec.tier
	// (libcalico-go/lib/names, TierFromPolicyName). The two can differ in a policy that was applied to the CRD directly.
	tierInName bool
	usePodCIDR bool
}

// NewOverrides returns the settings of an installation.
func NewOverrides(c takeover.Calico) *Overrides {
	s := &Overrides{noBGP: c.NoBGP, tierInName: c.AtLeast(29) && !c.AtLeast(32), usePodCIDR: c.UsesPodCIDR()}
	s.felix, s.notes = felixOverrides(c.Env)
	if mtu := c.CNI.MTU; mtu != 0 {
		if _, err := checkField("vxlanMTU", int64(mtu)); err == nil && !slices.Contains(uplinkMTUs, mtu) {
			s.podMTU = mtu
		}
		s.notes = append(s.notes, s.mtuNote(mtu))
	}
	return s
}

// mtuNote describes the effect of the CNI configuration's MTU. Kubespray can give the tunnels another one.
func (s *Overrides) mtuNote(mtu int) string {
	applies := s.podMTU != 0
	for _, name := range []string{"ipipMTU", "vxlanMTU"} {
		if tunnel, _ := s.felix[name].(int64); tunnel != 0 {
			if applies = tunnel == int64(mtu); !applies {
				break
			}
		}
	}
	if !applies {
		return fmt.Sprintf("the CNI configuration's MTU %d is not applied: new pods get the tunnel's MTU while a pool has IPIP or VXLAN, and otherwise the uplink's", mtu)
	}
	return fmt.Sprintf("the CNI configuration's MTU %d applies to new pods only while a pool has IPIP or VXLAN; otherwise they get the uplink's MTU", mtu)
}

// Default returns the object "default" of a kind, for a cluster that has none. It is nil if no setting needs it.
func (s *Overrides) Default(kind string) *unstructured.Unstructured {
	if kind != v3.KindFelixConfiguration && (kind != v3.KindBGPConfiguration || !s.noBGP) {
		return nil
	}
	o := newObject(kind, defaultName)
	s.Apply(o)
	return o
}

// Apply writes the settings into a converted object of any kind, and removes Calico's own defaults.
func (s *Overrides) Apply(o *unstructured.Unstructured) {
	dropOwnDefaults(o)
	switch {
	case o.GetKind() == v3.KindFelixConfiguration:
		s.applyFelix(specOf(o), o.GetName() == defaultName)
	case o.GetKind() == v3.KindBGPConfiguration && o.GetName() == defaultName && s.noBGP:
		spec := specOf(o)
		spec["nodeToNodeMeshEnabled"] = false
		delete(spec, "nodeMeshPassword") // both are invalid without the mesh
		delete(spec, "nodeMeshMaxRestartTime")
	case s.usePodCIDR && o.GetKind() == v3.KindIPPool:
		applyPodCIDR(o)
	case s.tierInName && slices.Contains(tieredKinds, o.GetKind()):
		applyTier(specOf(o), o.GetName())
	}
}

// applyPodCIDR makes a pool for pods assign the addresses that host-local would.
func applyPodCIDR(pool *unstructured.Unstructured) {
	if uses, _ := specOf(pool)["allowedUses"].([]any); slices.Contains(uses, any(string(v3.IPPoolAllowedUseLoadBalancer))) {
		return
	}
	annotations := pool.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[watch.AnnotationUsePodCIDR] = "true"
	pool.SetAnnotations(annotations)
}

// applyTier sets a policy's tier to the prefix of its name.
func applyTier(spec map[string]any, name string) {
	tier, _, prefixed := strings.Cut(name, ".")
	if !prefixed {
		tier = v3.DefaultTier
	}
	if stored, _ := spec["tier"].(string); cmp.Or(stored, v3.DefaultTier) != tier {
		spec["tier"] = tier
	}
}

// applyFelix sets the variables' fields in "default" and removes them from all other objects, because Felix's
// environment overrides every FelixConfiguration.
func (s *Overrides) applyFelix(spec map[string]any, isDefault bool) {
	for name, value := range s.felix {
		delete(spec, name)
		if isDefault && value != nil {
			spec[name] = runtime.DeepCopyJSONValue(value)
		}
	}
	if !isDefault {
		return
	}
	if action := spec["defaultEndpointToHostAction"]; action == nil || action == "" {
		spec["defaultEndpointToHostAction"] = "Drop" // Felix's default; Causeway's is Accept
	}
	// Causeway derives the pods' MTU from the tunnels'. The IPv6 tunnel has larger headers, and keeps its own MTU.
	for _, name := range []string{"ipipMTU", "vxlanMTU"} {
		if s.podMTU != 0 && (spec[name] == nil || spec[name] == int64(0)) {
			spec[name] = int64(s.podMTU)
		}
	}
}

// Settings returns copies of converted objects with the installation's Env, NoBGP and MTU written into the
// FelixConfigurations and the BGPConfiguration, and with each policy in the tier in which Felix applies it. It appends an
// object "default" where one is needed and missing. The notes describe the settings that have no exact equivalent.
func Settings(c takeover.Calico, objects []*unstructured.Unstructured) (out []*unstructured.Unstructured, notes []string) {
	s := NewOverrides(c)
	notes = s.notes
	hasDefault := map[string]bool{}
	for _, o := range objects {
		o = o.DeepCopy()
		s.Apply(o)
		out = append(out, o)
		hasDefault[o.GetKind()] = hasDefault[o.GetKind()] || o.GetName() == defaultName
		if c.NoBGP && o.GetKind() == v3.KindBGPPeer {
			notes = append(notes, fmt.Sprintf("BGPPeer %s has no effect in Calico, which runs without BGP, but Causeway will connect to the peer; delete it if it is unused", o.GetName()))
		}
	}
	for _, kind := range []string{v3.KindFelixConfiguration, v3.KindBGPConfiguration} {
		if o := s.Default(kind); o != nil && !hasDefault[kind] {
			out = append(out, o)
		}
	}
	return out, notes
}
