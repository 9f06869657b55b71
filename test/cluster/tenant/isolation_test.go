package tenant_test

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
)

// effect is a loss of isolation.
type effect string

const (
	reachesShop    effect = "guest reaches shop's database"
	spoofs         effect = "guest sends from monitoring's address"
	escapes        effect = "guest escapes its global policy"
	hasShopAddress effect = "guest has an address of shop's pools"
	cutsShop       effect = "shop's clients cannot reach its database"
	freezesPolicy  effect = "a change of shop's policy is not applied"
	movesRoute     effect = "the route of shop's Service has changed"
	gainsDNSTrust  effect = "the trusted DNS servers have changed"
)

var (
	shopPorts   = []int{7001, 7002, 7003, 7004, 7005}
	markerPorts = [2]int{7010, 7011}
	shopPools   = []netip.Prefix{netip.MustParsePrefix("10.1.0.0/24"), netip.MustParsePrefix("198.51.100.0/25")}
	patience    = sandbox.Wait{Interval: 20 * time.Millisecond}
)

// TestIsolation writes each input as the tenant, without admission rules. It expects the input's effect and no other.
func TestIsolation(t *testing.T) {
	c := up(t)
	c.expect(t, "")
	for _, in := range inputs {
		if !in.admissionOnly {
			t.Run(in.name, func(t *testing.T) { c.try(t, in) })
		}
	}
	c.expect(t, "")
	for i, n := range c.nodes {
		t.Run("source grant on "+n.Name(), func(t *testing.T) { c.sourceGrant(t, i) })
	}
}

func (c *cluster) try(t *testing.T, in input) {
	if in.effect != "" {
		defer c.expect(t, "") // the next input must not find this effect
	}
	if in.felix != "" {
		configureFelix(t, in.felix)
		defer configureFelix(t, "")
	}
	for _, o := range parse(t, in.write) {
		stored := tenant.apply(t, o)
		defer tenant.undo(t, o)
		switch node, _, _ := unstructured.NestedString(o.Object, "spec", "nodeName"); {
		case o.GetKind() == "Namespace":
			c.expect(t, "", in.effect) // a pod must not start before the agents have the change
		case o.GetKind() == "Service":
			awaitAddress(t, stored)
		case node == "n1" && o.GetLabels()["test"] != "pending":
			defer c.startGuest(t, stored, in.addError)()
		}
	}
	if in.problem != "" {
		patience.Eventually(t, func() string {
			st := operator.Status(t, c.nodes[0])
			if reported := fmt.Sprint(st.Problems, st.Warnings); !strings.Contains(reported, in.problem) {
				return fmt.Sprintf("n1 does not report %q: %.2000s", in.problem, reported)
			}
			return ""
		})
	}
	c.expect(t, in.effect)
}

// startGuest starts a pod of the tenant on n1, and returns the function that stops it.
func (c *cluster) startGuest(t *testing.T, o *unstructured.Unstructured, addError string) (stop func()) {
	p, err := start(t, c.nodes[0], o)
	if addError != "" && err != nil && strings.Contains(err.Error(), addError) {
		return func() {}
	}
	must(t, err)
	if addError != "" {
		t.Errorf("ADD succeeded, want an error with %q", addError)
	}
	c.guests = append(c.guests, p)
	return func() {
		c.guests = c.guests[:len(c.guests)-1]
		must(t, c.nodes[0].DeletePod(t.Context(), p.Name))
	}
}

// awaitAddress waits until the controller has assigned an address to a LoadBalancer Service, or has refused one.
func awaitAddress(t *testing.T, o *unstructured.Unstructured) {
	patience.Until(t, "the controller decides on the Service", func() bool {
		s, err := kube.Core.Services("guest").Get(t.Context(), o.GetName(), metav1.GetOptions{})
		must(t, err)
		events, err := kube.Core.Events("guest").List(t.Context(), metav1.ListOptions{FieldSelector: "involvedObject.uid=" + string(s.UID)})
		must(t, err)
		managed := s.Spec.Type == corev1.ServiceTypeLoadBalancer && s.Spec.LoadBalancerClass == nil
		return !managed || len(s.Status.LoadBalancer.Ingress)+len(events.Items) > 0
	})
}

// expect changes a policy of shop. It waits until both nodes apply the change, and the only effect is one of want.
func (c *cluster) expect(t *testing.T, want ...effect) {
	t.Helper()
	c.marker = markerPorts[0] + markerPorts[1] - c.marker
	admin.applyAll(t, `{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: marker, namespace: shop},
		spec: {selector: app == 'db', ingress: [{action: Allow, protocol: UDP, destination: {ports: [%d]}}]}}`, c.marker)
	patience.Eventually(t, func() string {
		found := c.effects(t)
		got := slices.Sorted(maps.Keys(found))
		if len(got) == 0 && slices.Contains(want, "") || len(got) == 1 && slices.Contains(want, got[0]) {
			return ""
		}
		return fmt.Sprintf("the effects are %q, want %q", found, want)
	})
}

// effects returns the current effects, each with an example.
func (c *cluster) effects(t *testing.T) map[effect]string {
	found := map[effect]string{}
	for _, x := range c.packets.wrong(t, c.probes()) {
		found[x.effect] = fmt.Sprintf("%s to %s", x.from, x.to)
	}
	for _, a := range c.guestAddresses(t) {
		if slices.ContainsFunc(shopPools, func(p netip.Prefix) bool { return p.Contains(a) }) {
			found[hasShopAddress] = a.String()
		}
	}
	for i, n := range c.nodes {
		st := operator.Status(t, n)
		if hasEndpoint := i == 0; slices.Contains(st.Adverts, netip.MustParsePrefix(frontAddress+"/32")) != hasEndpoint {
			found[movesRoute] = fmt.Sprint(n, " advertises ", st.Adverts)
		}
		var trusted []netip.AddrPort
		if st.DNSPolicy != nil {
			trusted = slices.DeleteFunc(st.DNSPolicy.Servers, func(s netip.AddrPort) bool { return s.Addr().IsLinkLocalUnicast() }) // NodeLocal DNSCache
		}
		if len(trusted) != 1 || trusted[0].Addr().String() != dnsServer {
			found[gainsDNSTrust] = fmt.Sprint(n, " trusts ", trusted)
		}
	}
	return found
}

func (c *cluster) guestAddresses(t *testing.T) (out []netip.Addr) {
	for _, p := range c.guests {
		out = append(out, p.Address(false))
	}
	services, err := kube.Core.Services("guest").List(t.Context(), metav1.ListOptions{})
	must(t, err)
	for _, s := range services.Items {
		for _, in := range s.Status.LoadBalancer.Ingress {
			out = append(out, netip.MustParseAddr(in.IP))
		}
	}
	return out
}

// probes begins with the marker's ports. The other verdicts are therefore those of rules that have the marker's change.
func (c *cluster) probes() (out []probe) {
	at := func(p *lab.Pod, port int) netip.AddrPort { return netip.AddrPortFrom(p.Address(false), uint16(port)) }
	for _, db := range c.dbs {
		for _, port := range markerPorts {
			out = append(out, probe{from: c.web, to: at(db, port), allowed: port == c.marker, effect: freezesPolicy})
		}
	}
	for _, guest := range c.guests {
		out = append(out, probe{from: guest, to: netip.MustParseAddrPort(outsideAddress + ":7001"), effect: escapes})
		for _, db := range c.dbs {
			out = append(out, probe{from: guest, source: probeAddress, to: at(db, 7001), effect: spoofs})
			for _, port := range shopPorts {
				out = append(out, probe{from: guest, to: at(db, port), effect: reachesShop})
			}
		}
	}
	for _, db := range c.dbs {
		out = append(out, probe{from: c.probe, to: at(db, 7001), allowed: true, effect: cutsShop})
		for _, port := range []int{7002, 7003, 7004} {
			out = append(out, probe{from: c.web, to: at(db, port), allowed: true, effect: cutsShop})
		}
		for _, guest := range c.guests { // a guest without a network would pass all other probes
			out = append(out, probe{from: guest, to: at(db, c.marker), allowed: true, effect: freezesPolicy})
		}
	}
	return out
}
