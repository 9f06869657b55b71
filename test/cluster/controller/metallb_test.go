package controller_test

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// newMetalLBCluster starts MetalLB's controller with IPAddressPools, whose specs are given by name. It returns a
// function that stops the controller.
func newMetalLBCluster(t *testing.T, pools map[string]string) (*cluster, func()) {
	t.Helper()
	dir := os.Getenv("CAUSEWAY_METALLB_PREBUILT")
	if dir == "" {
		t.Fatal("set CAUSEWAY_METALLB_PREBUILT to a directory with MetalLB's controller and crds/")
	}
	c := newCluster(t)
	c.must(apiserver.Apply(c.ctx, server.Config, filepath.Join(dir, "crds")))
	for name, spec := range pools {
		_, err := apiserver.ApplyYAML(c.ctx, server.Config,
			fmt.Appendf(nil, "{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: %s, namespace: %s}, spec: {%s}}", name, c.namespace, spec))
		c.must(err)
	}
	c.pod("metallb", "n1", "192.0.2.9") // the controller reads its own pod
	scratch := t.TempDir()
	kubeconfig := filepath.Join(scratch, "kubeconfig")
	c.must(os.WriteFile(kubeconfig, fmt.Appendf(nil, `{kind: Config, apiVersion: v1, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
  clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}], users: [{name: u, user: {token: %q}}]}`, server.Config.Host, server.Config.BearerToken), 0o600))
	// Its listeners are in the network namespace of the tests.
	cmd := exec.Command(filepath.Join(dir, "controller"), "--namespace", c.namespace, "--pod-name", "metallb", "--webhook-mode", "disabled", "--log-level", "warn")
	cmd.Env = []string{"KUBECONFIG=" + kubeconfig, "TMPDIR=" + scratch}
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	c.must(cmd.Start())
	stop := sync.OnceFunc(func() {
		c.must(cmd.Process.Kill())
		t.Logf("MetalLB ended: %v", cmd.Wait())
	})
	t.Cleanup(stop)
	return c, stop
}

// addressed waits until all LoadBalancer Services have addresses, and returns the pairs "NAMESPACE/NAME ADDRESS".
func (c *cluster) addressed() (pairs []string) {
	c.Helper()
	c.until(func() error {
		list, err := c.Core.CoreV1().Services(metav1.NamespaceAll).List(c.ctx, metav1.ListOptions{})
		c.must(err)
		pairs = nil
		for _, s := range list.Items {
			if s.Spec.Type == corev1.ServiceTypeLoadBalancer && len(addressesOf(&s)) == 0 {
				return fmt.Errorf("Service %s is pending", s.Name)
			}
			for _, ip := range addressesOf(&s) {
				pairs = append(pairs, s.Namespace+"/"+s.Name+" "+ip)
			}
		}
		return nil
	})
	slices.Sort(pairs)
	return pairs
}

// records waits until the blocks have exactly the pairs that pairs returns.
func (c *cluster) records(pairs func() []string) {
	c.Helper()
	c.until(func() error {
		want := pairs()
		if got := slices.Sorted(maps.Keys(c.recorded())); !slices.Equal(got, want) {
			return fmt.Errorf("the blocks lack %q, and should not have %q", except(want, got), except(got, want))
		}
		return nil
	})
}

// TestLongMetalLBMove takes over the addresses that MetalLB has assigned to 50 Services. For a while both controllers run
// with the same ranges.
func TestLongMetalLBMove(t *testing.T) {
	c, stopMetalLB := newMetalLBCluster(t, map[string]string{
		"public":   `addresses: [10.6.0.0/26, "fd00:6::/122"]`,
		"internal": "addresses: [10.6.1.250-10.6.2.16], autoAssign: false, avoidBuggyIPs: true",
		"team":     "addresses: [10.6.3.0/28], serviceAllocation: {namespaces: [" + fmt.Sprintf("controller-%d-tenant", namespaces.Load()+1) + "]}",
	})
	team := c.tenant()
	dual := families(corev1.IPFamilyPolicyRequireDualStack, corev1.IPv4Protocol, corev1.IPv6Protocol)
	preferDual := families(corev1.IPFamilyPolicyPreferDualStack, corev1.IPv4Protocol, corev1.IPv6Protocol)
	for i := range 5 {
		name := func(kind string) string { return fmt.Sprintf("%s%d", kind, i) }
		shared := with(metalSharing, name("key"))
		sharedIP := requesting(fmt.Sprintf("10.6.0.%d", 50+i))
		c.service(name("plain"))
		c.service(name("dual"), dual)
		c.service(name("six"), families(corev1.IPFamilyPolicySingleStack, corev1.IPv6Protocol))
		c.service(name("pool"), with(alternate(i, metalPool, "metallb.io/address-pool"), "internal"), preferDual)
		c.service(name("fixed"), dual, with(alternate(i, metalAddresses, "metallb.universe.tf/loadBalancerIPs"), fmt.Sprintf("10.6.0.%d,fd00:6::3%d", 40+i, i)))
		c.service(name("field"), requesting(fmt.Sprintf("10.6.2.%d", 12+i)), func(s *corev1.Service) { s.Spec.ExternalTrafficPolicy = "Local" })
		c.service(name("tcp"), shared, sharedIP, port("TCP", 53))
		c.service(name("udp"), shared, sharedIP, port("UDP", 53))
		team.service(name("guest"), shared, sharedIP, port("TCP", 853))
		team.service(name("team"), preferDual)
	}
	before := c.addressed()
	h := c.history()

	r := c.replica()
	c.ready(r)
	c.groupPool("public", "public-1", "10.6.0.0/26")
	c.groupPool("public", "public-2", "fd00:6::/122")
	for i, cidr := range []string{"10.6.1.250/31", "10.6.1.252/30", "10.6.2.0/28", "10.6.2.16/32"} {
		c.groupPool("internal", fmt.Sprintf("internal-%d", i+1), cidr, manual)
	}
	c.applyV3("IPReservation", "internal", "reservedCIDRs: [10.6.1.255/32, 10.6.2.0/32]")
	c.pool("team", "10.6.3.0/28", size(28), loadBalancerPool, func(s *v3.IPPoolSpec) {
		s.NamespaceSelector = "kubernetes.io/metadata.name == '" + team.namespace + "'"
	})
	c.records(func() []string { return before })

	// Both controllers assign these. They must agree on different addresses.
	for i := range 6 {
		c.service(fmt.Sprintf("during%d", i))
	}
	c.records(c.addressed)
	c.quiet()
	stopMetalLB()
	r.stop()
	c.replica()
	c.service("after")
	c.service("after-pool", with(metalPool, "internal"))
	c.service("after-shared", with(metalSharing, "key0"), requesting("10.6.0.50"), port("TCP", 80))
	team.service("after-team")
	c.records(c.addressed)

	h.replay(func(old, now *corev1.Service, _ map[types.UID]*corev1.Service) {
		isNew := strings.HasPrefix(now.Name, "during") || strings.HasPrefix(now.Name, "after")
		if !isNew {
			t.Errorf("Service %s was written: it had %v, and has %v", now.Name, addressesOf(old), addressesOf(now))
		}
	})
	ranges := map[string]string{"after": "10.6.0.0/26", "after-pool": "10.6.0.0/22", "after-shared": "10.6.0.50/32", "after-team": "10.6.3.0/28"}
	users := map[string]int{}
	after := c.addressed()
	for _, pair := range after {
		users[strings.Fields(pair)[1]]++
	}
	for _, pair := range except(after, before) {
		service, ip, _ := strings.Cut(pair, " ")
		_, name, _ := strings.Cut(service, "/")
		if cidr, ok := ranges[name]; ok && !netip.MustParsePrefix(cidr).Contains(netip.MustParseAddr(ip)) {
			t.Errorf("%s is outside %s", pair, cidr)
		}
		if users[ip] > 1 && name != "after-shared" {
			t.Errorf("%s: %d Services have the address", pair, users[ip])
		}
	}
	t.Logf("50 Services had %d addresses; %d of them changed", len(before), len(except(before, after)))
}

// alternate returns even or odd, depending on i.
func alternate(i int, even, odd string) string { return []string{even, odd}[i%2] }

// quiet waits until no Service has been written for two seconds.
func (c *cluster) quiet() {
	c.Helper()
	var last string
	var since time.Time
	c.until(func() error {
		list, err := c.Core.CoreV1().Services(metav1.NamespaceAll).List(c.ctx, metav1.ListOptions{})
		c.must(err)
		versions := ""
		for _, s := range list.Items {
			versions += " " + s.ResourceVersion
		}
		if versions != last {
			last = versions
			since = time.Now()
		}
		if time.Since(since) < 2*time.Second {
			return errors.New("the controllers keep writing Services")
		}
		return nil
	})
}

// TestLongMetalLBBeside runs both controllers with separate ranges. MetalLB has its defaults, so it manages all Services
// without a class.
func TestLongMetalLBBeside(t *testing.T) {
	c, _ := newMetalLBCluster(t, map[string]string{"layer2": "addresses: [10.7.0.16-10.7.0.63]"})
	c.service("metal-old")
	c.addressed()
	h := c.history()
	c.pool("bgp", "10.7.1.0/24", loadBalancerPool)
	r := c.replica()
	c.ready(r)
	for i := range 5 {
		c.service(fmt.Sprintf("metal-plain%d", i))
		c.service(fmt.Sprintf("metal-pool%d", i), with(metalPool, "layer2"))
		c.service(fmt.Sprintf("metal-address%d", i), with(metalAddresses, fmt.Sprintf("10.7.0.%d", 50+i)))
		c.service(fmt.Sprintf("metal-field%d", i), requesting(fmt.Sprintf("10.7.0.%d", 55+i)))
		c.service(fmt.Sprintf("causeway%d", i), class("calico"))
	}
	ours := func() []string {
		return slices.DeleteFunc(c.addressed(), func(pair string) bool { return !strings.Contains(pair, "/causeway") })
	}
	c.quiet()
	c.records(ours)
	before := c.addressed()
	for _, pair := range before {
		if strings.Contains(pair, "/causeway") != strings.Contains(pair, " 10.7.1.") {
			t.Errorf("%s is from the wrong range", pair)
		}
	}
	r.stop()
	c.ready(c.replica())
	c.setAnnotation("metal-address0", metalAddresses, "10.7.0.63")
	c.shows("metal-address0", "10.7.0.63")
	c.quiet()
	if changed := except(before, c.addressed()); len(changed) != 1 {
		t.Errorf("these addresses changed: %q", changed)
	}

	// MetalLB removes each address of a Service that has no class and names Causeway's pool.
	c.service("disputed", with(metalPool, "bgp"))
	c.said("disputed", "another controller keeps removing the address")
	c.quiet()
	h.replay(func(old, now *corev1.Service, _ map[types.UID]*corev1.Service) {
		fromMetalLB := strings.Contains(fmt.Sprint(addressesOf(old)), "10.7.0.")
		if fromMetalLB && now.Name != "metal-address0" && !slices.Equal(addressesOf(old), addressesOf(now)) {
			t.Errorf("Service %s had %v from MetalLB, and now has %v", now.Name, addressesOf(old), addressesOf(now))
		}
	})
}
