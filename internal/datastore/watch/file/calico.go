package file

import (
	stdjson "encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// apiStored is the API version under which Calico stores projectcalico.org/v3 objects in Kubernetes. It appears in the
// output of `kubectl get ippools.crd.projectcalico.org -o yaml`.
const apiStored = "crd.projectcalico.org/v1"

// fromStored converts an apiStored object to apiV3 in place. A damaged metadata annotation is ignored.
func fromStored(m map[string]any) {
	if name, _ := convert.Metadata(m); name != "" {
		m["metadata"].(map[string]any)["name"] = name
	}
}

// calicoNode is a Node of projectcalico.org/v3, as `calicoctl get nodes -o yaml` prints it
// (libcalico-go/lib/apis/v3/node.go).
type calicoNode struct {
	metav1.TypeMeta `json:",inline"`
	Metadata        metav1.ObjectMeta `json:"metadata"`
	Spec            struct {
		BGP *struct {
			ASNumber                *uint32 `json:"asNumber"`
			IPv4Address             string  `json:"ipv4Address"`
			IPv6Address             string  `json:"ipv6Address"`
			IPv4IPIPTunnelAddr      string  `json:"ipv4IPIPTunnelAddr"`
			RouteReflectorClusterID string  `json:"routeReflectorClusterID"`
		} `json:"bgp"`
		IPv4VXLANTunnelAddr  string `json:"ipv4VXLANTunnelAddr"`
		VXLANTunnelMACAddr   string `json:"vxlanTunnelMACAddr"`
		IPv6VXLANTunnelAddr  string `json:"ipv6VXLANTunnelAddr"`
		VXLANTunnelMACAddrV6 string `json:"vxlanTunnelMACAddrV6"`
		OrchRefs, Wireguard  any    `json:"-"`
		Addresses            []struct {
			Address string `json:"address"`
			Type    string `json:"type"`
		} `json:"addresses"`
	} `json:"spec"`
}

// decodeCalicoNode converts the Calico Node m to a Kubernetes Node. The fields of its spec become annotations.
func (v *version) decodeCalicoNode(m map[string]any, prefix string, opt watch.Options) {
	s := strict{kind: v.key.Kind, tolerate: func(path string) bool { // Causeway does not use these fields
		return strings.HasPrefix(path, ".status") || strings.HasPrefix(path, ".spec.orchRefs") || strings.HasPrefix(path, ".spec.wireguard")
	}}
	meta, _ := m["metadata"].(map[string]any)
	labels, _ := meta["labels"].(map[string]any)
	for name, value := range labels { // calicoctl, the only tool for this kind, accepts `route-reflector: true`
		if b, ok := value.(bool); ok {
			labels[name] = fmt.Sprint(b)
		}
	}
	s.check("", m, reflect.TypeFor[calicoNode]())
	for _, e := range s.errs {
		v.problems = append(v.problems, model.Problem{Field: prefix + e.path, Message: e.message})
	}
	if len(s.errs) > 0 {
		return
	}
	var n calicoNode
	data, err := stdjson.Marshal(m)
	if err == nil {
		err = stdjson.Unmarshal(data, &n)
	}
	if err != nil {
		v.problems = append(v.problems, model.Problem{Field: prefix, Message: err.Error()})
		return
	}
	node := corev1.Node{ObjectMeta: n.Metadata}
	annotations := maps.Clone(node.Annotations)
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotate := func(name, value string) {
		if value != "" {
			annotations[name] = value
		}
	}
	if b := n.Spec.BGP; b != nil {
		if b.ASNumber != nil {
			annotate(watch.AnnotationASNumber, fmt.Sprint(*b.ASNumber))
		}
		annotate(watch.AnnotationIPv4Address, b.IPv4Address)
		annotate(watch.AnnotationIPv6Address, b.IPv6Address)
		annotate(watch.AnnotationIPv4IPIPTunnelAddr, b.IPv4IPIPTunnelAddr)
		annotate(watch.AnnotationRouteReflectorClusterID, b.RouteReflectorClusterID)
	}
	annotate(watch.AnnotationIPv4VXLANTunnelAddr, n.Spec.IPv4VXLANTunnelAddr)
	annotate(watch.AnnotationVXLANTunnelMACAddr, n.Spec.VXLANTunnelMACAddr)
	annotate(watch.AnnotationIPv6VXLANTunnelAddr, n.Spec.IPv6VXLANTunnelAddr)
	annotate(watch.AnnotationVXLANTunnelMACAddrV6, n.Spec.VXLANTunnelMACAddrV6)
	node.Annotations = annotations
	for _, a := range n.Spec.Addresses {
		if t := corev1.NodeAddressType(a.Type); t == corev1.NodeInternalIP || t == corev1.NodeExternalIP {
			node.Status.Addresses = append(node.Status.Addresses, corev1.NodeAddress{Type: t, Address: a.Address})
		}
	}
	v.object = watch.Check(&node, opt)
}

// normalize converts two spellings that Calico's tools accept, in place. AS numbers in quotes or in asdot notation
// (numorstring.ASNumber) become plain numbers. Host names become lower case, as Kubernetes node names are
// (k8s.io/component-helpers/node/util, GetHostname).
func normalize(kind string, m map[string]any) {
	spec, _ := m["spec"].(map[string]any)
	lower := func(in map[string]any, field string) {
		if s, ok := in[field].(string); ok {
			in[field] = strings.ToLower(s)
		}
	}
	asn := func(in map[string]any, field string) {
		if s, ok := in[field].(string); ok {
			if n, err := watch.ParseASN(s); err == nil {
				in[field] = stdjson.Number(fmt.Sprint(n))
			}
		}
	}
	meta, _ := m["metadata"].(map[string]any)
	switch kind {
	case watch.KindNode:
		lower(meta, "name")
		if bgp, ok := spec["bgp"].(map[string]any); ok {
			asn(bgp, "asNumber")
		}
	case v3.KindBGPConfiguration, v3.KindFelixConfiguration:
		if name, _ := meta["name"].(string); strings.HasPrefix(name, "node.") {
			lower(meta, "name")
		}
		asn(spec, "asNumber")
	case v3.KindBGPPeer:
		asn(spec, "asNumber")
		asn(spec, "localASNumber")
		lower(spec, "node")
	case v3.KindHostEndpoint:
		lower(spec, "node")
	}
}
