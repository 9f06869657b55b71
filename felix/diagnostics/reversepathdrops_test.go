package diagnostics

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// The route to the sender uses eth0. Each step sends a packet in each of its intervals.
func TestReversePathDrops(t *testing.T) {
	host, sender := addr("192.0.2.1"), addr("10.9.0.1")
	lab := kerneltest.New(t, kerneltest.Config{
		Links: []string{"eth0", "eth1"}, Host: []netip.Addr{host}, Routes: map[netip.Prefix]string{prefix("10.9.0.0/16"): "eth0"},
	})
	lab.Run(t, "ip", "address", "add", "198.51.100.1/24", "dev", "eth1")
	drops := &reversePathDrops{uplinks: func() []string { return []string{"eth0", "eth1"} }}
	for _, step := range []struct {
		name, mode, link string
		intervals        int
		want             bool
	}{
		{"equal paths", "1", "eth0", 3, false},
		{"one burst", "1", "eth1", 1, false},
		{"lasting drops", "1", "eth1", 1, true},
		{"the drops have ended", "1", "eth0", 5, false},
		{"the drops return", "1", "eth1", 2, true},
		{"the remedy", "2", "eth1", 1, false},
	} {
		lab.Run(t, "sysctl", "-w", "net.ipv4.conf.all.rp_filter="+step.mode)
		for range step.intervals {
			packet := trace.Packet{Src: sender, Dst: host, In: step.link, Protocol: model.ProtocolUDP, SrcPort: 1000, DstPort: 2000}
			_, err := lab.Fire([]trace.Packet{packet})
			kerneltest.Must(t, err, lab.Within(func() error { drops.sample(); return nil }))
		}
		if text := strings.Join(drops.warnings(), "\n"); strings.Contains(text, "rp_filter=1 on eth0, eth1") != step.want {
			t.Errorf("%s: %q; want a warning: %t", step.name, text, step.want)
		}
	}
}
