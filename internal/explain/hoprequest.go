package explain

import (
	"fmt"
	"net/netip"
	"net/url"
	"strconv"
)

// Values encodes q for ParseHopRequest.
func (q HopRequest) Values() url.Values {
	v := url.Values{"from": {q.From.String()}, "to": {q.To.String()}, "protocol": {strconv.Itoa(int(q.Protocol))}}
	set := func(name string, present bool, text string) {
		if present {
			v.Set(name, text)
		}
	}
	set("port", q.Port != 0, strconv.Itoa(int(q.Port)))
	set("from-port", q.FromPort != 0, strconv.Itoa(int(q.FromPort)))
	set("at", q.At.IsValid(), q.At.String())
	set("tunnel", q.Tunnel != "", q.Tunnel)
	set("first", q.First.IsValid(), q.First.String())
	set("egress", q.Egress.IsValid(), q.Egress.String())
	set("service", q.Service.IsValid(), q.Service.String())
	set("owner", q.Owner != "", q.Owner)
	set("reply", q.Reply, "true")
	set("untracked", q.Conntrack.Untracked, "true")
	set("connmark", q.Conntrack.Mark != 0, fmt.Sprint(q.Conntrack.Mark))
	set("connmark-unknown", q.Conntrack.UnknownMark != 0, fmt.Sprint(q.Conntrack.UnknownMark))
	return v
}

// maxInterfaceName is the maximum length of an interface name (IFNAMSIZ - 1).
const maxInterfaceName = 15

// ParseHopRequest decodes a HopRequest. An error names the invalid parameter and the expected format.
func ParseHopRequest(v url.Values) (q HopRequest, err error) {
	invalid := func(name, want string) error {
		return fmt.Errorf("%s: is %q; must be %s", name, v.Get(name), want)
	}
	for name := range v {
		switch name {
		case "from", "to", "protocol", "port", "from-port", "at", "tunnel", "first", "reply", "egress", "service", "untracked", "connmark", "connmark-unknown", "owner":
		default:
			return q, fmt.Errorf("%s: unknown parameter", name)
		}
	}
	for name, to := range map[string]*netip.Addr{"from": &q.From, "to": &q.To, "at": &q.At, "egress": &q.Egress, "service": &q.Service} {
		if *to, err = netip.ParseAddr(v.Get(name)); err != nil && (name == "from" || name == "to" || v.Has(name)) || to.Zone() != "" || to.Is4In6() {
			return HopRequest{}, invalid(name, "an address such as 10.244.1.7")
		}
	}
	if q.From.Is4() != q.To.Is4() {
		return HopRequest{}, invalid("to", "of the same family as from")
	}
	if q.Egress.IsValid() && q.Egress.Is4() != q.To.Is4() {
		return HopRequest{}, invalid("egress", "of the same family as from")
	}
	number := func(name string, bits int) (uint64, error) {
		if !v.Has(name) {
			return 0, nil
		}
		return strconv.ParseUint(v.Get(name), 10, bits)
	}
	protocol, err := number("protocol", 8)
	if err != nil || protocol == 0 {
		return HopRequest{}, invalid("protocol", "a number from 1 to 255")
	}
	q.Protocol = uint8(protocol)
	for name, to := range map[string]*uint16{"port": &q.Port, "from-port": &q.FromPort} {
		n, err := number(name, 16)
		if err != nil {
			return HopRequest{}, invalid(name, "a number from 0 to 65535")
		}
		*to = uint16(n)
	}
	if v.Has("first") {
		if q.First, err = netip.ParseAddrPort(v.Get("first")); err != nil || q.First.Addr().Is4() != q.To.Is4() {
			return HopRequest{}, invalid("first", "an address and a port, such as 10.96.0.1:443")
		}
	}
	q.Owner = v.Get("owner")
	if q.Tunnel = v.Get("tunnel"); len(q.Tunnel) > maxInterfaceName {
		return HopRequest{}, invalid("tunnel", "the name of an interface")
	}
	for name, to := range map[string]*uint32{"connmark": &q.Conntrack.Mark, "connmark-unknown": &q.Conntrack.UnknownMark} {
		n, err := number(name, 32)
		if err != nil {
			return HopRequest{}, invalid(name, "a number of 32 bits")
		}
		*to = uint32(n)
	}
	for name, to := range map[string]*bool{"reply": &q.Reply, "untracked": &q.Conntrack.Untracked} {
		if *to = v.Get(name) == "true"; !*to && v.Has(name) {
			return HopRequest{}, invalid(name, "true or omitted")
		}
	}
	return q, nil
}
