package gobgp

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"syscall"
	"testing"

	api "github.com/osrg/gobgp/v3/api"
	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/test/sandbox"
)

// directRouter is a directly connected router that advertises one route of its session's family. The node listens on
// all addresses, on a port that is unique to the test.
type directRouter struct {
	*router
	route string
}

// directRouter adds a peer whose address has the given form: "IPv4", "IPv6" or "link-local".
func (l *lab) directRouter(form string, change func(*bgp.Peer)) directRouter {
	l.t.Helper()
	r := directRouter{router: l.router(uint32(65001 + l.links)), route: keptRoute}
	p, link := l.peer(r.addr), "v"+r.name
	l.want.ListenPort, l.want.ListenAddrs = uint16(2000+l.id), []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
	if form != "IPv4" {
		prefix := fmt.Sprintf("fd98:%d:%d::", l.id, l.links)
		if form == "link-local" {
			prefix = "fe80::"
		}
		r.addr, r.far, r.route = netip.MustParseAddr(prefix+"1"), netip.MustParseAddr(prefix+"11"), fmt.Sprintf("2001:db8:%d::/48", l.links)
		must(l.t, "ip", "link", "set", link, "down", "addrgenmode", "none")
		must(l.t, "ip", "link", "set", link, "up")
		must(l.t, "ip", "addr", "add", r.far.String()+"/64", "dev", link, "nodad")
		r.run("ip", "addr", "add", r.addr.String()+"/64", "dev", "eth0", "nodad")
		if form == "link-local" {
			r.addr = r.addr.WithZone(link)
		}
	}
	p.Addr, p.LocalAddr = r.addr, netip.Addr{}
	change(p)
	return r
}

// configure writes BIRD's configuration; extra goes into the BGP protocol.
func (r directRouter) configure(extra string) {
	family, zone := "ipv6", ""
	if r.addr.Is4() {
		family = "ipv4"
	}
	if r.addr.Zone() != "" {
		zone = "%eth0"
	}
	r.write("bird.conf", fmt.Sprintf(`router id 1.1.1.%[1]d;
protocol device {}
protocol static { %[2]s; route %[3]s blackhole; }
protocol bgp node {
  local %[4]s as %[5]d; neighbor %[6]s%[7]s port %[8]d as %[9]d;
  graceful restart on; connect delay time 1; connect retry time 1; error wait time 1, 1;
  %[2]s { import all; export all; };
  %[10]s
}
`, r.asn-65000, family, r.route, r.addr.WithZone(""), r.asn, r.far, zone, r.l.want.ListenPort, ownASN, extra))
}

// counter reads one of the router's SNMP counters.
func (r *router) counter(name string) int {
	_, after, _ := strings.Cut(r.run("nstat", "-asz", name), name)
	n, err := strconv.Atoi(strings.Fields(after)[0])
	if err != nil {
		r.l.t.Fatal(err)
	}
	return n
}

const (
	withPassword = `password "lab-only";`
	closedPort   = 1790 // nothing listens on this port, so only the peer can open the session
)

// TestPassword checks TCP MD5 for every form of address and both directions. A session must come up only if the router
// has the password. After the password is removed from the peer, the router can connect without it.
func TestPassword(t *testing.T) { testPassword(t, "IPv4") }

func TestPassword_Slow(t *testing.T) { testPassword(t, "IPv6", "link-local") }

func testPassword(t *testing.T, forms ...string) {
	t.Parallel()
	for _, form := range forms {
		for _, outgoing := range []bool{true, false} {
			setUp := func(t *testing.T) (*lab, directRouter, string) {
				t.Parallel()
				l, mode := newLab(t), "passive on;"
				r := l.directRouter(form, func(p *bgp.Peer) {
					if p.Password = "lab-only"; !outgoing {
						p.Port, mode = closedPort, ""
					}
				})
				r.configure(mode)
				r.startBird()
				return l, r, mode
			}
			t.Run(fmt.Sprintf("%s, outgoing %t", form, outgoing), func(t *testing.T) {
				l, r, mode := setUp(t)
				l.start()
				l.eventually("failed attempts", func() bool {
					switch {
					case !outgoing:
						return r.counter("TcpExtTCPSynRetrans")+r.counter("TcpActiveOpens") >= 4 && l.status(r.addr).State == "Active"
					case form == "link-local":
						return strings.Contains(l.status(r.addr).Why, "the peer accepts connections without a password")
					}
					return r.counter("TcpExtTCPMD5Unexpected") >= 2
				})
				if strings.Contains(l.log.String(), "session is up") {
					t.Fatal("a session without the password")
				}
				r.configure(mode + withPassword)
				r.birdc("configure")
				l.eventually("the route", func() bool { return l.routes.via(r.route) != nil })
				l.peer(r.addr).Password = ""
				l.set()
				l.eventually("no route", func() bool { return l.routes.len() == 0 })
				r.configure(mode)
				r.birdc("configure")
				l.eventually("the route without a password", func() bool { return l.routes.via(r.route) != nil })
			})
			if form == "link-local" {
				t.Run(fmt.Sprintf("plain GoBGP, outgoing %t", outgoing), func(t *testing.T) {
					l, r, _ := setUp(t)
					s := l.startPlain()
					l.eventually("a route without the password", func() bool { return s.routes(r.addr) == 1 })
				})
			}
		}
	}
}

// TestPasswordsOfOneAddress_Slow checks that routers with the same link-local address on three links each need their own
// password, and that a speaker restart loses none of their routes.
func TestPasswordsOfOneAddress_Slow(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	var routers []directRouter
	for _, password := range []string{"lab-only", "another", ""} {
		routers = append(routers, l.directRouter("link-local", func(p *bgp.Peer) { p.Password = password }))
	}
	right, wrong, open := routers[0], routers[1], routers[2]
	right.configure(withPassword)
	wrong.configure(withPassword)
	open.configure("")
	for _, r := range routers {
		r.startBird()
	}
	l.startPaced(patientPace)
	l.eventually("two routes", func() bool { return l.routes.via(right.route) != nil && l.routes.via(open.route) != nil })
	l.eventually("attempts with another link's password", func() bool {
		return wrong.counter("TcpExtTCPSynRetrans")+wrong.counter("TcpActiveOpens") >= 4 && wrong.counter("TcpExtTCPMD5Failure") > 0
	})
	if s := l.status(wrong.addr); s.State == "Established" || s.Flaps > 0 {
		t.Fatalf("a session with another link's password: %+v", s)
	}
	wrong.configure(`password "another";`)
	wrong.birdc("configure")
	l.eventually("three routes", func() bool { return l.routes.len() == 3 && l.routes.syncs() == 1 })
	l.kill()
	l.eventually("sync", func() bool { return l.routes.syncs() == 2 })
	if lost := l.routes.lost(); len(lost) > 0 {
		t.Errorf("the restart lost %v", lost)
	}
}

// TestListenerRefusesKey checks that a peer is not added if its TCP MD5 key cannot be set. It uses a key that is too
// long. The kernel also rejects keys when the socket's option memory is exhausted, or without CONFIG_TCP_MD5SIG.
func TestListenerRefusesKey(t *testing.T) {
	t.Parallel()
	for _, plain := range []bool{true, false} {
		l := newLab(t)
		r := l.directRouter("IPv4", func(p *bgp.Peer) { p.Password = strings.Repeat("x", bgp.MaxPasswordLen+1) })
		r.configure("")
		r.startBird()
		if plain {
			s := l.startPlain()
			l.eventually("plain GoBGP: a route without the password", func() bool { return s.routes(r.addr) == 1 })
			continue
		}
		l.start()
		l.eventually("the peer is refused", func() bool {
			return strings.Contains(l.status(r.addr).LastError, "cannot set the TCP MD5 password")
		})
	}
}

// burst connects from the router with the given TTL and sends OPEN, KEEPALIVE and an UPDATE without waiting for a reply.
func (r directRouter) burst(ttl int) {
	t := r.l.t
	t.Helper()
	family, level, option, to, hop := packet.RF_IPv6_UC, unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, r.far, r.addr.WithZone("")
	if r.addr.Is4() {
		family, level, option = packet.RF_IPv4_UC, unix.IPPROTO_IP, unix.IP_TTL
	}
	var data []byte
	for _, m := range []*packet.BGPMessage{
		packet.NewBGPOpenMessage(uint16(r.asn), 90, "1.1.1.1", []packet.OptionParameterInterface{
			packet.NewOptionParameterCapability([]packet.ParameterCapabilityInterface{packet.NewCapMultiProtocol(family), packet.NewCapFourOctetASNumber(r.asn)}),
		}),
		packet.NewBGPKeepAliveMessage(),
		wireRoute{prefix: netip.MustParsePrefix(r.route), path: []uint32{r.asn}, hop: hop}.update(false),
	} {
		b, err := m.Serialize()
		if err != nil {
			t.Fatal(err)
		}
		data = append(data, b...)
	}
	d := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), level, option, ttl) })
	}}
	var c net.Conn
	err := sandbox.Do(r.name, func() (err error) {
		c, err = d.Dial("tcp", netip.AddrPortFrom(to, r.l.want.ListenPort).String())
		return err
	})
	if err == nil {
		t.Cleanup(func() { c.Close() })
		_, err = c.Write(data)
	}
	if err != nil && !errors.Is(err, unix.ECONNRESET) { // the node may have rejected it already
		t.Fatal(err)
	}
}

// TestTTLSecurityOfIncomingConnection checks that messages with a low TTL are not read, even if they arrive before the
// connection is accepted.
func TestTTLSecurityOfIncomingConnection(t *testing.T) {
	t.Parallel()
	secured := func(p *bgp.Peer) { p.TTLSecurity, p.Multihop, p.Port = 1, false, closedPort }
	t.Run("plain GoBGP", func(t *testing.T) {
		t.Parallel()
		l := newLab(t)
		r := l.directRouter("IPv4", secured)
		s := l.startPlain()
		l.eventually("it listens", func() bool { return s.peer(r.addr).GetState().GetSessionState() == api.PeerState_ACTIVE })
		func() {
			s.accepting.Lock()
			defer s.accepting.Unlock()
			r.burst(64)
		}()
		l.eventually("a route with TTL 64", func() bool { return s.routes(r.addr) == 1 })
	})
	for _, form := range []string{"IPv4", "IPv6"} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			l := newLab(t)
			r := l.directRouter(form, secured)
			l.start()
			l.eventually("the node listens", func() bool {
				sockets := must(t, "ss", "-ltnH", fmt.Sprint("sport = ", l.want.ListenPort))
				return l.status(r.addr).State == "Active" && sockets != "" && !strings.Contains(sockets, "%lo")
			})
			l.signal(syscall.SIGSTOP)
			r.burst(254)
			l.signal(syscall.SIGCONT)
			l.eventually("the reason", func() bool { return strings.Contains(l.status(r.addr).Why, "TTL 254") })
			if strings.Contains(l.log.String(), "session is up") {
				t.Fatal("a session with TTL 254")
			}
			r.configure("ttl security on;")
			r.startBird()
			l.eventually("a route with TTL 255", func() bool { return l.routes.via(r.route) != nil })
		})
	}
}

// TestTTLSecurityOfLinkLocalPeer_Slow checks that, in both directions, a session comes up only if the router sends TTL 255.
func TestTTLSecurityOfLinkLocalPeer_Slow(t *testing.T) {
	t.Parallel()
	t.Run("incoming", func(t *testing.T) {
		t.Parallel()
		l := newLab(t)
		r := l.directRouter("link-local", func(p *bgp.Peer) { p.TTLSecurity, p.Multihop, p.Port = 1, false, closedPort })
		r.configure("")
		r.startBird()
		l.start()
		l.eventually("the reason", func() bool { return strings.Contains(l.status(r.addr).Why, "TTL 1,") })
		if strings.Contains(l.log.String(), "session is up") {
			t.Fatal("a session with TTL 1")
		}
		r.configure("ttl security on;")
		r.birdc("configure")
		l.eventually("a route with TTL 255", func() bool { return l.routes.via(r.route) != nil })
	})
	// The node waits 4 minutes for an OPEN (RFC 4271, section 8.2.2), so a second router has the correct setting.
	t.Run("outgoing", func(t *testing.T) {
		t.Parallel()
		l := newLab(t)
		secured := func(p *bgp.Peer) { p.TTLSecurity, p.Multihop = 1, false }
		wrong := l.directRouter("link-local", secured)
		wrong.configure("passive on;")
		wrong.startBird()
		right := l.directRouter("link-local", secured)
		right.configure("passive on; ttl security on;")
		right.startBird()
		l.start()
		l.eventually("a route with TTL 255", func() bool { return l.routes.via(right.route) != nil })
		l.eventually("the reason", func() bool { return strings.Contains(l.status(wrong.addr).Why, "set TTL security on both sides") })
		if s := l.status(wrong.addr); s.State != "OpenSent" || s.Flaps > 0 {
			t.Fatalf("a session with TTL 1: %+v", s)
		}
	})
}
