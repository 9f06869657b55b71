package watch

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// This file has the parsers that felixFields refers to. Each one reports problems of the field at path to c, and returns
// the converted value. The second result is false if the field is to be treated as unset.

// The MTU limits of a tunnel device in bytes, for IPv4 (RFC 791 section 3.1) and IPv6 (RFC 8200 section 5).
const (
	minMTU4 = 576
	minMTU6 = 1280
	maxMTU  = 65535
)

// minResync is the shortest allowed interval between full reads of the kernel's routes or rules.
const minResync = time.Second

// The values of natOutgoingExclusions.
const (
	natExcludesPools         = "IPPoolsOnly"
	natExcludesPoolsAndHosts = "IPPoolsAndHostIPs"
)

var interfaceFilter = regexp.MustCompile(`^[a-zA-Z0-9:._-]{1,15}$|^[a-zA-Z0-9:._-]{1,14}\+$`)

var logLimit = regexp.MustCompile(`^[1-9][0-9]{0,3}/(second|minute|hour|day)$`)

func parseBool(_ *checker, _ string, b *bool) (bool, bool) { return *b, true }

func parseNegatedBool(_ *checker, _ string, b *bool) (bool, bool) { return !*b, true }

// intParser returns a parser that accepts low to high, and 0. zero describes the meaning of 0 in the error.
func intParser(low, high int, zero string) func(*checker, string, *int) (int, bool) {
	return func(c *checker, path string, n *int) (int, bool) {
		if *n != 0 && (*n < low || *n > high) {
			c.bad(path, "is %d; must be %d to %d, or 0 for %s", *n, low, high, zero)
		}
		return *n, true
	}
}

func parseNATAddress(c *checker, path, text string) (netip.Addr, bool) {
	a, err := netip.ParseAddr(text)
	a = a.Unmap()
	if err != nil || a.Zone() != "" || !hostAddress(a) {
		c.bad(path, `is %q; must be an address that is routed to the node, such as "192.0.2.10"`, text)
	}
	return a, true
}

func parseNATPorts(c *checker, path string, p *v3.Port) (model.PortRange, bool) {
	r, err := portRange(p.IntOrString)
	if err != nil {
		c.bad(path, "%v", err)
	}
	return r, true
}

// portRange reads a number or "first:last". 0 means any port.
func portRange(p intstr.IntOrString) (model.PortRange, error) {
	bad := fmt.Errorf(`is %q; must be a port or a range such as "32768:65535", or 0 for any port`, p.String())
	first, last, isRange := strings.Cut(p.String(), ":")
	if !isRange {
		last = first
	}
	a, err := strconv.ParseUint(first, 10, 16)
	if err != nil {
		return model.PortRange{}, bad
	}
	b, err := strconv.ParseUint(last, 10, 16)
	if err != nil || a > b || a == 0 && b != 0 {
		return model.PortRange{}, bad
	}
	return model.PortRange{First: uint16(a), Last: uint16(b)}, nil
}

// parseNATExclusions returns true if traffic to node addresses is exempt from NAT.
func parseNATExclusions(c *checker, path string, text *string) (bool, bool) {
	return enum(c, path, *text, natExcludesPools, natExcludesPoolsAndHosts) == natExcludesPoolsAndHosts, *text != ""
}

func parseInterfaceFilter(c *checker, path, text string) (string, bool) {
	if !interfaceFilter.MatchString(text) {
		c.bad(path, `is %q; must be an interface name, or a prefix followed by "+", such as "eth+"`, text)
	}
	return text, true
}

// sourceAddressParser returns a parser for a host address of one IP version, 4 or 6.
func sourceAddressParser(version int) func(*checker, string, string) (netip.Addr, bool) {
	return func(c *checker, path, text string) (netip.Addr, bool) {
		a, err := netip.ParseAddr(text)
		if err != nil || a.Is4() != (version == 4) || a.Is4In6() || a.Zone() != "" || !hostAddress(a) {
			c.bad(path, "is %q; must be an address of the node, of this field's IP version, such as its loopback address", text)
		}
		return a, true
	}
}

func parseInterfacePattern(c *checker, path, text string) (string, bool) {
	if _, err := regexp.Compile(text); err != nil {
		c.bad(path, `is %q, which is not a regular expression: %v; write one such as "^(eth|bond).*"`, text, err)
	}
	return text, true
}

func parseExternalNodes(c *checker, path string, list *[]string) ([]netip.Prefix, bool) {
	var out []netip.Prefix
	for i, text := range *list {
		out = append(out, c.addressOrCIDR(path, i, text))
	}
	slices.SortFunc(out, comparePrefix)
	return slices.Compact(out), true
}

// addressOrCIDR parses item i of a list. An address becomes a /32 or /128 prefix.
func (c *checker) addressOrCIDR(field string, i int, s string) netip.Prefix {
	if a, err := netip.ParseAddr(s); err == nil && a.Zone() == "" {
		a = a.Unmap()
		return netip.PrefixFrom(a, a.BitLen())
	}
	return c.cidr(fmt.Sprintf("%s[%d]", field, i), s)
}

// parseChecksumOffload parses featureDetectOverride. Only ChecksumOffloadBroken is supported: the result is its value,
// which is "true", "false", or empty for detection.
func parseChecksumOffload(c *checker, path, text string) (string, bool) {
	broken := ""
	for entry := range strings.SplitSeq(text, ",") {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		name, value, ok := strings.Cut(entry, "=")
		switch {
		case !ok || name == "" || value != "true" && value != "false" && value != "":
			c.bad(path, `has %q; must be name=true or name=false, such as "ChecksumOffloadBroken=false"`, entry)
		case name == "ChecksumOffloadBroken":
			broken = value
		case value != "":
			c.ignored(path, "has %q, which is ignored; only ChecksumOffloadBroken is supported", entry)
		}
	}
	return broken, true
}

// parseIPTablesBackend returns "legacy", "nft", or "" for Auto.
func parseIPTablesBackend(c *checker, path string, text *string) (string, bool) {
	switch backend := strings.ToLower(*text); backend {
	case "legacy", "nft":
		return backend, true
	case "", "auto":
	default:
		c.bad(path, "is %q; must be one of Auto, Legacy, NFT", *text)
	}
	return "", *text != ""
}

func parseNFTablesMode(c *checker, path string, text *string) (string, bool) {
	return enum(c, path, *text, "Auto", "Disabled", "Enabled"), *text != ""
}

func parseFlowOffload(c *checker, path string, text *string) (bool, bool) {
	return enum(c, path, *text, "All", "Disabled") == "All", *text != ""
}

// parseRefreshInterval accepts 0 with a warning. It selects the agent's default interval.
func parseRefreshInterval(c *checker, path string, d *metav1.Duration) (time.Duration, bool) {
	switch {
	case d.Duration == 0:
		c.ignored(path, "is 0, but the periodic resync cannot be disabled; the agent's default interval is used")
	case d.Duration < minResync:
		c.bad(path, "is %v; must be at least %v", d.Duration, minResync)
	}
	return d.Duration, true
}

func parseFailsafePorts(c *checker, path string, in *[]v3.ProtoPort) ([]model.FailsafePort, bool) {
	out := make([]model.FailsafePort, 0, len(*in))
	for i, p := range *in {
		field := at(path, i)
		f := model.FailsafePort{Protocol: protocols[strings.ToLower(cmp.Or(p.Protocol, "tcp"))], Port: p.Port}
		if f.Protocol != model.ProtocolTCP && f.Protocol != model.ProtocolUDP && f.Protocol != model.ProtocolSCTP {
			c.bad(field+".protocol", "is %q; must be TCP, UDP or SCTP", p.Protocol)
		}
		if p.Port == 0 {
			c.bad(field+".port", "is 0; must be 1 to 65535")
		}
		if p.Net != "" {
			f.Net, _ = c.network(field+".net", p.Net)
		}
		out = append(out, f)
	}
	return out, true
}

func parseHostAction(c *checker, path, text string) (model.EndpointToHostAction, bool) {
	switch strings.ToLower(text) {
	case "drop":
		return model.EndpointToHostDrop, true
	case "accept":
		return model.EndpointToHostAccept, true
	case "return":
		return model.EndpointToHostReturn, true
	}
	c.bad(path, "is %q; must be Drop, Accept or Return", text)
	return "", false
}

// parseSpoofing returns true for Any.
func parseSpoofing(c *checker, path, text string) (bool, bool) {
	mode := strings.ToLower(text)
	if mode != "any" && mode != "disabled" {
		c.bad(path, "is %q; must be Disabled or Any", text)
	}
	return mode == "any", true
}

// parseLogLimit ignores an invalid value and does not reject the object, so that a mistake in logging does not discard
// the settings that protect hosts.
func parseLogLimit(c *checker, path, text string) (string, bool) {
	if !logLimit.MatchString(text) {
		c.ignored(path, `is %q; must be a number from 1 to 9999 a second, minute, hour or day, such as "10/second"`, text)
		return "", false
	}
	return text, true
}

// parseLogBurst ignores an invalid value, as parseLogLimit does.
func parseLogBurst(c *checker, path string, n *int) (int, bool) {
	if *n < 0 || *n > 9999 {
		c.ignored(path, "is %d; must be 0 to 9999", *n)
		return 0, false
	}
	return *n, true
}
