package linkprobe

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/felix/features/linkprobe/host"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// drainTime covers both steps of leaving a router, and the convergence of the fabric.
const drainTime = 6 * time.Second

// outside has addresses for documentation, which only a default route covers.
var outside = &model.Node{IPv4: netip.MustParsePrefix("192.0.2.1/32"), IPv6: netip.MustParsePrefix("2001:db8::1/128")}

// Drain moves the traffic off an uplink, or restores it. It needs no probes. Only an operator ends a drain.
func (p *Prober) Drain(name string, on bool) error {
	snap := p.input().snap
	if snap == nil {
		return errNoNode
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := &p.leaver
	switch avoided := l.avoided(); {
	case name == "":
		return errors.New("uplink: is empty; must be an interface of the node")
	case avoided != "" && avoided != name:
		return fmt.Errorf("uplink %s: the node already avoids %s; restore that one first with --undo", name, avoided)
	case !on && l.Drained != nil:
		p.cfg.Log.Info("restoring a drained uplink", "interface", name)
		l.Drained = nil
		l.apply(nil)
	case !on && l.left():
		l.giveUp("an operator restored the uplink", time.Now().Add(settleTime))
	case !on:
		return fmt.Errorf("uplink %s: is not drained", name)
	case l.Drained == nil:
		if err := l.drain(name, p.exits(snap).Sessions); err != nil {
			return err
		}
	}
	p.poke()
	return nil
}

func (p *Prober) exits(snap *model.Snapshot) host.Exits {
	self := snap.Node(p.cfg.Node)
	return host.ReadExits(host.Query{Self: self, Peers: append(exchange.SelectPeers(snap.Nodes, self), outside), Routers: p.cfg.Agent.Routers()})
}

// drain also takes over a left uplink, whose sessions may be down.
func (l *leaver) drain(name string, sessions map[string][]netip.Addr) error {
	var remaining []netip.Addr
	for link, addrs := range sessions {
		if link != name {
			remaining = append(remaining, addrs...)
		}
	}
	if !l.left() {
		if reason := l.obstacle(name, sessions, remaining); reason != "" {
			return fmt.Errorf("uplink %s: %s (uplinks with sessions: %v)", name, reason, slices.Sorted(maps.Keys(sessions)))
		}
		l.Sessions = sessions[name]
	}
	l.cfg.Log.Info("draining an uplink", "interface", name, "sessions", l.Sessions)
	l.Fault = nil
	l.warning = ""
	l.Drained = &status.DrainedUplink{Interface: name, Since: time.Now(), Masquerades: l.nat.Masquerades(name)}
	l.apply(l.Sessions)
	return nil
}

// followDrain adds new sessions to a drain, and checks the kernel's routes.
func (p *Prober) followDrain(snap *model.Snapshot, now time.Time) {
	d := p.leaver.Drained
	if d == nil || now.Sub(p.drainChecked) < exchange.DiagnosisInterval {
		return
	}
	p.drainChecked = now
	exits := p.exits(snap)
	p.leaver.addSessions(exits.Sessions[d.Interface])
	used := slices.ContainsFunc(exits.Peers, func(peer exchange.Peer) bool {
		return slices.ContainsFunc(peer.Exits, func(e exchange.Exit) bool { return e.Routed && e.Link.Name == d.Interface })
	})
	d.Done = now.Sub(d.Since) >= drainTime && !used
}

// Drained returns the drained uplink, or nil.
func (p *Prober) Drained() *status.DrainedUplink {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leaver.Drained == nil {
		return nil
	}
	return new(*p.leaver.Drained)
}
