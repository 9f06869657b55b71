package controlplane

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// egressFile is the state file with the held egress addresses. The next agent advertises them until its dataplane has
// set its own (I3).
const egressFile = "egress-holds"

// SetEgress sets the egress addresses for which this node is ready to translate.
func (c *ControlPlane) SetEgress(holds []model.EgressHold) { c.plan.setEgress(holds) }

// UnadvertisedEgress returns why no router receives a held egress address, or "".
func (c *ControlPlane) UnadvertisedEgress(addr netip.Addr) string {
	c.plan.mu.Lock()
	defer c.plan.mu.Unlock()
	if s := c.plan.speaker; s != nil && s.Unadvertised[addr] != (model.Problem{}) {
		return s.Unadvertised[addr].String()
	}
	return ""
}

// egressWarmUp is the time from the first sync after a boot until the node may become the active holder. Its learned
// routes reach the kernel meanwhile, and the fabric learns the route to the node.
const egressWarmUp = time.Second

// warmedUp ends the demotion of a node that has booted.
func (p *plan) warmedUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	was := p.cold
	if p.cold = false; was && p.speaker != nil && len(p.speaker.Egress) > 0 {
		p.apply()
	}
}

// savedHold is one line of egressFile.
type savedHold model.EgressHold

func (h savedHold) String() string { return fmt.Sprintf("%s,%d", h.Addr, h.Rank) }

func parseHold(line string) (h model.EgressHold, err error) {
	addr, rank, _ := strings.Cut(line, ",")
	if h.Addr, err = netip.ParseAddr(addr); err != nil {
		return h, err
	}
	if h.Rank, err = strconv.Atoi(rank); err == nil && (h.Rank < 0 || h.Rank >= model.MaxEgressHolders) {
		err = fmt.Errorf("rank %d is out of range", h.Rank)
	}
	return h, err
}

func (p *plan) setEgress(holds []model.EgressHold) {
	holds = slices.SortedFunc(slices.Values(holds), func(a, b model.EgressHold) int { return a.Addr.Compare(b.Addr) })
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.Equal(holds, p.egress) {
		return
	}
	p.egress = holds
	lines := make([]savedHold, len(holds))
	for i, h := range holds {
		lines[i] = savedHold(h)
	}
	if err := rundir.SaveList(p.dir.Path(egressFile), lines); err != nil {
		p.log.Warn("cannot save the egress addresses; they move to another node briefly at the next agent restart", "error", err)
	}
	p.update()
}

// isolated reports whether this node holds egress addresses and all its sessions with routers count as down. It must
// then not attract egress traffic over its sessions with other nodes.
func (p *plan) isolated() bool {
	routers := p.speaker.EgressRouters()
	return len(routers) > 0 && slices.Equal(routers, p.uplinks.routers)
}
