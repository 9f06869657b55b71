package conntrack_test

import (
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
)

func TestPokeLaterMarksEveryRequestedFlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newTable(
			conntrack.Flow{Source: ap("10.0.0.1:1"), Destination: ap("10.0.0.9:80")},
			conntrack.Flow{Source: ap("10.0.0.2:1"), Destination: ap("10.0.0.9:80")},
			conntrack.Flow{Source: ap("10.0.0.3:1"), Destination: ap("10.0.0.9:80")},
		)
		p := &oracle{}
		p.forbid(func(*conntrack.Flow) bool { return false })
		c := run(t, conntrack.Config{Log: slog.New(slog.DiscardHandler), Bit: bit, Kernel: k, Verdict: p.verdict})
		c.InSync()
		poll.Until(t, "both rounds over all flows", func() bool { return c.Stats().Rounds == 2 })

		p.forbid(func(*conntrack.Flow) bool { return true })
		c.PokeLater(netip.MustParseAddr("10.0.0.1"))
		c.PokeLater(netip.MustParseAddr("10.0.0.2"))
		poll.Until(t, "the marks of the first batch", func() bool { return k.marked() == "10.0.0.1:1 10.0.0.2:1" })
		c.PokeLater()
		poll.Until(t, "the marks of the second batch", func() bool { return k.marked() == "10.0.0.1:1 10.0.0.2:1 10.0.0.3:1" })
	})
}
