package sanitize

import (
	"encoding/binary"
	"slices"
)

// Capability codes (IANA).
const (
	capMultiprotocol    = 1
	capRouteRefresh     = 2
	capExtendedNextHop  = 5
	capGracefulRestart  = 64
	capFourOctetAS      = 65
	capAddPath          = 69
	capLongLivedRestart = 71
	capFQDN             = 73
	capSoftwareVersion  = 75
)

const (
	openFixedLength       = 9 // version, AS, hold time, identifier
	capabilitiesParameter = 2
	extendedParameters    = 255 // RFC 9072
	// maxCapabilities is the size of the largest optional parameter that GoBGP accepts.
	maxCapabilities = 253
)

// The bits of an ADD-PATH mode (RFC 7911, section 4).
const addPathReceive, addPathSend = 1, 2

// family is an AFI and a SAFI, as on the wire.
type family [3]byte

var ipv4Unicast, ipv6Unicast = family{0, 1, 1}, family{0, 2, 1}

func (f family) unicast() bool { return f == ipv4Unicast || f == ipv6Unicast }

// open is the content of an OPEN.
type open struct {
	asn       uint32
	holdTime  uint16
	fourOctet bool
	refresh   bool
	families  []family // IPv4 unicast if the OPEN has no multiprotocol capability
	addPath   map[family]byte
	restart   []byte   // the value of the last Graceful Restart capability
	others    [][]byte // well-formed capabilities without an effect; the gobgp CLI shows them
	fqdn      []byte   // the last well-formed FQDN capability
}

func parseOpen(body []byte) (open, *Error) {
	o := open{asn: uint32(binary.BigEndian.Uint16(body[1:])), holdTime: binary.BigEndian.Uint16(body[3:]), addPath: map[family]byte{}}
	params, size := body[openFixedLength:], 1
	if len(params) > 1 && params[0] != 0 && params[1] == extendedParameters {
		params, size = params[2:], 2
	}
	params, rest, ok := cut(params, size)
	for ok = ok && len(rest) == 0; ok && len(params) > 0; {
		kind := params[0]
		var value []byte
		if value, params, ok = cut(params[1:], size); kind != capabilitiesParameter {
			continue
		}
		for ok && len(value) > 0 {
			code := value[0]
			var capability []byte
			capability, value, ok = cut(value[1:], 1)
			ok = ok && o.add(code, capability)
		}
	}
	if !ok {
		return o, &Error{Code: openError, Reason: "an optional parameter or a capability has a wrong length"}
	}
	if len(o.families) == 0 {
		o.families = []family{ipv4Unicast}
	}
	return o, nil
}

// add records a capability. It ignores a malformed one, and returns false if the session cannot work without it.
func (o *open) add(code byte, v []byte) bool {
	switch code {
	case capMultiprotocol:
		if len(v) != 4 {
			return false
		}
		o.families = append(o.families, family{v[0], v[1], v[3]})
	case capFourOctetAS:
		if len(v) != 4 {
			return false
		}
		o.asn, o.fourOctet = binary.BigEndian.Uint32(v), true
	case capRouteRefresh:
		o.refresh = true
	case capGracefulRestart:
		if len(v)%4 == 2 {
			o.restart = slices.Clone(v)
		}
	case capAddPath:
		for ; len(v) >= 4 && len(v)%4 == 0; v = v[4:] {
			if v[3] >= addPathReceive && v[3] <= addPathReceive|addPathSend {
				o.addPath[family(v)] = v[3]
			}
		}
	case capFQDN:
		if safeCapability(code, v) {
			o.fqdn = appendCapability(nil, code, v)
		}
	default:
		if safeCapability(code, v) {
			o.others = append(o.others, appendCapability(nil, code, v))
		}
	}
	return true
}

// safeCapability reports whether GoBGP can decode a capability and return it in its API. A text that is not UTF-8 makes
// every response with that peer fail.
func safeCapability(code byte, v []byte) bool {
	text := func() bool {
		s, rest, ok := cut(v, 1)
		v = rest
		return ok && !slices.ContainsFunc(s, func(b byte) bool { return b < ' ' || b > '~' })
	}
	switch code {
	case capExtendedNextHop:
		return len(v) > 0 && len(v)%6 == 0
	case capLongLivedRestart:
		return len(v)%7 == 0
	case capFQDN:
		host := text()
		return host && text() && len(v) == 0
	case capSoftwareVersion:
		return len(v) >= 2 && len(v) <= 65 && text() && len(v) == 0
	}
	return true
}

func appendCapability(out []byte, code byte, value []byte) []byte {
	return append(append(out, code, byte(len(value))), value...)
}

// receiveOpen passes on an OPEN with one optional parameter. It starts with the capabilities that have an effect, for
// the families of the local OPEN. Others follow while they fit.
func (s *Session) receiveOpen(out, body []byte) ([]byte, *Error) {
	var err *Error
	if s.remote, err = parseOpen(body); err != nil {
		return out, err
	}
	o := &s.remote
	var caps, addPath []byte
	restart := slices.Clone(o.restart[:min(len(o.restart), 2)])
	for _, f := range s.local.families {
		if !s.negotiated(f) {
			continue
		}
		caps = appendCapability(caps, capMultiprotocol, []byte{f[0], f[1], 0, f[2]})
		if mode := o.addPath[f]; mode != 0 {
			addPath = append(addPath, f[0], f[1], f[2], mode)
		}
		for t := o.restart[min(len(o.restart), 2):]; len(t) > 0; t = t[4:] {
			if family(t) == f {
				restart = append(restart, t[:4]...)
				break
			}
		}
	}
	var foreign [][]byte
	for _, f := range o.families {
		if !s.negotiated(f) {
			foreign = append(foreign, appendCapability(nil, capMultiprotocol, []byte{f[0], f[1], 0, f[2]}))
		}
	}
	if len(caps) == 0 { // without any such capability GoBGP would assume IPv4 unicast
		caps, foreign = foreign[0], foreign[1:]
	}
	if o.fourOctet {
		caps = appendCapability(caps, capFourOctetAS, binary.BigEndian.AppendUint32(nil, o.asn))
	}
	if o.refresh {
		caps = appendCapability(caps, capRouteRefresh, nil)
	}
	if len(restart) > 0 {
		caps = appendCapability(caps, capGracefulRestart, restart)
	}
	if len(addPath) > 0 {
		caps = appendCapability(caps, capAddPath, addPath)
	}
	// The FQDN capability is the last one, because GoBGP reads its domain name up to the end of the parameter.
	for _, c := range append(slices.Concat(o.others, foreign), o.fqdn) {
		if len(caps)+len(c) <= maxCapabilities {
			caps = append(caps, c...)
		}
	}
	o.others, o.fqdn = nil, nil
	return appendMessage(out, typeOpen, body[:openFixedLength], []byte{byte(len(caps) + 2), capabilitiesParameter, byte(len(caps))}, caps), nil
}

func (s *Session) negotiated(f family) bool {
	return slices.Contains(s.local.families, f) && slices.Contains(s.remote.families, f)
}

// pathIDs reports whether the received prefixes of a family have path identifiers.
func (s *Session) pathIDs(f family) bool {
	return s.remote.addPath[f]&addPathSend != 0 && s.local.addPath[f]&addPathReceive != 0
}
