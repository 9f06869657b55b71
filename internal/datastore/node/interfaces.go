package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/calico/autohep"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// interfacesInterval is the time between two reads of the host's interfaces.
const interfacesInterval = 10 * time.Second

// unreported matches the interfaces that calico-node omits from the annotation.
var unreported = regexp.MustCompile(`^(br-|cali|cbr|cni|docker|dummy|flannel|kube-ipvs|lo|lxcbr|nodelocaldns|podman|tunl|veth|virbr` +
	`|vxlan(-v6)?\.calico|wireguard\.cali|wg-v6\.cali)`)

// writeInterfaces maintains the annotation from which the controller creates the HostEndpoints of templates. Without
// templates it only updates an existing annotation, because its addresses are also those of the default HostEndpoint.
func (r *Reporter) writeInterfaces(ctx context.Context, n *corev1.Node, now time.Time) error {
	if r.cfg.AutoHostEndpoints == nil || now.Sub(r.interfacesRead) < interfacesInterval {
		return nil
	}
	was, exists := n.Annotations[autohep.InterfacesAnnotation]
	if enabled, templates := r.cfg.AutoHostEndpoints(); !enabled || !templates && !exists {
		return nil
	}
	has := func(annotation string) bool {
		return n.Annotations[annotation] != "" && n.Annotations[annotation] != watch.NoAddress
	}
	v4, v6 := has(watch.AnnotationIPv4Address), has(watch.AnnotationIPv6Address)
	if !v4 && !v6 {
		return nil // the node's addresses are written first
	}
	value, err := hostInterfaces(v4, v6)
	if err != nil {
		return fmt.Errorf("read the host's interfaces: %w", err)
	}
	if value != was {
		patch, err := mergePatch([]change{{autohep.InterfacesAnnotation, was, value}})
		if err != nil {
			return err
		}
		written, err := r.cfg.Clients.Core.CoreV1().Nodes().Patch(ctx, n.Name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: FieldManager})
		if err != nil {
			return fmt.Errorf("write annotation %s of Node %s: %w", autohep.InterfacesAnnotation, n.Name, err)
		}
		r.take(written)
		r.log.Info("node annotation", "annotation", autohep.InterfacesAnnotation, "value", value, "was", was)
	}
	r.interfacesRead = now
	return nil
}

// hostInterfaces returns the value of the annotation, with the addresses of the given IP families.
func hostInterfaces(v4, v6 bool) (string, error) {
	links, err := net.Interfaces()
	if err != nil {
		return "", err
	}
	out := []autohep.Interface{}
	for _, l := range links {
		if unreported.MatchString(l.Name) {
			continue
		}
		addrs, err := l.Addrs()
		if err != nil {
			return "", err
		}
		i := autohep.Interface{Name: l.Name}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil && (p.Addr().Is4() && v4 || p.Addr().Is6() && v6) {
				i.Addresses = append(i.Addresses, p.Addr().String())
			}
		}
		out = append(out, i)
	}
	slices.SortFunc(out, func(a, b autohep.Interface) int { return strings.Compare(a.Name, b.Name) })
	text, err := json.Marshal(out)
	return string(text), err
}
