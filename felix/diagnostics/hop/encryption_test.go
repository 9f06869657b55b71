package hop

import (
	"testing"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

func TestBypassesWireGuard(t *testing.T) {
	const pod, remote, outside, device = "10.1.0.1", "10.1.1.1", "192.0.2.9", "wireguard.cali"
	for _, c := range []struct {
		name, in, from, to, service string
		masquerade, noAddress, want bool
	}{
		{name: "between pods", in: "cali1", from: pod, to: remote},
		{name: "from a pod of a deleted pool", in: "cali1", from: "10.9.0.1", to: remote},
		{name: "a pod's address from the uplink", in: "eth0", from: remote, to: remote, want: true},
		{name: "a remote pod through a NodePort", in: "eth0", from: "10.1.2.1", to: remote, masquerade: true},
		{name: "from the node's address", from: outside, to: remote},
		{name: "from outside", in: "eth0", from: outside, to: remote, want: true},
		{name: "masqueraded", in: "eth0", from: outside, to: remote, masquerade: true},
		{name: "masqueraded without a device address", in: "eth0", from: outside, to: remote, masquerade: true, noAddress: true, want: true},
		{name: "a NodePort's reply to a remote pod", in: device, from: pod, to: remote, service: "10.0.0.1", want: true},
	} {
		snap := &model.Snapshot{
			Nodes: []model.Node{{Name: "n1"}}, Pools: []model.Pool{{CIDR: prefix("10.1.0.0/16")}}, Blocks: []model.Block{{CIDR: prefix("10.9.0.0/26"), Node: "n1"}},
		}
		snap.Felix.WireGuard.Devices[0].Enabled = true
		if !c.noAddress {
			snap.Nodes[0].WireGuard[0].Addr = addr("10.1.0.0")
		}
		p := &packet{
			Node: New(Config{Name: "n1", Snapshot: func() *model.Snapshot { return snap }}), Hop: &explain.Hop{In: c.in}, masquerade: c.masquerade,
			q: explain.HopRequest{Packet: explain.Packet{From: addr(c.from), To: addr(c.to)}},
		}
		if c.service != "" {
			p.q.Reply, p.q.Service = true, addr(c.service)
		}
		if got := p.bypassesWireGuard(); got != c.want {
			t.Errorf("%s: %t, want %t", c.name, got, c.want)
		}
	}
}
