package watch

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

func at(field string, i int) string { return fmt.Sprintf("%s[%d]", field, i) }

func (c *checker) rules(id model.PolicyID, field string, in []v3.Rule, ingress bool) []model.Rule {
	var out []model.Rule
	for i := range in {
		out = append(out, c.rule(id, at(field, i), &in[i], ingress))
	}
	return out
}

// protocols are those that have names in the API, in lower case.
var protocols = map[string]uint8{
	"tcp": model.ProtocolTCP, "udp": model.ProtocolUDP, "icmp": model.ProtocolICMP, "icmpv6": model.ProtocolICMPv6,
	"sctp": model.ProtocolSCTP, "udplite": model.ProtocolUDPLite,
}

// protocol reads a name or number; nil and empty: 0.
func (c *checker) protocol(field string, p *v3.Protocol) uint8 {
	if p == nil || p.Type == intstr.String && p.StrVal == "" {
		return 0
	}
	if p.Type == intstr.String {
		if n, ok := protocols[strings.ToLower(p.StrVal)]; ok {
			return n
		}
	}
	n, err := strconv.ParseUint(p.String(), 10, 8)
	if err != nil || n == 0 {
		c.bad(field, "is %q; must be TCP, UDP, ICMP, ICMPv6, SCTP, UDPLite or a number from 1 to 255", p.String())
	}
	return uint8(n)
}

// impliedIPVersion returns 4 for the protocol name ICMP, 6 for the name ICMPv6, and otherwise 0.
// As in Calico, the numbers 1 and 58 match packets of both families.
func impliedIPVersion(p *v3.Protocol) int {
	if p == nil || p.Type != intstr.String {
		return 0
	}
	switch protocols[strings.ToLower(p.StrVal)] {
	case model.ProtocolICMP:
		return 4
	case model.ProtocolICMPv6:
		return 6
	}
	return 0
}

// portsOf reports whether the protocol has ports that rules can match.
func portsOf(p uint8) bool {
	switch p {
	case model.ProtocolTCP, model.ProtocolUDP, model.ProtocolSCTP, model.ProtocolUDPLite:
		return true
	}
	return false
}

func (c *checker) rule(id model.PolicyID, field string, r *v3.Rule, ingress bool) model.Rule {
	enum(c, field+".action", r.Action, v3.Allow, v3.Deny, v3.Log, v3.Pass)
	if r.Action == "" {
		c.bad(field+".action", "is missing; must be Allow, Deny, Log or Pass")
	}
	out := model.Rule{
		Action: model.RuleAction(r.Action), HTTP: r.HTTP != nil,
		Protocol: c.protocol(field+".protocol", r.Protocol), NotProtocol: c.protocol(field+".notProtocol", r.NotProtocol),
	}
	if r.IPVersion != nil {
		if out.IPVersion = *r.IPVersion; out.IPVersion != 4 && out.IPVersion != 6 {
			c.bad(field+".ipVersion", "is %d; must be 4 or 6", out.IPVersion)
		}
	}
	for _, p := range []*v3.Protocol{r.Protocol, r.NotProtocol} {
		switch implied := impliedIPVersion(p); {
		case implied == 4 && out.IPVersion == 6:
			c.bad(field+".ipVersion", "is 6 with protocol ICMP; use ICMPv6 for IPv6")
		case implied == 6 && out.IPVersion == 4:
			c.bad(field+".ipVersion", "is 4 with protocol ICMPv6; use ICMP for IPv4")
		}
	}
	if out.IPVersion == 0 {
		out.IPVersion = impliedIPVersion(r.Protocol)
	}
	out.ICMP = c.icmp(field+".icmp", r.ICMP, out.Protocol)
	if r.NotICMP != nil && *r.NotICMP != (v3.ICMPFields{}) { // an empty one is no condition, with any protocol
		out.NotICMP = c.icmp(field+".notICMP", r.NotICMP, out.Protocol)
	}
	if r.HTTP != nil {
		switch {
		case !ingress:
			c.bad(field+".http", "is set; it is allowed only in ingress rules")
		case r.Action != v3.Allow:
			c.bad(field+".http", "is set in a rule with action %s; it is allowed only with Allow", r.Action)
		case out.Protocol != 0 && out.Protocol != model.ProtocolTCP:
			c.bad(field+".http", "is set; the rule's protocol must then be TCP")
		case out.NotProtocol == 0:
			out.Protocol = model.ProtocolTCP // requests travel in nothing else
		}
	}
	out.Source = c.entity(id, field+".source", &r.Source, out.Protocol, ingress)
	out.Destination = c.entity(id, field+".destination", &r.Destination, out.Protocol, !ingress)
	c.ruleDomains(field, r, ingress, &out)
	c.checkContradictions(field, &out)
	return out
}

func (c *checker) icmp(field string, f *v3.ICMPFields, protocol uint8) *model.ICMPMatch {
	if f == nil {
		return nil
	}
	if protocol != model.ProtocolICMP && protocol != model.ProtocolICMPv6 {
		c.bad(field, "is set; the rule's protocol must then be ICMP or ICMPv6")
	}
	if f.Type == nil {
		if f.Code != nil {
			c.bad(field+".code", "is set without type; add the type")
		}
		return nil
	}
	if *f.Type < 0 || *f.Type > 254 {
		c.bad(field+".type", "is %d; must be 0 to 254", *f.Type)
	}
	if f.Code != nil && (*f.Code < 0 || *f.Code > 255) {
		c.bad(field+".code", "is %d; must be 0 to 255", *f.Code)
	}
	return &model.ICMPMatch{Type: *f.Type, Code: f.Code}
}

// entity converts one end of a rule. remote: it is the other end than that of the endpoint
// that the policy holds for.
func (c *checker) entity(id model.PolicyID, field string, e *v3.EntityRule, protocol uint8, remote bool) model.EntityRule {
	out := model.EntityRule{
		Nets: c.nets(field+".nets", e.Nets), NotNets: c.nets(field+".notNets", e.NotNets),
		Selector: c.noGlobal(field+".selector", e.Selector), NotSelector: c.text(field+".notSelector", e.NotSelector),
		NamespaceSelector: c.text(field+".namespaceSelector", e.NamespaceSelector),
		Ports:             c.ports(field+".ports", e.Ports, protocol), NotPorts: c.ports(field+".notPorts", e.NotPorts, protocol),
	}
	if a := e.ServiceAccounts; a != nil {
		out.ServiceAccounts = a.Names
		for i, name := range a.Names {
			if len(validation.IsDNS1123Subdomain(name)) > 0 {
				c.ignored(at(field+".serviceAccounts.names", i), "is %q, which is not a valid service account name; write the name alone, without the namespace", name)
			}
		}
		out.ServiceAccountSelector = a.Selector
		if field := field + ".serviceAccounts.selector"; c.namesGlobal(field, a.Selector) {
			c.ignored(field, globalIsAll, a.Selector)
		}
	}
	s := e.Services
	if s == nil {
		return out
	}
	field += ".services"
	out.Service = &model.ServiceID{Namespace: s.Namespace, Name: s.Name}
	if s.Namespace == "" {
		out.Service.Namespace = id.Namespace
	}
	switch {
	case !remote:
		c.bad(field, "is set; a Service is allowed only as the source of an ingress rule or the destination of an egress rule")
	case s.Name == "":
		c.bad(field+".name", "is missing; must be the name of a Service")
	case out.Service.Namespace == "":
		c.bad(field+".namespace", "is missing; a policy without a namespace must name that of the Service")
	case e.Selector != "" || e.NotSelector != "" || e.NamespaceSelector != "" || e.ServiceAccounts != nil || len(e.Nets)+len(e.NotNets) > 0:
		c.bad(field, "cannot be combined with selectors, service accounts or networks; use a separate rule")
	case len(e.Ports)+len(e.NotPorts) > 0 && strings.HasSuffix(field, ".destination.services"):
		c.bad(field, "cannot be combined with ports, because the Service's own ports are matched")
	default:
		c.checkServiceReference(field, &out)
	}
	return out
}

// nets reads networks and single addresses; bits outside the mask do not matter.
func (c *checker) nets(field string, in []string) []netip.Prefix {
	var out []netip.Prefix
	for i, s := range in {
		c.checkUnspecifiedAddress(at(field, i), s)
		if p, ok := c.network(at(field, i), s); ok {
			out = append(out, p)
		}
	}
	return out
}

// network reads a network or an address. As in Calico, the prefix length may have leading zeros, and an IPv4-mapped
// network (RFC 4291, section 2.5.5.2) is the IPv4 network.
func (c *checker) network(field, s string) (netip.Prefix, bool) {
	if a, err := netip.ParseAddr(s); err == nil && a.Zone() == "" {
		a = a.Unmap()
		return netip.PrefixFrom(a, a.BitLen()), true
	}
	_, masked, err := net.ParseCIDR(s)
	if err != nil {
		c.bad(field, "is %q; must be a network such as 192.0.2.0/24 or 2001:db8::/32", s)
		return netip.Prefix{}, false
	}
	a, _ := netip.AddrFromSlice(masked.IP) // it has 4 or 16 bytes
	a = a.Unmap()
	ones, bits := masked.Mask.Size()
	hostBits := bits - ones
	return netip.PrefixFrom(a, a.BitLen()-hostBits), true
}

var portName = regexp.MustCompile(`^[a-zA-Z0-9_.-]{1,128}$`)

// ports converts a rule's ports. A rule without a protocol may have named ports only: the pod's
// port of that name has the protocol.
func (c *checker) ports(field string, in []v3.Port, protocol uint8) []model.RulePort {
	var out []model.RulePort
	needsProtocol := false
	for i, p := range in {
		port := c.port(at(field, i), p.String())
		needsProtocol = needsProtocol || port.Name == "" || protocol != 0
		out = append(out, port)
	}
	if needsProtocol && !portsOf(protocol) {
		c.bad(field, "is set; the rule's protocol must then be one with ports: TCP, UDP, SCTP or UDPLite")
	}
	return out
}

// port reads a number, a range "80:90" or a name.
func (c *checker) port(field, s string) model.RulePort {
	first, last, isRange := strings.Cut(s, ":")
	if !isRange {
		last = first
	}
	a, err1 := strconv.Atoi(first)
	b, err2 := strconv.Atoi(last)
	switch {
	case !isRange && err1 != nil && portName.MatchString(s):
		c.checkPortName(field, s, false)
		return model.RulePort{Name: s}
	case err1 != nil || err2 != nil || a < 0 || a > 65535 || b < 0 || b > 65535:
		c.bad(field, `is %q; must be a port from 0 to 65535, a range such as "80:90", or the name of a port`, s)
	case b < a:
		c.bad(field, `is %q; the end of the range must not be below its beginning`, s)
	}
	return model.RulePort{First: a, Last: b}
}
