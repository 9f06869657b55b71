package wireguard

import (
	"errors"
	"fmt"
	"math/bits"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// This file moves the devices between Calico's Felix and the agent, with their keys and sessions. Each side has its own
// routing table. The old side's table stays until the new side's is in use, so no packet takes the main table.
// No Encryption may run meanwhile. Each function can be repeated after a crash.

// sharedDevice is a device with Felix's routing state.
type sharedDevice struct {
	*wgtypes.Device
	family int
	link   netlink.Link
	rules  []netlink.Rule
	routes []netlink.Route // to the device
	throws []netlink.Route
}

// eachDevice calls f for each family's device. With a configuration it selects the devices by name, and otherwise by
// Causeway's alias.
func eachDevice(w *model.WireGuard, f func(*sharedDevice) error) error {
	links, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return fmt.Errorf("list links: %w", err)
	}
	for family := range familyNames {
		i := slices.IndexFunc(links, func(l netlink.Link) bool {
			if w == nil {
				return l.Attrs().Alias == alias(family)
			}
			return l.Attrs().Name == w.Device(family).Name && (l.Type() == "wireguard" || l.Type() == "tuntap")
		})
		if i < 0 {
			continue
		}
		d := &sharedDevice{family: family, link: links[i]}
		if err = d.read(); err == nil {
			err = f(d)
		}
		if err != nil {
			return fmt.Errorf("WireGuard device %s: %w", d.link.Attrs().Name, err)
		}
	}
	return nil
}

// read finds Felix's rule "not fwmark BIT/BIT lookup TABLE". The bit depends on Calico's version and iptablesMarkMask, and
// the table on routeTableRanges.
func (d *sharedDevice) read() error {
	if err := configure(func(c *wgctrl.Client) (err error) { d.Device, err = c.Device(d.link.Attrs().Name); return err }); err != nil {
		return err
	}
	rules, err := rtnl.AllRules(d.family == 1)
	for _, r := range rules {
		if r.Protocol == numbers.RouteProtocol || !r.Invert || r.Mask == nil || *r.Mask != r.Mark || bits.OnesCount32(r.Mark) != 1 || r.Table == unix.RT_TABLE_MAIN {
			continue
		}
		all, err := nlmsg.RetryDump(func() ([]netlink.Route, error) {
			return netlink.RouteListFiltered(addressFamily(d.family), &netlink.Route{Table: r.Table}, netlink.RT_FILTER_TABLE)
		})
		if err != nil {
			return fmt.Errorf("list the routes of table %d: %w", r.Table, err)
		}
		var routes, throws []netlink.Route
		for _, route := range all {
			switch route.Flags = 0; { // the kernel rejects a request with the flags of a link's state
			case route.Dst == nil:
			case route.Type == unix.RTN_THROW:
				throws = append(throws, route)
			case route.LinkIndex == d.link.Attrs().Index:
				routes = append(routes, route)
			}
		}
		if len(routes) > 0 || int(r.Mark) == d.FirewallMark {
			d.rules, d.routes, d.throws = append(d.rules, r), append(d.routes, routes...), append(d.throws, throws...)
		}
	}
	return err
}

func (d *sharedDevice) setMark(mark int) error {
	if d.FirewallMark == mark {
		return nil
	}
	return configure(func(c *wgctrl.Client) error { return c.ConfigureDevice(d.Name, wgtypes.Config{FirewallMark: &mark}) })
}

// CheckAdoption returns an error if Felix encrypts traffic that the agent would not. The snapshot must have the node.
func CheckAdoption(snap *model.Snapshot, node string) error {
	return eachDevice(&snap.Felix.WireGuard, func(d *sharedDevice) error {
		p := newPlan(snap, node, d.family, history{})
		if len(d.rules) > 0 && !snap.Felix.WireGuard.Devices[d.family].Enabled {
			return fmt.Errorf(`Calico uses it, and Causeway would remove it; set wireguardEnabled%s in the FelixConfiguration "default"`, [2]string{"", "V6"}[d.family])
		}
		allowed := p.allowed()
		for _, q := range p.peers {
			delete(allowed, hostPrefix(q.addr))
		}
		for _, r := range d.routes {
			if _, found := longestMatch(allowed, rtnl.Prefix(r.Dst)); !found {
				return fmt.Errorf("Calico encrypts the traffic to %s, and Causeway would not; switch wireguardHostEncryptionEnabled off, and use pools outside the nodes' subnets", r.Dst)
			}
		}
		return nil
	})
}

// Adopt leaves Felix's devices and routes as a crashed agent would have.
func Adopt(stateDir string, w model.WireGuard) error {
	saved := w
	saved.Devices[0].Port, saved.Devices[1].Port = 0, 0
	return eachDevice(&w, func(d *sharedDevice) error {
		if len(d.rules) == 0 && d.link.Attrs().Alias != alias(d.family) {
			return nil
		}
		// The agent opens the saved ports in its first host endpoint policy.
		saved.Devices[d.family].Name, saved.Devices[d.family].Port = d.Name, d.ListenPort
		if err := writeState(filepath.Join(stateDir, stateFile), &saved); err != nil || len(d.rules) == 0 {
			return err
		}
		if err := netlink.LinkSetAlias(d.link, alias(d.family)); err != nil {
			return fmt.Errorf("set the alias: %w", err)
		}
		if err := d.copyRouting(); err != nil {
			return err
		}
		// The throw routes keep local pods out of wider routes. The rule goes last, because it identifies the table.
		for _, r := range slices.Concat(d.routes, d.throws) {
			if err := netlink.RouteDel(&r); err != nil && !errors.Is(err, unix.ESRCH) {
				return fmt.Errorf("remove Felix's route to %s: %w", r.Dst, err)
			}
		}
		for _, r := range d.rules {
			r.Family = addressFamily(d.family)
			if err := netlink.RuleDel(&r); err != nil && !errors.Is(err, unix.ENOENT) {
				return fmt.Errorf("remove Felix's routing rule at priority %d: %w", r.Priority, err)
			}
		}
		return d.setMark(numbers.WireGuardMark)
	})
}

// copyRouting adds Felix's routes to numbers.WireGuardTable, and then the rules for that table.
func (d *sharedDevice) copyRouting() error {
	conn, err := rtnl.Open()
	if err != nil {
		return err
	}
	defer conn.Close()
	want := map[routeKey]routeType{}
	for _, r := range d.throws {
		want[routeKey{rtnl.Prefix(r.Dst), metricNormal}] = throw
	}
	for _, r := range d.routes {
		want[routeKey{rtnl.Prefix(r.Dst), metricNormal}] = toDevice
	}
	t := &tunnel{family: d.family, watcher: &watcher{routing: conn}, device: &device{index: d.link.Attrs().Index}, routes: map[routeKey]routeType{}}
	t.config.Name = d.Name
	if err := t.writeRoutes(want, false); err != nil {
		return err
	}
	return t.writeRules(ruleSpec{d.rules[0].Priority, d.Name})
}

// Return removes the nodes' addresses from the peers' allowed IPs. Felix would otherwise replace each list, and the kernel
// drops the peer's packets meanwhile. The routes stay until Release, and the keepalive until Felix changes the peer.
func Return() error {
	return eachDevice(nil, func(d *sharedDevice) error {
		var hosts []netip.Prefix
		for _, p := range d.Peers {
			if p.Endpoint != nil {
				hosts = append(hosts, hostPrefix(addrPort(p.Endpoint).Addr()))
			}
		}
		return (&device{deviceSpec: deviceSpec{name: d.Name}}).removePrefixes(hosts)
	})
}

// CalicoRoutes returns an error until Felix routes to each returned device. Felix deletes a device that it does not use.
func CalicoRoutes() error {
	return eachDevice(nil, func(d *sharedDevice) error {
		if len(d.rules) == 0 || len(d.routes) == 0 && slices.ContainsFunc(d.Peers, func(p wgtypes.Peer) bool { return len(p.AllowedIPs) > 0 }) {
			return errors.New("Felix has not added its routes and its routing rule yet")
		}
		return nil
	})
}

// Release removes Causeway's routes, routing rules and aliases, and leaves the devices to Felix. It changes nothing until
// CalicoRoutes succeeds.
func Release(stateDir string) error {
	if err := CalicoRoutes(); err != nil {
		return err
	}
	for family := range familyNames {
		if _, err := rtnl.Remove(scope(family)); err != nil {
			return err
		}
	}
	return errors.Join(writeState(filepath.Join(stateDir, stateFile), nil), eachDevice(nil, func(d *sharedDevice) error {
		for _, r := range d.rules { // the agent restores its own mark if Felix starts beside it
			if err := d.setMark(int(r.Mark)); err != nil {
				return err
			}
		}
		return netlink.LinkSetAlias(d.link, "")
	}))
}
