package flowtable

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
)

func testInput() (*pods, map[string]link) {
	p := &pods{addresses: map[string][]netip.Addr{}, limited: map[string]bool{"calilimited": true}}
	for i, name := range []string{"cali1", "cali2", "calilimited", "calishaped", "calideleted"} {
		p.addresses[name] = []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})}
	}
	return p, map[string]link{
		"cali1": {up: true}, "cali2": {up: true}, "calilimited": {up: true}, "calishaped": {up: true, qdisc: "tbf"}, "caliunknown": {up: true},
		"lo": {up: true, loopback: true}, "tunl0": {}, "vxlan.calico": {up: true},
		"eth0": {up: true, qdisc: "mq"}, "eth1": {up: true, bridgePort: true}, `eth"`: {up: true}, "bond0": {up: true},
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
		p.untracked = c.untracked
		m, excluded, err := selectMembers(p, links, settings{pattern: c.pattern})
		devices := slices.Sorted(maps.Keys(m.devices))
		if err != nil || !slices.Equal(devices, c.devices) || !slices.Equal(slices.Sorted(maps.Keys(excluded)), c.excluded) || len(m.pods) != 2 || len(m.others) != len(devices)-2 {
			t.Errorf("pattern %q, untracked %v: %v, excluded %v, %v", c.pattern, c.untracked, m, excluded, err)
		}
	}
}

func TestMustFlush(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*pods, map[string]link)
		want   bool
	}{
		{"a new pod", func(_ *pods, links map[string]link) { links["calideleted"] = link{up: true} }, false},
		{"a deleted link", func(_ *pods, links map[string]link) { delete(links, "cali1") }, false},
		{"a link that is down", func(_ *pods, links map[string]link) { links["cali1"] = link{} }, false},
		{"a detached pod whose link remains", func(p *pods, _ map[string]link) { delete(p.addresses, "cali1") }, true},
		{"another address", func(p *pods, _ map[string]link) { p.addresses["cali1"] = p.addresses["calideleted"] }, true},
		{"a limit", func(p *pods, _ map[string]link) { p.limited["cali1"] = true }, true},
		{"a doNotTrack policy", func(p *pods, _ map[string]link) { p.untracked = true }, true},
	} {
		p, links := testInput()
		have, _, _ := selectMembers(p, links, settings{})
		c.change(p, links)
		want, _, _ := selectMembers(p, links, settings{})
		if got := have.mustFlush(want, links); got != c.want {
			t.Errorf("%s: flush %v", c.name, got)
		}
	}
}
