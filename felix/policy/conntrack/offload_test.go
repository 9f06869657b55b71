package conntrack

import (
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestRestoreTimeouts checks that only the entries that an offload can leave behind are extended, and only once.
func TestRestoreTimeouts(t *testing.T) {
	sandbox.Unshare(t)
	const finWait = 4
	entries := []struct {
		state, orig, reply byte
		extended           bool
	}{
		{tcpEstablished, tcpLiberal, tcpLiberal | tcpUnacknowledged, true},
		{tcpEstablished, tcpLiberal | tcpUnacknowledged, tcpLiberal, true},
		{tcpEstablished, tcpLiberal, tcpLiberal, false},
		{tcpEstablished, 0, tcpUnacknowledged, false},
		{finWait, tcpLiberal, tcpLiberal | tcpUnacknowledged, false},
	}
	table := NewTable()
	s, err := table.open()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	err = s.commands(t.Context(), len(entries), func(e *encoder, seq uint32, i int) {
		client, server := netip.AddrPortFrom(netip.MustParseAddr("10.0.0.1"), uint16(1+i)), netip.MustParseAddrPort("10.0.0.2:80")
		at := e.begin(cmdNew, unix.NLM_F_CREATE, seq, unix.AF_INET)
		e.portTuple(attrOrig, unix.IPPROTO_TCP, client, server)
		e.portTuple(attrReply, unix.IPPROTO_TCP, server, client)
		e.Big32(attrTimeout, 300)
		info := e.BeginAttr(attrProtoInfo | nlmsg.Nested)
		tcp := e.BeginAttr(attrProtoInfoTCP | nlmsg.Nested)
		e.Bytes(attrTCPState, entries[i].state)
		e.Bytes(attrTCPFlagsOrig, entries[i].orig, 0xff)
		e.Bytes(attrTCPFlagsReply, entries[i].reply, 0xff)
		e.EndAttr(tcp)
		e.EndAttr(info)
		e.End(at)
	}, nil, func(_ int, err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	if n, err := table.RestoreTimeouts(t.Context()); n != 2 || err != nil {
		t.Errorf("%d entries extended, %v; want 2", n, err)
	}
	err = table.Flows(t.Context(), nil, func(f *Flow) {
		if want := entries[f.Source.Port()-1]; (f.timeout > 300) != want.extended || missedAcknowledgements(f.protoInfo) {
			t.Errorf("%+v: timeout %d s, protocol information %x", want, f.timeout, f.protoInfo)
		}
	})
	if n, cerr := table.CountOffloaded(t.Context()); n != 0 || err != nil || cerr != nil {
		t.Errorf("%d offloaded entries; %v, %v", n, err, cerr)
	}
}
