package controller

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/serviceaddr"
)

// This file decides which addresses a Service has. An address that does not match the request is replaced only if the
// request was edited after the Service got the address (I9). Each address therefore has a digest of the request under
// which it was accepted. An address without one, from an earlier release or load balancer, is accepted as it is.

// Calico's assignment modes and handle prefix for LoadBalancer Services.
const (
	assignAll       = "AllServices"
	assignRequested = "RequestedServicesOnly"

	handlePrefix = "lb-"
)

// The digests that stand for no request.
const (
	digestAny      = "any"
	digestNoFamily = "none" // .spec.ipFamilies lacks the family
	digestInvalid  = "invalid"
)

var bothFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}

// errNoPool is returned when no pool can assign addresses of a family.
var errNoPool = errors.New("no IPPool with allowedUses [LoadBalancer] can assign")

// handleOf returns the IPAM handle of a Service's addresses, computed as in Calico.
func handleOf(svc *corev1.Service) string {
	sum := sha256.Sum256([]byte(strings.ToLower(svc.Name + "-" + svc.Namespace + "-" + string(svc.UID))))
	text := base64.RawURLEncoding.EncodeToString(sum[:])
	return handlePrefix + strings.NewReplacer("-", "", "_", "").Replace(text)
}

// managed reports whether Causeway assigns the Service's addresses.
func managed(svc *corev1.Service, mode string) bool {
	if svc.Spec.Type != corev1.ServiceTypeLoadBalancer || svc.DeletionTimestamp != nil {
		return false
	}
	return serviceaddr.Explicit(svc) || svc.Spec.LoadBalancerClass == nil && mode != assignRequested
}

// request is the parsed request of a Service.
type request struct {
	serviceaddr.Request
	svc *corev1.Service
	err error // set if the request is malformed
}

func requestOf(svc *corev1.Service) request {
	r, err := serviceaddr.Parse(svc)
	return request{r, svc, err}
}

// digest identifies the request for one family. It does not depend on the annotation that has the value.
func (r request) digest(f corev1.IPFamily) string {
	switch {
	case r.err != nil:
		return digestInvalid
	case !slices.Contains(r.svc.Spec.IPFamilies, f):
		return digestNoFamily
	case r.Addrs[f].IsValid():
		return r.Addrs[f].String()
	case !r.specific(f):
		return digestAny
	}
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(r.Pools[f].Names)), ",")))
	return fmt.Sprintf("pools-%x", sum[:8])
}

// specific reports whether the request names an address or pools of the family.
func (r request) specific(f corev1.IPFamily) bool {
	return r.Addrs[f].IsValid() || len(r.Addrs) == 0 && len(r.Pools[f].Names) > 0
}

// allows reports whether a matches the request. It does not matter whether a's pool still assigns addresses.
func (r request) allows(v *view, a netip.Addr) bool {
	f := serviceaddr.Family(a)
	switch {
	case !r.specific(f):
		return true
	case r.Addrs[f].IsValid():
		return r.Addrs[f] == a
	}
	pool := v.poolOf(a)
	return pool != nil && v.named(pool, r.Pools[f])
}

// describe names the source and value of a specific request.
func (r request) describe(f corev1.IPFamily) string {
	if a := r.Addrs[f]; a.IsValid() {
		return fmt.Sprintf("%s requests %s", r.Source, a)
	}
	return fmt.Sprintf("%s requests the pool %s", r.Pools[f].Source, strings.Join(r.Pools[f].Names, " or "))
}

// step is the decision for one family of a Service.
type step int

const (
	stepKeep     step = iota // keep the addresses, if there are any
	stepMismatch             // keep the addresses, although they do not match the request
	stepAssign               // assign an address; until one is available, keep the current ones
	stepRemove               // remove the addresses
)

// decide returns the step for a family. current are the Service's addresses of that family, and accepted is their
// digest. foreign is set if another load balancer has written the status.
func (r request) decide(v *view, f corev1.IPFamily, current []netip.Addr, accepted string, foreign bool) step {
	digest := r.digest(f)
	edited := digest != accepted
	switch {
	case r.err != nil:
		return stepKeep
	case foreign && (!edited || !r.specific(f)):
		return stepKeep
	case digest == digestNoFamily && edited && !foreign:
		return stepRemove
	case digest == digestNoFamily:
		return stepKeep
	case slices.ContainsFunc(current, func(a netip.Addr) bool { return r.allows(v, a) }):
		return stepKeep
	case len(r.Addrs) > 0 && !r.specific(f): // as in Calico, a Service that requests addresses gets no others
		return stepKeep
	case len(current) == 0 || edited:
		return stepAssign
	}
	return stepMismatch
}

// problems returns the faults of the request itself.
func (r request) problems() []string {
	if r.err != nil {
		return []string{r.err.Error()}
	}
	var out []string
	for _, f := range bothFamilies {
		if r.Addrs[f].IsValid() && !slices.Contains(r.svc.Spec.IPFamilies, f) {
			out = append(out, fmt.Sprintf("%s: %s is an %s address and .spec.ipFamilies is %v", r.Source, r.Addrs[f], f, r.svc.Spec.IPFamilies))
		}
	}
	return out
}

// missingAddr describes an address to allocate: addr if it is valid, otherwise any address from pools.
type missingAddr struct {
	family corev1.IPFamily
	addr   netip.Addr
	pools  []*model.Pool
	// selected is set if a pool's namespaceSelector applies. Calico's annotations and .spec.loadBalancerIP override it.
	selected bool
}

// missing returns the address or the pools that can satisfy the request for a family.
func (r request) missing(v *view, f corev1.IPFamily) (missingAddr, error) {
	w := missingAddr{family: f, addr: r.Addrs[f], selected: r.Imported || !r.specific(f)}
	names := r.Pools[f]
	if w.addr.IsValid() {
		// In Calico, allowedUses restricts only automatic assignment (libcalico-go/lib/ipam/ipam.go, AssignIP).
		pool := v.poolOf(w.addr)
		switch {
		case pool == nil || !v.allocatable(pool):
			return w, fmt.Errorf("%s, which is in no IPPool that is enabled", r.describe(f))
		case r.Imported && !pool.Allows(model.UseLoadBalancer):
			return w, fmt.Errorf("%s, which is in no IPPool with allowedUses [LoadBalancer]", r.describe(f))
		case r.Imported && len(names.Names) > 0 && !v.named(pool, names):
			return w, fmt.Errorf("%s, which is not in the pool %s of %s", r.describe(f), names.Names[0], names.Source)
		}
		w.pools = []*model.Pool{pool}
		return w, nil
	}
	if len(names.Names) == 0 && serviceaddr.Optional(r.svc) && len(published(r.svc)) > 0 {
		// MetalLB replaces both addresses of a Service if they are from two of its pools.
		names = serviceaddr.Origin(r.svc)
	}
	for i := range v.pools {
		pool := &v.pools[i]
		usable := serviceaddr.Family(pool.CIDR.Addr()) == f && pool.Allows(model.UseLoadBalancer) && v.allocatable(pool)
		// Only a request opens a manual pool, because a tenant can write the annotation of serviceaddr.Origin.
		open := !pool.Manual || r.specific(f)
		if usable && open && (len(names.Names) == 0 || v.named(pool, names)) {
			w.pools = append(w.pools, pool)
		}
	}
	switch {
	case len(w.pools) == 0 && r.specific(f):
		return w, fmt.Errorf("%s, and %w %s addresses under that name", r.describe(f), errNoPool, f)
	case len(w.pools) == 0:
		return w, fmt.Errorf("%w %s addresses", errNoPool, f)
	}
	// Calico's annotations list pools in the order of preference.
	position := func(p *model.Pool) int {
		return slices.IndexFunc(names.Names, func(n string) bool { return n == p.Name || n == p.CIDR.String() })
	}
	slices.SortStableFunc(w.pools, func(x, y *model.Pool) int { return position(x) - position(y) })
	return w, nil
}

// dispensable reports whether err only means that a PreferDualStack Service has no pool for one of its families.
func (r request) dispensable(f corev1.IPFamily, err error) bool {
	noPool := errors.Is(err, errNoPool) || errors.Is(err, errNotSelected)
	// MetalLB's annotation names one pool for both families.
	return noPool && serviceaddr.Optional(r.svc) && (r.Imported || !r.specific(f))
}

// adoptable returns the pool in which an address of the Service's status is recorded, or nil if there is none.
func (r request) adoptable(v *view, a netip.Addr) *model.Pool {
	pool := v.poolOf(a)
	requested := !r.Imported && r.Addrs[serviceaddr.Family(a)] == a
	if pool == nil || !pool.Allows(model.UseLoadBalancer) && !requested {
		return nil
	}
	return pool
}

// foreign reports whether another load balancer has written the Service's status: it has an entry that is neither in
// held nor in a pool.
func (r request) foreign(v *view, held map[netip.Addr]user) bool {
	return slices.ContainsFunc(r.svc.Status.LoadBalancer.Ingress, func(in corev1.LoadBalancerIngress) bool {
		a := addrOf(in)
		_, ours := held[a]
		return !ours && r.adoptable(v, a) == nil
	})
}

// addrOf returns the address of a status entry, or the zero Addr if it has only a host name.
func addrOf(in corev1.LoadBalancerIngress) netip.Addr {
	a, _ := netip.ParseAddr(in.IP)
	return a.Unmap()
}

// published returns the addresses in the Service's status.
func published(svc *corev1.Service) []netip.Addr {
	var out []netip.Addr
	for _, in := range svc.Status.LoadBalancer.Ingress {
		if a := addrOf(in); a.IsValid() {
			out = append(out, a)
		}
	}
	return out
}

// ingress returns the status entries for addrs, in the order of .spec.ipFamilies. Existing entries keep their fields.
func ingress(svc *corev1.Service, addrs []netip.Addr) []corev1.LoadBalancerIngress {
	out := only(svc.Status.LoadBalancer.Ingress, func(in corev1.LoadBalancerIngress) bool { return slices.Contains(addrs, addrOf(in)) })
	for _, a := range addrs {
		if !slices.Contains(published(svc), a) {
			out = append(out, corev1.LoadBalancerIngress{IP: a.String()})
		}
	}
	position := func(in corev1.LoadBalancerIngress) int {
		return slices.Index(svc.Spec.IPFamilies, serviceaddr.Family(addrOf(in)))
	}
	slices.SortStableFunc(out, func(x, y corev1.LoadBalancerIngress) int { return position(x) - position(y) })
	return out
}
