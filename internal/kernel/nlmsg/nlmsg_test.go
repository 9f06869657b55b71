package nlmsg

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// TestSocket requests an existing and a missing link with one write.
func TestSocket(t *testing.T) {
	s, err := Open(Config{Protocol: unix.NETLINK_ROUTE, Send: 1 << 16, Receive: 1 << 16, Read: 1 << 16})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var e Encoder
	last := 0
	for seq, name := range []string{"lo", "nosuchlink"} {
		last = e.Begin(unix.RTM_GETLINK, 0, uint32(seq))
		e.Buf = append(e.Buf, make([]byte, unix.SizeofIfInfomsg)...)
		e.Text(unix.IFLA_IFNAME, name)
		e.End(last)
	}
	e.RequestAck(last)
	if err := s.Send(e.Buf); err != nil {
		t.Fatal(err)
	}
	name := ""
	for done := false; !done; {
		err := s.Receive(func(m Message) error {
			switch m.Type {
			case unix.RTM_NEWLINK:
				for typ, v := range Attributes(m.Body[unix.SizeofIfInfomsg:]) {
					if typ == unix.IFLA_IFNAME {
						name = unix.ByteSliceToString(v)
					}
				}
			case unix.NLMSG_ERROR:
				if done = true; m.Seq != 1 || m.Errno() != unix.ENODEV {
					t.Errorf("message %d: %v", m.Seq, m.Errno())
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if name != "lo" {
		t.Errorf("link %q", name)
	}
}

// FuzzAttributes checks that no input panics, and that each decoded attribute survives a round trip.
func FuzzAttributes(f *testing.F) {
	var e Encoder
	at := e.BeginAttr(7 | Nested)
	e.Big16(1|NetOrder, 2)
	e.Uint32(3, 4)
	e.EndAttr(at)
	f.Add(e.Buf)
	f.Fuzz(func(t *testing.T, b []byte) {
		for typ, v := range Attributes(b) {
			var again Encoder
			again.Bytes(typ, v...)
			n := 0
			for typ2, v2 := range Attributes(again.Buf) {
				if n++; typ2 != typ || !bytes.Equal(v2, v) {
					t.Errorf("%d %x became %d %x", typ, v, typ2, v2)
				}
			}
			if n != 1 {
				t.Errorf("%d %x became %d attributes", typ, v, n)
			}
		}
	})
}

func TestRepeat(t *testing.T) {
	for _, interrupted := range []error{netlink.ErrDumpInterrupted, unix.EINTR} {
		n := 0
		got, err := RetryDump(func() ([]int, error) {
			if n++; n < 3 {
				return []int{0}, interrupted
			}
			return []int{n}, nil
		})
		if err != nil || !slices.Equal(got, []int{3}) {
			t.Errorf("%v, %v", got, err)
		}
	}
	n, refused := 0, errors.New("refused")
	if _, err := RetryDump(func() (int, error) { n++; return 0, refused }); !errors.Is(err, refused) || n != 1 {
		t.Errorf("%v after %d tries", err, n)
	}
}

// TestReceiveMany reads four replies with a buffer for three. One reply is too long.
func TestReceiveMany(t *testing.T) {
	const size = 128 // fits an error message, but not a link message
	s, err := Open(Config{Protocol: unix.NETLINK_ROUTE, Nonblock: true, Send: 1 << 16, Receive: 1 << 16, Read: 3 * size})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var e Encoder
	for seq, name := range []string{"nosuchlink", "lo", "nosuchlink", "nosuchlink"} {
		at := e.Begin(unix.RTM_GETLINK, 0, uint32(seq))
		e.Buf = append(e.Buf, make([]byte, unix.SizeofIfInfomsg)...)
		e.Text(unix.IFLA_IFNAME, name)
		e.End(at)
	}
	if err := s.Send(e.Buf); err != nil {
		t.Fatal(err)
	}
	for _, want := range []struct {
		seqs []uint32
		err  error
	}{{[]uint32{0, 2}, unix.ENOBUFS}, {[]uint32{3}, nil}, {nil, unix.EAGAIN}} {
		var seqs []uint32
		err := s.ReceiveMany(size, func(m Message) error {
			seqs = append(seqs, m.Seq)
			return nil
		})
		if !slices.Equal(seqs, want.seqs) || !errors.Is(err, want.err) {
			t.Errorf("got %v, %v; want %v, %v", seqs, err, want.seqs, want.err)
		}
	}
}
