package takeover

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// monitorLag is the time by which `ip monitor` may stamp an event late.
const monitorLag = 100 * time.Millisecond

// birdGap is a time in which a node had no route to a prefix, because Calico's BIRD replaces a route by deleting it
// first. That happens at each start of calico-node, also without Causeway.
type birdGap struct {
	prefix     netip.Prefix
	begin, end time.Time
}

// birdGaps finds each deletion of a route of BIRD that is directly followed by a new route of BIRD to the same prefix.
// Causeway adds a route before it deletes one, so none of its changes has this form.
func (s *scenario) birdGaps() (gaps []birdGap) {
	for _, n := range s.c.Nodes() {
		text, err := os.ReadFile(s.log.path(n.Name() + "-ip-monitor.txt"))
		s.must(err)
		var open birdGap
		for line := range strings.Lines(string(text)) {
			if !strings.Contains(line, " proto ") {
				continue // not a route
			}
			stamp, event, _ := strings.Cut(strings.TrimPrefix(line, "["), "] ")
			route, deleted := strings.CutPrefix(event, "Deleted ")
			at, err := time.ParseInLocation("2006-01-02T15:04:05.999999", stamp, time.Local)
			prefix, previous := parseDestination(route), open
			switch open = (birdGap{}); {
			case err != nil || !prefix.IsValid() || !strings.Contains(route, " proto bird "):
			case deleted:
				open = birdGap{prefix: prefix, begin: at.Add(-monitorLag)}
			case previous.prefix == prefix:
				gaps = append(gaps, birdGap{prefix, previous.begin, at})
			}
		}
	}
	return gaps
}

// parseDestination returns the zero Prefix for a route that does not begin with an address or a prefix.
func parseDestination(route string) netip.Prefix {
	text, _, _ := strings.Cut(route, " ")
	if a, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(a, a.BitLen())
	}
	prefix, _ := netip.ParsePrefix(text)
	return prefix
}

// lostByBIRD reports whether each lost packet was sent during a gap in the route to one of its ends.
func (v violation) lostByBIRD(gaps []birdGap) bool {
	ends := []netip.Addr{v.probe.Target.Addr()}
	if p, ok := v.probe.From.(*cluster.Pod); ok {
		ends = append(ends, p.Addrs...)
	}
	return !isForbidden(v.probe) && !slices.ContainsFunc(v.packets, func(k traffic.Packet) bool {
		return !slices.ContainsFunc(gaps, func(g birdGap) bool {
			return k.Sent.After(g.begin) && k.Sent.Before(g.end) && slices.ContainsFunc(ends, g.prefix.Contains)
		})
	})
}
