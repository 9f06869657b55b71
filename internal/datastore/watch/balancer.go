package watch

import (
	"crypto/sha256"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// These annotations on the BGPConfiguration "default" list the ranges of balanced addresses, set the tunnel's port,
// and change its cookie.
const (
	AnnotationBalance         = "causeway-net.github.io/balance"
	AnnotationBalancePort     = "causeway-net.github.io/balance-port"
	AnnotationBalanceRotation = "causeway-net.github.io/balance-rotation"
)

// balancer parses these annotations. An invalid value is skipped with a warning.
func (c *checker) balancer(b *v3.BGPConfiguration, services *model.ServiceRanges) (out model.Balancer) {
	if !c.isDefault(b, AnnotationBalance, AnnotationBalancePort, AnnotationBalanceRotation) {
		return out
	}
	port := c.balancerPort(b.Annotations[AnnotationBalancePort])
	out.Ranges = c.balancedRanges(b.Annotations[AnnotationBalance], slices.Concat(services.LoadBalancerIPs, services.ExternalIPs))
	if out.Enabled() && b.UID == "" {
		c.tolerated(".metadata.uid", "is missing, so a host that forges a node's address can send through the balancer's tunnel; set it to a random text, the same on all nodes")
	}
	if out.Enabled() {
		sum := sha256.Sum256([]byte(string(b.UID) + b.Annotations[AnnotationBalanceRotation]))
		copy(out.Cookie[:], sum[:])
		out.Port = port
	}
	return out
}

// isDefault reports whether b is the BGPConfiguration "default". Otherwise it warns of the given annotations.
func (c *checker) isDefault(b *v3.BGPConfiguration, annotations ...string) bool {
	if b.Name == defaultConfiguration {
		return true
	}
	for _, name := range annotations {
		if b.Annotations[name] != "" {
			c.ignored(annotation(name), `is read from the BGPConfiguration "default" only`)
		}
	}
	return false
}

func (c *checker) balancedRanges(list string, advertised []netip.Prefix) (out []netip.Prefix) {
	field := annotation(AnnotationBalance)
	for text := range strings.SplitSeq(list, ",") {
		text = strings.TrimSpace(text)
		prefix, err := netip.ParsePrefix(text)
		switch {
		case text == "":
		case err != nil:
			c.ignored(field, "has %.60q; must be CIDRs such as 198.51.100.0/24, separated by commas", text)
		case !slices.ContainsFunc(advertised, prefix.Overlaps):
			c.ignored(field, "has %q, which no node advertises; add it to .spec.serviceLoadBalancerIPs or .spec.serviceExternalIPs", text)
		default:
			out = append(out, intersections(prefix, advertised)...)
		}
	}
	return out
}

// intersections returns the parts of a prefix that the others cover.
func intersections(prefix netip.Prefix, others []netip.Prefix) (out []netip.Prefix) {
	for _, other := range others {
		switch {
		case !other.Overlaps(prefix):
		case other.Bits() <= prefix.Bits():
			return []netip.Prefix{prefix.Masked()}
		default:
			out = append(out, other.Masked())
		}
	}
	return out
}

func (c *checker) balancerPort(text string) int {
	if text == "" {
		return numbers.BalancerPort
	}
	port, err := strconv.ParseUint(strings.TrimSpace(text), 10, 16)
	if err != nil || port == 0 {
		c.ignored(annotation(AnnotationBalancePort), "is %.20q; must be a UDP port from 1 to 65535", text)
		return numbers.BalancerPort
	}
	return int(port)
}
