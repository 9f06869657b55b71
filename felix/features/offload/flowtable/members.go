package flowtable

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/internal/model"
)

// pods is the input from policy.
type pods struct {
	addresses map[string][]netip.Addr // by interface
	limited   map[string]bool
	dscp      map[string]bool
	// untracked is true if a host endpoint has doNotTrack policies. They apply to every packet, also to replies.
	untracked bool
	// encrypted is true if WireGuard is enabled. A flow keeps its cached route, and bypasses the rules that select the tunnel.
	encrypted bool
}

func readPods(from Policy, encrypted bool) (p *pods, known bool) {
	limits, known := from.Limits()
	if !known {
		return nil, false
	}
	p = &pods{addresses: map[string][]netip.Addr{}, limited: map[string]bool{}, dscp: map[string]bool{}, encrypted: encrypted}
	var hosts []policy.Endpoint
	for _, ep := range from.Endpoints() {
		if ep.ID.Kind == model.EndpointHost {
			hosts = append(hosts, ep)
		} else {
			p.addresses[ep.Interface] = ep.Addresses
		}
	}
	for name, l := range limits {
		p.limited[name], p.dscp[name] = true, l.DSCP.Set
	}
	p.untracked = frame.FeaturesOf(hosts).Untracked
	return p, true
}

// link is an interface in the kernel.
type link struct {
	index                    int
	up, loopback, bridgePort bool
	uplink                   bool     // see isUplink
	bypassed                 bool     // it is tunl0, and the kernel bypassesIPIP
	qdisc                    string   // the kind of a qdisc that can limit bandwidth, or ""
	vlanParents              []string // of a bridge: the links below its VLAN ports
}

// podAddress is an address of a pod with the pod's interface.
type podAddress struct {
	link string
	addr netip.Addr
}

// members are the interfaces and addresses whose connections are offloaded.
type members struct {
	devices   map[string]bool // of the flowtable
	others    map[string]bool // the devices that are not pods'
	multipath map[string]bool // the others on which incoming packets start the offload
	indexes   map[int]bool    // of the links in multipath
	pods      map[podAddress]bool
}

func newMembers() members {
	return members{devices: map[string]bool{}, others: map[string]bool{}, multipath: map[string]bool{}, indexes: map[int]bool{}, pods: map[podAddress]bool{}}
}

func isPod(name string) bool { return strings.HasPrefix(name, model.WorkloadPrefix) }

func isTunnel(name string) bool {
	for t := range model.Tunnel(model.Tunnels) {
		if name == t.Device() {
			return true
		}
	}
	return false
}

// selectMembers returns the eligible interfaces that are up: those of pods, the tunnels, and the uplinks that s selects.
// excluded has the reason for each of these that is not eligible.
func selectMembers(p *pods, links map[string]link, s settings) (m members, excluded map[string]string, err error) {
	data, err := regexp.Compile(s.pattern)
	if err != nil {
		return m, nil, fmt.Errorf("nftablesFlowTableDataIfacePattern: %w", err)
	}
	m, excluded = newMembers(), map[string]string{}
	for name, l := range links {
		candidate := isTunnel(name) || s.detect && l.uplink || s.pattern != "" && data.MatchString(name)
		if isPod(name) {
			candidate = len(p.addresses[name]) > 0
		}
		if !candidate || !l.up || l.loopback {
			continue
		}
		if reason := exclusion(p, name, l); reason != "" {
			excluded[name] = reason
			continue
		}
		m.devices[name] = true
		if !isPod(name) {
			m.others[name] = true
			continue
		}
		for _, a := range p.addresses[name] {
			m.pods[podAddress{name, a}] = true
		}
	}
	m.excludeBypassedBridges(links, excluded)
	return m, excluded, nil
}

// excludeBypassedBridges removes each bridge that has a member below a VLAN port. The kernel treats that member as a port.
func (m members) excludeBypassedBridges(links map[string]link, excluded map[string]string) {
	for name := range m.others {
		for _, parent := range links[name].vlanParents {
			if m.others[parent] {
				excluded[name] = "a port is a VLAN of " + parent + ", which is in the flowtable too"
			}
		}
	}
	for name := range excluded {
		delete(m.devices, name)
		delete(m.others, name)
	}
}

// exclusion returns why the connections of an interface must use the normal path, or "".
func exclusion(p *pods, name string, l link) string {
	switch {
	case p.dscp[name]:
		return "the pod has a DSCP, which is set on every packet"
	case p.limited[name]:
		return "the pod has bandwidth, packet or connection limits"
	case isPod(name) && l.qdisc != "":
		return "the pod's interface has the qdisc " + l.qdisc
	case strings.HasPrefix(name, model.EgressDevice):
		return "an offloaded packet would bypass the rules of egress addresses"
	case name == model.BalancerDevice:
		return "an offloaded packet would bypass the rules of the balancer"
	case !isPod(name) && p.encrypted:
		return "WireGuard is enabled, and an offloaded packet would bypass it"
	case !isPod(name) && p.untracked:
		return "a host endpoint has doNotTrack policies, which apply to every packet"
	case l.bypassed:
		return ipipExcluded
	case l.bridgePort:
		// The kernel would cache the next hop's MAC address and ignore route changes (FLOW_OFFLOAD_XMIT_DIRECT).
		return "it is a bridge port; match the bridge instead"
	case slices.ContainsFunc([]byte(name), func(c byte) bool { return c == '"' || c == '*' || c == '\\' }):
		return "nftables cannot match its name"
	}
	return ""
}

// maxAbsentDevices bounds the names of deleted interfaces in the flowtable. Recent kernels keep them, in case that the
// interface returns.
const maxAbsentDevices = 128

// mustFlush reports whether the table can hold a connection that want does not permit. The kernel has already ended the
// offload on interfaces that are down or deleted, so a pod's deletion leaves the other connections alone.
func (m members) mustFlush(want members, links map[string]link) bool {
	absent := 0
	for name := range m.devices {
		if _, exists := links[name]; !exists {
			absent++
		} else if links[name].up && !want.devices[name] {
			return true
		}
	}
	for name := range m.others {
		if links[name].up && !want.others[name] {
			return true
		}
	}
	for a := range m.pods {
		if links[a.link].up && !want.pods[a] {
			return true
		}
	}
	return absent > maxAbsentDevices
}

// gainsMultipath reports whether a link has joined the multipath routes. Until now the pods' packets have started the
// offload there, so the replies of those flows may arrive on another link.
func (m members) gainsMultipath(want members) bool {
	for name := range want.multipath {
		if !m.multipath[name] && len(m.pods) > 0 {
			return true
		}
	}
	return false
}
