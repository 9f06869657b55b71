package diagnostics

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestUnroutedLoans(t *testing.T) {
	blocks := []model.Block{
		{Node: "a", Lent: []model.Loan{{Addr: netip.MustParseAddr("10.0.0.1"), Node: "b"}}},
		{Node: "b", Lent: []model.Loan{{Addr: netip.MustParseAddr("10.0.1.1"), Node: "c"}}},
	}
	var u unroutedLoans
	for range loanSamples {
		if got := u.warnings(); got != nil {
			t.Fatalf("too early: %q", got)
		}
		u.sample(blocks, "a", func(netip.Addr) bool { return true })
	}
	if got := u.warnings(); len(got) != 1 || !strings.Contains(got[0], "to 10.0.0.1 on b, so") {
		t.Errorf("without the route: %q", got)
	}
	u.sample(blocks, "a", func(netip.Addr) bool { return false })
	if got := u.warnings(); got != nil {
		t.Errorf("with the route: %q", got)
	}
}
