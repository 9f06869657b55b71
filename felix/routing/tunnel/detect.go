package tunnel

import (
	"net/netip"

	txoffload "github.com/causeway-net/causeway/felix/routing/tunnel/offload"
	"github.com/causeway-net/causeway/internal/model"
)

// overridden is the reason for a checksum offload setting that was not detected.
const overridden = "set by featureDetectOverride"

// detection is the last decision on a device's checksum offload.
type detection struct {
	txoffload.Decision
	key detectionKey
}

// detectionKey holds the parts of a target that require a new decision when they change. Other changes of the peers wait
// for the resync, so that they cost no read of all links (I8).
type detectionKey struct {
	vxlan    vxlan
	hasPeers bool
}

// detectOffload completes the targets that leave checksum offload to detection. It runs before the devices are written,
// so that a restarted agent does not change a correct setting.
func (d *Devices) detectOffload(want *[kinds]*target, resync bool) {
	detects := func(t *target) bool { return t != nil && t.detect && !t.broken }
	linksChanged := d.inbox.watchUnderlay(detects(want[model.TunnelVXLAN4]) || detects(want[model.TunnelVXLAN6]))
	for k, t := range want {
		last := &d.devices[k].detected
		if !detects(t) {
			*last = detection{}
			continue
		}
		if key := (detectionKey{t.vxlan, len(t.peers) > 0}); resync || linksChanged || key != last.key {
			peers := make([]netip.Addr, len(t.peers))
			for i, p := range t.peers {
				peers[i] = p.underlay
			}
			decision := d.detector.Detect(txoffload.Tunnel{Local: t.vxlan.local, Port: t.vxlan.port, Peers: peers})
			if decision != last.Decision {
				d.log.Info("checksum offload selected", "device", t.name, "on", decision.On, "reason", decision.Reason)
			}
			*last = detection{decision, key}
		}
		completed := *t
		completed.offload = last.On
		want[k] = &completed
	}
}

// watchUnderlay sets whether changes of the host's own links wake the loop. It reports whether there was such a change
// since the last call.
func (in *inbox) watchUnderlay(on bool) (changed bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	changed, in.underlayChanged, in.underlayWatched = in.underlayChanged, false, on
	return changed
}

// offloadStatus returns the kernel's setting, and its reason if the setting is the wanted one.
func (dev *device) offloadStatus() (setting, reason string) {
	l := dev.got.link
	if l == nil || l.kind != "vxlan" {
		return "", ""
	}
	setting = "off"
	if l.offload {
		setting = "on"
	}
	switch {
	case dev.want == nil || dev.want.broken || dev.want.offload != l.offload:
		return setting, ""
	case dev.want.detect:
		return setting, dev.detected.Reason
	}
	return setting, overridden
}
