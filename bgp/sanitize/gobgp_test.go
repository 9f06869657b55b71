package sanitize

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/netip"
	"reflect"
	"testing"

	"github.com/osrg/gobgp/v3/pkg/apiutil"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"

	wire "github.com/causeway-net/causeway/test/bgpwire"
)

const localAS = 64512

var (
	peerID    = netip.MustParseAddr("192.0.2.1")
	localOpen = wire.Open(localAS, 90, netip.MustParseAddr("192.0.2.100"), wire.IPv4Unicast, wire.IPv6Unicast, wire.FourOctetAS(localAS), wire.AddPath)
)

// rig is a Session with GoBGP's parser behind it.
type rig struct {
	tb testing.TB
	Session
	options *bgp.MarshallingOption
	buffer  []byte
	faults  []Fault
}

func newRig(tb testing.TB) *rig {
	r := &rig{tb: tb, options: &bgp.MarshallingOption{AddPath: map[bgp.RouteFamily]bgp.BGPAddPathMode{}}}
	r.Send(localOpen)
	return r
}

// establishedRig returns a rig that has received open and a KEEPALIVE.
func establishedRig(tb testing.TB, open []byte) *rig {
	tb.Helper()
	r := newRig(tb)
	r.Report = func(f Fault) { r.faults = append(r.faults, f) }
	for _, msg := range [][]byte{open, wire.Message(wire.TypeKeepalive)} {
		if _, err := r.receive(msg); err != nil {
			tb.Fatal(err)
		}
	}
	return r
}

// receive passes a message through the Session. GoBGP must accept the result without any error.
func (r *rig) receive(msg []byte) (parsed []*bgp.BGPMessage, fault *Error) {
	r.faults = r.faults[:0]
	if _, fault = Length(msg); fault == nil {
		r.buffer, fault = r.Receive(r.buffer[:0], msg)
	}
	if fault != nil {
		if n := len(fault.Notification()); n > MaxLength {
			r.tb.Fatalf("%x: the NOTIFICATION has %d bytes", msg, n)
		}
		return nil, fault
	}
	for out := bytes.Clone(r.buffer); len(out) > 0; out = out[binary.BigEndian.Uint16(out[16:]):] {
		m, err := bgp.ParseBGPMessage(out, r.options)
		if err == nil {
			err = r.validate(m)
		}
		if err != nil {
			r.tb.Fatalf("GoBGP rejects the result of %x: %v\n%x", msg, err, out)
		}
		parsed = append(parsed, m)
	}
	return parsed, nil
}

// validate follows GoBGP's pkg/server/fsm.go: open2Cap and recvMessageWithError.
func (r *rig) validate(m *bgp.BGPMessage) error {
	switch body := m.Body.(type) {
	case *bgp.BGPOpen:
		param := body.OptParams[0].(*bgp.OptionParameterCapability)
		size := 0
		for _, c := range param.Capability {
			if err := checkIsolated(c); err != nil {
				return err
			}
			size += c.Len()
			switch c := c.(type) {
			case *bgp.CapMultiProtocol:
				if c.CapValue == bgp.RF_IPv4_UC || c.CapValue == bgp.RF_IPv6_UC {
					r.options.AddPath[c.CapValue] = 0
				}
			case *bgp.CapAddPath:
				for _, t := range c.Tuples {
					if t.Mode&bgp.BGP_ADD_PATH_SEND != 0 {
						r.options.AddPath[t.RouteFamily] = bgp.BGP_ADD_PATH_BOTH
					}
				}
			}
		}
		if size != int(param.ParamLen) {
			return fmt.Errorf("%d of the capabilities' %d bytes were decoded", size, param.ParamLen)
		}
		encoded, err := apiutil.MarshalCapabilities(param.Capability)
		for _, c := range encoded {
			if c == nil {
				return fmt.Errorf("the API cannot encode one of %v", param.Capability)
			}
		}
		return err
	case *bgp.BGPUpdate:
		_, err := bgp.ValidateUpdateMsg(body, r.options.AddPath, !r.internal(), false, true)
		return err
	}
	return nil
}

// checkIsolated checks that a capability is unchanged by the copy that ListPeer makes (pkg/server/server.go, toConfig).
// That copy is decoded without the following capabilities.
func checkIsolated(c bgp.ParameterCapabilityInterface) error {
	encoded, err := c.Serialize()
	if err != nil {
		return err
	}
	isolated, err := bgp.DecodeCapability(encoded)
	if err == nil {
		_, err = isolated.Serialize() // It replaces a nil value with an empty one.
	}
	if err == nil && !reflect.DeepEqual(c, isolated) {
		err = fmt.Errorf("the capability %+v is decoded as %+v", isolated, c)
	}
	return err
}

// meaning is the content of UPDATEs, as GoBGP has parsed them.
type meaning struct {
	announced, withdrawn []wire.Path
	endOfRIB             []bgp.RouteFamily
	attributes           []bgp.PathAttributeInterface // of the last announcement
	asPath               []uint32
}

func pathOf(nlri bgp.AddrPrefixInterface) wire.Path {
	p, ok := nlri.(*bgp.IPAddrPrefix)
	if !ok {
		p = &nlri.(*bgp.IPv6AddrPrefix).IPAddrPrefix
	}
	a, _ := netip.AddrFromSlice(p.Prefix)
	return wire.Path{Prefix: netip.PrefixFrom(a, int(p.Length)), ID: p.PathIdentifier()}
}

func meaningOf(messages []*bgp.BGPMessage) (out meaning) {
	for _, m := range messages {
		u, ok := m.Body.(*bgp.BGPUpdate)
		if !ok {
			continue
		}
		if yes, family := u.IsEndOfRib(); yes {
			out.endOfRIB = append(out.endOfRIB, family)
		}
		for _, n := range u.WithdrawnRoutes {
			out.withdrawn = append(out.withdrawn, pathOf(n))
		}
		for _, n := range u.NLRI {
			out.announced = append(out.announced, pathOf(n))
		}
		for _, a := range u.PathAttributes {
			switch a := a.(type) {
			case *bgp.PathAttributeMpReachNLRI:
				for _, n := range a.Value {
					out.announced = append(out.announced, pathOf(n))
				}
			case *bgp.PathAttributeMpUnreachNLRI:
				for _, n := range a.Value {
					out.withdrawn = append(out.withdrawn, pathOf(n))
				}
			case *bgp.PathAttributeAsPath:
				out.attributes, out.asPath = u.PathAttributes, nil
				for _, segment := range a.Value {
					out.asPath = append(out.asPath, segment.GetAS()...)
				}
			}
		}
	}
	return out
}

// export encodes attributes with GoBGP, and returns those that the peer of s receives.
func export(tb testing.TB, s *Session, attributes []bgp.PathAttributeInterface) []wire.Attribute {
	var encoded []byte
	for _, a := range attributes {
		b, err := a.Serialize()
		if err != nil {
			tb.Fatalf("GoBGP cannot encode %v: %v", a, err)
		}
		encoded = append(encoded, b...)
	}
	msg := wire.Update(nil, encoded, []byte{8, 10})
	sent := s.Send(msg)
	_, out, announced := wire.Split(sent)
	if len(sent) > len(msg) || int(binary.BigEndian.Uint16(sent[16:])) != len(sent) || !bytes.Equal(announced, []byte{8, 10}) {
		tb.Fatalf("%x is sent as %x", msg, sent)
	}
	return out
}
