package wireguard

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
)

// Changes name only the peers and prefixes that differ. They never replace a peer's list of prefixes, because the
// kernel empties the list first and drops the peer's packets meanwhile.

// addPeers adds the missing peers and prefixes. A prefix that another peer has moves in one step.
func (d *device) addPeers(p *plan, allowed map[netip.Prefix]wgtypes.Key, keepAlive time.Duration) error {
	changes := d.additions(p, allowed, keepAlive)
	if err := d.write(changes); err != nil {
		return fmt.Errorf("add peers to %s: %w", d.name, err)
	}
	for _, c := range changes {
		if c.Endpoint != nil {
			d.peers[c.PublicKey] = peerState{addrPort(c.Endpoint), keepAlive, d.peers[c.PublicKey].handshake}
		}
		for i := range c.AllowedIPs {
			d.allowed[rtnl.Prefix(&c.AllowedIPs[i])] = c.PublicKey
		}
	}
	return nil
}

func (d *device) additions(p *plan, allowed map[netip.Prefix]wgtypes.Key, keepAlive time.Duration) (out []wgtypes.PeerConfig) {
	at := map[wgtypes.Key]int{}
	change := func(key wgtypes.Key) *wgtypes.PeerConfig {
		if _, ok := at[key]; !ok {
			at[key], out = len(out), append(out, wgtypes.PeerConfig{PublicKey: key})
		}
		return &out[at[key]]
	}
	for _, q := range p.peers {
		// As in Calico, all nodes are assumed to listen on the same port.
		endpoint := netip.AddrPortFrom(q.addr, uint16(d.port))
		if have := d.peers[q.key]; have.endpoint != endpoint || have.keepAlive != keepAlive {
			c := change(q.key)
			c.Endpoint, c.PersistentKeepaliveInterval = net.UDPAddrFromAddrPort(endpoint), &keepAlive
		}
	}
	for prefix, key := range allowed {
		if d.allowed[prefix] != key {
			c := change(key)
			c.AllowedIPs = append(c.AllowedIPs, *rtnl.IPNet(prefix))
		}
	}
	return out
}

// prunePeers removes the peers and prefixes that the plan lacks. addPeers must have succeeded.
func (d *device) prunePeers(p *plan, allowed map[netip.Prefix]wgtypes.Key) error {
	wanted := make(map[wgtypes.Key]bool, len(p.peers))
	for _, q := range p.peers {
		wanted[q.key] = true
	}
	if len(d.peers) == len(wanted) && len(d.allowed) == len(allowed) {
		return nil
	}
	var changes []wgtypes.PeerConfig
	for key := range d.peers {
		if !wanted[key] {
			changes = append(changes, wgtypes.PeerConfig{PublicKey: key, Remove: true})
		}
	}
	var stale []netip.Prefix
	for prefix, key := range d.allowed {
		if _, ok := allowed[prefix]; ok || !wanted[key] {
			continue
		}
		// Felix lists a peer's tunnel addresses beside its blocks. A removal would drop their packets for a moment.
		if owner, _ := longestMatch(allowed, prefix); prefix.IsSingleIP() && owner == key {
			allowed[prefix] = key
		} else {
			stale = append(stale, prefix)
		}
	}
	if err := errors.Join(d.write(changes), d.removePrefixes(stale)); err != nil {
		return fmt.Errorf("remove peers from %s: %w", d.name, err)
	}
	maps.DeleteFunc(d.peers, func(key wgtypes.Key, _ peerState) bool { return !wanted[key] })
	d.allowed = allowed
	return nil
}

// longestMatch returns the key of the longest prefix that contains p.
func longestMatch(allowed map[netip.Prefix]wgtypes.Key, p netip.Prefix) (key wgtypes.Key, found bool) {
	for bits := p.Bits(); bits >= 0 && !found; bits-- {
		key, found = allowed[netip.PrefixFrom(p.Addr(), bits).Masked()]
	}
	return key, found
}

// removePrefixes moves prefixes to a temporary peer, and removes that. Kernels before 6.16 cannot remove a single prefix.
func (d *device) removePrefixes(prefixes []netip.Prefix) error {
	if len(prefixes) == 0 {
		return nil
	}
	key, err := wgtypes.GenerateKey()
	if err != nil {
		return err
	}
	temporary := wgtypes.PeerConfig{PublicKey: key}
	for _, p := range prefixes {
		temporary.AllowedIPs = append(temporary.AllowedIPs, *rtnl.IPNet(p))
	}
	return errors.Join(d.write([]wgtypes.PeerConfig{temporary}), d.write([]wgtypes.PeerConfig{{PublicKey: key, Remove: true}}))
}

func (d *device) write(peers []wgtypes.PeerConfig) error {
	if len(peers) == 0 {
		return nil
	}
	return configure(func(c *wgctrl.Client) error { return c.ConfigureDevice(d.name, wgtypes.Config{Peers: peers}) })
}
