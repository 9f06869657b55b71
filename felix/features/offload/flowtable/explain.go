package flowtable

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// ExplainPacket returns whether connections like the packet's are offloaded, or the reason why not. The packet has the
// destination after DNAT; its source port is ignored. The result is empty if offload is disabled, and unless the node
// forwards the packet from or to one of its pods.
func (o *Offload) ExplainPacket(ctx context.Context, p trace.Packet) string {
	st := o.Status()
	if st == nil || p.In == "" || p.Out == "" || !isPod(p.In) && !isPod(p.Out) {
		return ""
	}
	const no = "not offloaded: "
	switch {
	case st.Inactive != "":
		return no + st.Inactive
	case p.Protocol != model.ProtocolTCP && p.Protocol != model.ProtocolUDP:
		return no + "the flowtable takes only TCP and UDP"
	case slices.ContainsFunc(o.wanted().balanced, func(n netip.Prefix) bool { return n.Contains(cmp.Or(p.FirstDst, p.Dst)) }):
		return no + "the address is in a balanced range, and the balancer must see each packet"
	case slices.Contains(o.wanted().dnsPorts, p.DstPort):
		return no + "DNS uses this port, and policy by name must see its answers"
	}
	var have contents
	if err := o.cfg.Within(func() (err error) { have, err = read(); return err }); err != nil {
		return "unknown: " + err.Error()
	}
	for _, end := range []podAddress{{p.In, p.Src}, {p.Out, p.Dst}} {
		switch {
		case have.pods[end] || have.others[end.link]:
		case st.Excluded[end.link] != "":
			return no + end.link + " is excluded: " + st.Excluded[end.link]
		case isPod(end.link) || isTunnel(end.link):
			return no + fmt.Sprintf("the flowtable does not have %s on %s", end.addr, end.link)
		case o.wanted().detect:
			return no + end.link + " was not detected as an uplink; set nftablesFlowTableDataIfacePattern"
		default:
			return no + end.link + " does not match nftablesFlowTableDataIfacePattern"
		}
	}
	open, offloaded := 0, 0
	err := o.flows.Flows(ctx, []netip.Addr{p.Src}, func(f *conntrack.Flow) {
		if f.Protocol == p.Protocol && f.Source.Addr() == p.Src && f.Destination == netip.AddrPortFrom(p.Dst, p.DstPort) {
			if open++; f.Offloaded {
				offloaded++
			}
		}
	})
	switch {
	case err != nil:
		return "unknown: " + err.Error()
	case open == 0:
		return "eligible for offload; no such connection is open"
	}
	return fmt.Sprintf("offloaded: %d of %d tracked connections", offloaded, open)
}
