package server

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp/bfd/control"
)

// TestTTL checks that the single-hop port receives only datagrams with TTL 255, and the multihop port all. Each must
// arrive with its source address, interface and TTL.
func TestTTL(t *testing.T) {
	lo, err := net.InterfaceByName("lo")
	if err != nil {
		t.Fatal(err)
	}
	for _, loopback := range []string{"127.0.0.1", "::1"} {
		for _, multihop := range []bool{false, true} {
			w := control.Wanted{Peer: netip.MustParseAddr(loopback), Link: "lo"}
			if multihop {
				w.Link = ""
			}
			got := make(chan datagram, 3)
			in, err := openReceiver(listenPortOf(w), multihop, func(a datagram) {
				a.bytes = append([]byte{}, a.bytes...)
				got <- a
			})
			if err != nil {
				t.Fatal(err)
			}
			out, err := openSender(w, 0)
			if err != nil {
				t.Fatal(err)
			}
			send := func(ttl int, text string) {
				t.Helper()
				level, option := unix.IPPROTO_IP, unix.IP_TTL
				if w.Peer.Is6() {
					level, option = unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS
				}
				err := unix.SetsockoptInt(out.fd, level, option, ttl)
				if err == nil {
					err = out.send([]byte(text), listenPortOf(w))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			send(254, "far")
			send(255, "near")
			want := []string{"near"}
			if multihop {
				want = []string{"far", "near"}
			}
			for _, text := range want {
				select {
				case a := <-got:
					if string(a.bytes) != text || a.from != w.Peer || a.link != lo.Index || (a.ttl == 255) != (text == "near") {
						t.Errorf("%s, multihop %t: got %+v, want %q", loopback, multihop, a, text)
					}
				case <-time.After(within):
					t.Fatalf("%s, multihop %t: %q did not arrive", loopback, multihop, text)
				}
			}
			out.close()
			in.close()
		}
	}
	// If another program holds the port, the error must name the remedy.
	other, err := net.ListenPacket("udp4", ":3784")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if _, err := openReceiver(listenPort{}, false, nil); err == nil {
		t.Error("opened a port that is in use")
	} else if !strings.Contains(err.Error(), "stop the other BFD daemon") {
		t.Error(err)
	}
}
