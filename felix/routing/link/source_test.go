package link

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestSources configures one source address that the node has, and one that it lacks.
func TestSources(t *testing.T) {
	own := netip.MustParseAddr("192.0.2.1")
	u := &Uplinks{held: map[string][]netip.Addr{"eth0": {own}}}
	cfg := model.Felix{Source4: own, Source6: netip.MustParseAddr("2001:db8::1")}
	if v4, v6 := u.Sources(cfg); v4 != own || v6.IsValid() {
		t.Errorf("sources %s and %s", v4, v6)
	}
	if got := u.SourceWarnings(cfg); len(got) != 1 || !strings.Contains(got[0], "deviceRouteSourceAddressIPv6 is 2001:db8::1") {
		t.Errorf("warnings %q", got)
	}
}
