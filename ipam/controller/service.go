package controller

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/model"
)

// Calico's class, annotations, assignment modes and handle prefix for LoadBalancer Services.
const (
	loadBalancerClass = "calico"

	annotationPools4    = "projectcalico.org/ipv4pools"
	annotationPools6    = "projectcalico.org/ipv6pools"
	annotationAddresses = "projectcalico.org/loadBalancerIPs"

	assignAll       = "AllServices"
	assignRequested = "RequestedServicesOnly"

	handlePrefix = "lb-"
)

// serviceAnnotations lists the annotations that affect address assignment.
var serviceAnnotations = []string{annotationPools4, annotationPools6, annotationAddresses}

// handleOf returns the IPAM handle of a Service's addresses, computed as in Calico.
func handleOf(svc *corev1.Service) string {
	sum := sha256.Sum256([]byte(strings.ToLower(svc.Name + "-" + svc.Namespace + "-" + string(svc.UID))))
	text := base64.RawURLEncoding.EncodeToString(sum[:])
	return handlePrefix + strings.NewReplacer("-", "", "_", "").Replace(text)
}

// managed reports whether Causeway assigns the Service's addresses, and whether the Service requested that explicitly
// by class or annotation.
func managed(svc *corev1.Service, mode string) (ours, explicit bool) {
	if svc.Spec.Type != corev1.ServiceTypeLoadBalancer || svc.DeletionTimestamp != nil {
		return false, false
	}
	class := svc.Spec.LoadBalancerClass
	if class != nil && *class != loadBalancerClass {
		return false, false
	}
	explicit = class != nil || slices.ContainsFunc(serviceAnnotations, func(a string) bool { return svc.Annotations[a] != "" })
	return explicit || mode != assignRequested, explicit
}

// request holds the addresses or pools that a Service requests.
type request struct {
	addrs          []netip.Addr // at most one per IP family
	by             string       // the annotation or field that addrs came from
	pools4, pools6 []string     // names or CIDRs
}

func parseRequest(annotations map[string]string) (request, error) {
	var w request
	list := func(key string, into *[]string) error {
		text := annotations[key]
		if text == "" {
			return nil
		}
		if err := json.Unmarshal([]byte(text), into); err != nil {
			return fmt.Errorf(`annotation %s: %q is not a JSON list; write it as ["…"]: %w`, key, text, err)
		}
		return nil
	}
	var addrs []string
	if err := list(annotationPools4, &w.pools4); err != nil {
		return request{}, err
	}
	if err := list(annotationPools6, &w.pools6); err != nil {
		return request{}, err
	}
	if err := list(annotationAddresses, &addrs); err != nil {
		return request{}, err
	}
	for _, s := range addrs {
		a, err := netip.ParseAddr(s)
		if err != nil || a.Zone() != "" {
			return request{}, fmt.Errorf("annotation %s: %q is not an IP address", annotationAddresses, s)
		}
		a = a.Unmap()
		if slices.ContainsFunc(w.addrs, func(b netip.Addr) bool { return a.Is4() == b.Is4() }) {
			return request{}, fmt.Errorf("annotation %s: %s has two addresses of the same IP family; at most one per family is allowed", annotationAddresses, annotations[annotationAddresses])
		}
		w.addrs, w.by = append(w.addrs, a), "annotation "+annotationAddresses
	}
	return w, nil
}

// addLoadBalancerIP adds .spec.loadBalancerIP to the request. As in Calico (kube-controllers,
// loadbalancer_controller.go, assignIP), the field applies only if no annotation requests an address and the Service
// has none yet. It never replaces an assigned address, because earlier releases ignored the field.
func (w *request) addLoadBalancerIP(svc *corev1.Service, held []netip.Addr) error {
	const field = ".spec.loadBalancerIP"
	text := svc.Spec.LoadBalancerIP
	if text == "" || len(w.addrs) > 0 {
		return nil
	}
	a, err := netip.ParseAddr(text)
	if err != nil || a.Zone() != "" {
		return fmt.Errorf("%s: %q is not an IP address", field, text)
	}
	if a = a.Unmap(); len(held) > 0 && !slices.Contains(held, a) {
		return fmt.Errorf("%s: %s is ignored because the Service already has %v; use the annotation %s to change the address", field, a, held, annotationAddresses)
	}
	w.addrs, w.by = []netip.Addr{a}, field
	for _, b := range held { // pinning an assigned address keeps the address of the other family
		if family(b) != family(a) && slices.Contains(svc.Spec.IPFamilies, family(b)) {
			w.addrs = append(w.addrs, b)
		}
	}
	return nil
}

// missingAddr describes an address to allocate: addr if it is valid, otherwise any address from pools.
type missingAddr struct {
	family corev1.IPFamily
	addr   netip.Addr
	prefer netip.Addr // an address that is already in the Service's status
	pools  []*model.Pool
	// automatic is set if the Service names neither an address nor pools.
	automatic bool
}

// plan lists the changes to a Service's addresses. Addresses in drop are freed after they were removed from the
// status. problems explains why a family gets no address.
type plan struct {
	keep     []netip.Addr
	wants    []missingAddr
	drop     []netip.Addr
	problems []string
}

func family(a netip.Addr) corev1.IPFamily {
	if a.Is4() {
		return corev1.IPv4Protocol
	}
	return corev1.IPv6Protocol
}

// decide returns the plan for a managed Service whose allocated addresses are held.
func decide(svc *corev1.Service, v *view, held []netip.Addr) plan {
	w, err := parseRequest(svc.Annotations)
	if err != nil {
		// The request is malformed, so keep the current addresses.
		return plan{keep: held, problems: []string{err.Error()}}
	}
	var p plan
	if err := w.addLoadBalancerIP(svc, held); err != nil {
		p.problems = append(p.problems, err.Error())
		if len(held) == 0 {
			return p
		}
	}
	for _, a := range w.addrs {
		if !slices.Contains(svc.Spec.IPFamilies, family(a)) {
			p.problems = append(p.problems, fmt.Sprintf("%s: %s is an %s address and .spec.ipFamilies is %v", w.by, a, family(a), svc.Spec.IPFamilies))
		}
	}
	for _, f := range svc.Spec.IPFamilies {
		p.family(f, svc, v, w, held)
	}
	for _, a := range held {
		if !slices.Contains(p.keep, a) {
			p.drop = append(p.drop, a)
		}
	}
	return p
}

func (p *plan) family(f corev1.IPFamily, svc *corev1.Service, v *view, w request, held []netip.Addr) {
	need := missingAddr{family: f}
	names := w.pools4
	if f == corev1.IPv6Protocol {
		names = w.pools6
	}
	if len(w.addrs) > 0 {
		i := slices.IndexFunc(w.addrs, func(a netip.Addr) bool { return family(a) == f })
		if i < 0 {
			return // as in Calico, a Service that requests addresses gets no others
		}
		need.addr = w.addrs[i]
	} else if err := need.choose(f, v, names); err != nil {
		p.problems = append(p.problems, err.Error())
	}
	for _, a := range held {
		if family(a) == f && need.allows(a, len(names) > 0) {
			p.keep = append(p.keep, a)
			return
		}
	}
	if need.addr.IsValid() {
		pool := poolOf(v, need.addr)
		if pool == nil {
			p.problems = append(p.problems, fmt.Sprintf("address %s is in no IPPool that is enabled", need.addr))
			return
		}
		need.pools = []*model.Pool{pool}
	} else if len(need.pools) == 0 {
		if len(names) == 0 && !optional(svc) {
			p.problems = append(p.problems, fmt.Sprintf("no IPPool with allowedUses [LoadBalancer] can assign %s addresses", f))
		}
		return
	}
	for _, in := range svc.Status.LoadBalancer.Ingress {
		if a, err := netip.ParseAddr(in.IP); err == nil && family(a) == f && need.allows(a, true) {
			need.prefer = a
		}
	}
	p.wants = append(p.wants, need)
}

// optional reports whether the Service may go without an address of one family (PreferDualStack).
func optional(svc *corev1.Service) bool {
	policy := svc.Spec.IPFamilyPolicy
	return policy != nil && *policy == corev1.IPFamilyPolicyPreferDualStack
}

// choose sets n.pools to the usable pools of family f among names. If names is empty, it uses all pools with
// automatic assignment.
func (n *missingAddr) choose(f corev1.IPFamily, v *view, names []string) error {
	of := func(q *model.Pool) bool {
		return family(q.CIDR.Addr()) == f && q.Allows(model.UseLoadBalancer) && v.allocatable(q)
	}
	if len(names) == 0 {
		n.automatic = true
		for i := range v.pools {
			if q := &v.pools[i]; of(q) && !q.Manual {
				n.pools = append(n.pools, q)
			}
		}
		return nil
	}
	var bad []string
	for _, name := range names {
		i := slices.IndexFunc(v.pools, func(q model.Pool) bool { return q.Name == name || q.CIDR.String() == name })
		if i < 0 || !of(&v.pools[i]) {
			bad = append(bad, name)
			continue
		}
		n.pools = append(n.pools, &v.pools[i])
	}
	if len(bad) > 0 && len(n.pools) == 0 {
		return fmt.Errorf("%s: no IPPool with allowedUses [LoadBalancer] that can assign %s addresses", strings.Join(bad, ", "), f)
	}
	return nil
}

// allows reports whether a satisfies the request. Unless the Service requests an address or pools, any address does,
// even one from a disabled or deleted pool.
func (n *missingAddr) allows(a netip.Addr, named bool) bool {
	if n.addr.IsValid() {
		return n.addr == a
	}
	return !named || slices.ContainsFunc(n.pools, func(q *model.Pool) bool { return q.CIDR.Contains(a) })
}

// poolOf returns the allocatable pool that contains a, or nil. It ignores allowedUses, which only restricts automatic
// assignment (libcalico-go/lib/ipam/ipam.go, AssignIP).
func poolOf(v *view, a netip.Addr) *model.Pool {
	for i := range v.pools {
		if q := &v.pools[i]; q.CIDR.Contains(a) && v.allocatable(q) {
			return q
		}
	}
	return nil
}

// foreign reports whether the Service's status has an entry outside all LoadBalancer pools. That means that another
// implementation manages the Service.
func foreign(svc *corev1.Service, v *view) bool {
	for _, in := range svc.Status.LoadBalancer.Ingress {
		a, err := netip.ParseAddr(in.IP)
		if err != nil || !slices.ContainsFunc(v.pools, func(q model.Pool) bool { return q.Allows(model.UseLoadBalancer) && q.CIDR.Contains(a) }) {
			return true
		}
	}
	return false
}

// ingress returns the status entries for addrs, in the order of .spec.ipFamilies.
func ingress(svc *corev1.Service, addrs []netip.Addr) []corev1.LoadBalancerIngress {
	var out []corev1.LoadBalancerIngress
	for _, f := range svc.Spec.IPFamilies {
		for _, a := range addrs {
			if family(a) == f {
				out = append(out, corev1.LoadBalancerIngress{IP: a.String()})
			}
		}
	}
	return out
}

// without returns a copy of in without the entries for addrs.
func without(in []corev1.LoadBalancerIngress, addrs []netip.Addr) []corev1.LoadBalancerIngress {
	return slices.DeleteFunc(slices.Clone(in), func(i corev1.LoadBalancerIngress) bool {
		a, err := netip.ParseAddr(i.IP)
		return err == nil && slices.Contains(addrs, a)
	})
}

// sameIngress reports whether x and y have the same IPs and host names in the same order.
func sameIngress(x, y []corev1.LoadBalancerIngress) bool {
	return slices.EqualFunc(x, y, func(a, b corev1.LoadBalancerIngress) bool { return a.IP == b.IP && a.Hostname == b.Hostname })
}

func keyOf(svc *corev1.Service) types.NamespacedName {
	return types.NamespacedName{Namespace: svc.Namespace, Name: svc.Name}
}
