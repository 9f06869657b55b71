package campaign

import (
	"errors"
	"fmt"
	"math"
)

// Coverage counts the packets of one verdict. A packet under an excuse proves nothing, whatever its result.
type Coverage struct {
	Packets int
	Excused int
}

func (c *Coverage) add(o Coverage) {
	c.Packets += o.Packets
	c.Excused += o.Excused
}

func (c Coverage) percent() float64 { return 100 * float64(c.Excused) / float64(max(1, c.Packets)) }

// shareLimit bounds the percentage of a lab's packets under an excuse. README.md has the measurements.
type shareLimit struct {
	base   float64 // the limit of an endless run
	margin float64 // for chance in one round; like a standard error, it falls with the square root of the rounds
}

var (
	allowedLimit   = shareLimit{base: 40, margin: 50}
	forbiddenLimit = shareLimit{base: 12, margin: 40}
)

// check applies the limit, or ceiling if that is lower and not 0.
func (l shareLimit) check(verdict string, c Coverage, faults int, ceiling float64) error {
	if c.Packets == 0 {
		return fmt.Errorf("the probes sent no %s packet", verdict)
	}
	rounds := max(1, float64(faults)/faultsPerRound)
	limit := l.base + l.margin/math.Sqrt(rounds)
	if ceiling > 0 {
		limit = min(limit, ceiling)
	}
	if c.percent() > limit {
		return fmt.Errorf("%.1f %% of the %s packets were under an excuse, and the limit for %d faults is %.1f %%; look for a slow recovery or a wide rule in excuses.go",
			c.percent(), verdict, faults, limit)
	}
	return nil
}

// checkExcusedShare returns an error if the excuses cover too many of the allowed or of the forbidden packets.
func (t Totals) checkExcusedShare(ceiling float64) error {
	return errors.Join(
		allowedLimit.check("allowed", t.Allowed, t.Faults, ceiling),
		forbiddenLimit.check("forbidden", t.Forbidden, t.Faults, ceiling),
	)
}
