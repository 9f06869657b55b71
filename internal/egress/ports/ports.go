// Package ports divides the source ports of egress addresses among the nodes. It is pure.
//
// Each node publishes a Claim, and reads those of all nodes in one order. It first requests a range. It confirms the
// range when it reads its own request and no overlapping claim. Of two nodes with overlapping requests, the later one
// always reads the earlier request, so two confirmed ranges never overlap.
package ports

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The size of a range is a power of two from MinSize to MaxSize, and its first port is a multiple of its size.
const (
	MinSize = 64
	MaxSize = 32768

	lowest = 1024
	limit  = 65536
)

// Range is a range of ports. The zero Range is empty.
type Range struct{ First, Size int }

// Last returns the highest port.
func (r Range) Last() int { return r.First + r.Size - 1 }

func (r Range) String() string { return fmt.Sprintf("%d-%d", r.First, r.Last()) }

func (r Range) overlaps(o Range) bool { return r.First <= o.Last() && o.First <= r.Last() }

// Claim has the ranges of one node.
type Claim struct {
	Active    Range   // has the ports of new connections
	Retired   []Range // were active, and may still have connections
	Requested Range   // is not confirmed
}

// Confirmed returns the active range and the retired ones.
func (c Claim) Confirmed() []Range {
	if c.Active.Size == 0 {
		return c.Retired
	}
	return append([]Range{c.Active}, c.Retired...)
}

// none is the text of the empty Claim. It shows that the node's agent supports port ranges.
const none = "none"

// String returns the published form, such as "active=4096-8191,retired=1024-2047".
func (c Claim) String() string {
	var out []string
	add := func(state string, r Range) {
		if r.Size > 0 {
			out = append(out, state+"="+r.String())
		}
	}
	add("active", c.Active)
	add("requested", c.Requested)
	for _, r := range c.Retired {
		add("retired", r)
	}
	if len(out) == 0 {
		return none
	}
	return strings.Join(out, ",")
}

// Parse is the inverse of String. The empty text is the empty Claim.
func Parse(text string) (c Claim, err error) {
	if text == "" || text == none {
		return c, nil
	}
	for item := range strings.SplitSeq(text, ",") {
		state, span, _ := strings.Cut(item, "=")
		from, to, _ := strings.Cut(span, "-")
		first, _ := strconv.Atoi(from) // an error gives a value outside the limits
		last, _ := strconv.Atoi(to)
		switch r := (Range{first, last - first + 1}); {
		case first < lowest || last < first || last >= limit || r.Size < MinSize || r.Size&(r.Size-1) != 0 || first%r.Size != 0:
			return Claim{}, fmt.Errorf("%.40q has no valid port range", item)
		case state == "active":
			c.Active = r
		case state == "requested":
			c.Requested = r
		case state == "retired":
			c.Retired = append(c.Retired, r)
		default:
			return Claim{}, fmt.Errorf("%.40q has an unknown state", item)
		}
	}
	return c, nil
}

// Without returns the claim without the confirmed ranges that another node has confirmed too. That happens only if a
// claim was copied, restored from a backup, or missing for a while.
func (c Claim) Without(others []Claim) Claim {
	taken := func(r Range) bool {
		return slices.ContainsFunc(others, func(o Claim) bool {
			return o.Active.overlaps(r) || slices.ContainsFunc(o.Retired, r.overlaps)
		})
	}
	if taken(c.Active) {
		c.Active = Range{}
	}
	c.Retired = slices.DeleteFunc(slices.Clone(c.Retired), taken)
	return c
}
