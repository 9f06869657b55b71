// Package unnumbered discovers the router on a link that has only link-local addresses, for BGPPeers with
// peerInterface. The router is the sender of router advertisements (RFC 4861), or else the only entry in the kernel's
// neighbour table for the link.
//
// The node also sends router advertisements, because FRR's `neighbor eth1 interface` discovers its peer only from them
// (zebra/rtadv.c, rtadv_process_advert).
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
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Finder discovers routers on the links passed to Set. It has no ICMPv6 socket while there are no links.
type Finder struct {
	log     *slog.Logger
	changed func()
	poke    chan struct{}

	mu      sync.Mutex
	wanted  []string
	settled bool // all links in wanted were checked, and none is still waiting for a router
	routers map[string]bgp.Router

	// Only Run uses the fields below.
	links    map[string]*link
	conn     *ipv6.PacketConn
	messages chan message
	due      time.Time // latest time for the next step
}

// message is a received Neighbor Discovery message. It is a router advertisement unless a flag is set.
type message struct {
	index          int
	from           netip.Addr
	isSolicitation bool // a router solicitation
	neighbor       bool // a neighbour advertisement; from is its target address
}

// New returns a Finder. changed is called after the result of Routers or Searching has changed. It may call any method
// of the Finder, and must return quickly.
func New(log *slog.Logger, changed func()) *Finder {
	return &Finder{
		log: log.With("reconciler", "unnumbered"), changed: changed, poke: make(chan struct{}, 1),
		settled: true, links: map[string]*link{}, messages: make(chan message, 64),
	}
}

func (f *Finder) String() string { return "bgp/unnumbered" }

// Set replaces the names of the links on which to discover routers.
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

// Routers returns the discovery results, keyed by link name.
func (f *Finder) Routers() map[string]bgp.Router {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.routers
}

// Searching reports whether discovery is still in progress on any link.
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
			if !open { // the subscription ends when its buffer overflows
				close(stop) // closes its socket
				links, stop = nil, make(chan struct{})
			} else if !running(u.Attrs()) {
				f.wentDown(u.Attrs().Index)
			}
		case m := <-f.messages:
			f.handle(m, time.Now())
		}
		f.mu.Lock()
		wanted := f.wanted
		f.mu.Unlock()
		if len(wanted) > 0 && links == nil {
			ch := make(chan netlink.LinkUpdate, 64)
			if err := netlink.LinkSubscribeWithOptions(ch, stop, netlink.LinkSubscribeOptions{ErrorCallback: func(error) {}}); err != nil {
				f.log.Warn("cannot subscribe to link events; link changes are detected late", "error", err)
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

// step updates every link and sends the messages that are due. It returns the delay until the next step.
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
		next, noSocket = advertiseInterval, f.open(ctx)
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
			f.log.Warn("cannot read the link", "link", name, "error", err)
		} else {
			l.setState(at.Index, running(&at), now)
		}
		was := l.router
		l.choose(now, func() []netip.Addr { return f.neighbours(l) })
		if l.up {
			l.sendErr = ""
			if err := errors.Join(noSocket, f.send(l, at, now)); err != nil {
				l.sendErr = fmt.Sprintf("cannot send router solicitations or advertisements on %s: %v", name, err)
			}
		}
		if l.router != was {
			f.log.Info("router found", "link", name, "router", l.router.String(), "was", was.String())
		}
		routers[name] = l.result(now)
		settled = settled && !l.searching(now)
		if l.unconfirmed(now) || l.sendErr != "" {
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
	notify := current && (f.settled != settled || !maps.Equal(f.routers, routers))
	if current {
		f.settled, f.routers = settled, routers
	}
	f.mu.Unlock()
	if notify {
		f.changed()
	}
	return next
}

func running(at *netlink.LinkAttrs) bool {
	return at.Flags&net.FlagUp != 0 && at.RawFlags&unix.IFF_RUNNING != 0
}

// wentDown records that a link went down, so that step sees the flap even if the link is already up again.
func (f *Finder) wentDown(index int) {
	for _, l := range f.links {
		if l.index == index {
			l.up = false
		}
	}
}

// attributes returns the attributes of the named link, or the zero value if it does not exist.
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

// handle processes a received message.
func (f *Finder) handle(m message, now time.Time) {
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
		if !m.isSolicitation {
			_, known := l.lastSeen[m.from]
			l.recordAdvertisement(m.from, now)
			if known {
				continue
			}
		}
		// A soliciting or new router has not discovered this node yet.
		l.advertiseSoon(now)
	}
}

// send sends the router advertisement, router solicitation and probe that are due on a link.
func (f *Finder) send(l *link, at netlink.LinkAttrs, now time.Time) error {
	advertise, solicit := !now.Before(l.advertiseAt), l.solicitationDue(now)
	if f.conn == nil || !advertise && !solicit && !l.probeDue(now) {
		return nil
	}
	addrs, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) {
		return netlink.AddrList(&netlink.Device{LinkAttrs: at}, netlink.FAMILY_V6)
	})
	if err != nil {
		return err
	}
	i := slices.IndexFunc(addrs, func(a netlink.Addr) bool { return a.IP.IsLinkLocalUnicast() && a.Flags&unix.IFA_F_TENTATIVE == 0 })
	if i < 0 {
		return errors.New("the interface has no link-local IPv6 address; enable IPv6 on it")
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
		l.advertiseAt = now.Add(advertiseInterval)
	}
	if solicit {
		if err := write(solicitation(at.HardwareAddr), allRouters); err != nil {
			return err
		}
		l.solicitedAt, l.solicitations = now, l.solicitations+1
	}
	if l.probeDue(now) {
		if err := write(probe(at.HardwareAddr, l.router), l.router); err != nil {
			return err
		}
		l.probeAt, l.probes = now.Add(probeInterval), l.probes+1
	}
	return nil
}

// neighbours returns the link-local addresses in the kernel's neighbour table for the link. If some have the router
// flag, it returns only these. The table survives an agent restart, so the result is available at once.
func (f *Finder) neighbours(l *link) []netip.Addr {
	all, err := nlmsg.RetryDump(func() ([]netlink.Neigh, error) { return netlink.NeighList(l.index, netlink.FAMILY_V6) })
	if err != nil {
		f.log.Warn("cannot read the link's neighbour table", "link", l.name, "error", err)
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

// open opens the ICMPv6 socket and starts its reader, unless the socket is open.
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

// read sends valid messages to f.messages until the socket is closed. It drops them if the channel is full, which is
// safe because all are retransmitted.
func (f *Finder) read(conn *ipv6.PacketConn) {
	b := make([]byte, 1500)
	for {
		n, cm, src, err := conn.ReadFrom(b)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || cm == nil {
			time.Sleep(10 * time.Millisecond) // a transient error, for example after a link went down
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
		m := message{index: cm.IfIndex, from: from, isSolicitation: b[0] == routerSolicitation}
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
