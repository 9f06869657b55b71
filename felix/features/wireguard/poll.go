package wireguard

import (
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/numbers"
)

const (
	// pollInterval is the shortest time between two reads of the peers' counters.
	pollInterval = 1500 * time.Millisecond
	// maxPollInterval keeps one slow read on a busy node from delaying the next.
	maxPollInterval = 4 * time.Second
	// costFactor keeps a repeated read below 1 % of the time on a large node.
	costFactor = 100
	// keepAliveSize is the size of a message without payload, in bytes. A peer does not reply to it.
	keepAliveSize = 32
)

// poll reads the device if that is due, and reports whether it did. A peer to which packets were sent, and from which
// none have arrived, gets a probe. The kernel reports neither that nor a change of the keys or peers.
func (t *tunnel) poll() bool {
	d, begin, previous := t.device, time.Now(), t.polled
	if d == nil || d.stale || !t.plan.enabled || len(d.peers) == 0 {
		t.polled = time.Time{}
		return false
	}
	if begin.Before(t.pollDue) {
		return false
	}
	var got *wgtypes.Device
	err := configure(func(c *wgctrl.Client) (err error) { got, err = c.Device(d.name); return err })
	t.polled, t.pollDue = begin, begin.Add(min(max(pollInterval, costFactor*time.Since(begin)), maxPollInterval))
	if err != nil || !d.matches(got) {
		t.loop.PokeResync()
		return false
	}
	for _, p := range got.Peers {
		state := d.peers[p.PublicKey]
		state.handshake = p.LastHandshakeTime
		d.peers[p.PublicKey] = state
		c := t.contacts[p.PublicKey]
		if c == nil {
			continue
		}
		switch {
		case !c.counted || previous.IsZero():
		case p.ReceiveBytes != c.received:
			if state.handshake.After(t.rotated) { // an earlier session still receives, but cannot send
				c.active = begin
			}
		case p.TransmitBytes > c.sent+keepAliveSize:
			c.awaiting = earliest(c.awaiting, previous)
		}
		c.sent, c.received, c.counted = p.TransmitBytes, p.ReceiveBytes, true
	}
	return true
}

// matches reports whether the kernel has the key, the peers and the prefixes that d records.
func (d *device) matches(got *wgtypes.Device) bool {
	prefixes := 0
	for _, p := range got.Peers {
		if _, known := d.peers[p.PublicKey]; !known {
			return false
		}
		for i := range p.AllowedIPs {
			if prefixes++; d.allowed[rtnl.Prefix(&p.AllowedIPs[i])] != p.PublicKey {
				return false
			}
		}
	}
	return got.PublicKey == d.key && got.ListenPort == d.port && got.FirewallMark == numbers.WireGuardMark &&
		len(got.Peers) == len(d.peers) && prefixes == len(d.allowed)
}
