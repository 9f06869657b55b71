package wireguard

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// maxProblems bounds the nodes that one agent names for one kind of fault. In a large cluster all agents name the same.
const maxProblems = 20

// report is the state of one family after a pass. It does not change.
type report struct {
	status.WireGuardDevice // Name is empty if the family is not in use
	plan                   *plan
	suffix                 string // of the family's fields
	old                    oldConnections
	narrow                 []string // the nodes that packets of the device's MTU do not reach
	unclaimed              []string
	fragmented             int
	keyless, silent        map[string]time.Time // since when each node has lacked a key, or a handshake
}

func (t *tunnel) report() report {
	if !t.inUse() || t.plan == nil {
		return report{}
	}
	r := report{WireGuardDevice: status.WireGuardDevice{Name: t.config.Name, Family: t.String()}, plan: t.plan, suffix: t.suffix()}
	if d := t.device; d != nil {
		r.Up, r.PublicKey, r.Port, r.MTU, r.Address, r.Peers = true, d.key.String(), d.port, d.mtu, d.addr, len(d.peers)
	}
	if !t.plan.enabled {
		r.Draining, r.WaitingFor = true, slices.Sorted(maps.Keys(t.plan.peers))
		return r
	}
	r.Nodes, r.keyless, r.silent = t.plan.nodes, t.keyless, map[string]time.Time{}
	r.old, r.unclaimed, r.fragmented = t.old, t.unclaimed, t.fragmented
	for node, q := range t.plan.peers {
		if q.held { // its Node is missing, or is reported for its key
			continue
		}
		c := t.contacts[q.key]
		if c != nil && !c.awaiting.IsZero() {
			r.silent[node] = c.awaiting.Add(t.replyDelay())
		}
		if c != nil && c.size.failed() {
			r.narrow = append(r.narrow, node)
		}
		if r.Up && t.sending[node] && t.routed && !q.standby {
			r.Encrypted++
		}
	}
	slices.Sort(r.narrow)
	return r
}

// overdue returns the nodes whose time is older than graceTime, sorted.
func overdue(since map[string]time.Time) (nodes []string) {
	for node, at := range since {
		if time.Since(at) > graceTime {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// Faults returns the error of the last pass. The faults of other objects are problems, which AddStatus adds.
func (e *Encryption) Faults() (out fault.List) {
	e.mu.Lock() // for the liveness probe
	defer e.mu.Unlock()
	out.AddErr(faultFailed, "wireguard: ", e.loop.Err())
	return out
}

// AddStatus fills st.WireGuard, and adds the problems. If detailed is set, it reads the peers' counters from the kernel.
func (e *Encryption) AddStatus(st *status.Status, detailed bool) {
	e.mu.Lock()
	reports, snap, enforced := e.reports, e.in.snap, e.unguarded == nil
	e.mu.Unlock()
	var problems []model.Problem
	for _, r := range reports {
		if r.Name == "" {
			continue
		}
		if st.WireGuard == nil {
			st.WireGuard = &status.WireGuard{Required: r.plan.required && enforced, NoMetrics: snap.Felix.WireGuard.NoMetrics}
		}
		r.NoKey, r.NoHandshake = overdue(r.keyless), overdue(r.silent)
		if detailed && r.Up && !st.WireGuard.NoMetrics {
			r.Counters = r.counters()
		}
		st.WireGuard.Devices = append(st.WireGuard.Devices, r.WireGuardDevice)
		problems = append(problems, r.problems()...)
	}
	st.AddProblems(problems) // a second call would skip the nodes that the first family names
	for family, r := range reports {
		if st.WireGuard != nil && r.Name == "" && !snap.Felix.WireGuard.Devices[family].Enabled && slices.ContainsFunc(snap.Pools, func(p model.Pool) bool {
			return model.FamilyIndex(p.CIDR.Addr().Is6()) == family && snap.IsPodPool(&p)
		}) {
			st.WireGuard.Clear = append(st.WireGuard.Clear, familyNames[family])
		}
	}
}

func (r *report) counters() (out []status.WireGuardPeer) {
	_ = configure(func(c *wgctrl.Client) error { // the next pass reports a missing device
		d, err := c.Device(r.Name)
		if err != nil {
			return err
		}
		for _, p := range d.Peers {
			out = append(out, status.WireGuardPeer{
				PublicKey: p.PublicKey.String(), Endpoint: addrPort(p.Endpoint), Handshake: p.LastHandshakeTime, Sent: p.TransmitBytes, Received: p.ReceiveBytes,
			})
		}
		return nil
	})
	return out
}

func (r *report) problems() (out []model.Problem) {
	effect := "is not encrypted"
	if r.plan.required {
		effect = "is dropped"
	}
	add := func(kind *fault.Kind, nodes []string, format string, args ...any) {
		for i, node := range nodes[:min(len(nodes), maxProblems)] {
			text := fmt.Sprintf(format, args...)
			if more := len(nodes) - maxProblems; i == maxProblems-1 && more > 0 {
				text += fmt.Sprintf(" (also %d more nodes)", more)
			}
			out = append(out, model.Problem{Code: kind.Code, Object: model.Object{Kind: "Node", Name: node}, Message: text, Ignored: true})
		}
	}
	add(faultNoKey, r.NoKey, "has published no WireGuard key for %s, no address, or those of another node, so its pods' traffic %s; run causewayctl status on it", r.Family, effect)
	add(faultNoHandshake, r.NoHandshake, "has no WireGuard handshake for %s with this node, or has stopped replying; check that it runs, that its address is routed, and that UDP port %d is open in both directions", r.Family, r.Port)
	add(faultMTU, r.narrow, "gets small packets through WireGuard for %s, but none of %d bytes; raise the MTU of the path, or lower wireguardMTU%s", r.Family, r.MTU, r.suffix)
	if r.plan.unrouted > 0 && !r.Draining {
		out = append(out, model.Problem{Code: faultPool.Code, Object: model.Object{Kind: "IPAMBlock", Name: "*"}, Ignored: true, Message: fmt.Sprintf(
			"%d %s blocks lie inside a subnet of the nodes, so their pods' traffic %s; use a pool outside that subnet for WireGuard", r.plan.unrouted, r.Family, effect)})
	}
	if r.plan.required {
		for _, pool := range r.plan.overlaps {
			out = append(out, model.Problem{Code: faultPool.Code, Object: model.Object{Kind: v3.KindIPPool, Name: pool}, Field: ".spec.cidr", Ignored: true,
				Message: "overlaps a subnet of the nodes, so WireGuard's required mode drops the pods' packets to other machines in the pool; use a pool outside that subnet"})
		}
	}
	if len(r.unclaimed) > 0 {
		out = append(out, model.Problem{Code: faultPool.Code, Object: model.Object{Kind: v3.KindIPPool, Name: "*"}, Field: ".spec.cidr", Ignored: true, Message: fmt.Sprintf(
			"WireGuard's required mode has dropped packets to %s, inside a pool and outside all blocks; if other machines have such addresses, use another pool, or add an IPReservation so that hosts reach them",
			strings.Join(r.unclaimed, ", "))})
	}
	config := model.Object{Kind: v3.KindFelixConfiguration, Name: "default"}
	if r.old.count > 0 {
		out = append(out, model.Problem{Code: faultOld.Code, Object: config, Field: ".spec.wireguardEnabled" + r.suffix, Ignored: true, Message: fmt.Sprintf(
			"the traffic of %s to pods of other nodes, such as %s, began before the tunnel and %s; restart the clients",
			plural.Count(r.old.count, "connection", "connections"), r.old.example, effect)})
	}
	if r.fragmented > 0 {
		out = append(out, model.Problem{Code: faultMTU.Code, Object: config, Field: ".spec.wireguardMTUV6", Ignored: true, Message: fmt.Sprintf(
			"the uplink's MTU of %d is too small for IPv6 in WireGuard, so large packets are sent in fragments; raise it to %d",
			r.fragmented, model.MinMTUIPv6+model.TunnelWireGuard6.Overhead())})
	}
	return out
}
