package wireguard

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

var errNoDevice = errors.New("the device does not exist")

// alias marks the link of a family as Causeway's.
func alias(family int) string { return model.WireGuardAlias + [2]string{" IPv4", " IPv6"}[family] }

func addressFamily(family int) int { return [2]int{netlink.FAMILY_V4, netlink.FAMILY_V6}[family] }

// deviceSpec is the desired state of a device, without its peers.
type deviceSpec struct {
	name      string
	port, mtu int
	addr      netip.Addr // the zero Addr: none
}

// device is a WireGuard device as the kernel has it.
type device struct {
	deviceSpec
	index   int
	key     wgtypes.Key // public
	peers   map[wgtypes.Key]peerState
	allowed map[netip.Prefix]wgtypes.Key
	stale   bool // a write failed, so the device must be read again
}

// peerState is a peer as the kernel has it.
type peerState struct {
	endpoint  netip.AddrPort
	keepAlive time.Duration
	handshake time.Time // as of the last read
}

// configure calls f with a client for kernel and userspace devices. A client sees only the kinds that exist at its creation.
func configure(f func(*wgctrl.Client) error) error {
	c, err := wgctrl.New()
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c)
}

// mtu returns the MTU that the device should have. While that is unknown, it returns the link's, or 0.
func (t *tunnel) mtu(in input) int {
	if t.plan.enabled && (in.uplink > 0 || t.config.MTU > 0) {
		return in.snap.Felix.WireGuard.MTU(t.family, in.uplink)
	}
	if l, err := netlink.LinkByName(t.config.Name); err == nil {
		return l.Attrs().MTU
	}
	return 0
}

// ensureDevice creates or corrects the device, and reads it. It does so only at a resync or after a change.
func (t *tunnel) ensureDevice(in input, resync bool) error {
	want := deviceSpec{name: t.config.Name, port: t.config.Port, mtu: t.mtu(in), addr: in.addrs[t.family]}
	old := t.device
	if old != nil && !old.stale && !resync && old.name == want.name && old.port == want.port && (want.mtu == 0 || old.mtu == want.mtu) && (old.addr == want.addr || !in.addressed) {
		return nil
	}
	t.device = nil
	link, err := t.ensureLink(want.name)
	if err != nil {
		t.routes = nil // the kernel has removed those of a deleted link
		return err
	}
	d := &device{deviceSpec: want, index: link.Attrs().Index}
	if err := d.read(); err != nil {
		return fmt.Errorf("%s: %w", want.name, err)
	}
	if err := t.configureLink(link, d, in.addressed); err != nil {
		return fmt.Errorf("%s: %w", want.name, err)
	}
	if old == nil || old.index != d.index || old.key != d.key {
		t.log.Info("WireGuard device is up", "device", d.name, "publicKey", d.key.String(), "port", d.port, "peers", len(d.peers))
		t.closeProbes()
		clear(t.contacts)
	}
	t.device, t.routes = d, nil
	return nil
}

// ensureLink returns the link of that name. It accepts a TUN device, which a userspace implementation provides.
func (t *tunnel) ensureLink(name string) (netlink.Link, error) {
	links, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	var found netlink.Link
	for _, l := range links {
		switch at := l.Attrs(); {
		case at.Name == name:
			found = l
		case at.Alias == alias(t.family): // the name was changed
			if _, err := rtnl.RemoveLink(at.Name); err != nil {
				return nil, err
			}
		}
	}
	switch {
	case !t.plan.enabled && (found == nil || found.Attrs().Alias != alias(t.family)):
		return nil, errNoDevice
	case found == nil:
	case t.isForeign(found):
		return nil, t.nameTaken(name)
	default:
		return found, nil
	}
	want := &netlink.Wireguard{LinkAttrs: netlink.NewLinkAttrs()}
	want.Name = name
	link, err := rtnl.EnsureLink(want)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return nil, fmt.Errorf("cannot create %s: the kernel has no WireGuard; install the module wireguard (Linux 5.6 or newer)", name)
	} else if err != nil {
		return nil, fmt.Errorf("create %s: %w", name, err)
	}
	return link, nil
}

// refuseTakenName keeps the previous name of the device, or the default, if a foreign link has the configured one.
func (t *tunnel) refuseTakenName(previous string) error {
	name, fallback := t.config.Name, cmp.Or(previous, model.WireGuardTunnel(t.family).Device())
	if !t.inUse() || name == fallback {
		return nil
	}
	if l, err := netlink.LinkByName(name); err != nil || !t.isForeign(l) {
		return nil //nolint:nilerr // the link does not exist, or ensureLink reports the error
	}
	t.config.Name = fallback
	return fmt.Errorf("%w; the device keeps the name %s", t.nameTaken(name), fallback)
}

// isForeign reports whether a link belongs to other software (I5). A device without an alias is adopted if it is unused,
// or has the default name, which is also Calico's.
func (t *tunnel) isForeign(l netlink.Link) bool {
	switch at := l.Attrs(); {
	case l.Type() != "wireguard" && l.Type() != "tuntap":
		return true
	case at.Alias != "" || at.Name == model.WireGuardTunnel(t.family).Device():
		return at.Alias != "" && at.Alias != alias(t.family)
	}
	addrs, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(l, netlink.FAMILY_ALL) })
	return err != nil || slices.ContainsFunc(addrs, func(a netlink.Addr) bool { return !a.IP.IsLinkLocalUnicast() })
}

func (t *tunnel) nameTaken(name string) error {
	return fmt.Errorf("another link already has the name %s; remove it, or change wireguardInterfaceName%s", name, t.suffix())
}

// suffix ends the names of the family's FelixConfiguration fields.
func (t *tunnel) suffix() string { return [2]string{"", "V6"}[t.family] }

// read fills in the key and the peers. It gives the device its port and mark, and a key if it has none.
func (d *device) read() error {
	return configure(func(c *wgctrl.Client) error {
		got, err := c.Device(d.name)
		if err != nil {
			return fmt.Errorf("read the WireGuard device: %w", err)
		}
		mark := numbers.WireGuardMark
		var change wgtypes.Config
		if d.key = got.PublicKey; got.PrivateKey == (wgtypes.Key{}) {
			private, err := wgtypes.GeneratePrivateKey()
			if err != nil {
				return err
			}
			change.PrivateKey, d.key = &private, private.PublicKey()
		}
		if got.ListenPort != d.port {
			change.ListenPort = &d.port
		}
		if got.FirewallMark != mark {
			change.FirewallMark = &mark
		}
		d.peers, d.allowed = make(map[wgtypes.Key]peerState, len(got.Peers)), map[netip.Prefix]wgtypes.Key{}
		for _, p := range got.Peers {
			d.peers[p.PublicKey] = peerState{addrPort(p.Endpoint), p.PersistentKeepaliveInterval, p.LastHandshakeTime}
			for _, n := range p.AllowedIPs {
				d.allowed[rtnl.Prefix(&n)] = p.PublicKey
			}
		}
		if change.PrivateKey == nil && change.ListenPort == nil && change.FirewallMark == nil {
			return nil
		}
		return d.explainPort(c.ConfigureDevice(d.name, change))
	})
}

func (d *device) explainPort(err error) error {
	// wgctrl returns the error of a userspace device as text.
	if errors.Is(err, unix.EADDRINUSE) || err != nil && strings.HasSuffix(err.Error(), fmt.Sprint("errno=-", int(unix.EADDRINUSE))) {
		return fmt.Errorf("UDP port %d is in use, perhaps by the host's own WireGuard; set another wireguardListeningPort for all nodes: %w", d.port, err)
	}
	return err
}

// configureLink sets the link's alias, MTU, sysctls and address, and brings it up. Until IPAM has reported the address
// (addressed), the link keeps the one that it has.
func (t *tunnel) configureLink(link netlink.Link, d *device, addressed bool) error {
	d.mtu = cmp.Or(d.mtu, link.Attrs().MTU)
	if err := rtnl.SetLink(link, rtnl.LinkSettings{Alias: alias(t.family), MTU: d.mtu}); err != nil {
		return err
	}
	if err := t.writeSysctls(d.name); err != nil {
		return err
	}
	if err := rtnl.SetLink(link, rtnl.LinkSettings{Up: true}); err != nil {
		return d.explainPort(err)
	}
	addrs, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(link, addressFamily(t.family)) })
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	present := false
	var others []netlink.Addr
	for _, a := range addrs {
		switch p := rtnl.Prefix(a.IPNet); {
		case p.Addr().IsLinkLocalUnicast():
		case p.IsSingleIP() && (p.Addr() == d.addr || !addressed && !present):
			d.addr, present = p.Addr(), true
		default:
			others = append(others, a)
		}
	}
	if d.addr.IsValid() && !present {
		err = netlink.AddrAdd(link, &netlink.Addr{IPNet: rtnl.IPNet(hostPrefix(d.addr)), Flags: unix.IFA_F_NODAD})
	}
	for i := range others {
		err = errors.Join(err, netlink.AddrDel(link, &others[i]))
	}
	return err
}

// rotate gives the device a new private key.
func (t *tunnel) rotate() error {
	private, err := wgtypes.GeneratePrivateKey()
	if err != nil {
		return err
	}
	t.device.stale = true
	if err := configure(func(c *wgctrl.Client) error {
		return c.ConfigureDevice(t.device.name, wgtypes.Config{PrivateKey: &private})
	}); err != nil {
		return err
	}
	t.device.key, t.rotated = private.PublicKey(), time.Now()
	clear(t.contacts)
	t.log.Info("WireGuard key replaced", "device", t.device.name, "publicKey", t.device.key.String())
	return nil
}

func addrPort(a *net.UDPAddr) netip.AddrPort {
	p := a.AddrPort() // valid for nil
	return netip.AddrPortFrom(p.Addr().Unmap(), p.Port())
}
