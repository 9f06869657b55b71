package watch

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/causeway-net/causeway/internal/model"
)

// annotationLimits is the prefix of the pod annotations for QoS limits. Names, bounds and defaults follow Calico's
// "Configure QoS Controls". Calico also reads kubernetes.io/ingress-bandwidth and egress-bandwidth; Causeway leaves
// these to the `bandwidth` CNI plugin.
const annotationLimits = "qos.projectcalico.org/"

// limitFields holds the bounds and the setter of each limit, by the part of its name after "ingress" or "egress".
var limitFields = map[string]struct {
	min, max int64
	set      func(*model.Limit, uint64)
}{
	"Bandwidth":      {1e3, 1e15, func(l *model.Limit, n uint64) { l.Rate = n }},
	"Burst":          {1e3, 34359738360, func(l *model.Limit, n uint64) { l.Burst = n }},
	"Peakrate":       {1010, 1.01e15, func(l *model.Limit, n uint64) { l.Peak = n }},
	"Minburst":       {1e3, 1e8, func(l *model.Limit, n uint64) { l.MinBurst = uint32(n) }},
	"PacketRate":     {1, 1e4, func(l *model.Limit, n uint64) { l.Packets = uint32(n) }},
	"PacketBurst":    {1, 1e4, func(l *model.Limit, n uint64) { l.PacketBurst = uint32(n) }},
	"MaxConnections": {1, 1<<32 - 1, func(l *model.Limit, n uint64) { l.Connections = uint32(n) }},
}

const (
	defaultBurst       = 4 << 30 // bits
	defaultPacketBurst = 5
)

// badAnnotation is the name of an invalid annotation and the message for the user.
type badAnnotation struct{ name, message string }

// readLimits parses the QoS annotations of a pod. It also returns the first invalid annotation, if there is one.
func readLimits(annotations map[string]string) (out model.Limits, bad badAnnotation) {
	report := func(name, format string, args ...any) {
		if bad.name == "" {
			bad = badAnnotation{annotationLimits + name, fmt.Sprintf(format, args...)}
		}
	}
	var err error
	if out.DSCP, err = readDSCP(annotations); err != nil {
		bad = badAnnotation{annotationDSCP, err.Error()}
	}
	for _, annotation := range slices.Sorted(maps.Keys(annotations)) {
		name, is := strings.CutPrefix(annotation, annotationLimits)
		if !is || annotation == annotationDSCP {
			continue
		}
		to, field := &out.Ingress, strings.TrimPrefix(name, "ingress")
		if rest, egress := strings.CutPrefix(name, "egress"); egress {
			to, field = &out.Egress, rest
		}
		f, known := limitFields[field]
		if !known || field == name {
			report(name, "is not a supported QoS annotation")
			continue
		}
		text := annotations[annotation]
		q, err := parseQuantity(text)
		if err != nil {
			report(name, `is %q; must be a number, such as "100" or "10M"; it is ignored`, text)
			continue
		}
		n := min(max(q.Value(), f.min), f.max)
		if n != q.Value() {
			report(name, "is %s; must be from %d to %d; %d is used", text, f.min, f.max, n)
		}
		f.set(to, uint64(n))
	}
	completeLimit(&out.Ingress, func(name, format string, args ...any) { report("ingress"+name, format, args...) })
	completeLimit(&out.Egress, func(name, format string, args ...any) { report("egress"+name, format, args...) })
	return out, bad
}

// maxQuantity is the maximum length of a number, in bytes.
const maxQuantity = 64

var longExponent = regexp.MustCompile(`[eE][-+]?0*[1-9][0-9]{2}`)

// parseQuantity is resource.ParseQuantity with a bounded cost. That function computes 10^n for any exponent n, which
// takes hours for "1e-2000000000".
func parseQuantity(text string) (resource.Quantity, error) {
	if len(text) > maxQuantity || longExponent.MatchString(text) {
		return resource.Quantity{}, resource.ErrNumeric
	}
	return resource.ParseQuantity(text)
}

// completeLimit clears and reports each setting that depends on a missing one, and fills in default burst sizes.
func completeLimit(l *model.Limit, report func(name, format string, args ...any)) {
	if l.Burst != 0 && l.Rate == 0 {
		report("Burst", "is ignored without a bandwidth")
		l.Burst = 0
	}
	if l.Peak != 0 && (l.Rate == 0 || l.Peak <= l.Rate) {
		report("Peakrate", "is %d; must be above the bandwidth, which is %d; it is ignored", l.Peak, l.Rate)
		l.Peak = 0
	}
	if l.MinBurst != 0 && l.Peak == 0 {
		report("Minburst", "is ignored without a peak rate")
		l.MinBurst = 0
	}
	if l.PacketBurst != 0 && l.Packets == 0 {
		report("PacketBurst", "is ignored without a packet rate")
		l.PacketBurst = 0
	}
	if l.Rate != 0 && l.Burst == 0 {
		l.Burst = defaultBurst
	}
	if l.Packets != 0 && l.PacketBurst == 0 {
		l.PacketBurst = defaultPacketBurst
	}
}
