package egress

import (
	"errors"
	"strings"

	"github.com/causeway-net/causeway/felix/nftables/nft"
)

// attrCounterPackets is NFTA_COUNTER_PACKETS.
const attrCounterPackets = 2

// readDropped returns the dropped packets of both families by reason.
func readDropped() (map[string]uint64, error) {
	out := map[string]uint64{}
	return out, nft.With(func(c *nft.Conn) (err error) {
		for _, f := range families {
			err = errors.Join(err, c.Rules(f.table(), "", func(r nft.Rule) {
				reason, ok := strings.CutPrefix(r.Chain, "drop-")
				for e := range r.Exprs() {
					if ok && e.Name == "counter" {
						out[reason] += e.Attrs().U64(attrCounterPackets)
					}
				}
			}))
		}
		return err
	})
}
