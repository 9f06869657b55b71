package watch

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/autohep"
	"github.com/causeway-net/causeway/internal/model"
)

// hostEndpoint is the converted form of a HostEndpoint. endpoint has no Interface yet.
type hostEndpoint struct {
	endpoint model.PolicyEndpoint
	node     string
	iface    string // interfaceName; empty: that with one of the addresses
}

// allInterfaces is the interfaceName of a HostEndpoint for the whole node.
const allInterfaces = model.AllInterfaces

func (c *checker) hostEndpoint(h *v3.HostEndpoint) hostEndpoint {
	s := &h.Spec
	out := hostEndpoint{node: s.Node, iface: s.InterfaceName, endpoint: model.PolicyEndpoint{
		ID:     model.PolicyEndpointID{Kind: model.EndpointHost, Name: h.Name},
		Labels: h.Labels,
	}}
	if s.Node == "" {
		c.bad(".spec.node", "is missing; must be the name of the node")
	}
	if s.InterfaceName == "" && len(s.ExpectedIPs) == 0 {
		c.bad(".spec.interfaceName", `and expectedIPs are both missing; set it to an interface of the node or "*", or list the interface's addresses in expectedIPs`)
	}
	if len(s.InterfaceName) > 15 || strings.ContainsAny(s.InterfaceName, "/ \t\n") {
		c.bad(".spec.interfaceName", `is %q; must be the name of an interface, at most 15 characters, or "*"`, s.InterfaceName)
	}
	for i, a := range s.ExpectedIPs {
		addr, err := netip.ParseAddr(a)
		if err != nil || addr.Zone() != "" {
			c.bad(at(".spec.expectedIPs", i), "is %q; must be an address, such as 192.0.2.1", a)
			continue
		}
		out.endpoint.Addresses = append(out.endpoint.Addresses, addr.Unmap())
	}
	out.endpoint.Limits.DSCP = c.hostDSCP(h.Annotations, len(s.ExpectedIPs) > 0)
	for i := range s.Ports {
		p, field := &s.Ports[i], at(".spec.ports", i)
		protocol := c.protocol(field+".protocol", &p.Protocol)
		switch {
		case !portsOf(protocol):
			c.bad(field+".protocol", "is %q; must be one with ports: TCP, UDP or SCTP", p.Protocol.String())
		case !portName.MatchString(p.Name):
			c.bad(field+".name", "is %q; must be a name of letters, digits, '_', '.' and '-'", p.Name)
		case p.Port == 0:
			c.bad(field+".port", "is 0; must be 1 to 65535")
		}
		out.endpoint.Ports = append(out.endpoint.Ports, model.EndpointPort{Name: p.Name, Protocol: protocol, Port: p.Port})
	}
	out.endpoint.Profiles = c.profiles(s.Profiles)
	return out
}

// profiles converts the profiles of a HostEndpoint.
func (c *checker) profiles(names []string) []string {
	out := slices.Clone(names)
	for i, name := range names {
		switch {
		case strings.HasPrefix(name, model.NamespaceProfilePrefix) && !c.opt.NamespaceLabels:
			out[i] = profileAllow // a directory has no Namespace objects, so every namespace exists and has no labels
		case name != profileAllow && !strings.HasPrefix(name, model.NamespaceProfilePrefix) && !isAccountProfile(name):
			c.ignored(at(".spec.profiles", i), "is %q, which does not exist and therefore denies; the profiles are %s, kns.<namespace> and ksa.<namespace>.<name>", name, profileAllow)
		}
	}
	return out
}

func isAccountProfile(name string) bool { return strings.HasPrefix(name, model.AccountProfilePrefix) }

// What Calico puts on HostEndpoints that it makes by itself.
const (
	profileAllow   = autohep.Profile
	autoSuffix     = autohep.Suffix
	labelCreatedBy = autohep.LabelCreatedBy
	createdBy      = autohep.CreatedBy
)

// autoHostEndpoint is that of a node as a whole, which policies can select like one that
// somebody wrote. What no policy selects passes.
func autoHostEndpoint(n *model.Node) hostEndpoint {
	labels := make(map[string]string, len(n.Labels)+1)
	for k, v := range n.Labels {
		labels[k] = v
	}
	labels[labelCreatedBy] = createdBy
	return hostEndpoint{node: n.Name, iface: allInterfaces, endpoint: model.PolicyEndpoint{
		ID:     model.PolicyEndpointID{Kind: model.EndpointHost, Name: n.Name + autoSuffix},
		Labels: labels, Addresses: n.Addresses(), Profiles: []string{profileAllow},
	}}
}

// defaultHost returns the default HostEndpoint of a node while those are enabled. Without an object it is implicit.
// The controller's object gets the Node's present labels and addresses in addition to its own, so that protection does
// not wait for the controller. A user's object with that name replaces it.
func (p *Policies) defaultHost(node string) (hostEndpoint, bool) {
	h, exists := p.hosts[node+autoSuffix]
	n, known := p.nodeOf(node)
	switch {
	case !known:
		return h, exists
	case !exists:
		_, hashed := p.hosts[autohep.Name(node)]
		return autoHostEndpoint(&n), !hashed
	case h.node != node || h.iface != allInterfaces || !autohep.Automatic(h.endpoint.ID.Name, h.endpoint.Labels):
		return h, true
	}
	current := autoHostEndpoint(&n).endpoint
	h.endpoint.Labels = maps.Clone(h.endpoint.Labels)
	maps.Copy(h.endpoint.Labels, current.Labels)
	for _, a := range current.Addresses {
		if !slices.Contains(h.endpoint.Addresses, a) {
			h.endpoint.Addresses = append(slices.Clip(h.endpoint.Addresses), a)
		}
	}
	return h, true
}

// showHashedHost updates a node's implicit HostEndpoint if name is the hashed name of the object that replaces it.
func (p *Policies) showHashedHost(name, node string) {
	if name != node+autoSuffix && name == autohep.Name(node) {
		p.showHost(node + autoSuffix)
	}
}

// AutoHostEndpoints reports whether autoCreate is Enabled, and whether it has templates.
func (p *Policies) AutoHostEndpoints() (enabled, templates bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.autoCreate.enabled, p.autoCreate.templates
}

// autoCreate has the settings that determine whether the node reports its interfaces.
type autoCreate struct{ enabled, templates bool }

// kubeControllers is what agents act on of the KubeControllersConfiguration.
type kubeControllers struct {
	autoHost   bool
	autoCreate autoCreate
	leakGrace  time.Duration
}

// DefaultLeakGrace is Calico's .spec.controllers.node.leakGracePeriod.
const DefaultLeakGrace = 15 * time.Minute

func (c *checker) kubeControllersConfiguration(k *v3.KubeControllersConfiguration) kubeControllers {
	if k.Name != defaultConfiguration {
		c.bad(".metadata.name", `is %q; must be "default"`, k.Name)
	}
	out := kubeControllers{leakGrace: DefaultLeakGrace}
	if n := k.Spec.Controllers.Node; n != nil && n.LeakGracePeriod != nil {
		if out.leakGrace = n.LeakGracePeriod.Duration; out.leakGrace < 0 {
			c.bad(".spec.controllers.node.leakGracePeriod", "is %s; must be positive, or 0s to never release leaked addresses", out.leakGrace)
		}
	}
	if n := k.Spec.Controllers.Node; n != nil && n.HostEndpoint != nil {
		h := n.HostEndpoint
		out.autoHost = string(h.AutoCreate) == "Enabled" && h.CreateDefaultHostEndpoint != "Disabled"
		out.autoCreate = autoCreate{h.AutoCreate == v3.Enabled, len(h.Templates) > 0}
		if len(h.Templates) > 0 && !c.opt.NamespaceLabels { // a directory datastore has no controller
			c.ignored(autohep.TemplatesField, "is not supported without Kubernetes; create a HostEndpoint for each interface")
		}
		_, invalid := autohep.ParseTemplates(h.Templates)
		for _, e := range invalid {
			c.ignored(e.Field, "%v", e.Err)
		}
	}
	return out
}

// interfacesOf returns the sorted interfaces of a HostEndpoint of this node. Without an interfaceName these are all that
// have one of its addresses.
func (h *hostEndpoint) interfacesOf(interfaces map[string][]netip.Addr) []string {
	if h.iface != "" {
		return []string{h.iface}
	}
	var out []string
	for name, addrs := range interfaces {
		if slices.ContainsFunc(addrs, func(a netip.Addr) bool { return slices.Contains(h.endpoint.Addresses, a) }) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}
