package iptables_test

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestVNIMatches sends datagrams through both matches. The rule of the same VNI has port 1, and that of another VNI port 2.
func TestVNIMatches(t *testing.T) {
	const vni = 0xff1001
	for _, b := range []iptables.Backend{iptables.NFT, iptables.Legacy} {
		for family, loopback := range map[iptables.Family]string{iptables.IPv4: "127.0.0.1", iptables.IPv6: "::1"} {
			t.Run(fmt.Sprint(b, "/", family), func(t *testing.T) {
				r := realRig(t, family, b)
				shell(t, "ip", "-n", r.netns, "link", "set", "lo", "up")
				state := iptables.TableState{Hooks: []iptables.Hook{
					{Chain: "OUTPUT", Rule: iptables.Rule{Match: append(iptables.SameVNI(family, vni), "-m", "udp", "--dport", "1"), Action: iptables.Drop()}},
					{Chain: "OUTPUT", Rule: iptables.Rule{Match: append(iptables.OtherVNI(family, vni), "-m", "udp", "--dport", "2"), Action: iptables.Drop()}},
				}}
				rec, stop := r.start(t)
				rec.Set(iptables.Filter, state)
				wait(t, rec)

				ipv4 := family == iptables.IPv4
				for _, c := range []struct {
					name        string
					payload     string
					options     bool
					same, other bool
				}{
					{"the VNI", "\x08\x00\x00\x00\xff\x10\x01\x00", false, true, false},
					{"the VNI and reserved bits", "\xff\xff\xff\xff\xff\x10\x01\xff", false, true, false},
					{"the next VNI", "\x08\x00\x00\x00\xff\x10\x02\x00", false, false, true},
					{"another first byte", "\x08\x00\x00\x00\x7f\x10\x01\x00", false, false, true},
					{"too short", "\x08\x00\x00\x00\x00\x00\x07", false, false, false},
					{"the VNI after options", "\x08\x00\x00\x00\xff\x10\x01\x00", true, ipv4, false},
					{"another VNI after options", "\x08\x00\x00\x00\x00\x00\x07\x00", true, false, ipv4},
				} {
					for port, want := range map[uint16]bool{1: c.same, 2: c.other} {
						to := netip.AddrPortFrom(netip.MustParseAddr(loopback), port)
						err := sandbox.Do(r.netns, func() error { return sendDatagram(to, c.payload, c.options) })
						dropped := errors.Is(err, unix.EPERM)
						if dropped != want || !dropped && err != nil {
							t.Errorf("%s, port %d: %v; want a match: %t", c.name, port, err, want)
						}
					}
				}

				stop()
				r.kernel.took()
				rec, _ = r.start(t)
				rec.Set(iptables.Filter, state)
				wait(t, rec)
				if written := r.kernel.took(); len(written) > 0 {
					t.Errorf("a restart wrote %q", written)
				}
			})
		}
	}
}

// sendDatagram sends a UDP datagram. With options it has IPv4 options or an IPv6 extension header, which are only padding.
func sendDatagram(to netip.AddrPort, payload string, options bool) error {
	domain, level, option, padding := unix.AF_INET, unix.IPPROTO_IP, unix.IP_OPTIONS, "\x01\x01\x01\x01"
	var addr unix.Sockaddr = &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
	if to.Addr().Is4() {
		addr = &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	} else {
		domain, level, option, padding = unix.AF_INET6, unix.IPPROTO_IPV6, unix.IPV6_DSTOPTS, "\x00\x00\x01\x04\x00\x00\x00\x00"
	}
	fd, err := unix.Socket(domain, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if options {
		if err := unix.SetsockoptString(fd, level, option, padding); err != nil {
			return errors.New("options: " + err.Error()) // not wrapped, because EPERM means a match
		}
	}
	return unix.Sendto(fd, []byte(payload), 0, addr)
}
