package explain

import (
	"fmt"
	"net/netip"
	"slices"
)

// annotateDenial adds to a denial by policy the translations of earlier nodes, which the denying node cannot know.
func (w *walk) annotateDenial(h *Hop, q HopRequest) *Hop {
	i := slices.IndexFunc(h.Steps, func(s Step) bool { return s.Place == PlacePolicy && s.Verdict == Stops })
	if i < 0 || q.Reply {
		return h
	}
	out := *h // the trips of a connection may share h
	out.Steps = slices.Clone(h.Steps)
	if w.service.node != "" && w.service.node != h.Node {
		out.Steps[i].What += fmt.Sprintf("; policy sees the destination %s, after the translation of %s on %s", netip.AddrPortFrom(q.To, q.Port), w.service.address, w.service.node)
	}
	for s, client := range w.sources {
		if s.addr == q.From && s.node != h.Node {
			out.Steps[i].What += fmt.Sprintf("; policy sees the source %s, after the translation of %s on %s", q.From, client, s.node)
		}
	}
	return &out
}

// checkTracked stops an untracked reply on a node that translated the request, because it is not translated back.
func (w *walk) checkTracked(h *Hop, q HopRequest, masqueraded bool) *Hop {
	if !q.Reply || !h.Untracked || w.untracked[h.Node] || !masqueraded && h.Node != w.service.node {
		return h
	}
	out := &Hop{Node: h.Node, In: h.In, InMTU: h.InMTU, Untracked: true}
	if i := slices.IndexFunc(h.Steps, func(s Step) bool { return s.Place == PlaceConntrack }); i >= 0 {
		out.Steps = slices.Clone(h.Steps[:i+1])
	}
	out.Stop(PlaceConntrack, "exclude translated connections from the NOTRACK rule", "the reply is untracked, so the translation of the request is not reversed")
	return out
}
