package controller_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/serviceaddr"
	"github.com/causeway-net/causeway/ipam/manifest"
)

// The tests of this file check I9 and the annotations of other load balancers.

const (
	metalAddresses = "metallb.io/loadBalancerIPs"
	metalPool      = "metallb.universe.tf/address-pool"
	metalSharing   = "metallb.universe.tf/allow-shared-ip"
)

func with(key, value string) func(*corev1.Service) {
	return func(s *corev1.Service) { s.Annotations[key] = value }
}

func port(protocol corev1.Protocol, number int32) func(*corev1.Service) {
	return func(s *corev1.Service) { s.Spec.Ports = []corev1.ServicePort{{Protocol: protocol, Port: number}} }
}

func requesting(ip string) func(*corev1.Service) {
	return func(s *corev1.Service) { s.Spec.LoadBalancerIP = ip }
}

func manual(s *v3.IPPoolSpec) { s.AssignmentMode = v3.AssignmentManual }

// tenant returns the cluster with another namespace.
func (c *cluster) tenant() *cluster {
	c.Helper()
	other := *c
	other.namespace += "-tenant"
	_, err := c.Core.CoreV1().Namespaces().Create(c.ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: other.namespace}}, metav1.CreateOptions{})
	c.must(err)
	return &other
}

// had writes a Service's addresses as another load balancer would.
func (c *cluster) had(s *corev1.Service, ips ...string) *corev1.Service {
	c.Helper()
	var entries []string
	for _, ip := range ips {
		entries = append(entries, fmt.Sprintf(`{"ip":%q}`, ip))
	}
	patch := fmt.Appendf(nil, `{"status":{"loadBalancer":{"ingress":[%s]}}}`, strings.Join(entries, ","))
	s, err := c.Core.CoreV1().Services(s.Namespace).Patch(c.ctx, s.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	c.must(err)
	return s
}

// setAnnotation removes the annotation if value is empty.
func (c *cluster) setAnnotation(name, key, value string) {
	c.Helper()
	text := "null"
	if value != "" {
		text = fmt.Sprintf("%q", value)
	}
	c.patchService(name, fmt.Sprintf(`{"metadata":{"annotations":{%q:%s}}}`, key, text))
}

// events returns the events about a Service that have one of the reasons.
func (c *cluster) events(s *corev1.Service, reasons ...string) []eventsv1.Event {
	c.Helper()
	list, err := c.Core.EventsV1().Events(s.Namespace).List(c.ctx, metav1.ListOptions{FieldSelector: "regarding.uid=" + string(s.UID)})
	c.must(err)
	return slices.DeleteFunc(list.Items, func(e eventsv1.Event) bool { return !slices.Contains(reasons, e.Reason) })
}

func (c *cluster) hasEvent(s *corev1.Service, reason, words string) {
	c.Helper()
	c.until(func() error {
		if slices.ContainsFunc(c.events(s, reason), func(e eventsv1.Event) bool { return strings.Contains(e.Note, words) }) {
			return nil
		}
		return fmt.Errorf("Service %s has no event %s with %q", s.Name, reason, words)
	})
}

// recorded returns the digest of the request for each pair "NAMESPACE/NAME ADDRESS" in the blocks.
func (c *cluster) recorded() map[string]string {
	c.Helper()
	list, err := c.blocks.List(c.ctx, metav1.ListOptions{})
	c.must(err)
	out := map[string]string{}
	for i := range list.Items {
		b, err := manifest.FromV3(&list.Items[i])
		c.must(err)
		for k, s := range b.Slots {
			for attr, value := range s.Attrs {
				if service, ok := strings.CutPrefix(attr, serviceaddr.AttrUser); ok {
					_, out[service+" "+b.Addr(k).String()], _ = strings.Cut(value, " ")
				}
			}
		}
	}
	return out
}

// accepted waits until the blocks record the Service's address with this digest.
func (c *cluster) accepted(name, ip, digest string) {
	c.Helper()
	c.until(func() error {
		if got := c.recorded()[c.namespace+"/"+name+" "+ip]; got != digest {
			return fmt.Errorf("%s has %s with the digest %q, want %q", name, ip, got, digest)
		}
		return nil
	})
}

// TestNewPoolKeepsAddresses creates a pool for addresses that are in use, while other Services are pending
// (metallb/metallb#1774, #1984 and #2443).
func TestNewPoolKeepsAddresses(t *testing.T) {
	c := newCluster(t)
	for i := range 3 {
		c.service(fmt.Sprintf("a-new%d", i))
	}
	c.service("b-requests", with("kube-vip.io/loadbalancerIPs", "10.3.0.5"))
	old := c.had(c.service("old"), "10.3.0.1")
	other := c.had(c.service("other", class("example.com/other")), "10.3.0.2")
	c.had(c.service("twice"), "10.3.0.1")
	c.service("external", func(s *corev1.Service) {
		s.Spec.Type = corev1.ServiceTypeClusterIP
		s.Spec.ExternalIPs = []string{"10.3.0.3"}
	})
	c.ready(c.replica())
	c.pool("lb", "10.3.0.0/29", size(29), loadBalancerPool)
	c.shows("b-requests", "10.3.0.5")
	c.until(func() error {
		got := map[string]bool{}
		for pair := range c.recorded() {
			if strings.Contains(pair, "/a-new") {
				got[strings.Fields(pair)[1]] = true
			}
		}
		if text := fmt.Sprint(slices.Sorted(maps.Keys(got))); text != "[10.3.0.4 10.3.0.6 10.3.0.7]" {
			return fmt.Errorf("the new Services have %s", text)
		}
		return nil
	})
	c.hasEvent(old, "AddressAdopted", "10.3.0.1")
	c.said("twice", "keeps 10.3.0.1, which is also in use by Service "+c.namespace+"/old")
	c.must(errors.Join(c.showing("old", "10.3.0.1"), c.showing("twice", "10.3.0.1"), c.showing("other", "10.3.0.2")))

	c.service("thief", requesting("10.3.0.2"))
	c.said("thief", "in use by Service "+c.namespace+"/other")
	c.had(other)
	c.shows("thief", "10.3.0.2")
}

// TestUpgradeKeepsAddresses starts on the blocks of a release that ignored MetalLB's annotations, and then edits the
// configuration and the Services.
func TestUpgradeKeepsAddresses(t *testing.T) {
	c := newCluster(t)
	c.pool("public", "10.3.0.0/28", size(28), loadBalancerPool)
	c.pool("internal", "10.3.1.0/28", size(28), loadBalancerPool, manual)
	r := c.replica()
	db := c.service("db")
	c.shows("db", "10.3.0.1")
	c.hasEvent(db, "AddressAssigned", "10.3.0.1")
	c.service("named", annotate("ipv4pools", `["public","internal"]`))
	c.shows("named", "10.3.0.2")
	r.stop()
	c.setAnnotation("db", metalPool, "internal")
	block, err := c.blocks.Get(c.ctx, "10-3-0-0-28", metav1.GetOptions{})
	c.must(err)
	for _, a := range block.Spec.Attributes {
		maps.DeleteFunc(a.ActiveOwnerAttrs, func(k, _ string) bool { return strings.HasPrefix(k, serviceaddr.AttrUser) })
	}
	_, err = c.blocks.Update(c.ctx, block, metav1.UpdateOptions{})
	c.must(err)

	r = c.replica()
	c.said("db", metalPool+" requests the pool internal, but the Service keeps 10.3.0.1")
	unchanged := func() error { return errors.Join(c.showing("db", "10.3.0.1"), c.showing("named", "10.3.0.2")) }
	c.must(c.blocks.Delete(c.ctx, block.Name, metav1.DeleteOptions{}))
	c.holders(map[string]string{"10.3.0.1": "db", "10.3.0.2": "named"})
	c.applyV3("KubeControllersConfiguration", "default", "controllers: {loadBalancer: {assignIPs: RequestedServicesOnly}}")
	c.applyV3("IPReservation", "all", "reservedCIDRs: [10.3.0.0/28]")
	c.patchPool("public", `{"spec":{"disabled":true,"assignmentMode":"Manual","namespaceSelector":"has(x)"}}`)
	c.stays(300*time.Millisecond, unchanged)
	c.must(c.pools.Delete(c.ctx, "public", metav1.DeleteOptions{}))
	c.patchPool("public", `{"metadata":{"finalizers":null}}`)
	c.said("named", "but the Service keeps 10.3.0.2")
	c.applyV3("KubeControllersConfiguration", "default", "controllers: {loadBalancer: {assignIPs: AllServices}}")
	c.stays(300*time.Millisecond, unchanged)

	// The remedy of the warning works, also if its second step happens while no controller runs.
	c.setAnnotation("db", metalPool, "")
	c.accepted("db", "10.3.0.1", "any")
	r.stop()
	c.setAnnotation("db", metalPool, "internal")
	c.replica()
	c.shows("db", "10.3.1.1")
	c.hasEvent(db, "AddressChanged", "from [10.3.0.1] to [10.3.1.1], because annotation "+metalPool)
	c.hasEvent(db, "AddressReleased", "10.3.0.1")
	c.holders(map[string]string{"10.3.1.1": "db", "10.3.0.2": "named"})
}

func (c *cluster) patchPool(name, patch string) {
	c.Helper()
	_, err := c.pools.MergePatch(c.ctx, name, []byte(patch))
	c.must(err)
}

// TestWidenPool replaces a full pool with one that contains it, and has larger blocks.
func TestWidenPool(t *testing.T) {
	c := newCluster(t)
	c.pool("narrow", "10.3.0.2/31", size(31), loadBalancerPool)
	c.replica()
	c.service("a")
	c.shows("a", "10.3.0.2")
	c.service("b")
	c.shows("b", "10.3.0.3")
	c.service("c", requesting("10.3.0.9"))
	c.pool("wide", "10.3.0.0/24", loadBalancerPool)
	c.condition("wide", "Allocatable", "False CIDROverlap", "to widen the range, delete IPPool narrow")
	c.must(c.pools.Delete(c.ctx, "narrow", metav1.DeleteOptions{}))
	c.shows("c", "10.3.0.9")
	c.condition("wide", "Allocatable", "True OK")
	c.until(func() error {
		if _, err := c.pools.Get(c.ctx, "narrow", metav1.GetOptions{}); err == nil {
			return errors.New("the narrow pool still exists")
		}
		return nil
	})
	c.holders(map[string]string{"10.3.0.2": "a", "10.3.0.3": "b", "10.3.0.9": "c"})
	c.must(errors.Join(c.showing("a", "10.3.0.2"), c.showing("b", "10.3.0.3")))
}

// TestSharedAddress follows Services that share an address, within a namespace and across two.
func TestSharedAddress(t *testing.T) {
	c := newCluster(t)
	guest := c.tenant()
	dns := with(metalSharing, "dns")
	c.had(c.service("old", with(metalSharing, "old"), port("TCP", 1)), "10.3.0.9")
	kept := guest.had(guest.service("old", with(metalSharing, "old"), port("TCP", 2)), "10.3.0.9")
	c.pool("lb", "10.3.0.0/28", size(28), loadBalancerPool)
	r := c.replica()
	c.service("tcp", dns, port("TCP", 53))
	c.service("udp", dns, port("UDP", 53))
	c.shows("tcp", "10.3.0.1")
	c.shows("udp", "10.3.0.1")
	c.service("clash", dns, port("UDP", 53), requesting("10.3.0.1"))
	c.said("clash", "both Services have the port UDP/53")
	c.deleteService("clash")

	guest.service("any", dns, port("TCP", 80))
	guest.shows("any", "10.3.0.2")
	guest.service("exact", dns, port("TCP", 443), with(metalAddresses, "10.3.0.1"))
	guest.said("exact", serviceaddr.AnnotationShareWith)
	c.must(guest.showing("exact"))
	c.setAnnotation("udp", serviceaddr.AnnotationShareWith, guest.namespace)
	guest.shows("exact", "10.3.0.1")

	// metallb/metallb#2403: an edit of one Service that breaks the rules changes no address.
	c.patchService("udp", `{"spec":{"externalTrafficPolicy":"Local","selector":{"app":"dns"}}}`)
	c.said("tcp", "keeps 10.3.0.1")
	r.stop()
	c.deleteService("tcp")
	guest.deleteService("exact")
	c.replica()
	c.until(func() error {
		want := []string{guest.namespace + "/any 10.3.0.2", guest.namespace + "/old 10.3.0.9", c.namespace + "/old 10.3.0.9", c.namespace + "/udp 10.3.0.1"}
		if got := slices.Sorted(maps.Keys(c.recorded())); !slices.Equal(got, want) {
			return fmt.Errorf("the blocks have %q, want %q", got, want)
		}
		return nil
	})
	c.must(errors.Join(c.showing("udp", "10.3.0.1"), c.showing("old", "10.3.0.9"), guest.showing("old", "10.3.0.9")))
	if warnings := c.events(kept, "LoadBalancerAddress"); len(warnings) > 0 {
		t.Errorf("an address that two namespaces already share has a warning: %s", warnings[0].Note)
	}
}

// groupPool creates a LoadBalancer pool of one block that belongs to MetalLB's pool group.
func (c *cluster) groupPool(group, name, cidr string, set ...func(*v3.IPPoolSpec)) {
	c.Helper()
	p := &v3.IPPool{
		TypeMeta:   metav1.TypeMeta{APIVersion: "projectcalico.org/v3", Kind: "IPPool"},
		ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{serviceaddr.AnnotationPoolGroup: group}},
		Spec:       v3.IPPoolSpec{CIDR: cidr},
	}
	_, err := fmt.Sscan(cidr[strings.Index(cidr, "/")+1:], &p.Spec.BlockSize)
	c.must(err)
	for _, s := range append(set, loadBalancerPool) {
		s(&p.Spec)
	}
	_, err = c.pools.Create(c.ctx, p, metav1.CreateOptions{})
	c.must(err)
}

// TestConvertedPools uses the objects for MetalLB's range 10.3.0.254-10.3.1.1 with avoidBuggyIPs, for one namespace.
func TestConvertedPools(t *testing.T) {
	c := newCluster(t)
	guest := c.tenant()
	ours := func(s *v3.IPPoolSpec) { s.NamespaceSelector = "kubernetes.io/metadata.name in {'" + c.namespace + "'}" }
	c.groupPool("range", "range-1", "10.3.0.254/31", manual, ours)
	c.groupPool("range", "range-2", "10.3.1.0/32", manual, ours)
	c.pool("range-3", "10.3.1.1/32", size(32), loadBalancerPool, manual, ours)
	c.groupPool("range", "range-4", "fd00:3::/128", manual, ours)
	c.applyV3("IPReservation", "buggy", "reservedCIDRs: [10.3.0.255/32, 10.3.1.0/32]")
	c.replica()
	pool := with(metalPool, "range")
	guest.service("guest", pool)
	guest.said("guest", "no IPPool selects the namespace")
	c.service("a", pool, families(corev1.IPFamilyPolicyRequireDualStack, corev1.IPv4Protocol, corev1.IPv6Protocol))
	c.shows("a", "10.3.0.254", "fd00:3::")
	c.service("b", pool)
	c.said("b", "no free address")
	c.patchPool("range-3", fmt.Sprintf(`{"metadata":{"annotations":{%q:"range"}}}`, serviceaddr.AnnotationPoolGroup))
	c.shows("b", "10.3.1.1")
}

// TestOtherWriter checks that the controller yields to a load balancer that replaces or removes its addresses.
func TestOtherWriter(t *testing.T) {
	c := newCluster(t)
	c.pool("lb", "10.3.0.0/28", size(28), loadBalancerPool)
	c.replica()
	s := c.service("web")
	c.shows("web", "10.3.0.1")
	c.had(s, "10.3.0.7")
	c.holders(map[string]string{"10.3.0.7": "web"})
	for range 2 {
		c.had(s)
		c.shows("web", "10.3.0.7")
	}
	c.had(s)
	c.said("web", "another controller keeps removing the address")
	c.had(s, "203.0.113.9")
	c.holders(map[string]string{})
	c.said("web", "another implementation")
	c.must(c.showing("web", "203.0.113.9"))
}

// TestEgressAvoidsServices checks that a gateway gets no address that a Service has.
func TestEgressAvoidsServices(t *testing.T) {
	c := newEgressCluster(t)
	c.had(c.service("a", class("example.com/other")), "198.51.100.0")
	c.had(c.service("b"), "198.51.100.1")
	c.replica()
	c.gateway("any", "ipPools: [{name: four}], replicas: 1")
	c.gateway("fixed", "ipPools: [{name: four}], addresses: [198.51.100.1]")
	c.until(func() error {
		list, err := c.EgressGateways(c.namespace).List(c.ctx, metav1.ListOptions{})
		c.must(err)
		free, fixed := list.Items[0].Status, list.Items[1].Status
		if len(free.Addresses) != 1 || free.Addresses[0].Address != "198.51.100.2" ||
			len(fixed.Addresses) > 0 || !strings.Contains(fmt.Sprint(fixed.Conditions), "in use by Service "+c.namespace+"/b") {
			return fmt.Errorf("the gateways have %+v and %+v", free, fixed)
		}
		return nil
	})
}
