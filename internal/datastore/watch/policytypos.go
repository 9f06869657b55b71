package watch

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

// The checks in this file find parts of a policy that can never match, which are probably typos. They are only
// warnings. The policy is applied as written, because rejecting it would leave its endpoints unprotected.

var (
	portsWithDash = regexp.MustCompile(`^([0-9]{1,5})-([0-9]{1,5})$`)
	letter        = regexp.MustCompile(`[a-zA-Z]`)
	// labelValue matches a valid label value (k8s.io/apimachinery/pkg/util/validation), but without the length limit:
	// selectors also compare object names, which may be longer.
	labelValue = regexp.MustCompile(`^([a-zA-Z0-9]([-a-zA-Z0-9_.]*[a-zA-Z0-9])?)?$`)
)

// checkPortName warns of a port name that is probably a mistake. container enables the stricter rules for container
// port names, which do not apply to the ports of HostEndpoints.
func (c *checker) checkPortName(field, name string, container bool) {
	switch m := portsWithDash.FindStringSubmatch(name); {
	case m != nil:
		c.ignored(field, `is %q, which is treated as a port name and matches nothing; a range is written "%s:%s"`, name, m[1], m[2])
	case !letter.MatchString(name):
		c.ignored(field, `is %q, which is treated as a port name and matches nothing; must be a port, a range such as "80:90", or a name`, name)
	case container && len(validation.IsValidPortName(name)) > 0:
		c.ignored(field, "is %q, which is not a valid container port name: %s", name, strings.Join(validation.IsValidPortName(name), ", "))
	}
}

// checkLabelValues warns if a selector compares a label with a string that is not a valid label value.
func (c *checker) checkLabelValues(field string, s *selector.Selector) {
	for _, v := range s.Compared() {
		if !labelValue.MatchString(v) {
			c.ignored(field, "compares a label with %q, which is not a valid label value; must be letters, digits, '-', '_' and '.'", v)
		}
	}
}

// checkUnspecifiedAddress warns of "0.0.0.0" or "::" without "/0".
func (c *checker) checkUnspecifiedAddress(field, s string) {
	if a, err := netip.ParseAddr(s); err == nil && a.IsUnspecified() {
		c.ignored(field, `is the single address %s, which no host has; to match all addresses write "%s/0"`, s, s)
	}
}

// checkContradictions warns if the conditions of a rule exclude each other.
func (c *checker) checkContradictions(field string, r *model.Rule) {
	v4 := r.IPVersion != 6
	v6 := r.IPVersion != 4
	for _, end := range []struct {
		name string
		of   *model.EntityRule
	}{{"source", &r.Source}, {"destination", &r.Destination}} {
		nets := end.of.Nets
		if len(nets) == 0 {
			continue
		}
		is4 := func(p netip.Prefix) bool { return p.Addr().Is4() }
		v4 = v4 && slices.ContainsFunc(nets, is4)
		v6 = v6 && slices.ContainsFunc(nets, func(p netip.Prefix) bool { return !is4(p) })
		if !slices.ContainsFunc(nets, func(p netip.Prefix) bool {
			return !slices.ContainsFunc(end.of.NotNets, func(not netip.Prefix) bool { return not.Bits() <= p.Bits() && not.Contains(p.Addr()) })
		}) {
			c.ignored(field+"."+end.name+".notNets", "covers all of nets, so the rule matches nothing")
		}
	}
	if !v4 && !v6 {
		c.ignored(field, "matches nothing: ipVersion, protocol and nets are not of one family; write a rule for IPv4 and one for IPv6")
	}
}
