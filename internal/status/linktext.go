package status

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// maxLinkNames is the number of hops, racks or nodes in a text. JSON has all.
const maxLinkNames = 4

// Name identifies the cause for a reader. It omits the hops and racks, which differ between nodes and over time.
func (c LinkCause) Name() string {
	switch {
	case c.Kind == CauseUplink:
		return c.uplinkName()
	case c.Kind == CauseRouter && !c.Router.IsValid():
		return "a router between the racks"
	case c.Kind != CausePath:
		return c.Kind + " " + c.Place
	case c.FarRouter.IsValid():
		return fmt.Sprintf("the path between routers %s and %s", c.Router, c.FarRouter)
	case c.Router.IsValid():
		return fmt.Sprintf("a path beyond router %s", c.Router)
	}
	return "a path between the racks"
}

func (c LinkCause) uplinkName() string {
	name := "the uplink of " + c.Node
	if c.Interface != "" {
		name = fmt.Sprintf("uplink %s of %s", c.Interface, c.Node)
	}
	if c.Router.IsValid() {
		name += " to router " + c.Router.String()
	}
	return name
}

// describe returns the name with the hops and racks.
func (c LinkCause) describe() string {
	var details []string
	if len(c.Hops) > 0 {
		details = append(details, "a router that replies from "+addressList(c.Hops))
	}
	if len(c.FromRacks) > 0 && len(c.ToRacks) > 0 {
		details = append(details, "from "+plural.List(c.FromRacks, maxLinkNames)+" to "+plural.List(c.ToRacks, maxLinkNames))
	}
	if len(details) == 0 {
		return c.Name()
	}
	return c.Name() + " (" + strings.Join(details, "; ") + ")"
}

// direction returns the direction as the end of a sentence about packets.
func (c LinkCause) direction() string {
	end := c.Node
	if c.Kind == CausePath && c.Router.IsValid() {
		end = c.Router.String()
	}
	switch {
	case c.Direction == DirectionBoth:
		return " in both directions"
	case end == "":
		return ""
	case c.Direction == DirectionOut:
		return " from " + end
	}
	return " to " + end
}

// Headline names the fault without its figures, so it is constant while the diagnosis is.
func (f LinkFault) Headline() string { return "packet loss at " + f.Name() + f.alternatives() }

// alternatives continues a sentence that ends with the first cause.
func (f LinkFault) alternatives() (text string) {
	for _, name := range f.names()[1:] {
		text += ", or " + name
	}
	return text
}

// names returns the names of the causes, each once. Two causes can differ only in their direction.
func (f LinkFault) names() (out []string) {
	for _, c := range f.Causes() {
		if !slices.Contains(out, c.Name()) {
			out = append(out, c.Name())
		}
	}
	return out
}

// String describes the fault in one line.
func (f LinkFault) String() string {
	packets := strings.TrimSpace(f.Family + " packets")
	if f.LargeOnly {
		packets = "large " + packets
	}
	subject := f.describe()
	if len(f.Alternatives) > 0 {
		subject = fmt.Sprintf("one of %d places", len(f.names()))
	}
	parts := []string{
		fmt.Sprintf("%s loses %s of %s%s since %s", subject, Percent(f.Loss), packets, f.direction(), f.Since.UTC().Format(time.RFC3339)),
		fmt.Sprintf("smallest lost packet %d bytes", f.MinSize),
	}
	if len(f.Alternatives) > 0 {
		parts = append(parts, "the cause is "+f.describe()+f.alternatives())
	}
	for _, name := range slices.Sorted(maps.Keys(f.Counters)) {
		parts = append(parts, fmt.Sprintf("%s +%d", name, f.Counters[name]))
	}
	switch {
	case f.Left:
		parts = append(parts, "the node has left the uplink")
	case f.NotLeft != "":
		parts = append(parts, "not left: "+f.NotLeft)
	}
	return strings.Join(parts, "; ")
}

// Percent formats a share between 0 and 1.
func Percent(share float64) string { return tenths(100*share) + " %" }

// tenths rounds to one decimal, but does not show a positive value as 0.
func tenths(v float64) string {
	if v > 0 && v < 0.1 {
		return "< 0.1"
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", v), ".0")
}

// Loss returns the lost share of the probes, or 0 without probes.
func (c ProbeCount) Loss() float64 { return float64(c.Lost) / float64(max(c.Probes, 1)) }

func (c ProbeCount) describe() string {
	if c.Probes == 0 {
		return "no probes"
	}
	return Percent(c.Loss()) + " loss"
}

// Summary returns the uplink's name with its recent loss and latency.
func (u Uplink) Summary() string {
	text := u.Interface
	if len(u.Routers) > 0 {
		text += " to " + addressList(u.Routers)
	}
	text += fmt.Sprintf(": %s out, %s in", u.Out.describe(), u.In.describe())
	if u.RoundTrip > 0 {
		text += ", round trip " + tenths(1000*u.RoundTrip.Seconds()) + " ms"
	}
	if !u.Left.IsZero() {
		text += ", left since " + u.Left.UTC().Format(time.RFC3339)
	}
	return text
}

func addressList(addrs []netip.Addr) string {
	var texts []string
	for _, a := range addrs {
		texts = append(texts, a.String())
	}
	return plural.List(texts, maxLinkNames)
}

func formatLinkProbes(st *Status) []string {
	l := st.Links
	if l == nil {
		return nil
	}
	if l.Error != "" {
		return row("not running; see the warnings")
	}
	text := "for a test"
	if l.Continuous {
		text = "continuous"
	}
	text += ", with " + plural.Count(len(l.Peers), "node", "nodes")
	if len(l.Silent) > 0 {
		text += "; no reply from " + plural.List(l.Silent, maxLinkNames)
	}
	return []string{text}
}

func formatUplinks(st *Status) (rows []string) {
	if st.Links == nil {
		return nil
	}
	for _, u := range st.Links.Uplinks {
		rows = append(rows, u.Summary())
	}
	return rows
}

// ofLinkFaults returns a formatter with one row for each fault.
func ofLinkFaults(format func(LinkFault) string) func(*Status) []string {
	return func(st *Status) (rows []string) {
		for _, f := range st.LinkFaults() {
			rows = append(rows, format(f))
		}
		return rows
	}
}
