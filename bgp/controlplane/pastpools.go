package controlplane

import (
	"log/slog"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// pastPools records the CIDRs of all pools since the node booted. Pods on other nodes may still run in a deleted pool,
// so routes inside these CIDRs are accepted. A state file keeps them for the next agent.
type pastPools struct {
	path  string
	known []netip.Prefix // sorted
}

func (p *pastPools) load(path string) {
	p.path, p.known = path, rundir.LoadList(path, netip.ParsePrefix)
}

func (p *pastPools) add(snap *model.Snapshot, log *slog.Logger) {
	known := slices.Clone(p.known) // the applied speaker refers to the old slice
	for i := range snap.Pools {
		known = append(known, snap.Pools[i].CIDR)
	}
	slices.SortFunc(known, bgp.ComparePrefix)
	if known = slices.Compact(known); slices.Equal(known, p.known) {
		return
	}
	p.known = known
	if err := rundir.SaveList(p.path, known); err != nil {
		log.Warn("cannot save the pools' CIDRs; the next agent will reject routes to pods in deleted pools", "error", err)
	}
}
