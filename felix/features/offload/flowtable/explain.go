package flowtable

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
)

// ExplainPacket returns whether connections like the packet's are offloaded, or the reason why not. The packet has the
// destination after DNAT; its source port is ignored. The result is empty if offload is disabled, and unless the node
// forwards the packet from or to one of its pods.
func (o *Offload) ExplainPacket(ctx context.Context, p trace.Packet) string {
	st := o.Status()
	if st == nil || !members.Forwarded(p) {
		return ""
	}
	const no = "not offloaded: "
	if st.Inactive != "" {
		return no + st.Inactive
	}
	var have contents
	if err := o.cfg.Within(func() (err error) { have, err = read(); return err }); err != nil {
		return "unknown: " + err.Error()
	}
	have.Excluded = st.Excluded
	if reason := have.Explain(p, o.wanted()); reason != "" {
		return no + reason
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
