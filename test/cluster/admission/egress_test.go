package admission_test

import (
	"net/netip"
	"path/filepath"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/manifest"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// TestEgressGateways checks that only the controller can write the addresses of a gateway.
func TestEgressGateways(t *testing.T) {
	c := setUp(t)
	ctx := t.Context()
	must(t, apiserver.Apply(ctx, config, filepath.Join("..", "..", "..", "deploy", "crds", "causeway-net.github.io_egressgateways.yaml")))
	g, err := c.admin.EgressGateways("default").Create(ctx,
		&egress.EgressGateway{ObjectMeta: metav1.ObjectMeta{Name: "red"}, Spec: egress.Spec{IPPools: []egress.Pool{{Name: "egress"}}}}, metav1.CreateOptions{})
	must(t, err)
	g.Status.Addresses = []egress.Address{{Address: "198.51.100.1", Nodes: []string{own}}}
	writeStatus := func(as *kubeapi.Clients) error {
		_, err := as.EgressGateways("default").UpdateStatus(ctx, g, metav1.UpdateOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	c.until(t, "causeway-egressgateways", func() error { return writeStatus(c.admin) })
	must(t, writeStatus(tokenClients(t, c.admin, "causeway-controller", &authenticationv1.TokenRequest{})))

	gateways := c.agent.EgressGateways("default")
	_, err = gateways.List(ctx, metav1.ListOptions{})
	must(t, err)
	_, update := gateways.Update(ctx, g, metav1.UpdateOptions{})
	for verb, err := range map[string]error{"status": writeStatus(c.agent), "update": update, "delete": gateways.Delete(ctx, "red", metav1.DeleteOptions{})} {
		if !apierrors.IsForbidden(err) {
			t.Errorf("%s with an agent's token: %v", verb, err)
		}
	}
}

// TestEgressBlock checks that an agent cannot free, take or create the allocation of an egress address.
func TestEgressBlock(t *testing.T) {
	c := setUp(t)
	ctx := t.Context()
	block := func(cidr string, s ipam.Slot) *ipam.Block {
		b := &ipam.Block{CIDR: netip.MustParsePrefix(cidr), Affinity: "virtual:egress", Slots: []ipam.Slot{s}}
		if s.Handle == "" {
			b.Unallocated = []int{0}
		}
		return b
	}
	const cidr = "203.0.113.201/32"
	allocated := ipam.Slot{Handle: "egress-1", Attrs: map[string]string{"egressGateway": "red", ipam.AttrNamespace: "default"}}
	stored, err := c.adminBlocks.Create(ctx, manifest.ToV3(block(cidr, allocated), 0), metav1.CreateOptions{})
	must(t, err)
	c.until(t, "causeway-agent-ipamblocks", func() error {
		return c.blocks.Delete(ctx, stored.Name, metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
	})
	for _, s := range []ipam.Slot{{}, {Handle: ipam.StashPrefix + own, Attrs: map[string]string{ipam.AttrNode: own}}} {
		next := manifest.ToV3(block(cidr, s), 1)
		next.ResourceVersion = stored.ResourceVersion
		_, err := c.blocks.Update(ctx, next, metav1.UpdateOptions{})
		refused(t, err, "addresses that are free or attributed to its own node")
	}
	_, err = c.blocks.Create(ctx, manifest.ToV3(block("203.0.113.202/32", allocated), 0), metav1.CreateOptions{})
	refused(t, err, "its own node only")
	must(t, c.adminBlocks.Delete(ctx, stored.Name, metav1.DeleteOptions{}))
}
