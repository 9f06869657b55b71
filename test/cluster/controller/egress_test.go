package controller_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	api "github.com/causeway-net/causeway/api/egress"
	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/ipam/manifest"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// newEgressCluster has four nodes in two racks, of which n1 and n3 have IPv6, and an egress pool for each family.
func newEgressCluster(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t)
	t.Cleanup(func() {
		c.must(c.Egress.Delete().Namespace(c.namespace).Resource(api.Resource).Do(c.ctx).Error())
		c.must(c.V3.Delete().Resource("bgpconfigurations").Do(c.ctx).Error())
	})
	for i := range 4 {
		name, addrs := fmt.Sprintf("n%d", i+1), []string{fmt.Sprintf("192.0.2.%d", i+1)}
		if i%2 == 0 {
			addrs = append(addrs, fmt.Sprintf("2001:db8::%d", i+1))
		}
		c.node(name, addrs...)
		c.patchNode(name, fmt.Sprintf(`{"metadata":{"labels":{"egress":"yes","rack":"r%d"}}}`, i/2))
	}
	c.egressPool("four", "198.51.100.0/30", 32)
	c.egressPool("six", "2001:db8:e::/120", 122)
	c.applyV3("FelixConfiguration", "default", "egressIPSupport: EnabledPerNamespace")
	return c
}

func (c *cluster) egressPool(name, cidr string, blockSize int) {
	c.Helper()
	c.pool(name, cidr, func(s *v3.IPPoolSpec) { s.BlockSize, s.NodeSelector = blockSize, "!all()" })
}

func (c *cluster) applyV3(kind, name, spec string) {
	c.Helper()
	_, err := apiserver.ApplyYAML(c.ctx, server.Config, fmt.Appendf(nil, "{apiVersion: projectcalico.org/v3, kind: %s, metadata: {name: %s}, spec: {%s}}", kind, name, spec))
	c.must(err)
}

func (c *cluster) gateway(name, spec string) {
	c.Helper()
	_, err := apiserver.ApplyYAML(c.ctx, server.Config,
		fmt.Appendf(nil, "{apiVersion: causeway-net.github.io/v1, kind: EgressGateway, metadata: {name: %s, namespace: %s}, spec: {%s}}", name, c.namespace, spec))
	c.must(err)
}

func (c *cluster) deleteGateway(name string) {
	c.Helper()
	c.must(c.EgressGateways(c.namespace).Delete(c.ctx, name, metav1.DeleteOptions{}))
}

// gatewayHas waits until the status is current and has these addresses. ready is the reason, optionally followed by a
// colon and a part of the message.
func (c *cluster) gatewayHas(name, ready string, addresses ...string) (out []api.Address) {
	c.Helper()
	reason, message, _ := strings.Cut(ready, ": ")
	c.until(func() error {
		g, err := c.EgressGateways(c.namespace).Get(c.ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		out = g.Status.Addresses
		got := meta.FindStatusCondition(g.Status.Conditions, "Ready")
		if got == nil || got.ObservedGeneration != g.Generation || got.Reason != reason || !strings.Contains(got.Message, message) ||
			(got.Status == metav1.ConditionTrue) != (reason == "Assigned") ||
			!slices.EqualFunc(out, addresses, func(a api.Address, want string) bool { return a.Address == want }) {
			return fmt.Errorf("EgressGateway %s has %+v, want %s and %v", name, g.Status, ready, addresses)
		}
		return nil
	})
	return out
}

// egressAllocations waits until the blocks allocate exactly these addresses to these gateways, and no block is empty.
func (c *cluster) egressAllocations(want map[string]string) {
	c.Helper()
	c.until(func() error {
		list, err := c.blocks.List(c.ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		got := map[string]string{}
		for i := range list.Items {
			b, err := manifest.FromV3(&list.Items[i])
			if err != nil {
				return err
			}
			if b.Affinity != "virtual:egress" || len(b.Unallocated) == len(b.Slots) {
				return fmt.Errorf("block %s has the affinity %q and %d free addresses", b.CIDR, b.Affinity, len(b.Unallocated))
			}
			for k, s := range b.Slots {
				if s.Handle != "" {
					got[b.Addr(k).String()] = s.Attrs["egressGateway"]
				}
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("the blocks allocate %v, want %v", got, want)
		}
		return nil
	})
}

func (c *cluster) gatewayEvent(reason, note string) {
	const name = "a"
	c.Helper()
	c.until(func() error {
		got, err := c.event(c.namespace, reason, name)
		if err == nil && !strings.Contains(got, note) {
			return fmt.Errorf("event %s: %q, want %q", reason, got, note)
		}
		return err
	})
}

const (
	poolFour       = "ipPools: [{name: four}]"
	e0, e1, e2, e3 = "198.51.100.0", "198.51.100.1", "198.51.100.2", "198.51.100.3"
	e6, e7         = "2001:db8:e::", "2001:db8:e::1"
)

// TestEgressAddresses follows a gateway through scaling, changes of its pools and deletion.
func TestEgressAddresses(t *testing.T) {
	c := newEgressCluster(t)
	c.applyV3("IPReservation", "first", "reservedCIDRs: ["+e0+"]")
	r := c.replica()

	const both = `ipPools: [{name: four}, {cidr: "2001:db8:e::/120"}]`
	c.gateway("a", both+", logSeverity: Debug")
	first := c.gatewayHas("a", "Assigned", e1, e6)
	if got := slices.Sorted(slices.Values(first[1].Nodes)); !slices.Equal(got, []string{"n1", "n3"}) {
		t.Errorf("the IPv6 address is on %v, want the nodes with IPv6", got)
	}
	c.gatewayEvent("AddressesChanged", e1+" on n")
	c.gatewayEvent("IgnoredFields", "spec.logSeverity")

	// A reservation does not apply to a fixed address. Existing addresses keep their nodes.
	c.gateway("a", both+", replicas: 2, addresses: ["+e0+"]")
	if now := c.gatewayHas("a", "Assigned", e0, e1, e6, e7); !slices.Equal(now[1].Nodes, first[0].Nodes) {
		t.Errorf("scaling moved %v to %v", first[0], now[1])
	}
	c.gateway("a", poolFour+", replicas: 5")
	c.gatewayHas("a", "NoFreeAddress: 1 of 5 IPv4 addresses", e0, e1, e2, e3)
	c.gateway("a", poolFour+", addresses: ["+e2+"]")
	c.gatewayHas("a", "Assigned", e2)
	c.egressAllocations(map[string]string{e2: "a"})

	// Mistakes in the spec take no address away.
	c.gateway("a", "ipPools: [{name: later}]")
	c.gatewayHas("a", "PoolNotFound: no active IPPool later", e2)
	c.gateway("a", poolFour+", addresses: [203.0.113.9]")
	c.gatewayHas("a", "AddressUnavailable: in no pool of spec.ipPools", e2)
	c.gateway("a", poolFour+`, clientNamespaceSelector: "team = red"`)
	c.gatewayHas("a", "Invalid: spec.clientNamespaceSelector", e2)
	c.gateway("a", poolFour)
	c.gatewayHas("a", "Assigned", e2)

	// A deleted block is restored with the same address.
	c.must(c.blocks.Delete(c.ctx, "198-51-100-2-32", metav1.DeleteOptions{}))
	c.egressAllocations(map[string]string{e2: "a"})

	// A pool that is created later replaces the address, and so does one that is created again with another CIDR.
	c.gateway("a", "ipPools: [{name: later}]")
	c.egressPool("later", "203.0.113.0/26", 26)
	c.gatewayHas("a", "Assigned", "203.0.113.0")
	c.egressAllocations(map[string]string{"203.0.113.0": "a"})
	r.stop()
	_, err := c.pools.MergePatch(c.ctx, "later", []byte(`{"metadata":{"finalizers":null}}`))
	c.must(err)
	c.must(c.pools.Delete(c.ctx, "later", metav1.DeleteOptions{}))
	c.egressPool("later", "203.0.113.64/26", 26)
	r = c.replica()
	c.gatewayHas("a", "Assigned", "203.0.113.64")

	c.gateway("a", poolFour+", replicas: 0")
	c.gatewayHas("a", "ScaledToZero")
	c.egressAllocations(nil)

	// The last gateway is deleted while no controller runs.
	c.gateway("a", poolFour)
	c.gatewayHas("a", "Assigned", e1)
	r.stop()
	c.deleteGateway("a")
	c.replica()
	c.egressAllocations(nil)
}

// TestEgressAddressIsUnique checks that gateways that request one address never share it, also across restarts.
func TestEgressAddressIsUnique(t *testing.T) {
	c := newEgressCluster(t)
	const fixed = poolFour + ", addresses: [" + e0 + "]"
	c.gateway("a", poolFour) // handled first, and must not take the address of b
	c.gateway("b", fixed)
	r := c.replica()
	c.gatewayHas("a", "Assigned", e1)
	before := c.gatewayHas("b", "Assigned", e0)
	c.gateway("another", fixed)
	taken := "AddressUnavailable: in use by EgressGateway " + c.namespace + "/b"
	c.gatewayHas("another", taken)

	r.stop()
	c.deleteGateway("a")
	c.gateway("a", poolFour+", addresses: ["+e1+"]") // the same name and address, another UID
	c.gateway("another", fixed+", nodesPerAddress: 3")
	c.replica()
	c.gatewayHas("a", "Assigned", e1)
	c.gatewayHas("another", taken)
	if after := c.gatewayHas("b", "Assigned", e0); !slices.Equal(after[0].Nodes, before[0].Nodes) {
		t.Errorf("a restart moved %v to %v", before, after)
	}

	c.deleteGateway("b")
	c.gatewayHas("another", "Assigned", e0)
	c.egressAllocations(map[string]string{e0: "another", e1: "a"})

	// The inputs stop with the last gateway, and start again.
	c.deleteGateway("a")
	c.deleteGateway("another")
	c.egressAllocations(nil)
	c.gateway("b", fixed)
	c.gatewayHas("b", "Assigned", e0)
}

// TestEgressRefusals checks the pools and addresses that a gateway must not get.
func TestEgressRefusals(t *testing.T) {
	c := newEgressCluster(t)
	c.pool("pods", "10.244.0.0/16")
	c.pool("rack", "10.245.0.0/16", func(s *v3.IPPoolSpec) { s.NodeSelector = "rack == 'r1'" })
	c.pool("disabled", "10.246.0.0/16", func(s *v3.IPPoolSpec) { s.NodeSelector, s.Disabled = "!all()", true })
	c.egressPool("external", "203.0.113.0/24", 32)
	c.egressPool("hosts", "192.0.2.2/31", 32)
	cidrs, err := c.Core.NetworkingV1().ServiceCIDRs().Get(c.ctx, "kubernetes", metav1.GetOptions{})
	c.must(err)
	c.egressPool("cluster-ips", cidrs.Spec.CIDRs[0], 32)
	c.applyV3("BGPConfiguration", "default", "serviceExternalIPs: [{cidr: 203.0.113.0/25}]")
	c.replica()
	for spec, want := range map[string]string{
		"ipPools: [{name: pods}]":                               `PoolUnsuitable: nodeSelector "!all()"`,
		"ipPools: [{name: rack}], addresses: [10.245.0.1]":      "PoolUnsuitable: nodes may claim the blocks of IPPool rack",
		"ipPools: [{name: disabled}]":                           "NoFreeAddress: IPPool disabled is disabled",
		"ipPools: [{name: external}], addresses: [203.0.113.7]": "AddressUnavailable: in the Service range 203.0.113.0/25",
		"ipPools: [{name: cluster-ips}]":                        "NoFreeAddress: outside the Service range " + cidrs.Spec.CIDRs[0],
		"ipPools: [{name: hosts}]":                              "NoFreeAddress: IPPool hosts has no free address",
		"ipPools: [{name: hosts}], addresses: [192.0.2.2]":      "AddressUnavailable: belongs to Node n2",
	} {
		c.gateway("a", spec)
		c.gatewayHas("a", want)
	}
	c.gatewayEvent("PoolUnsuitable", "nodes may claim")
	c.egressAllocations(nil)

	c.gateway("a", "ipPools: [{name: external}]")
	c.gatewayHas("a", "Assigned", "203.0.113.128")
	c.applyV3("BGPConfiguration", "default", "serviceExternalIPs: [{cidr: 203.0.113.0/24}]")
	c.gatewayHas("a", "AddressConflict: in the Service range 203.0.113.0/24", "203.0.113.128")
}

// TestEgressHolders checks that holders are spread, stay where they are, and are replaced when they must be.
func TestEgressHolders(t *testing.T) {
	c := newEgressCluster(t)
	c.applyV3("FelixConfiguration", "default", "egressIPSupport: Disabled")
	c.replica()
	const template = `, template: {spec: {nodeSelector: {egress: "yes"}, topologySpreadConstraints: [{topologyKey: rack, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}]}}`
	c.gateway("a", poolFour+", replicas: 4"+template)
	c.gatewayHas("a", "EgressIPSupportDisabled: FelixConfiguration default", e0, e1, e2, e3)
	c.applyV3("FelixConfiguration", "default", "egressIPSupport: EnabledPerNamespaceOrPerPod")
	spread := c.gatewayHas("a", "Assigned", e0, e1, e2, e3)
	preferred := map[string]bool{}
	for _, a := range spread {
		preferred[a.Nodes[0]] = true
		if (a.Nodes[0] <= "n2") == (a.Nodes[1] <= "n2") {
			t.Errorf("%v is in one rack", a)
		}
	}
	if len(preferred) != 4 {
		t.Errorf("four addresses prefer %d of four nodes: %v", len(preferred), spread)
	}

	c.gateway("a", poolFour+template)
	holders := func(want ...string) func() error {
		return func() error {
			if got := c.gatewayHas("a", "Assigned", e0)[0].Nodes; !slices.Equal(got, want) {
				return fmt.Errorf("the holders are %v, want %v", got, want)
			}
			return nil
		}
	}
	neighbour := map[string]string{"n1": "n2", "n2": "n1", "n3": "n4", "n4": "n3"}
	first, second := spread[0].Nodes[0], spread[0].Nodes[1]
	label := func(node, value string) { c.patchNode(node, `{"metadata":{"labels":{"egress":"`+value+`"}}}`) }
	label(first, "no")
	c.until(holders(second, neighbour[first]))
	label(first, "yes")
	c.stays(300*time.Millisecond, holders(second, neighbour[first]))
	c.must(c.Core.CoreV1().Nodes().Delete(c.ctx, second, metav1.DeleteOptions{}))
	c.until(holders(neighbour[first], neighbour[second]))
	c.applyV3("FelixConfiguration", "node."+neighbour[second], "egressIPSupport: Disabled") // the agents ignore it
	c.stays(300*time.Millisecond, holders(neighbour[first], neighbour[second]))
	label(neighbour[second], "no")
	c.until(holders(neighbour[first], first))

	label(neighbour[first], "no")
	c.gatewayHas("a", "TooFewNodes: only 1 of 2 nodes", e0)
	_, err := apiserver.Clientset(c.Clients).CoreV1().Nodes().PatchStatus(c.ctx, first, []byte(`{"status":{"conditions":[{"type":"Ready","status":"Unknown"}]}}`))
	c.must(err)
	c.gatewayHas("a", "NodesNotReady: "+first, e0)
	label(first, "no")
	if got := c.gatewayHas("a", "NoNodes", e0); len(got[0].Nodes) > 0 {
		t.Errorf("the address is still on %v", got[0].Nodes)
	}
	c.gatewayEvent("NoNodes", "traffic of clients is dropped")
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// TestEgressCRDIsMissing checks that the controller is ready without the CRD, releases nothing, and starts to assign
// addresses when the CRD appears.
func TestEgressCRDIsMissing(t *testing.T) {
	c := newEgressCluster(t)
	r := c.replica()
	c.gateway("a", poolFour)
	c.gatewayHas("a", "Assigned", e0)
	r.stop()

	var installed, inputs atomic.Bool
	rc := rest.CopyConfig(server.Config)
	rc.Impersonate.UserName = user
	rc.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripFunc(func(req *http.Request) (*http.Response, error) {
			if !installed.Load() {
				req = req.Clone(req.Context())
				req.URL.Path = strings.Replace(req.URL.Path, "/v1/egressgateways", "/v9/egressgateways", 1)
			}
			if req.URL.Query().Has("watch") && strings.HasSuffix(req.URL.Path, "/felixconfigurations") {
				inputs.Store(true)
			}
			return next.RoundTrip(req)
		})
	})
	clients, err := kubeapi.New(rc)
	c.must(err)
	c.ready(c.replica(func(cfg *replicaConfig) { cfg.Clients = clients }))
	c.stays(300*time.Millisecond, func() error {
		if inputs.Load() {
			return errors.New("the controller watches FelixConfigurations without a gateway")
		}
		_, err := c.blocks.Get(c.ctx, "198-51-100-0-32", metav1.GetOptions{})
		return err
	})
	installed.Store(true)
	c.gateway("b", poolFour)
	c.gatewayHas("b", "Assigned", e1)
	c.until(func() error {
		if !inputs.Load() {
			return errors.New("the controller does not watch FelixConfigurations")
		}
		return nil
	})
}
