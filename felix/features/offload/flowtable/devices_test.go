package flowtable

import (
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/features/offload/members"
)

func testInput() (*members.Pods, map[string]members.Link) {
	p := &members.Pods{Addresses: map[string][]netip.Addr{}, Limited: map[string]bool{"calilimited": true}}
	for i, name := range []string{"cali1", "cali2", "calilimited", "calishaped", "calideleted"} {
		p.Addresses[name] = []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})}
	}
	return p, map[string]members.Link{
		"cali1": {Up: true}, "cali2": {Up: true}, "calilimited": {Up: true}, "calishaped": {Up: true, Qdisc: "tbf"}, "caliunknown": {Up: true},
		"lo": {Up: true, Loopback: true}, "tunl0": {}, "vxlan.calico": {Up: true},
		"eth0": {Up: true, Qdisc: "mq"}, "eth1": {Up: true, BridgePort: true}, `eth"`: {Up: true}, "bond0": {Up: true},
	}
}

func TestSelectMembers(t *testing.T) {
	for _, c := range []struct {
		pattern           string
		untracked         bool
		devices, excluded []string
	}{
		{"", false, []string{"cali1", "cali2", "vxlan.calico"}, []string{"calilimited", "calishaped"}},
		{"^bond", false, []string{"bond0", "cali1", "cali2", "vxlan.calico"}, []string{"calilimited", "calishaped"}},
		{".*", false, []string{"bond0", "cali1", "cali2", "eth0", "vxlan.calico"}, []string{"calilimited", "calishaped", `eth"`, "eth1"}},
		{"^bond", true, []string{"cali1", "cali2"}, []string{"bond0", "calilimited", "calishaped", "vxlan.calico"}},
	} {
		p, links := testInput()
		p.Untracked = c.untracked
		m, err := selectDevices(p, links, members.Settings{Pattern: c.pattern})
		devices := slices.Sorted(maps.Keys(m.Devices))
		if err != nil || !slices.Equal(devices, c.devices) || !slices.Equal(slices.Sorted(maps.Keys(m.Excluded)), c.excluded) || len(m.Pods) != 2 || len(m.Others) != len(devices)-2 {
			t.Errorf("pattern %q, untracked %v: %v, excluded %v, %v", c.pattern, c.untracked, m, m.Excluded, err)
		}
	}
}

func TestMustFlush(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*members.Pods, map[string]members.Link)
		want   bool
	}{
		{"a new pod", func(_ *members.Pods, links map[string]members.Link) { links["calideleted"] = members.Link{Up: true} }, false},
		{"a deleted link", func(_ *members.Pods, links map[string]members.Link) { delete(links, "cali1") }, false},
		{"a link that is down", func(_ *members.Pods, links map[string]members.Link) { links["cali1"] = members.Link{} }, false},
		{"a detached pod whose link remains", func(p *members.Pods, _ map[string]members.Link) { delete(p.Addresses, "cali1") }, true},
		{"another address", func(p *members.Pods, _ map[string]members.Link) { p.Addresses["cali1"] = p.Addresses["calideleted"] }, true},
		{"a limit", func(p *members.Pods, _ map[string]members.Link) { p.Limited["cali1"] = true }, true},
		{"a doNotTrack policy", func(p *members.Pods, _ map[string]members.Link) { p.Untracked = true }, true},
	} {
		p, links := testInput()
		have, _ := selectDevices(p, links, members.Settings{})
		c.change(p, links)
		want, _ := selectDevices(p, links, members.Settings{})
		if got := have.mustFlush(want, links); got != c.want {
			t.Errorf("%s: flush %v", c.name, got)
		}
	}
}
