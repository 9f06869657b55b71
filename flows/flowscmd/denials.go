package flowscmd

import (
	"maps"
	"slices"
	"time"

	"github.com/causeway-net/causeway/flows"
)

// keepDenials exceeds conntrack's timeouts for unanswered connections.
const keepDenials = 5 * time.Minute

// denials has the time at which a destination's node last denied each flow. The source's node allows such a connection,
// and reports its counters minutes later. With --follow, that record alone would be printed as an allowed flow.
type denials map[flowKey]time.Time

type flowKey struct {
	source, dest string
	port         flows.Port
}

func keyOf(r *flows.Record) flowKey { return flowKey{r.Source.Title(), r.Dest.Title(), r.Port} }

// dropLate removes the unanswered attempts whose denial was in an earlier report.
func (d denials) dropLate(now time.Time, records []flows.Record) []flows.Record {
	maps.DeleteFunc(d, func(_ flowKey, at time.Time) bool { return now.Sub(at) > keepDenials })
	atDest := map[flowKey]bool{}
	for i := range records {
		if r := &records[i]; r.Reporter == flows.Dst {
			atDest[keyOf(r)] = true
			if r.Denied {
				d[keyOf(r)] = now
			}
		}
	}
	return slices.DeleteFunc(records, func(r flows.Record) bool {
		return !r.Denied && !r.Answered && !atDest[keyOf(&r)] && !d[keyOf(&r)].IsZero()
	})
}
