package audit

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

func TestPersistent(t *testing.T) {
	attrs := func(node string) map[string]string {
		if node == "" {
			return nil
		}
		return map[string]string{ipam.AttrNode: node, ipam.AttrNamespace: "x", ipam.AttrPod: node, ipam.AttrVMIName: "vm"}
	}
	type standby = map[string]bool // of each node's pod
	for _, tt := range []struct {
		active, alternate string
		pods              standby
		want              string
	}{
		{"", "", nil, ""},
		{"silent", "", nil, ""},
		{"a", "b", standby{"a": false, "b": true}, ""},
		{"", "b", standby{"b": false}, ""},
		{"a", "b", standby{"a": false, "b": false}, Twice},
		{"a", "", standby{"a": false, "b": true}, Unrecorded},
		{"", "", standby{"a": false}, Unrecorded},
		{"a", "b", standby{"a": false}, Leaked},
		{"deleted", "", nil, Leaked},
	} {
		s := ipam.Slot{Handle: "net.vmi.x.vm", Attrs: attrs(tt.active), Alternate: attrs(tt.alternate)}
		in := Input{
			Nodes: []string{"a", "b", "silent"}, Held: map[string][]model.Endpoint{"a": nil, "b": nil},
			Blocks: []*ipam.Block{{CIDR: netip.MustParsePrefix("10.0.0.1/32"), Slots: []ipam.Slot{s}}},
		}
		for node, standby := range tt.pods {
			ep := pod(node, node, "10.0.0.1")
			ep.Owner, ep.Standby = ipam.OwnerOf(attrs(node)), standby
			in.Held[node] = []model.Endpoint{ep}
		}
		var got []string
		for _, f := range Check(in) {
			got = append(got, f.Kind)
		}
		if strings.Join(got, ", ") != tt.want {
			t.Errorf("%+v: found %q", tt, got)
		}
	}
}
