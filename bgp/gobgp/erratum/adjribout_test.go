package erratum

import (
	"net/netip"
	"testing"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// TestSentPathIdentifiers checks that with ADD-PATH a prefix stays until its last path is withdrawn. Without ADD-PATH
// the path identifiers, which GoBGP sets but does not send, must be ignored.
func TestSentPathIdentifiers(t *testing.T) {
	prefix := netip.MustParsePrefix("192.0.2.0/24")
	path := func(id uint32) []bgp.AddrPrefixInterface {
		nlri := bgp.NewIPAddrPrefix(24, "192.0.2.0")
		nlri.SetPathLocalIdentifier(id)
		return []bgp.AddrPrefixInterface{nlri}
	}
	var out adjRIBOut
	plain, multi := &neighbor{addr: netip.MustParseAddr("10.0.0.1")}, &neighbor{addr: netip.MustParseAddr("10.0.0.2"), addPath: addPathOn}
	for i, step := range []struct {
		update       update
		plain, multi bool
		paths        int
	}{
		{update{announced: path(1)}, true, true, 1},
		{update{announced: path(2)}, true, true, 2},
		{update{announced: path(2)}, true, true, 2},
		{update{withdrawn: path(2)}, false, true, 1},
		{update{withdrawn: path(1)}, false, false, 0},
		{update{withdrawn: path(1)}, false, false, 0},
		{update{announced: path(1)}, true, true, 1},
	} {
		out.record(plain, step.update)
		out.record(multi, step.update)
		if want := map[bool]int{true: 1}[step.plain]; out.count(plain, 0) != want || out.count(multi, 0) != step.paths {
			t.Errorf("step %d: %d routes without ADD-PATH, %d with it", i, out.count(plain, 0), out.count(multi, 0))
		}
		if out.has(plain, prefix) != step.plain || out.has(multi, prefix) != step.multi {
			t.Errorf("step %d: %t without ADD-PATH, %t with it", i, out.has(plain, prefix), out.has(multi, prefix))
		}
	}
	out.reset(plain.addr)
	if out.record(plain, update{}); out.has(plain, prefix) || !out.has(multi, prefix) {
		t.Error("a new session has the routes of the previous one, or another session lost its routes")
	}
	if out.reset(multi.addr); len(out.prefixes) > 0 {
		t.Errorf("left: %v", out.prefixes)
	}
}
