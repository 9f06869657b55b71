package controller_test

import (
	"errors"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	ipamkube "github.com/causeway-net/causeway/ipam/kube"
	"github.com/causeway-net/causeway/takeover/calicoapi"
)

// TestPodCIDRReused gives a deleted Node's podCIDR to a new one during the takeover of a Calico with host-local.
func TestPodCIDRReused(t *testing.T) {
	c := newCalicoCluster(t)
	c.takenNode("new")
	c.calicoBlock("10.0.0.0/30", "host:gone", "net.a@gone")
	state := takeover.State{Stage: takeover.Open, Calico: takeover.Calico{Version: "v3.31.2", Env: map[string]string{"USE_POD_CIDR": "true"}}}
	c.applyYAML(`{apiVersion: v1, kind: ConfigMap, metadata: {name: %s, namespace: %s}, data: {%s: %q}}`,
		takeover.ConfigMap, c.namespace, takeover.StateKey, state.Data()[takeover.StateKey])

	log := slog.New(slog.DiscardHandler)
	clients, err := calicoapi.Clients(server.Config, state.Calico)
	c.must(err)
	store, err := ipamkube.New(ipamkube.Config{Clients: clients, Node: "new", Log: log})
	c.must(err)
	a, err := ipam.New(ipam.Config{Node: "new", Store: store, JournalDir: t.TempDir(), Log: log})
	c.must(err)
	defer a.Close()
	a.Set(&model.Snapshot{Nodes: []model.Node{{Name: "new"}}, IPAM: model.IPAMConfig{AutoAllocateBlocks: true}, Pools: []model.Pool{{
		Name: "pods", CIDR: netip.MustParsePrefix("10.0.0.0/24"), BlockSize: 30, AllowedUses: []model.Use{model.UseWorkload},
		UsePodCIDR: true, PodCIDR: netip.MustParsePrefix("10.0.0.0/30"),
	}}})
	add := func() error {
		_, err := a.Assign(c.ctx, model.AddressRequest{Key: model.AttachmentKey{ContainerID: "b", IfName: "eth0"}, Network: "net"})
		return err
	}
	if err := add(); !errors.Is(err, ipam.ErrExhausted) || len(a.Problems()) != 1 {
		t.Fatalf("before the release: %v; problems: %v", err, a.Problems())
	}
	c.ready(c.replica(withTakeover))
	c.until(add)
	if problems := a.Problems(); len(problems) > 0 {
		t.Errorf("after the release: %v", problems)
	}
}
