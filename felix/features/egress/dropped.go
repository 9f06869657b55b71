package egress

import (
	"errors"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// attrCounterPackets is NFTA_COUNTER_PACKETS.
const attrCounterPackets = 2

// readCounters calls each for the counters of a chain in both families, or of all chains if chain is empty.
func readCounters(chain string, each func(chain string, packets uint64)) error {
	return nft.With(func(c *nft.Conn) (err error) {
		for _, f := range families {
			err = errors.Join(err, c.Rules(f.table(), chain, func(r nft.Rule) {
				for e := range r.Exprs() {
					if e.Name == "counter" {
						each(r.Chain, e.Attrs().U64(attrCounterPackets))
					}
				}
			}))
		}
		return err
	})
}

// sumCounters returns the packets that the rules of a chain have counted in both families.
func sumCounters(chain string) (sum uint64, err error) {
	err = readCounters(chain, func(_ string, packets uint64) { sum += packets })
	return sum, err
}

// readDropped returns the dropped packets of both families by reason.
func readDropped() (map[string]uint64, error) {
	out := map[string]uint64{}
	return out, readCounters("", func(chain string, packets uint64) {
		if reason, ok := strings.CutPrefix(chain, "drop-"); ok {
			out[reason] += packets
		}
	})
}
