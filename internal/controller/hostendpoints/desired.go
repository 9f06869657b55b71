package hostendpoints

import (
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/autohep"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// calicoLabels on a Node holds, as a JSON object, the labels that were set with calicoctl.
const calicoLabels = "projectcalico.org/labels"

// addressAnnotations are in the order of Calico's expectedIPs.
var addressAnnotations = []string{
	watch.AnnotationIPv4Address, watch.AnnotationIPv6Address,
	watch.AnnotationIPv4IPIPTunnelAddr, watch.AnnotationIPv4VXLANTunnelAddr, watch.AnnotationIPv6VXLANTunnelAddr,
	watch.AnnotationWireGuardAddr, watch.AnnotationWireGuardAddrV6,
}

// settings is the parsed form of .spec.controllers.node.hostEndpoint.
type settings struct {
	createDefault bool
	templates     []autohep.Template
	invalid       []autohep.TemplateError
}

// node is the part of a Node from which its HostEndpoints derive.
type node struct {
	metav1.ObjectMeta // name and labels
	addresses         []netip.Addr
	interfaces        []autohep.Interface
	reported          bool // the node has reported its interfaces
}

// parseNode is an informer transform. It skips invalid annotations and addresses, as Calico does.
func parseNode(o any) (any, error) {
	n, ok := o.(*corev1.Node)
	if !ok {
		return o, nil
	}
	out := &node{Name: n.Name}
	if json.Unmarshal([]byte(n.Annotations[calicoLabels]), &out.Labels) != nil || out.Labels == nil {
		out.Labels = map[string]string{}
	}
	maps.Copy(out.Labels, n.Labels)
	for _, key := range addressAnnotations {
		out.addresses = appendAddresses(out.addresses, n.Annotations[key])
	}
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP {
			out.addresses = appendAddresses(out.addresses, a.Address)
		}
	}
	if out.reported = json.Unmarshal([]byte(n.Annotations[autohep.InterfacesAnnotation]), &out.interfaces) == nil; !out.reported {
		out.interfaces = nil
	}
	for _, i := range out.interfaces {
		out.addresses = appendAddresses(out.addresses, i.Addresses...)
	}
	return out, nil
}

// appendAddresses appends the valid addresses that list does not have yet. They may have a prefix length.
func appendAddresses(list []netip.Addr, texts ...string) []netip.Addr {
	for _, text := range texts {
		text, _, _ = strings.Cut(text, "/")
		a, err := netip.ParseAddr(text)
		if a = a.Unmap().WithZone(""); err == nil && !slices.Contains(list, a) {
			list = append(list, a)
		}
	}
	return list
}

// desired returns the HostEndpoints of a node. complete is false if some may be missing, because a template is invalid
// or the node has not reported its interfaces.
func (s *settings) desired(n *node) (out []*v3.HostEndpoint, complete bool) {
	complete = len(s.invalid) == 0
	if s.createDefault {
		out = append(out, hostEndpoint(autohep.Name(n.Name), n, &autohep.Template{}, "*", n.addresses))
	}
	for i := range s.templates {
		t := &s.templates[i]
		if !t.Selector.Matches(n.Labels) {
			continue
		}
		matching := slices.DeleteFunc(slices.Clone(n.addresses), func(a netip.Addr) bool {
			return !slices.ContainsFunc(t.CIDRs, func(p netip.Prefix) bool { return p.Contains(a) })
		})
		switch {
		case t.Pattern != nil:
			complete = complete && n.reported
			for _, link := range n.interfaces {
				if t.Pattern.MatchString(link.Name) {
					addresses := appendAddresses(slices.Clone(matching), link.Addresses...)
					out = append(out, hostEndpoint(autohep.Name(n.Name, t.GenerateName, link.Name), n, t, link.Name, addresses))
				}
			}
		case len(matching) == 0:
			complete = complete && n.reported
		case t.GenerateName != "":
			out = append(out, hostEndpoint(autohep.Name(n.Name, t.GenerateName), n, t, "", matching))
		case !s.createDefault: // a template without a name has the name of the default HostEndpoint
			out = append(out, hostEndpoint(autohep.Name(n.Name), n, t, "", matching))
		}
	}
	return out, complete
}

func hostEndpoint(name string, n *node, t *autohep.Template, interfaceName string, addresses []netip.Addr) *v3.HostEndpoint {
	h := &v3.HostEndpoint{
		APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindHostEndpoint,
		Name: name, Labels: maps.Clone(n.Labels), Annotations: maps.Clone(t.Annotations),
		Spec: v3.HostEndpointSpec{Node: n.Name, InterfaceName: interfaceName, Profiles: []string{autohep.Profile}},
	}
	maps.Copy(h.Labels, t.Labels)
	h.Labels[autohep.LabelCreatedBy] = autohep.CreatedBy
	for _, a := range addresses {
		h.Spec.ExpectedIPs = append(h.Spec.ExpectedIPs, a.String())
	}
	return h
}

// upToDate compares the fields that Calico compares, but not the order of the addresses. A user's change of the
// profiles or ports therefore stays.
func upToDate(have, want *v3.HostEndpoint) bool {
	return maps.Equal(have.Labels, want.Labels) && maps.Equal(have.Annotations, want.Annotations) &&
		have.Spec.Node == want.Spec.Node && have.Spec.InterfaceName == want.Spec.InterfaceName &&
		slices.Equal(slices.Sorted(slices.Values(have.Spec.ExpectedIPs)), slices.Sorted(slices.Values(want.Spec.ExpectedIPs)))
}
