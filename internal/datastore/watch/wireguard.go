package watch

import (
	"encoding/base64"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// The annotations in which a node publishes its WireGuard devices. The names are Calico's.
const (
	AnnotationWireGuardKey    = "projectcalico.org/WireguardPublicKey"
	AnnotationWireGuardKeyV6  = "projectcalico.org/WireguardPublicKeyV6"
	AnnotationWireGuardAddr   = "projectcalico.org/IPv4WireguardInterfaceAddr"
	AnnotationWireGuardAddrV6 = "projectcalico.org/IPv6WireguardInterfaceAddr"
)

// AnnotationWireGuardRequired set to "true" on the FelixConfiguration "default" enables WireGuard on all nodes, and drops
// the packets between pods that cannot be encrypted.
const AnnotationWireGuardRequired = "causeway-net.github.io/wireguard-required"

var wireGuardAnnotations = [2]struct{ key, addr string }{
	{AnnotationWireGuardKey, AnnotationWireGuardAddr},
	{AnnotationWireGuardKeyV6, AnnotationWireGuardAddrV6},
}

// WireGuardAnnotations returns the four annotations of a node. The value of an unset one is empty.
func WireGuardAnnotations(ends [2]model.WireGuardEnd) map[string]string {
	out := map[string]string{}
	for family, names := range wireGuardAnnotations {
		out[names.key], out[names.addr] = ends[family].Key, ""
		if a := ends[family].Addr; a.IsValid() {
			out[names.addr] = a.String()
		}
	}
	return out
}

// KindWireGuardKeys is the kind of WireGuardKeys.
const KindWireGuardKeys = "WireGuardKeys"

// WireGuardKeys carries the four annotations of a node in a directory datastore, where agents do not write Nodes.
type WireGuardKeys struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
}

// wireGuardEnds is the converted form of the four annotations.
type wireGuardEnds [2]model.WireGuardEnd

// wireGuardEnds converts the annotations. An invalid value is reported, and does not invalidate the Node.
func (c *checker) wireGuardEnds(annotations map[string]string) (out wireGuardEnds) {
	for family, names := range wireGuardAnnotations {
		if v := annotations[names.key]; v != "" {
			if key, err := base64.StdEncoding.DecodeString(v); err != nil || len(key) != 32 || [32]byte(key) == [32]byte{} {
				c.ignored(annotation(names.key), "is not a WireGuard key, which is 32 bytes in base64; remove it, and the node's agent writes it again")
			} else {
				out[family].Key = base64.StdEncoding.EncodeToString(key)
			}
		}
		if v := annotations[names.addr]; v != "" {
			t := model.WireGuardTunnel(family)
			if a, err := netip.ParseAddr(v); err != nil || a.Is4() != t.Is4() || a.Is4In6() || a.Zone() != "" || !hostAddress(a) {
				c.ignored(annotation(names.addr), "is %q; must be the address of the node's %s, such as %s", v, t.Device(), exampleTunnel(t))
			} else {
				out[family].Addr = a
			}
		}
	}
	return out
}

// wireGuardRequired reads AnnotationWireGuardRequired.
func (c *checker) wireGuardRequired(f *v3.FelixConfiguration, ofNode bool) bool {
	field := annotation(AnnotationWireGuardRequired)
	c.felixAnnotationTypos(f)
	switch v, set := f.Annotations[AnnotationWireGuardRequired]; {
	case !set:
	case ofNode:
		c.ignored(field, `applies to the whole cluster; set it on the FelixConfiguration "default"`)
	case v == "true":
		return true
	case v == "":
		c.ignored(field, `is empty and has no effect; must be "true" or "false"`)
	case v != "false":
		c.bad(field, `is %q; must be "true" or "false"%s`, v, suggestBool(v))
	}
	return false
}

// requiredAlthoughInvalid is the problem of an invalid FelixConfiguration "default" with AnnotationWireGuardRequired. Of
// an invalid object, Build receives only the problems.
const requiredAlthoughInvalid = "requires WireGuard also on the nodes that have no valid version of this object; correct its other fields"

var deviceName = regexp.MustCompile(`^[a-zA-Z0-9_][a-zA-Z0-9_.-]{0,14}$`)

func parseWireGuardName(c *checker, path, name string) (string, bool) {
	taken := slices.Contains([]string{"lo", "all", "default", model.TunnelIPIP.Device(), model.TunnelVXLAN4.Device(), model.TunnelVXLAN6.Device()}, name)
	switch {
	case !deviceName.MatchString(name):
		c.bad(path, `is %q; must be an interface name of at most 15 letters, digits, ".", "-" and "_"`, name)
	case taken || strings.HasPrefix(name, model.WorkloadPrefix):
		c.bad(path, "is %q, which is reserved for other interfaces; choose another name", name)
	}
	return name, true
}

func parseKeepAlive(c *checker, path string, d *metav1.Duration) (time.Duration, bool) {
	if d.Duration != 0 && (d.Duration < time.Second || d.Duration > 65535*time.Second) {
		c.bad(path, "is %s; must be 1s to 65535s, or 0s for no keepalive", d.Duration)
	}
	return d.Truncate(time.Second), true
}

// defaultKeepAlive is below the 30 s after which conntrack forgets a UDP flow without replies. A stateful firewall between
// two nodes therefore keeps their tunnel open.
const defaultKeepAlive = 25 * time.Second

// wireGuardSwitches are the fields that enable each IP family.
var wireGuardSwitches = [2]string{"wireguardEnabled", "wireguardEnabledV6"}

// wireGuard completes this node's configuration, and reports conflicts between its fields. given has the object that
// sets each field.
func (b *builder) wireGuard(w *model.WireGuard, configs map[string]felixConfiguration, given map[string]Sourced) {
	_, b.s.FelixDefault = configs[""]
	w.Required, b.s.FelixUnknown = configs[""].wireGuardRequired, b.felixUnknown(configs)
	if !b.s.FelixDefault {
		w.Required = slices.ContainsFunc(b.s.Problems, func(p model.Problem) bool { return p.Message == requiredAlthoughInvalid })
	}
	for family, field := range wireGuardSwitches {
		if o, set := given[field]; set && w.Required && !w.Devices[family].Enabled {
			b.problem(o, true, ".spec."+field, "is false, but the annotation %s keeps WireGuard enabled; remove one of them", AnnotationWireGuardRequired)
		}
		w.Devices[family].Enabled = w.Devices[family].Enabled || w.Required
	}
	if _, set := given["wireguardKeepAlive"]; !set && w.Enabled() {
		w.KeepAlive = defaultKeepAlive
	}
	b.clearFamily(w, given)
	v4, v6 := w.Device(0), w.Device(1)
	if !v4.Enabled || !v6.Enabled {
		return
	}
	for field, same := range map[string]bool{"wireguardInterfaceName": v4.Name == v6.Name, "wireguardListeningPort": v4.Port == v6.Port} {
		if !same {
			continue
		}
		o, set := given[field+"V6"]
		if !set {
			o = given[field]
		}
		b.problem(o, true, ".spec."+field, "equals %sV6, so the WireGuard device of IPv6 cannot be created; change one of them", field)
	}
}

// clearFamily reports an IP family that has pods and stays in clear text, while the other one is encrypted. The value
// false is a decision, and is not reported.
func (b *builder) clearFamily(w *model.WireGuard, given map[string]Sourced) {
	for family, field := range wireGuardSwitches {
		if _, set := given[field]; set || w.Devices[family].Enabled || !w.Devices[1-family].Enabled {
			continue
		}
		if slices.ContainsFunc(b.s.Pools, func(p model.Pool) bool { return model.FamilyIndex(p.CIDR.Addr().Is6()) == family && b.s.IsPodPool(&p) }) {
			b.problem(given[wireGuardSwitches[1-family]], true, ".spec."+field,
				"is not set, so the pods' %s traffic is not encrypted; set it to true, or to false to accept that", [2]string{"IPv4", "IPv6"}[family])
		}
	}
}

// felixUnknown reports whether a FelixConfiguration of this node may exist without a valid version.
func (b *builder) felixUnknown(configs map[string]felixConfiguration) bool {
	_, hasDefault := configs[""]
	_, hasOwn := configs[b.opt.Node]
	return slices.ContainsFunc(b.s.Problems, func(p model.Problem) bool {
		switch o := p.Object; {
		case p.Ignored:
			return false
		case o.Kind != v3.KindFelixConfiguration:
			return !hasDefault && (o.Kind == model.KindFile || o.Kind == "Folder")
		case o.Name == nodeConfiguration+b.opt.Node:
			return !hasOwn
		default:
			return !hasDefault && !strings.HasPrefix(o.Name, nodeConfiguration)
		}
	})
}

// wireGuardKeys copies the WireGuardKeys of a directory datastore to their nodes. The nodes must be sorted.
func (b *builder) wireGuardKeys() {
	for _, o := range b.keyObjects {
		if n := b.s.Node(o.Key.Name); n != nil {
			n.WireGuard = o.value.(wireGuardEnds)
		}
	}
}

// usesWireGuard reports whether an object enables WireGuard, or is a node that may still send encrypted packets.
func usesWireGuard(value any) bool {
	switch v := value.(type) {
	case felixConfiguration:
		return v.wireGuardRequired || v.values["wireguardEnabled"] == true || v.values["wireguardEnabledV6"] == true
	case model.Node:
		return v.WireGuard[0].Key != "" || v.WireGuard[1].Key != ""
	}
	return false
}
