package fastpath

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/checksum"
	"github.com/causeway-net/causeway/test/sandbox"
)

// frame returns an Ethernet frame without MAC addresses, with complete checksums.
func frame(protocol uint8, from, to netip.AddrPort, ttl uint8, payload []byte) []byte {
	put := binary.BigEndian.PutUint16
	l4, sumAt := make([]byte, 8), 6
	put(l4[4:], uint16(8+len(payload)))
	if protocol == unix.IPPROTO_TCP {
		l4, sumAt = make([]byte, 20), 16
		put(l4[12:], 0x5010) // no options, ACK
	}
	put(l4, from.Port())
	put(l4[2:], to.Port())
	l4 = append(l4, payload...)
	addresses := slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice())
	sum := checksum.Internet(addresses, []byte{0, protocol, 0, byte(len(l4))}, l4)
	if sum == 0 && protocol == unix.IPPROTO_UDP {
		sum = 0xffff
	}
	put(l4[sumAt:], sum)
	if from.Addr().Is6() {
		return slices.Concat(make([]byte, 12), []byte{0x86, 0xdd, 0x60, 0, 0, 0, 0, byte(len(l4)), protocol, ttl}, addresses, l4)
	}
	ip := append([]byte{0x45, 0, 0, byte(20 + len(l4)), 0, 0, 0x40, 0, ttl, protocol, 0, 0}, addresses...)
	put(ip[10:], checksum.Internet(ip))
	return slices.Concat(make([]byte, 12), []byte{8, 0}, ip, l4)
}

// TestRandomChecksums compares translated frames with frames that were built for the new ends. The kernel also checks
// the checksum that a card would have reported, which a veth link never has.
func TestRandomChecksums(t *testing.T) {
	const checksumComplete, redirected, loopback = 1 << 2, 7, 1 // BPF_F_TEST_SKB_CHECKSUM_COMPLETE, TCX_REDIRECT
	if err := Check(); err != nil {
		t.Skipf("%v; run make test-vm", err)
	}
	if !sandbox.ReexecTest(t) {
		return
	}
	p, err := loadPrograms()
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	seed := sandbox.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	bytesOf := func(n int) (b []byte) {
		for range n {
			b = append(b, byte(random.Uint32()))
		}
		return b
	}
	flags, stalls := uint32(checksumComplete), 0
	for i := 0; i < 2000; {
		protocol := []uint8{unix.IPPROTO_TCP, unix.IPPROTO_UDP}[i%2]
		var ends [4]netip.AddrPort
		for k := range ends {
			addr, _ := netip.AddrFromSlice(bytesOf([]int{4, 16}[i/2%2]))
			ends[k] = netip.AddrPortFrom(addr, uint16(random.Uint32()))
		}
		// The lease begins with the present tick.
		in := newFlow(protocol, ends[0], ends[1])
		lease := bpfLease{Translated: true, Out: newFlow(protocol, ends[2], ends[3])}
		err := errors.Join(p.revoke(), p.ValidFrom.Get(&lease.Path.Arrived), p.ValidFrom.Set(uint64(0)))
		lease.Path.Arrived -= 2
		lease.Path.InLink = loopback
		lease.Path.Size = 1500
		if err := errors.Join(err, p.Leases.Put(&in, &lease)); err != nil {
			t.Fatal(err)
		}

		ttl, payload := uint8(2+random.IntN(254)), bytesOf(random.IntN(100))
		run := &ebpf.RunOptions{Data: frame(protocol, ends[0], ends[1], ttl, payload), DataOut: make([]byte, 512), Flags: flags}
		verdict, err := p.CausewayFast.Run(run)
		switch want := frame(protocol, ends[2], ends[3], ttl-1, payload); {
		case errors.Is(err, unix.EINVAL) && flags != 0:
			t.Log("this kernel cannot check a card's checksum, which needs Linux 6.11")
			flags = 0
		case err != nil:
			t.Fatalf("protocol %d, %v: %v", protocol, ends, err)
		case verdict != redirected && !bytes.Equal(run.DataOut, run.Data):
			t.Fatalf("protocol %d, %v: verdict %d", protocol, ends, verdict)
		case verdict != redirected: // the test was paused for longer than the lease
			stalls++
			if stalls > 10 {
				t.Fatalf("protocol %d, %v: the lease is not used", protocol, ends)
			}
		case !bytes.Equal(run.DataOut, want):
			t.Fatalf("protocol %d, %v:\n got %x\nwant %x", protocol, ends, run.DataOut, want)
		default:
			i++
		}
	}
}
