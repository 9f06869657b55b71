package wireguard

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/model"
)

// scanInterval is the shortest time between two walks of the conntrack table.
const scanInterval = 5 * time.Second

// oldConnections are the connections to remote pods that began before the tunnel, with a source outside the node's
// blocks. Their replies do not enter the tunnel, and the kernel cannot change the NAT of a connection.
type oldConnections struct {
	count   int
	example string
}

// scheduleScan requests a search for old connections if a peer was confirmed, or the mode or the pools have changed. A
// new block has no connections yet (I8).
func (t *tunnel) scheduleScan(confirmed bool) {
	p, last := t.plan, t.scanned
	if confirmed || last == nil || last.required != p.required || last.complete != p.complete || !slices.Equal(last.pods, p.pods) {
		t.scanDue = earliest(t.scanDue, time.Now().Add(settleTime))
	}
	t.scanned = p
}

// scan counts the old connections if that is due, and again until none is left. Required mode drops their packets, so
// it deletes their entries: a TCP connection is then reset, and other flows continue through the tunnel. A TCP
// connection without NAT keeps its entry. Its next packet from the pod would pass as a connection to the node's address.
func (t *tunnel) scan(ctx context.Context, addr netip.Addr) error {
	begin := time.Now()
	if t.scanDue.IsZero() || begin.Before(t.scanDue) {
		return nil
	}
	table := conntrack.NewTable()
	own, err := table.Own(ctx)
	var found oldConnections
	if err == nil {
		_, err = table.Delete(ctx, uint8(addressFamily(t.family)), func(f *conntrack.Flow) bool {
			tcp := f.Protocol == model.ProtocolTCP
			if _, local := own[f.ReplyTo.Addr()]; tcp && !f.Established() || !t.isOld(f, addr, local) {
				return false
			}
			if t.plan.required && (!tcp || f.ReplyTo != f.Source || f.First != f.Destination) {
				return true
			}
			if found.count++; found.count == 1 {
				found.example = fmt.Sprintf("%s to %s", f.Source, f.First)
			}
			return false
		})
	}
	if err != nil {
		return fmt.Errorf("search for connections that are not encrypted: %w", err)
	}
	if t.old, t.scanDue = found, (time.Time{}); found.count > 0 {
		t.scanDue = begin.Add(min(max(scanInterval, costFactor*time.Since(begin)), maxResync))
	}
	return nil
}

// isOld reports whether a flow to a tunnel's peer has a source that the tunnel does not carry. addr is the device's
// address. local is set if the flow's source, after NAT, is an address of this node.
func (t *tunnel) isOld(f *conntrack.Flow, addr netip.Addr, local bool) bool {
	source := f.ReplyTo.Addr()
	if f.Zone != 0 || source == addr {
		return false
	}
	ofPod := t.plan.inPods(source) && !slices.Contains(t.plan.hosts, source)
	return (local && f.ReplyTo != f.Source || !ofPod && (local || f.First != f.Destination)) && t.entersTunnel(f.Destination.Addr())
}

// entersTunnel reports whether the longest route to an address leads to the device.
func (t *tunnel) entersTunnel(to netip.Addr) bool {
	if !t.plan.inPods(to) {
		return false
	}
	for bits := to.BitLen(); bits >= 0; bits-- {
		if kind, found := t.routes[routeKey{netip.PrefixFrom(to, bits).Masked(), metricNormal}]; found {
			return kind == toDevice
		}
	}
	return false
}
