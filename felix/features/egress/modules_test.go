package egress

import (
	"fmt"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestHolderLacksFeature restarts a holder without dup, and then without zones. felix.TestMissingModules does so with real modules.
func TestHolderLacksFeature(t *testing.T) {
	l := newLab(t)
	remote := l.c.addPod(via(first))
	restart := func(missing nft.Feature, keyword, warning string, holds int) {
		t.Helper()
		l.a.stop()
		l.a.missing = []nft.Feature{missing}
		l.a.start()
		l.a.sync(l.snap, true)
		rules := sandbox.In(t, l.a.ns, "nft", "list", "ruleset")
		if err := fmt.Sprint(l.a.Err()); strings.Contains(rules, keyword) || !strings.Contains(err, warning) || !strings.Contains(err, "lacks a module") || len(l.a.advertised()) != holds {
			t.Fatalf("error %q, advertised %v, rules:\n%s", err, l.a.advertised(), rules)
		}
		l.a.addPod(nil).wantSource(serverAddr, l.a.addr)
	}
	restart(nft.Dup, "dup to", "cannot relay", 4)
	local := l.a.addPod(via(first))
	remote.wantSource(serverAddr, first)
	local.wantSource(serverAddr, first)

	restart(nft.Zones, "ct zone", "does not advertise", 0)
	l.deliverTo(l.b)
	l.awaitHolder(l.b, l.nodes()...)
	remote.wantSource(serverAddr, first)
	local.wantSource(serverAddr, first)
}
