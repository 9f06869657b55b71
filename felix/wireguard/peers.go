package wireguard

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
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
			d.allowed[prefixOf(&c.AllowedIPs[i])] = c.PublicKey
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
			c.AllowedIPs = append(c.AllowedIPs, *ipNet(prefix))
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
	var stale []net.IPNet
	for prefix, key := range d.allowed {
		if _, ok := allowed[prefix]; !ok && wanted[key] {
			stale = append(stale, *ipNet(prefix))
		}
	}
	var temporary []wgtypes.PeerConfig
	if len(stale) > 0 {
		// Kernels before 6.16 cannot remove a single prefix. Move it to a temporary peer, and remove that.
		key, err := wgtypes.GenerateKey()
		if err != nil {
			return err
		}
		changes = append(changes, wgtypes.PeerConfig{PublicKey: key, AllowedIPs: stale})
		temporary = []wgtypes.PeerConfig{{PublicKey: key, Remove: true}}
	}
	for _, step := range [][]wgtypes.PeerConfig{changes, temporary} {
		if err := d.write(step); err != nil {
			return fmt.Errorf("remove peers from %s: %w", d.name, err)
		}
	}
	maps.DeleteFunc(d.peers, func(key wgtypes.Key, _ peerState) bool { return !wanted[key] })
	d.allowed = allowed
	return nil
}

func (d *device) write(peers []wgtypes.PeerConfig) error {
	if len(peers) == 0 {
		return nil
	}
	return configure(func(c *wgctrl.Client) error { return c.ConfigureDevice(d.name, wgtypes.Config{Peers: peers}) })
}
