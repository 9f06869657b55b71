package bgp

import (
	"fmt"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// This file has the inputs of the export policy that come from pools and the BGPConfiguration.

// The export policy matches these large communities of the reserved AS 4294967295, and removes them.
const (
	// UnexportedMark is on a route inside a pool with disableBGPExport. Only a BGPFilter's Accept rule exports it.
	UnexportedMark = "4294967295:7:0"
	// PodLinkMark is on a borrowed address, whose interface in a BGPFilter is PodLink.
	PodLinkMark = "4294967295:9:0"
)

// PodLink stands for the name of any pod's interface. It matches the patterns that do not depend on the name's digits.
const PodLink = "cali???????????"

// maxAddedBytes limits the communities that prefixAdvertisements add to a re-advertised route. A route with
// MaxCommunityBytes must still fit a message after this and a filter's operations.
const maxAddedBytes = 600

func (a Advert) with(mark string) Advert {
	a.Communities = model.RouteAttributes{Communities: a.Communities}.Merge(model.RouteAttributes{Communities: []string{mark}}).Communities
	return a
}

// markUnexported adds UnexportedMark to a Service route inside a pool with disableBGPExport.
func (b *builder) markUnexported(a Advert) Advert {
	if pool := b.pool(a.Prefix); pool != nil && pool.DisableBGPExport {
		return a.with(UnexportedMark)
	}
	return a
}

// checkUnexportedServices reports each pool whose disableBGPExport applies to Service addresses.
func (b *builder) checkUnexportedServices() {
	ranges := b.Snapshot.BGP.Services.All()
	for i := range b.Snapshot.Pools {
		pool := &b.Snapshot.Pools[i]
		j := slices.IndexFunc(ranges, pool.CIDR.Overlaps)
		if !pool.DisableBGPExport || j < 0 {
			continue
		}
		b.problems = append(b.problems, model.Problem{
			Object: model.Object{Kind: "IPPool", Name: pool.Name}, Field: ".spec.disableBGPExport", Ignored: true,
			Message: fmt.Sprintf("also applies to the Service range %s: Service routes inside the pool are advertised only if a BGPFilter accepts them; remove the field to advertise them", ranges[j]),
		})
	}
}

// markBorrowed adds PodLinkMark to the pod addresses outside the node's blocks, if a filter matches on interfaces. Calico
// exports these from the kernel's routes. A host route that replaces a block has no interface, like the block.
func (b *builder) markBorrowed(s *Speaker) {
	if !FiltersMatchInterface(s.Filters) {
		return
	}
	for i, a := range s.Adverts {
		if !a.Prefix.IsSingleIP() || !slices.Contains(b.Local, a.Prefix.Addr()) {
			continue
		}
		inOwnBlock := slices.ContainsFunc(b.Snapshot.Blocks, func(blk model.Block) bool { return blk.Node == b.Node && within(a.Prefix, blk.CIDR) })
		if !inOwnBlock {
			s.Adverts[i] = a.with(PodLinkMark)
		}
	}
}

// prefixCommunities returns the entries of prefixAdvertisements that apply to re-advertised routes.
func (b *builder) prefixCommunities() (out []model.PrefixCommunities) {
	for _, e := range b.Snapshot.BGP.PrefixCommunities {
		if communitiesSize(b.communities(e.CIDR)) > maxAddedBytes {
			b.problems = append(b.problems, model.Problem{
				Object: model.Object{Kind: "BGPConfiguration", Name: "default"}, Field: ".spec.prefixAdvertisements", Ignored: true,
				Message: fmt.Sprintf("gives %s over %d communities, or %d large ones, so only the node's own routes get them; shorten the lists",
					e.CIDR, maxAddedBytes/communityBytes, maxAddedBytes/largeCommunityBytes),
			})
		} else if len(e.Communities) > 0 {
			out = append(out, e)
		}
	}
	return out
}
