// Package members selects the links and connections that may be offloaded. Both paths of the offload use it.
package members

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// AwaitingPolicy is the reason why the offload is inactive until ReadPods has succeeded.
const AwaitingPolicy = "waiting for the datastore"

// Policy is the part of enforce.Enforcer that the offload uses.
type Policy interface {
	Endpoints() []policy.Endpoint
	// Limits returns the pods' limits by interface. known is false until the datastore was read.
	Limits() (limits map[string]model.Limits, known bool)
}

// Pods is the input from policy.
type Pods struct {
	Addresses     map[string][]netip.Addr // by interface
	Limited, DSCP map[string]bool
	// Untracked is true if a host endpoint has doNotTrack policies. They apply to every packet, also to replies.
	Untracked bool
}

// ReadPods returns the local pods, or nil until the datastore was read.
func ReadPods(from Policy) *Pods {
	limits, known := from.Limits()
	if !known {
		return nil
	}
	p := &Pods{Addresses: map[string][]netip.Addr{}, Limited: map[string]bool{}, DSCP: map[string]bool{}}
	var hosts []policy.Endpoint
	for _, ep := range from.Endpoints() {
		if ep.ID.Kind == model.EndpointHost {
			hosts = append(hosts, ep)
		} else {
			p.Addresses[ep.Interface] = ep.Addresses
		}
	}
	for name, l := range limits {
		p.Limited[name] = true
		p.DSCP[name] = l.DSCP.Set
	}
	p.Untracked = frame.FeaturesOf(hosts).Untracked
	return p
}

// PodAddress is an address of a pod with the pod's interface.
type PodAddress struct {
	Link string
	Addr netip.Addr
}

// Set has the interfaces and addresses whose connections are offloaded.
type Set struct {
	Devices  map[string]bool
	Others   map[string]bool // the devices that are not pods'
	Pods     map[PodAddress]bool
	Excluded map[string]string // the reason for each candidate that is no device
}

// NewSet returns an empty Set.
func NewSet() Set {
	return Set{Devices: map[string]bool{}, Others: map[string]bool{}, Pods: map[PodAddress]bool{}, Excluded: map[string]string{}}
}

// Describe fills the fields of the status that describe the devices.
func (m Set) Describe(st *status.FlowOffload) {
	st.Interfaces = slices.DeleteFunc(slices.Sorted(maps.Keys(m.Devices)), IsPod)
	st.Pods = len(m.Devices) - len(st.Interfaces)
}

// IsPod reports whether a link is a pod's.
func IsPod(name string) bool { return strings.HasPrefix(name, model.WorkloadPrefix) }

// IsTunnel reports whether a link is one of Causeway's IPIP and VXLAN devices.
func IsTunnel(name string) bool {
	for t := range model.Tunnel(model.Tunnels) {
		if name == t.Device() {
			return true
		}
	}
	return false
}

// Select returns the eligible interfaces that are up: those of pods, the tunnels, and the uplinks that s selects.
// unusable returns the reason why one path cannot use a link, or "".
func Select(p *Pods, links map[string]Link, s Settings, unusable func(name string, l Link) string) (Set, error) {
	m := NewSet()
	data, err := regexp.Compile(s.Pattern)
	if err != nil {
		return m, fmt.Errorf("nftablesFlowTableDataIfacePattern: %w", err)
	}
	for name, l := range links {
		candidate := IsTunnel(name) || s.Detect && l.Uplink || s.Pattern != "" && data.MatchString(name)
		if IsPod(name) {
			candidate = len(p.Addresses[name]) > 0
		}
		if !candidate || !l.Up || l.Loopback {
			continue
		}
		reason := exclusion(p, s, name, l)
		if reason == "" {
			reason = unusable(name, l)
		}
		if reason != "" {
			m.Excluded[name] = reason
			continue
		}
		m.Devices[name] = true
		if !IsPod(name) {
			m.Others[name] = true
			continue
		}
		for _, a := range p.Addresses[name] {
			m.Pods[PodAddress{name, a}] = true
		}
	}
	return m, nil
}

// exclusion returns why the connections of an interface must use the normal path, or "".
func exclusion(p *Pods, s Settings, name string, l Link) string {
	switch {
	case p.DSCP[name]:
		return "the pod has a DSCP, which is set on every packet"
	case p.Limited[name]:
		return "the pod has bandwidth, packet or connection limits"
	case IsPod(name) && l.Qdisc != "":
		return "the pod's interface has the qdisc " + l.Qdisc
	case strings.HasPrefix(name, model.EgressDevice):
		return "an offloaded packet would bypass the rules of egress addresses"
	case name == model.BalancerDevice:
		return "an offloaded packet would bypass the rules of the balancer"
	case !IsPod(name) && s.Encrypted:
		return "WireGuard is enabled, and an offloaded packet would bypass it"
	case !IsPod(name) && p.Untracked:
		return "a host endpoint has doNotTrack policies, which apply to every packet"
	case l.BridgePort:
		// A flowtable would cache the next hop's MAC address and ignore route changes (FLOW_OFFLOAD_XMIT_DIRECT).
		return "it is a bridge port; match the bridge instead"
	}
	return ""
}
