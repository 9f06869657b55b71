package supervisor

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

func TestMatchLaunchers(t *testing.T) {
	holder := func(node, container string) map[string]string {
		return map[string]string{"node": node, "namespace": "ns", "pod": "launcher-" + node, "vmi-name": "db.a", "vmi-uid": "1", "vm-uid": "2", ipam.AttrContainer: container}
	}
	local, remote := holder("n1", ""), holder("n2", "")
	both := addrs("10.1.0.1", "fd00:1::1")
	owner := model.AddressOwner{Kind: model.KindVirtualMachine, Name: "db.a", UID: "1", MachineUID: "2"}
	for _, c := range []struct {
		name              string
		active, alternate map[string]string
		routes            []netip.Addr
		annotation        string
		endpoint, problem string // the endpoint's container and Standby
	}{
		{"running", local, nil, both, "c", "c false", ""},
		{"started by Causeway before a revert", holder("n1", "own"), nil, both, "", "own false", ""},
		{"source", local, remote, both, "c", "c false", ""},
		{"source after the switch", remote, local, both, "c", "c true", "live migration"},
		{"target", remote, local, nil, "c", "c true", "live migration"},
		{"target without a source, with Calico's early IPv6 route", nil, local, both[1:], "c", "c true", "live migration"},
		{"holders never exchanged", nil, local, both, "c", "c false", ""},
		{"no annotation", local, nil, both, "", "", "has no allocation"},
		{"annotation of another pod", local, nil, both, "web", "", "sandbox of another pod"},
	} {
		inv := inventory{[]allocation{allocated("10.1.0.2", "web", "web", "1")}, []pod{
			{Namespace: "ns", Name: "web"},
			{Namespace: "ns", Name: "launcher-n1", UID: "uid", ContainerID: c.annotation, Addresses: both},
		}}
		links := []link{{veth.PodHostName("ns", "web"), 1450, addrs("10.1.0.2")}, {veth.PodHostName("ns", "launcher-n1"), 1450, c.routes}}
		for _, cidr := range blocksToRead("n1", testSnapshot(), links, inv.Pods) {
			b := ipam.NewBlock(cidr, "n2", time.Time{})
			b.Slots[1] = ipam.Slot{Handle: "calico.net.vmi.ns.db.a", Attrs: c.active, Alternate: c.alternate}
			inv.Allocations = append(inv.Allocations, allocationsOf(b, "n1")...)
		}
		m := match("n1", takeover.Calico{}, testSnapshot(), links, inv)
		var got string
		for _, ep := range m.Endpoints[1:] {
			got = fmt.Sprint(ep.Key.ContainerID, " ", ep.Standby)
			if ep.Owner != owner || ep.Network != "calico.net" || ep.PodUID != "uid" || len(ep.Addresses) != 2 {
				t.Errorf("%s: %+v", c.name, ep)
			}
		}
		problems := strings.Join(m.problems, "\n")
		if got != c.endpoint || !strings.Contains(problems, c.problem) || (c.problem == "") != (problems == "") {
			t.Errorf("%s: endpoint %q, problems %q", c.name, got, problems)
		}
	}
}
