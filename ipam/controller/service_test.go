package controller

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/serviceaddr"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/manifest"
	"github.com/causeway-net/causeway/test/sandbox"
)

func testService(families string, annotations ...string) *corev1.Service {
	s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "web", Namespace: "ns", UID: "u", Annotations: map[string]string{}}}
	s.Spec.Type = corev1.ServiceTypeLoadBalancer
	for _, f := range families {
		s.Spec.IPFamilies = append(s.Spec.IPFamilies, corev1.IPFamily("IPv"+string(f)))
	}
	for _, a := range annotations {
		k, v, _ := strings.Cut(a, "=")
		if !strings.Contains(k, "/") {
			k = "projectcalico.org/" + k
		}
		s.Annotations[k] = v
	}
	return s
}

func specified(families, addr string, annotations ...string) *corev1.Service {
	s := testService(families, annotations...)
	s.Spec.LoadBalancerIP = addr
	return s
}

func lbPool(name, cidr string, size int) *v3.IPPool {
	return &v3.IPPool{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v3.IPPoolSpec{
		CIDR: cidr, BlockSize: size, NodeSelector: "all()", AllowedUses: []v3.IPPoolAllowedUse{v3.IPPoolAllowedUseLoadBalancer}}}
}

func parse(words string) []netip.Addr {
	var out []netip.Addr
	for _, w := range strings.Fields(words) {
		out = append(out, netip.MustParseAddr(w))
	}
	return out
}

func TestManaged(t *testing.T) {
	calico, other := "calico", "example.com/x"
	for name, tc := range map[string]struct {
		svc            *corev1.Service
		mode           string
		class          *string
		ours, explicit bool
	}{
		"all":                       {testService("4"), assignAll, nil, true, false},
		"all, class calico":         {testService("4"), assignAll, &calico, true, true},
		"all, another class":        {testService("4"), assignAll, &other, false, false},
		"requested, silent":         {testService("4"), assignRequested, nil, false, false},
		"requested, class":          {testService("4"), assignRequested, &calico, true, true},
		"requested, annotation":     {testService("4", `ipv4pools=["p"]`), assignRequested, nil, true, true},
		"requested, of MetalLB":     {testService("4", "metallb.io/address-pool=p"), assignRequested, nil, false, false},
		"annotation, another class": {testService("4", `ipv4pools=["p"]`), assignRequested, &other, false, false},
	} {
		tc.svc.Spec.LoadBalancerClass = tc.class
		if ours, explicit := managed(tc.svc, tc.mode), serviceaddr.Explicit(tc.svc); ours != tc.ours || explicit != tc.explicit {
			t.Errorf("%s: %v %v, want %v %v", name, ours, explicit, tc.ours, tc.explicit)
		}
	}
	s := testService("4")
	s.Spec.Type = corev1.ServiceTypeNodePort
	if managed(s, assignAll) {
		t.Error("a NodePort Service is managed")
	}
}

// TestHandle checks Calico's handle format: a base64 SHA-256 sum without the characters that names cannot contain.
func TestHandle(t *testing.T) {
	h := handleOf(testService("4"))
	if !strings.HasPrefix(h, "lb-") || strings.ContainsAny(h[3:], "-_.=") || len(h) > 63 || h == handleOf(&corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "web", Namespace: "ns", UID: "v"}}) {
		t.Errorf("handle %q", h)
	}
}

// summary describes the decisions for a Service with the addresses has. It got them when it was before.
func summary(v *view, svc, before *corev1.Service, has string) string {
	r := requestOf(svc)
	var out []string
	for _, f := range bothFamilies {
		current := only(parse(has), ofFamily(f == corev1.IPv6Protocol))
		switch step := r.decide(v, f, current, requestOf(before).digest(f), false); {
		case step == stepAssign:
			w, err := r.missing(v, f)
			if err != nil {
				out = append(out, "problem "+err.Error())
				continue
			}
			var names []string
			for _, q := range w.pools {
				names = append(names, q.Name)
			}
			out = append(out, "want")
			if w.addr.IsValid() {
				out = append(out, w.addr.String())
			}
			out = append(out, fmt.Sprint(names))
		case len(current) > 0:
			out = append(out, map[bool]string{true: "drop", false: "keep"}[step == stepRemove], listAddrs(current))
			if step == stepMismatch {
				out = append(out, "and warn")
			}
		}
	}
	for _, x := range r.problems() {
		out = append(out, "problem "+x)
	}
	return strings.Join(out, " ")
}

func TestDecide(t *testing.T) {
	manual := lbPool("manual", "10.3.0.0/24", 26)
	manual.Spec.AssignmentMode = v3.AssignmentManual
	off := lbPool("off", "10.4.0.0/24", 26)
	off.Spec.Disabled = true
	pods := &v3.IPPool{ObjectMeta: metav1.ObjectMeta{Name: "pods"}, Spec: v3.IPPoolSpec{CIDR: "10.9.0.0/24", NodeSelector: "all()"}}
	pools := []*v3.IPPool{lbPool("one", "10.1.0.0/24", 26), lbPool("two", "10.2.0.0/24", 26), lbPool("six", "fd00::/112", 122), manual, off, pods}
	for _, p := range pools[1:4] {
		p.Annotations = map[string]string{serviceaddr.AnnotationPoolGroup: "group"}
	}
	v := newView(pools, nil, nil)
	plain := testService("4")
	for name, tc := range map[string]struct {
		svc    *corev1.Service
		has    string
		before *corev1.Service // nil: the request was not edited
		want   string
	}{
		"new":                               {plain, "", nil, "want [one two]"},
		"two families":                      {testService("64"), "", nil, "want [one two] want [six]"},
		"has it":                            {plain, "10.1.0.5", nil, "keep 10.1.0.5"},
		"has half":                          {testService("46"), "10.1.0.5", plain, "keep 10.1.0.5 want [six]"},
		"has two of a family":               {plain, "10.1.0.5 10.1.0.6", nil, "keep 10.1.0.5 10.1.0.6"},
		"a family left":                     {plain, "10.1.0.5 fd00::1", testService("46"), "keep 10.1.0.5 drop fd00::1"},
		"a family that it never had":        {plain, "10.1.0.5 fd00::1", nil, "keep 10.1.0.5 keep fd00::1"},
		"of a pool that was switched off":   {testService("4", `ipv4pools=["off"]`), "10.4.0.5", nil, "keep 10.4.0.5"},
		"of a pool that is gone":            {plain, "10.77.0.5", nil, "keep 10.77.0.5"},
		"a pool by name":                    {testService("4", `ipv4pools=["two"]`), "", nil, "want [two]"},
		"pools in their order":              {testService("4", `ipv4pools=["two","one"]`), "", nil, "want [two one]"},
		"a pool by CIDR":                    {testService("4", `ipv4pools=["10.2.0.0/24"]`), "", nil, "want [two]"},
		"a manual pool":                     {testService("4", `ipv4pools=["manual"]`), "", nil, "want [manual]"},
		"another pool than it has":          {testService("4", `ipv4pools=["two"]`), "10.1.0.5", plain, "want [two]"},
		"its first pool is gone":            {testService("4", `ipv4pools=["x","two"]`), "10.77.0.5", nil, "keep 10.77.0.5 and warn"},
		"the request was removed":           {plain, "10.3.0.5", testService("4", `ipv4pools=["manual"]`), "keep 10.3.0.5"},
		"one of two pools exists":           {testService("4", `ipv4pools=["x","two"]`), "", nil, "want [two]"},
		"no such pool":                      {testService("4", `ipv4pools=["x"]`), "", nil, "problem annotation projectcalico.org/ipv4pools requests the pool x, and no IPPool"},
		"a pool of pods":                    {testService("4", `ipv4pools=["pods"]`), "", nil, "problem annotation"},
		"a pool that is off":                {testService("4", `ipv4pools=["off"]`), "", nil, "problem annotation"},
		"a pool of the other family":        {testService("4", `ipv4pools=["six"]`), "", nil, "problem annotation"},
		"an address":                        {testService("4", `loadBalancerIPs=["10.3.0.9"]`), "", nil, "want 10.3.0.9 [manual]"},
		"an address it has":                 {testService("4", `loadBalancerIPs=["10.3.0.9"]`), "10.3.0.9", plain, "keep 10.3.0.9"},
		"another address":                   {testService("4", `loadBalancerIPs=["10.3.0.9"]`), "10.1.0.5", plain, "want 10.3.0.9 [manual]"},
		"an address of one family alone":    {testService("46", `loadBalancerIPs=["10.3.0.9"]`), "fd00::1", testService("46"), "want 10.3.0.9 [manual] keep fd00::1"},
		"an address outside":                {testService("4", `loadBalancerIPs=["192.0.2.1"]`), "", nil, "problem annotation projectcalico.org/loadBalancerIPs requests 192.0.2.1, which is in no IPPool"},
		"an address of pods":                {testService("4", `loadBalancerIPs=["10.9.0.1"]`), "", nil, "want 10.9.0.1 [pods]"},
		"an address of a pool that is off":  {testService("4", `loadBalancerIPs=["10.4.0.1"]`), "", nil, "problem annotation"},
		"spec.loadBalancerIP":               {specified("4", "10.3.0.9"), "", nil, "want 10.3.0.9 [manual]"},
		"spec.loadBalancerIP, one of two":   {specified("46", "10.3.0.9"), "10.3.0.9 fd00::1", testService("46"), "keep 10.3.0.9 keep fd00::1"},
		"spec.loadBalancerIP, of IPv6":      {specified("46", "fd00::9"), "", nil, "want fd00::9 [six]"},
		"spec.loadBalancerIP and pools":     {specified("4", "10.1.0.9", `ipv4pools=["two"]`), "", nil, "want 10.1.0.9 [one]"},
		"spec.loadBalancerIP and another":   {specified("4", "10.1.0.9", `loadBalancerIPs=["10.3.0.9"]`), "", nil, "want 10.3.0.9 [manual]"},
		"spec.loadBalancerIP, once ignored": {specified("4", "10.3.0.9"), "10.1.0.5", nil, "keep 10.1.0.5 and warn"},
		"spec.loadBalancerIP, edited":       {specified("4", "10.3.0.9"), "10.1.0.5", plain, "want 10.3.0.9 [manual]"},
		"spec.loadBalancerIP, no address":   {specified("4", "x"), "", nil, "problem .spec.loadBalancerIP"},
		"an address of another family":      {testService("4", `loadBalancerIPs=["fd00::9"]`), "10.1.0.5", plain, "keep 10.1.0.5 problem annotation projectcalico.org/loadBalancerIPs: fd00::9 is an IPv6 address"},
		"two of one family":                 {testService("4", `loadBalancerIPs=["10.1.0.1","10.1.0.2"]`), "10.1.0.5", plain, "keep 10.1.0.5 problem annotation"},
		"no list":                           {testService("4", `ipv4pools=one`), "10.1.0.5", plain, "keep 10.1.0.5 problem annotation"},

		"MetalLB's pool":               {testService("4", "metallb.io/address-pool=one"), "", nil, "want [one]"},
		"MetalLB's group of pools":     {testService("46", "metallb.universe.tf/address-pool=group"), "", nil, "want [manual two] want [six]"},
		"MetalLB's pool, once ignored": {testService("4", "metallb.io/address-pool=manual"), "10.1.0.5", nil, "keep 10.1.0.5 and warn"},
		"MetalLB's new prefix":         {testService("4", "metallb.io/address-pool=manual"), "10.1.0.5", testService("4", "metallb.universe.tf/address-pool=manual"), "keep 10.1.0.5 and warn"},
		"both prefixes":                {testService("4", "metallb.io/address-pool=one", "metallb.universe.tf/address-pool=two"), "", nil, "want [one]"},
		"MetalLB's addresses":          {testService("46", "metallb.io/loadBalancerIPs=fd00::9, 10.3.0.9"), "", nil, "want 10.3.0.9 [manual] want fd00::9 [six]"},
		"MetalLB's, one of two edited": {testService("46", "metallb.io/loadBalancerIPs=fd00::9,10.3.0.9"), "10.1.0.5 fd00::1", testService("46", "metallb.io/loadBalancerIPs=fd00::8,10.3.0.9"), "keep 10.1.0.5 and warn want fd00::9 [six]"},
		"MetalLB's address of pods":    {testService("4", "metallb.universe.tf/loadBalancerIPs=10.9.0.1"), "", nil, "problem annotation metallb.universe.tf/loadBalancerIPs requests 10.9.0.1, which is in no IPPool with"},
		"outside MetalLB's pool":       {specified("4", "10.1.0.9", "metallb.io/address-pool=group"), "", nil, "problem .spec.loadBalancerIP requests 10.1.0.9, which is not in the pool group"},
		"Calico's annotation is first": {testService("4", `ipv4pools=["two"]`, "metallb.io/loadBalancerIPs=10.1.0.9"), "", nil, "want [two]"},
		"kube-vip's address":           {testService("4", "kube-vip.io/loadbalancerIPs=10.1.0.9"), "", nil, "want 10.1.0.9 [one]"},
		"kube-vip's DHCP":              {testService("4", "kube-vip.io/loadbalancerIPs=0.0.0.0"), "", nil, "problem annotation kube-vip.io/loadbalancerIPs requests 0.0.0.0"},
		"Cilium's address":             {testService("4", "lbipam.cilium.io/ips=10.1.0.9"), "", nil, "want 10.1.0.9 [one]"},
		"Cilium's earlier annotation":  {testService("4", "io.cilium/lb-ipam-ips=10.1.0.9"), "", nil, "want 10.1.0.9 [one]"},
	} {
		got := summary(v, tc.svc, cmp.Or(tc.before, tc.svc), tc.has)
		if !strings.HasPrefix(got, tc.want) || !strings.Contains(tc.want, "problem") && got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

// TestWaitsForAddress checks that a Service waiting for a specific address is queued when the block with that address
// changes, even if a node owns the block.
func TestWaitsForAddress(t *testing.T) {
	a := &assigner{services: serviceCache{cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)}, pending: map[types.NamespacedName]bool{}}
	a.Worker = controller.NewWorker("test", discard, nil)
	svc := specified("4", "10.0.0.9")
	if err := a.services.Add(svc); err != nil {
		t.Fatal(err)
	}
	a.pending[keyOf(svc)] = true
	l := newBlockCache(discard, t0.UTC, a.blockChanged)
	for _, c := range []struct {
		block string
		want  int
	}{{"10.0.0.64/26", 0}, {"10.0.0.0/26", 1}} {
		b := ipam.NewBlock(netip.MustParsePrefix(c.block), "n1", t0)
		l.put(manifest.ToV3(b, 0))
		if got := a.Len(); got != c.want {
			t.Errorf("block %s: %d Services queued, want %d", c.block, got, c.want)
		}
	}
}

func TestForeign(t *testing.T) {
	v := newView([]*v3.IPPool{lbPool("one", "10.1.0.0/24", 26)}, nil, nil)
	for in, want := range map[string]bool{"": false, "10.1.0.7": false, "192.0.2.1": true, "lb.example.com": true} {
		s := testService("4")
		if in != "" {
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: in}}
		}
		if requestOf(s).foreign(v, nil) != want {
			t.Errorf("%q: %v", in, !want)
		}
	}
}

func TestFirstGap(t *testing.T) {
	for name, tc := range map[string]struct {
		pool  string
		size  int
		taken []netip.Prefix
		want  string
	}{
		"empty":                {"10.0.0.0/24", 26, nil, "10.0.0.0/26"},
		"one":                  {"10.0.0.0/24", 26, nets("10.0.0.0/26"), "10.0.0.64/26"},
		"a gap":                {"10.0.0.0/24", 26, nets("10.0.0.128/26", "10.0.0.0/26"), "10.0.0.64/26"},
		"smaller ones":         {"10.0.0.0/24", 26, nets("10.0.0.3/32", "10.0.0.64/30"), "10.0.0.128/26"},
		"a larger one":         {"10.0.0.0/24", 26, nets("10.0.0.0/25"), "10.0.0.128/26"},
		"nested":               {"10.0.0.0/24", 26, nets("10.0.0.0/25", "10.0.0.0/30", "10.0.0.64/28"), "10.0.0.128/26"},
		"larger than the pool": {"10.0.0.0/24", 26, nets("10.0.0.0/8"), ""},
		"full":                 {"10.0.0.0/25", 26, nets("10.0.0.0/26", "10.0.0.64/26"), ""},
		"the end of IPv4":      {"255.255.255.0/24", 25, nets("255.255.255.0/24"), ""},
		"the last block":       {"255.255.255.0/24", 25, nets("255.255.255.0/25"), "255.255.255.128/25"},
		"a large one of IPv6":  {"fd00::/48", 122, nets("fd00::/64"), "fd00:0:0:1::/122"},
		"a small one in IPv6":  {"fd00::/48", 122, nets("fd00::5/128"), "fd00::40/122"},
		"elsewhere":            {"10.0.0.0/24", 26, nets("10.1.0.0/26", "9.0.0.0/8"), "10.0.0.0/26"},
		"the very end of IPv6": {"ffff:ffff:ffff:ffff:ffff:ffff:ffff:ff00/120", 122, nets("ffff:ffff:ffff:ffff:ffff:ffff:ffff:ff00/120"), ""},
	} {
		got, ok := firstGap(netip.MustParsePrefix(tc.pool), tc.size, tc.taken)
		if ok != (tc.want != "") || ok && got.String() != tc.want {
			t.Errorf("%s: %s %v, want %q", name, got, ok, tc.want)
		}
	}
}

// chooseFor returns a free address for w in a cluster without Services.
func chooseFor(w missingAddr, v *view, blocks []*entry) (choice, error) {
	if w.addr.IsValid() {
		return exact(w.pools[0], w.addr, blocks)
	}
	return choose(w.pools, v, blocks, t0, func(netip.Addr) bool { return false }, resemblesSubnet)
}

// TestWidenedPool checks that a pool assigns all of its addresses around the smaller block of an earlier pool, and
// those that end in 0 and 255 last.
func TestWidenedPool(t *testing.T) {
	v := newView([]*v3.IPPool{lbPool("wide", "10.0.0.0/24", 26)}, nil, nil)
	l := newBlockCache(discard, t0.UTC, func(_, _ *entry) {})
	old := ipam.NewBlock(netip.MustParsePrefix("10.0.0.20/30"), "", t0)
	old.Affinity = loadBalancerAffinity
	l.put(manifest.ToV3(old, 0))
	w := missingAddr{pools: []*model.Pool{v.pool("wide")}}
	if c, err := exact(w.pools[0], netip.MustParseAddr("10.0.0.5"), l.all()); err != nil || c.cidr.String() != "10.0.0.0/28" {
		t.Errorf("the block of 10.0.0.5 is %s: %v", c.cidr, err)
	}
	seen := map[netip.Addr]bool{}
	for i := range 256 {
		c, err := chooseFor(w, v, l.all())
		if err != nil || seen[c.addr] || resemblesSubnet(c.addr) != (i >= 254) {
			t.Fatalf("address %d is %s: %v", i, c.addr, err)
		}
		seen[c.addr] = true
		b := ipam.NewBlock(c.cidr, "", t0)
		b.Affinity = loadBalancerAffinity
		if c.entry != nil {
			b = c.entry.block.Clone()
		}
		take(b, b.Ordinal(c.addr), "lb-x", map[string]string{attrService: "s"})
		l.put(manifest.ToV3(b, 0))
	}
	if c, err := chooseFor(w, v, l.all()); err == nil {
		t.Errorf("a full pool assigns %s", c.addr)
	}
}

// TestChooseRandomWalk allocates and frees random addresses and compares choose with a simple model. Allocation must
// succeed exactly when an address is free, and never return an allocated address.
func TestChooseRandomWalk(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	v := newView([]*v3.IPPool{lbPool("p", "10.0.0.0/27", 29)}, nil,
		[]*v3.IPReservation{{ObjectMeta: metav1.ObjectMeta{Name: "r"}, Spec: v3.IPReservationSpec{ReservedCIDRs: []string{"10.0.0.8/29", "10.0.0.17/32"}}}})
	l := newBlockCache(discard, t0.UTC, func(_, _ *entry) {})
	holds := map[netip.Addr]bool{}
	idle := func() (n int) { // addresses available for automatic assignment
		for i := range 32 {
			if a := netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}); !holds[a] && !reserved(v.snap.Reservations, a) {
				n++
			}
		}
		return n
	}
	store := func(b *ipam.Block) { l.put(manifest.ToV3(b, 0)) }
	for step := range 3000 {
		w := missingAddr{family: corev1.IPv4Protocol, pools: []*model.Pool{v.pool("p")}}
		if rng.IntN(3) == 0 {
			w.addr = netip.AddrFrom4([4]byte{10, 0, 0, byte(rng.IntN(32))})
		}
		if rng.IntN(5) < 3 {
			c, err := chooseFor(w, v, l.all())
			switch {
			case w.addr.IsValid():
				if can := !holds[w.addr]; can != (err == nil) {
					t.Fatalf("step %d: %s: %v; held %v", step, w.addr, err, holds[w.addr])
				}
			case (err == nil) != (idle() > 0):
				t.Fatalf("step %d: %v with %d free", step, err, idle())
			}
			if err != nil {
				continue
			}
			if holds[c.addr] || reserved(v.snap.Reservations, c.addr) && !w.addr.IsValid() || w.addr.IsValid() && c.addr != w.addr {
				t.Fatalf("step %d: %s was chosen", step, c.addr)
			}
			holds[c.addr] = true
			b := ipam.NewBlock(c.cidr, "", t0)
			b.Affinity = loadBalancerAffinity
			if c.entry != nil {
				b = c.entry.block.Clone()
			}
			take(b, b.Ordinal(c.addr), "lb-x", map[string]string{attrService: "s"})
			store(b)
			continue
		}
		all := slices.Collect(func(yield func(netip.Addr) bool) {
			for a := range holds {
				if !yield(a) {
					return
				}
			}
		})
		if len(all) == 0 {
			continue
		}
		a := all[rng.IntN(len(all))]
		delete(holds, a)
		for _, e := range l.all() {
			if e.cidr.Contains(a) {
				b := e.block.Clone()
				free(b, b.Ordinal(a), t0, 0)
				if used(b) == 0 {
					l.drop(e.obj)
				} else {
					store(b)
				}
			}
		}
	}
}
