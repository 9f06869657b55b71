// Package unnumbered finds the routers on links that have no addresses but link-local ones. A
// BGPPeer names the link; who is at its other end shows itself by router advertisements (RFC 4861),
// or is the only neighbour that the kernel knows there. The node sends advertisements, too: FRR's
// `neighbor eth1 interface` finds its peer by them alone (zebra/rtadv.c, rtadv_process_advert).
package unnumbered

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp"
)

// Finder looks for routers on the links that Set names. While it has none it has no socket.
type Finder struct {
	log     *slog.Logger
	changed func()
	poke    chan struct{}

	mu      sync.Mutex
	wanted  []string
	settled bool // the links of wanted were looked at, and nobody is expected to answer yet
	routers map[string]bgp.Router

	// Run's alone.
	links    map[string]*link
	conn     *ipv6.PacketConn
	messages chan message
	due      time.Time // of the next step, at the latest
}

// message is one that arrived.
type message struct {
	index     int
	from      netip.Addr
	solicited bool // it is a solicitation, and no advertisement
	neighbor  bool // it is a neighbour advertisement, and from is its target
}

// New makes a Finder. changed is called after Routers or Searching say something else; it may call
// any method, and must be quick.
func New(log *slog.Logger, changed func()) *Finder {
	return &Finder{
		log: log.With("reconciler", "unnumbered"), changed: changed, poke: make(chan struct{}, 1),
		settled: true, links: map[string]*link{}, messages: make(chan message, 64),
	}
}

func (f *Finder) String() string { return "bgp/unnumbered" }

// Set names the links.
func (f *Finder) Set(links []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.Equal(f.wanted, links) {
		return
	}
	f.wanted, f.settled = slices.Clone(links), len(links) == 0
	select {
	case f.poke <- struct{}{}:
	default:
	}
}

// Routers returns who was found, by link.
func (f *Finder) Routers() map[string]bgp.Router {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.routers
}

// Searching reports whether a router that is there may not have answered yet.
func (f *Finder) Searching() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.settled
}

// Run looks for routers until ctx is cancelled.
func (f *Finder) Run(ctx context.Context) error {
	defer f.close()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var links chan netlink.LinkUpdate
	stop := make(chan struct{})
	defer func() { close(stop) }()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-f.poke:
		case <-timer.C:
		case u, open := <-links:
			if !open { // the kernel ends it when more happens than was read
				links = nil
			} else if !running(u.Attrs()) {
				f.wentDown(u.Attrs().Index)
			}
		case m := <-f.messages:
			f.take(m, time.Now())
		}
		f.mu.Lock()
		wanted := f.wanted
		f.mu.Unlock()
		if len(wanted) > 0 && links == nil {
			ch := make(chan netlink.LinkUpdate, 64)
			if err := netlink.LinkSubscribeWithOptions(ch, stop, netlink.LinkSubscribeOptions{ErrorCallback: func(error) {}}); err != nil {
				f.log.Warn("links that come up are noticed late", "error", err)
			} else {
				links = ch
			}
		}
		now := time.Now()
		next := f.step(ctx, wanted, now)
		f.due = now.Add(next)
		timer.Reset(next)
	}
}

// step looks at every link, sends what is due, and says after which time to come back.
func (f *Finder) step(ctx context.Context, wanted []string, now time.Time) time.Duration {
	maps.DeleteFunc(f.links, func(name string, _ *link) bool { return !slices.Contains(wanted, name) })
	if late := now.Sub(f.due); !f.due.IsZero() && late > time.Second {
		for _, l := range f.links {
			l.postpone(late)
		}
	}
	next := time.Hour
	var noSocket error
	if len(wanted) == 0 {
		f.close()
	} else {
		next, noSocket = every, f.open(ctx)
	}
	routers, settled := map[string]bgp.Router{}, true
	for _, name := range wanted {
		l := f.links[name]
		if l == nil {
			l = &link{name: name}
			f.links[name] = l
		}
		at, err := attributes(name)
		if err != nil {
			f.log.Warn("a link cannot be read", "link", name, "error", err)
		} else {
			l.is(at.Index, running(&at), now)
		}
		was := l.router
		l.choose(now, func() []netip.Addr { return f.neighbours(l) })
		if l.up {
			l.trouble = ""
			if err := errors.Join(noSocket, f.send(l, at, now)); err != nil {
				l.trouble = fmt.Sprintf("routers on %s cannot be found, nor find this node: %v", name, err)
			}
		}
		if l.router != was {
			f.log.Info("router found", "link", name, "router", l.router.String(), "was", was.String())
		}
		routers[name] = l.result(now)
		settled = settled && !l.searching(now)
		if l.unsure(now) || l.trouble != "" {
			next = min(next, time.Second)
		}
		for _, at := range []time.Time{l.advertiseAt, l.probeAt} {
			if wait := at.Sub(now); wait > 0 {
				next = min(next, wait)
			}
		}
	}
	f.mu.Lock()
	current := slices.Equal(f.wanted, wanted)
	tell := current && (f.settled != settled || !maps.Equal(f.routers, routers))
	if current {
		f.settled, f.routers = settled, routers
	}
	f.mu.Unlock()
	if tell {
		f.changed()
	}
	return next
}

func running(at *netlink.LinkAttrs) bool {
	return at.Flags&net.FlagUp != 0 && at.RawFlags&unix.IFF_RUNNING != 0
}

// wentDown notes that a link was down, though it may be up again when step looks.
func (f *Finder) wentDown(index int) {
	for _, l := range f.links {
		if l.index == index {
			l.up = false
		}
	}
}

// attributes are those of a link; the zero value where there is none of that name.
func attributes(name string) (netlink.LinkAttrs, error) {
	l, err := netlink.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return netlink.LinkAttrs{}, nil
	}
	if err != nil {
		return netlink.LinkAttrs{}, err
	}
	return *l.Attrs(), nil
}

// take notes a message, and answers a solicitation.
func (f *Finder) take(m message, now time.Time) {
	for _, l := range f.links {
		if l.index != m.index {
			continue
		}
		if m.neighbor {
			if m.from == l.router {
				l.stopProbing()
			}
			continue
		}
		if !m.solicited {
			_, known := l.heard[m.from]
			l.hear(m.from, now)
			if known {
				continue
			}
		}
		// Who asks, or is new, does not know this node yet.
		l.advertiseSoon(now)
	}
}

// send sends what is due on a link.
func (f *Finder) send(l *link, at netlink.LinkAttrs, now time.Time) error {
	advertise, ask := !now.Before(l.advertiseAt), l.asks(now)
	if f.conn == nil || !advertise && !ask && !l.probeDue(now) {
		return nil
	}
	addrs, err := netlink.AddrList(&netlink.Device{LinkAttrs: at}, netlink.FAMILY_V6)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(addrs, func(a netlink.Addr) bool { return a.IP.IsLinkLocalUnicast() && a.Flags&unix.IFA_F_TENTATIVE == 0 })
	if i < 0 {
		return errors.New("it has no link-local IPv6 address; switch IPv6 on for it")
	}
	join := &net.Interface{Index: at.Index, Name: at.Name}
	if err := f.conn.JoinGroup(join, &net.UDPAddr{IP: allRouters.AsSlice()}); err != nil && !errors.Is(err, unix.EADDRINUSE) {
		return fmt.Errorf("join %s: %w", allRouters, err)
	}
	write := func(m []byte, to netip.Addr) error {
		cm := &ipv6.ControlMessage{HopLimit: 255, Src: addrs[i].IP, IfIndex: at.Index}
		_, err := f.conn.WriteTo(m, cm, &net.IPAddr{IP: to.AsSlice()}) // no zone: package net caches its index
		return err
	}
	if advertise {
		if err := write(advertisement(at.HardwareAddr), allNodes); err != nil {
			return err
		}
		l.advertiseAt = now.Add(every)
	}
	if ask {
		if err := write(solicitation(at.HardwareAddr), allRouters); err != nil {
			return err
		}
		l.asked, l.times = now, l.times+1
	}
	if l.probeDue(now) {
		if err := write(probe(at.HardwareAddr, l.router), l.router); err != nil {
			return err
		}
		l.probeAt, l.probes = now.Add(probeInterval), l.probes+1
	}
	return nil
}

// neighbours are those on the link that the kernel has heard of, routers alone if there are any.
// After a restart of the agent they are there at once.
func (f *Finder) neighbours(l *link) []netip.Addr {
	all, err := netlink.NeighList(l.index, netlink.FAMILY_V6)
	if err != nil {
		f.log.Warn("the neighbours on a link cannot be read", "link", l.name, "error", err)
		return nil
	}
	var out, routers []netip.Addr
	for _, n := range all {
		a, _ := netip.AddrFromSlice(n.IP)
		if !a.IsLinkLocalUnicast() || n.State&(netlink.NUD_INCOMPLETE|netlink.NUD_FAILED|netlink.NUD_NOARP) != 0 || n.State == netlink.NUD_NONE {
			continue
		}
		out = append(out, a)
		if n.Flags&netlink.NTF_ROUTER != 0 {
			routers = append(routers, a)
		}
	}
	if len(routers) > 0 {
		return routers
	}
	return out
}

// open makes the socket, if there is none, and a goroutine that reads it.
func (f *Finder) open(ctx context.Context) error {
	if f.conn != nil {
		return nil
	}
	c, err := (&net.ListenConfig{}).ListenPacket(ctx, "ip6:ipv6-icmp", "::")
	if err != nil {
		return err
	}
	conn := ipv6.NewPacketConn(c)
	var filter ipv6.ICMPFilter
	filter.SetAll(true)
	filter.Accept(ipv6.ICMPType(routerSolicitation))
	filter.Accept(ipv6.ICMPType(routerAdvertisement))
	filter.Accept(ipv6.ICMPType(neighborAdvertisement))
	err = errors.Join(
		conn.SetICMPFilter(&filter),
		conn.SetControlMessage(ipv6.FlagInterface|ipv6.FlagHopLimit, true),
		conn.SetMulticastLoopback(false),
	)
	if err != nil {
		return errors.Join(err, c.Close())
	}
	f.conn = conn
	go f.read(conn)
	return nil
}

// read passes messages on until the socket is closed. What comes faster than it is taken is lost:
// all of it is sent again.
func (f *Finder) read(conn *ipv6.PacketConn) {
	b := make([]byte, 1500)
	for {
		n, cm, src, err := conn.ReadFrom(b)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || cm == nil {
			time.Sleep(10 * time.Millisecond) // an error of the network's, as of a link that went down
			continue
		}
		a, _ := src.(*net.IPAddr)
		if a == nil {
			continue
		}
		from, _ := netip.AddrFromSlice(a.IP)
		if !valid(b[:n], from, cm.HopLimit) {
			continue
		}
		m := message{index: cm.IfIndex, from: from, solicited: b[0] == routerSolicitation}
		if b[0] == neighborAdvertisement {
			if m.from, m.neighbor = targetOf(b), true; !m.from.IsLinkLocalUnicast() {
				continue
			}
		}
		select {
		case f.messages <- m:
		default:
		}
	}
}

func (f *Finder) close() {
	if f.conn != nil {
		_ = f.conn.Close()
		f.conn = nil
	}
}
