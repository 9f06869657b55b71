package denied

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// TestPortScan checks that a port scan does not evict other sources, and that the log stays bounded.
func TestPortScan(t *testing.T) {
	prog := policy.NewProgram()
	l := NewLog(func(f func(*policy.Program)) { f(prog) })
	now := time.Now()
	packet := func(src string, port int) trace.Packet {
		return trace.Packet{Src: netip.MustParseAddr(src), Dst: netip.MustParseAddr("10.0.0.1"), Protocol: 6, DstPort: uint16(port), In: "eth0", Out: "cali1"}
	}
	for i := range 20 {
		l.add(packet(fmt.Sprintf("192.0.2.%d", i), 80), false, now)
	}
	for port := range 10 * maxFlows {
		l.add(packet("198.51.100.1", port), false, now.Add(time.Duration(port)*time.Millisecond))
		if len(l.flows) > maxFlows {
			t.Fatalf("%d flows are kept", len(l.flows))
		}
	}
	l.add(packet("192.0.2.3", 80), false, now)
	flows, _ := l.Flows()
	quiet, last := 0, false
	for _, f := range flows {
		if f.Packet.Src.String() != "198.51.100.1" {
			quiet++
		}
		if f.Packet.Src.String() == "192.0.2.3" && f.Times != 2 {
			t.Errorf("%+v was seen %d times", f.Packet, f.Times)
		}
		last = last || f.Packet.DstPort == 10*maxFlows-1
		if f.Reason != trace.ByNoEndpoint { // no endpoint has cali1
			t.Fatalf("%s: by %s", f.Packet, f.Reason)
		}
	}
	if quiet != 20 || !last {
		t.Errorf("of 20 sources %d are known; last packet of the scan recorded: %v", quiet, last)
	}
}

// TestExpiry checks that expired flows are neither listed nor kept.
func TestExpiry(t *testing.T) {
	l := NewLog(func(f func(*policy.Program)) { f(policy.NewProgram()) })
	p := trace.Packet{Src: netip.MustParseAddr("10.0.0.2"), Dst: netip.MustParseAddr("10.0.0.1"), Protocol: 17, In: "cali1"}
	l.add(p, false, time.Now().Add(-Retention-time.Second))
	p.DstPort = 53
	l.add(p, false, time.Now().Add(-Retention/2))
	if flows, _ := l.Flows(); len(flows) != 1 || flows[0].Packet.DstPort != 53 || len(l.flows) != 1 {
		t.Errorf("%+v", flows)
	}
}

// TestPackets parses complete headers and rejects every truncation of them.
func TestPackets(t *testing.T) {
	v4 := []byte{0x46, 0, 0, 60, 0, 0, 0, 0, 64, 6, 0, 0, 10, 0, 0, 1, 10, 0, 0, 2, 1, 1, 1, 1, 0x10, 0, 0, 80}
	v6 := append([]byte{0x60, 0, 0, 0, 0, 40, 0, 64}, make([]byte, 32)...)
	v6[23], v6[39] = 1, 2
	v6 = append(v6, 58, 0, 5, 2, 0, 0, 0, 0, 135, 3)
	later := append([]byte{}, v4...)
	later[7] = 9
	for _, x := range []struct {
		what string
		b    []byte
		want string
	}{
		{"TCP behind options", v4, "protocol 6 10.0.0.1:4096 > 10.0.0.2:80, host > host"},
		{"ICMPv6 behind a header", v6, "protocol 58 ::1 > ::2, host > host, type 135 code 3"},
		{"a later fragment", later, ""},
		{"another version", []byte{0x50, 1, 2}, ""},
	} {
		p, ok := parsePacket(x.b)
		if ok != (x.want != "") || ok && p.String() != x.want {
			t.Errorf("%s: %v, %v", x.what, p, ok)
		}
		for n := range x.b {
			if p, ok := parsePacket(x.b[:n]); ok {
				t.Errorf("%s, %d bytes of it: %v", x.what, n, p)
			}
		}
	}
}

// TestUnsupported checks the error on a kernel without nfnetlink_log, simulated by an unused subsystem number.
func TestUnsupported(t *testing.T) {
	log := NewLog(func(f func(*policy.Program)) { f(policy.NewProgram()) })
	l := NewListener(slog.New(slog.DiscardHandler), log, nil)
	l.number = 200
	if l.Supported() {
		t.Error("it is supported")
	}
	if _, err := log.Flows(); !errors.Is(err, ErrUnsupported) {
		t.Errorf("Flows: %v", err)
	}
}

// TestNewPod checks a packet that is logged before the rules that denied it are available for tracing.
func TestNewPod(t *testing.T) {
	prog := policy.NewProgram()
	l := NewLog(func(f func(*policy.Program)) { f(prog) })
	p := trace.Packet{Src: netip.MustParseAddr("192.0.2.1"), Dst: netip.MustParseAddr("10.0.0.1"), Protocol: 17, In: "eth0", Out: "cali1"}
	l.add(p, false, time.Now())
	prog.Endpoints["cali1"] = policy.Endpoint{
		ID: model.PolicyEndpointID{Kind: model.EndpointWorkload, Name: "web"}, Interface: "cali1",
		Ingress: policy.Path{Tiers: []policy.Tier{{Name: "default", End: policy.Deny}}},
	}
	for range 2 { // the verdict is kept after the pod is deleted
		if flows, _ := l.Flows(); len(flows) != 1 || flows[0].Reason != trace.ByTier || flows[0].Endpoint.Name != "web" {
			t.Errorf("%+v", flows)
		}
		clear(prog.Endpoints)
	}
}
