package flowtable

import (
	"strings"

	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/internal/model"
)

// devices are the members of the flowtable.
type devices struct {
	members.Set
	multipath map[string]bool // the others on which incoming packets start the offload
	indexes   map[int]bool    // of the links in multipath
}

func newDevices(m members.Set) devices {
	return devices{Set: m, multipath: map[string]bool{}, indexes: map[int]bool{}}
}

// selectDevices returns the members without the links that a flowtable cannot use.
func selectDevices(p *members.Pods, links map[string]members.Link, s members.Settings) (devices, error) {
	m, err := members.Select(p, links, s, unusable)
	// The kernel treats a member below a bridge's VLAN port as a port of that bridge.
	for name := range m.Others {
		for _, parent := range links[name].VLANParents {
			if m.Others[parent] {
				m.Excluded[name] = "a port is a VLAN of " + parent + ", which is in the flowtable too"
			}
		}
	}
	for name := range m.Excluded {
		delete(m.Devices, name)
		delete(m.Others, name)
	}
	return newDevices(m), err
}

func unusable(name string, _ members.Link) string {
	switch {
	case name == model.TunnelIPIP.Device() && bypassesIPIP():
		return ipipExcluded
	case strings.ContainsAny(name, `"*\`):
		return "nftables cannot match its name"
	}
	return ""
}

// maxAbsentDevices bounds the names of deleted interfaces in the flowtable. Recent kernels keep them, in case that the
// interface returns.
const maxAbsentDevices = 128

// mustFlush reports whether the table can hold a connection that want does not permit. The kernel has already ended the
// offload on interfaces that are down or deleted, so a pod's deletion leaves the other connections alone.
func (m devices) mustFlush(want devices, links map[string]members.Link) bool {
	absent := 0
	for name := range m.Devices {
		if _, exists := links[name]; !exists {
			absent++
		} else if links[name].Up && !want.Devices[name] {
			return true
		}
	}
	for name := range m.Others {
		if links[name].Up && !want.Others[name] {
			return true
		}
	}
	for a := range m.Pods {
		if links[a.Link].Up && !want.Pods[a] {
			return true
		}
	}
	return absent > maxAbsentDevices
}

// gainsMultipath reports whether a link has joined the multipath routes. Until now the pods' packets have started the
// offload there, so the replies of those flows may arrive on another link.
func (m devices) gainsMultipath(want devices) bool {
	for name := range want.multipath {
		if !m.multipath[name] && len(m.Pods) > 0 {
			return true
		}
	}
	return false
}
