package controller_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/serviceaddr"
	"github.com/causeway-net/causeway/test/sandbox"
)

var walkSteps = flag.Int("service-steps", 3000, "steps of TestLongServiceWalk")

// history records every version of every Service.
type history struct {
	c      *cluster
	mu     sync.Mutex
	events []watch.Event
	// replayed are the events that replay has passed.
	replayed []watch.Event
}

func (c *cluster) history() *history {
	c.Helper()
	h := &history{c: c}
	list, err := c.Core.CoreV1().Services(metav1.NamespaceAll).List(c.ctx, metav1.ListOptions{})
	c.must(err)
	for i := range list.Items {
		h.events = append(h.events, watch.Event{Type: watch.Added, Object: &list.Items[i]})
	}
	w, err := c.Core.CoreV1().Services(metav1.NamespaceAll).Watch(c.ctx, metav1.ListOptions{ResourceVersion: list.ResourceVersion})
	c.must(err)
	var reader sync.WaitGroup
	reader.Go(func() {
		for e := range w.ResultChan() {
			h.mu.Lock()
			h.events = append(h.events, e)
			h.mu.Unlock()
		}
	})
	c.Cleanup(func() {
		w.Stop()
		reader.Wait()
	})
	return h
}

// replay calls f for each update up to now, in order. all has the Services before the update.
func (h *history) replay(f func(old, now *corev1.Service, all map[types.UID]*corev1.Service)) {
	c := h.c
	c.Helper()
	marker := c.service(fmt.Sprintf("marker-%d", namespaces.Add(1)), func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeClusterIP })
	var events []watch.Event
	c.until(func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		events = slices.Clone(h.events)
		for _, e := range events {
			if s, ok := e.Object.(*corev1.Service); ok && s.UID == marker.UID {
				return nil
			}
		}
		return fmt.Errorf("the watch has not delivered %s", marker.Name)
	})
	all := map[types.UID]*corev1.Service{}
	for i, e := range events {
		h.replayed = events[:i]
		now := e.Object.(*corev1.Service)
		if e.Type == watch.Modified {
			f(all[now.UID], now, all)
		}
		all[now.UID] = now
		if e.Type == watch.Deleted {
			delete(all, now.UID)
		}
	}
}

// holdersDuring returns the Services that had an address when s was created, and those that had it since.
func (h *history) holdersDuring(s *corev1.Service, ip string) (before, since []*corev1.Service) {
	holders := map[types.UID]*corev1.Service{}
	created := false
	for _, e := range h.replayed {
		other := e.Object.(*corev1.Service)
		holds := e.Type != watch.Deleted && slices.Contains(addressesOf(other), ip)
		switch {
		case other.UID == s.UID:
			created = true
		case created && holds:
			since = append(since, other)
		case holds:
			holders[other.UID] = other
		case !created:
			delete(holders, other.UID)
		}
	}
	return slices.Collect(maps.Values(holders)), since
}

func addressesOf(s *corev1.Service) []string {
	var out []string
	for _, in := range s.Status.LoadBalancer.Ingress {
		out = append(out, in.IP)
	}
	return out
}

func except(all, not []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(x string) bool { return slices.Contains(not, x) })
}

// walkPools overlap, so that a pool can be widened. Their names are the keys.
var walkPools = map[string]string{
	"a": "10.5.0.0/29", "b": "10.5.0.8/30", "c": "10.5.0.12/32", "wide": "10.5.0.0/28", "far": "10.5.1.0/29", "six": "fd00:5::/125",
}

// The annotations of the walk that request addresses and pools.
var (
	walkAddressKeys = []string{metalAddresses, "kube-vip.io/loadbalancerIPs", "lbipam.cilium.io/ips"}
	walkPoolKeys    = []string{metalPool, serviceaddr.AnnotationPools4}
)

type serviceWalk struct {
	*cluster
	rng      *rand.Rand
	tenants  []*cluster
	running  replica
	serial   int
	imported map[string]bool // the resourceVersions that an earlier load balancer wrote
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

func (w *serviceWalk) poolName() string {
	return pick(w.rng, slices.Sorted(maps.Keys(walkPools))...)
}

func (w *serviceWalk) address() string {
	return fmt.Sprintf("10.5.%d.%d", w.rng.IntN(2), w.rng.IntN(14))
}

func (w *serviceWalk) request() (key, value string) {
	if w.rng.IntN(2) == 0 {
		return pick(w.rng, walkAddressKeys...), w.address()
	}
	key = pick(w.rng, walkPoolKeys...)
	if key == metalPool {
		return key, w.poolName()
	}
	return key, fmt.Sprintf("[%q,%q]", w.poolName(), w.poolName())
}

func (w *serviceWalk) services() []corev1.Service {
	list, err := w.Core.CoreV1().Services(metav1.NamespaceAll).List(w.ctx, metav1.ListOptions{})
	w.must(err)
	return slices.DeleteFunc(list.Items, func(s corev1.Service) bool { return !strings.HasPrefix(s.Name, "walk") })
}

func (w *serviceWalk) create() *corev1.Service {
	w.serial++
	set := []func(*corev1.Service){port("TCP", 1+w.rng.Int32N(6))}
	for _, option := range []func(*corev1.Service){
		with(w.request()), with(metalSharing, "key"), with(metalSharing, "key"), with(serviceaddr.AnnotationShareWith, "*"),
		pick(w.rng, class("calico"), class("calico"), class("example.com/other"), requesting(w.address())),
		families(corev1.IPFamilyPolicyPreferDualStack, corev1.IPv4Protocol, corev1.IPv6Protocol),
	} {
		if w.rng.IntN(5) < 2 {
			set = append(set, option)
		}
	}
	return pick(w.rng, w.tenants...).service(fmt.Sprintf("walk%d", w.serial), set...)
}

func (w *serviceWalk) changeService() {
	all := w.services()
	if w.rng.IntN(16) >= len(all) {
		w.create()
		return
	}
	s := pick(w.rng, all...)
	owner := w.tenants[slices.IndexFunc(w.tenants, func(c *cluster) bool { return c.namespace == s.Namespace })]
	switch w.rng.IntN(8) {
	case 0, 4:
		owner.deleteService(s.Name)
	case 1:
		owner.deleteService(s.Name)
		owner.service(s.Name)
	case 2:
		owner.setAnnotation(s.Name, pick(w.rng, slices.Concat(walkAddressKeys, walkPoolKeys)...), "")
	case 3:
		owner.setAnnotation(s.Name, "example.com/unrelated", w.address())
	default:
		key, value := w.request()
		owner.setAnnotation(s.Name, key, value)
	}
}

func (w *serviceWalk) changePool() {
	name := w.poolName()
	_, err := w.pools.Get(w.ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		cidr := netip.MustParsePrefix(walkPools[name])
		w.pool(name, cidr.String(), loadBalancerPool, size(cidr.Bits()+w.rng.IntN(cidr.Addr().BitLen()-cidr.Bits()+1)))
		return
	case w.rng.IntN(5) == 0:
		err = w.pools.Delete(w.ctx, name, metav1.DeleteOptions{})
	case w.rng.IntN(2) == 0:
		_, err = w.pools.MergePatch(w.ctx, name, []byte(`{"spec":{"disabled":false,"assignmentMode":"Automatic","namespaceSelector":null}}`))
	default:
		_, err = w.pools.MergePatch(w.ctx, name, []byte(pick(w.rng,
			`{"spec":{"disabled":true}}`, `{"spec":{"assignmentMode":"Manual"}}`, `{"metadata":{"finalizers":null}}`,
			`{"spec":{"namespaceSelector":"kubernetes.io/metadata.name == '`+w.namespace+`'"}}`)))
	}
	if !apierrors.IsNotFound(err) {
		w.must(err)
	}
}

// restart changes the cluster while no controller runs. An earlier load balancer assigns addresses, which may
// contradict the requests, and a block may be lost.
func (w *serviceWalk) restart() {
	w.running.stop()
	for range w.rng.IntN(3) {
		w.changeService()
	}
	for range 2 {
		ip := w.address()
		if !slices.ContainsFunc(w.services(), func(s corev1.Service) bool { return slices.Contains(addressesOf(&s), ip) }) {
			w.imported[w.had(w.create(), ip).ResourceVersion] = true
		}
	}
	blocks, err := w.blocks.List(w.ctx, metav1.ListOptions{})
	w.must(err)
	if len(blocks.Items) > 0 && w.rng.IntN(2) == 0 {
		if err := w.blocks.Delete(w.ctx, pick(w.rng, blocks.Items...).Name, metav1.DeleteOptions{}); !apierrors.IsNotFound(err) {
			w.must(err)
		}
	}
	w.running = w.replica()
	w.ready(w.running)
}

func (w *serviceWalk) assignIPs(mode string) {
	w.applyV3("KubeControllersConfiguration", "default", "controllers: {loadBalancer: {assignIPs: "+mode+"}}")
}

// settled returns an error unless the blocks match the statuses, and each Service without a request has an address.
func (w *serviceWalk) settled() error {
	pools, err := w.pools.List(w.ctx, metav1.ListOptions{})
	w.must(err)
	inPool := func(ip string) bool {
		return slices.ContainsFunc(pools.Items, func(p v3.IPPool) bool {
			active := p.Status != nil && !strings.Contains(fmt.Sprint(p.Status.Conditions), "CIDROverlap") && p.DeletionTimestamp == nil
			return active && netip.MustParsePrefix(p.Spec.CIDR).Contains(netip.MustParseAddr(ip))
		})
	}
	recorded := w.recorded()
	for _, s := range w.services() {
		ours := s.Spec.LoadBalancerClass == nil || *s.Spec.LoadBalancerClass == serviceaddr.Class
		if ours && len(addressesOf(&s)) == 0 && requestText(&s) == "" {
			return fmt.Errorf("Service %s is pending", s.Name)
		}
		for _, ip := range addressesOf(&s) {
			pair := s.Namespace + "/" + s.Name + " " + ip
			if ours && inPool(ip) && recorded[pair] == "" {
				return fmt.Errorf("no block records %s", pair)
			}
			delete(recorded, pair)
		}
	}
	if len(recorded) > 0 {
		return fmt.Errorf("the blocks have leaked %v", recorded)
	}
	return nil
}

// requestText returns the values by which a Service requests addresses.
func requestText(s *corev1.Service) string {
	text := s.Spec.LoadBalancerIP
	for _, key := range slices.Concat(walkAddressKeys, walkPoolKeys) {
		if value := s.Annotations[key]; value != "" {
			text += " " + key + "=" + value
		}
	}
	return text
}

// requests reports whether the Service names the address, or a pool that can contain it.
func requests(s *corev1.Service, ip string) bool {
	words := strings.FieldsFunc(requestText(s), func(r rune) bool { return strings.ContainsRune(` =,"[]`, r) })
	return slices.ContainsFunc(words, func(word string) bool {
		cidr, _ := netip.ParsePrefix(walkPools[word])
		return word == ip || cidr.Contains(netip.MustParseAddr(ip))
	})
}

// mayShare reports whether s may join the Services that have an address.
//
// The controller allocates before it writes the status. So the consenting Service may be deleted by then, and s may
// have been the first with the address, unless another Service had it when s was created.
func (h *history) mayShare(s *corev1.Service, ip string, others []*corev1.Service) bool {
	consents := func(o *corev1.Service) bool { return o.Annotations[serviceaddr.AnnotationShareWith] != "" }
	before, since := h.holdersDuring(s, ip)
	holders := slices.Concat(before, since)
	present := slices.ContainsFunc(holders, func(o *corev1.Service) bool { return o.Namespace == s.Namespace })
	first := len(before) == 0 && consents(s)
	for _, o := range others {
		if s.Annotations[metalSharing] == "" || o.Annotations[metalSharing] == "" || s.Spec.Ports[0].Port == o.Spec.Ports[0].Port {
			return false
		}
		consented := slices.ContainsFunc(holders, func(c *corev1.Service) bool { return c.Namespace == o.Namespace && consents(c) })
		if !present && !first && !consented {
			return false
		}
	}
	return true
}

func TestRandomServiceWalk(t *testing.T) { walkServices(t, 250) }

func TestLongServiceWalk(t *testing.T) { walkServices(t, *walkSteps) }

// walkServices changes Services, pools and the configuration at random, and restarts the controller. It then checks
// each write of a status: an address is replaced only after an edit of the request and by a requested one (I9), is
// shared only by the rules, and has an event.
func walkServices(t *testing.T, steps int) {
	c := newCluster(t)
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	w := &serviceWalk{cluster: c, rng: rand.New(rand.NewPCG(seed, 0)), tenants: []*cluster{c, c.tenant()}, imported: map[string]bool{}}
	h := c.history()
	for range 8 {
		w.changePool()
	}
	w.running = c.replica()
	c.ready(w.running)
	for range steps {
		switch n := w.rng.IntN(100); {
		case n < 77:
			w.changeService()
		case n < 91:
			w.changePool()
		case n < 93:
			c.applyV3("IPReservation", "walk", "reservedCIDRs: ["+w.address()+"/32]")
		case n < 96:
			w.assignIPs(pick(w.rng, "AllServices", "AllServices", "AllServices", "RequestedServicesOnly"))
		default:
			w.restart()
		}
	}
	w.assignIPs("AllServices")
	c.pool("spare", "10.5.8.0/22", loadBalancerPool)
	c.until(w.settled)
	w.running.stop()

	edited := map[types.UID]bool{}
	var assigned, changed, shared int
	h.replay(func(old, now *corev1.Service, all map[types.UID]*corev1.Service) {
		if requestText(old) != requestText(now) {
			edited[now.UID] = true
		}
		added := except(addressesOf(now), addressesOf(old))
		if w.imported[now.ResourceVersion] {
			return
		}
		for _, ip := range except(addressesOf(old), addressesOf(now)) {
			changed++
			replaced := slices.ContainsFunc(added, func(a string) bool { return strings.Contains(a, ":") == strings.Contains(ip, ":") && requests(now, a) })
			if !edited[now.UID] || !replaced {
				t.Errorf("Service %s lost %s and got %v; its request is %q, edited: %v", now.Name, ip, added, requestText(now), edited[now.UID])
			}
		}
		// One family may still wait for the address that an edit requests.
		if len(addressesOf(old)) > 0 && len(added) == len(now.Spec.IPFamilies) {
			edited[now.UID] = false
		}
		for _, ip := range added {
			assigned++
			others := slices.DeleteFunc(slices.Collect(maps.Values(all)), func(o *corev1.Service) bool { return !slices.Contains(addressesOf(o), ip) })
			shared += min(1, len(others))
			if !h.mayShare(now, ip, others) {
				t.Errorf("Service %s got %s, which Service %s has", now.Name, ip, others[0].Name)
			}
			mentions := func(e eventsv1.Event) bool {
				return slices.Contains(strings.Fields(strings.NewReplacer("[", " ", "]", " ").Replace(e.Note)), ip)
			}
			if !slices.ContainsFunc(c.events(now, "AddressAssigned", "AddressChanged"), mentions) {
				t.Errorf("Service %s got %s without an event", now.Name, ip)
			}
		}
	})
	t.Logf("%d addresses assigned, %d of them shared; %d replaced; %d from an earlier load balancer", assigned, shared, changed, len(w.imported))
	if assigned == 0 {
		t.Error("no address was assigned")
	}
}
