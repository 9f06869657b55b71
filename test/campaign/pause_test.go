package campaign

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/causeway-net/causeway/test/lab/traffic"
)

// TestFailOrRepeat has a pause from second 10 to 11. The probe's port is open until second 13.
func TestFailOrRepeat(t *testing.T) {
	switches := []event{{kind: policySwitch, detail: switchedOpen, begin: at(0)}, {kind: policySwitch, begin: at(13)}}
	p := newProbe(traffic.NewConnections, &host{}, &host{}, "server", netip.AddrPortFrom(netip.IPv6Loopback(), portSwitched))
	p.From = traffic.Netns("client")
	earlyLoss := packet{traffic.Packet{Sent: at(9)}, p}
	loss := packet{traffic.Packet{Sent: at(12)}, p}
	forbidden := packet{traffic.Packet{Sent: at(14), Arrived: true}, p}
	for name, c := range map[string]struct {
		packets []packet
		repeats bool
	}{
		"a loss after the pause":              {[]packet{loss}, true},
		"a loss that begins before the pause": {[]packet{earlyLoss, loss}, false},
		"a forbidden packet":                  {[]packet{forbidden}, false},
		"a loss, and then a forbidden packet": {[]packet{loss, forbidden}, false},
	} {
		dir := t.TempDir()
		t.Setenv("CAUSEWAY_TEST_PAUSES", dir)
		pause := fmt.Appendln(nil, at(10).UnixMicro(), at(11).UnixMicro())
		if err := os.WriteFile(filepath.Join(dir, "pauses"), pause, 0o600); err != nil {
			t.Fatal(err)
		}
		_, streaks := evaluate(c.packets, nil, switches)
		err := failOrRepeat(streaks)
		request, _ := os.ReadFile(filepath.Join(dir, "repeat"))
		if (err == nil) != c.repeats || (len(request) > 0) != c.repeats {
			t.Errorf("%s: error %v and request %q, want a repeat: %t", name, err, request, c.repeats)
		}
	}
}
