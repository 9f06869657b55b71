package policy

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestFailsafeBGPIncludesBFD(t *testing.T) {
	type ports = []model.FailsafePort
	rack := netip.MustParsePrefix("192.0.2.0/25")
	tcp := func(port uint16, net netip.Prefix) model.FailsafePort {
		return model.FailsafePort{Protocol: model.ProtocolTCP, Port: port, Net: net}
	}
	udp := func(port uint16, net netip.Prefix) model.FailsafePort {
		return model.FailsafePort{Protocol: model.ProtocolUDP, Port: port, Net: net}
	}
	var all netip.Prefix
	for name, c := range map[string]struct{ listed, added ports }{
		"BGP":            {ports{tcp(22, all), tcp(179, all)}, ports{udp(3784, all), udp(4784, all)}},
		"one network":    {ports{tcp(179, rack)}, ports{udp(3784, rack), udp(4784, rack)}},
		"already listed": {ports{tcp(179, all), udp(3784, all)}, ports{udp(4784, all)}},
		"no BGP":         {ports{tcp(22, all), udp(179, all)}, nil},
	} {
		e := New(Config{})
		e.SetHost(model.HostPolicy{FailsafeIn: c.listed, FailsafeOut: c.listed})
		if got, want := e.Flush().Host, slices.Concat(c.listed, c.added); !slices.Equal(got.FailsafeIn, want) || !slices.Equal(got.FailsafeOut, want) {
			t.Errorf("%s: inbound %v, outbound %v, want %v", name, got.FailsafeIn, got.FailsafeOut, want)
		}
	}
}

func TestMigrationPorts(t *testing.T) {
	ports := []model.FailsafePort{{Protocol: model.ProtocolTCP, Port: 7179, Net: netip.MustParsePrefix("192.0.2.1/32")}}
	e := New(Config{})
	e.SetHost(model.HostPolicy{})
	for _, c := range []struct{ in, out []model.FailsafePort }{{in: ports}, {out: ports}, {}} {
		e.SetMigrationPorts(c.in, c.out)
		if got := e.Flush().Host; !slices.Equal(got.FailsafeIn, c.in) || !slices.Equal(got.FailsafeOut, c.out) {
			t.Errorf("inbound %v, outbound %v, want %v", got.FailsafeIn, got.FailsafeOut, c)
		}
	}
}
