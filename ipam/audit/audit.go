// Package audit compares the IPAMBlocks of a cluster with the addresses that the agents' pods use. It does no I/O and
// releases nothing. Agents and the controller free unused addresses themselves (ipam/leaks.go,
// ipam/controller/departed.go).
package audit

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// Input is the cluster's state. Its parts must be read at about the same time.
type Input struct {
	Blocks []*ipam.Block
	// Held has the endpoints of each node whose agent responded. Nodes lists all nodes of the cluster.
	Held  map[string][]model.Endpoint
	Nodes []string
	Pools map[string]netip.Prefix // by name
}

// The kinds of a Finding, most severe first.
const (
	Twice      = "used twice"
	Unrecorded = "unrecorded"
	Leaked     = "leaked"
)

// Finding is an address about which blocks and agents disagree.
type Finding struct {
	Kind    string     `json:"kind"`
	Address netip.Addr `json:"address"`
	Why     string     `json:"why"`
}

// Pool is the usage of one pool.
type Pool struct {
	Name   string       `json:"name"`
	CIDR   netip.Prefix `json:"cidr"`
	Blocks int          `json:"blocks"`
	// Addresses counts all addresses of the pool's blocks. InUse are allocated to pods and tunnels. The next two
	// fields count those preallocated by nodes for new pods, and those in cooldown after a release.
	Addresses    int `json:"addresses"`
	InUse        int `json:"inUse"`
	Preallocated int `json:"putBy"`
	CoolingDown  int `json:"resting"`
	// Absent counts the addresses of InUse that are kept for workloads without a pod.
	Absent int `json:"absent,omitempty"`
	// Unclaimed is the percentage of the pool that is in no block.
	Unclaimed float64 `json:"unclaimed"`
}

// holder identifies the pod that uses an address.
type holder struct{ node, pod, container string }

func (h holder) String() string { return fmt.Sprintf("%s on %s", cmp.Or(h.pod, h.container), h.node) }

// Check finds addresses that two pods use, that a pod uses without an allocation, and that are allocated to no
// existing pod. It skips the allocations of existing nodes whose agent did not respond.
func Check(in Input) []Finding {
	var out []Finding
	add := func(kind string, a netip.Addr, format string, args ...any) {
		out = append(out, Finding{kind, a, fmt.Sprintf(format, args...)})
	}
	held := map[netip.Addr][]holder{}
	endpoints := map[netip.Addr][]model.Endpoint{}
	for _, node := range sorted(in.Held) {
		for _, ep := range in.Held[node] {
			h := holder{node, strings.Trim(ep.Namespace+"/"+ep.Pod, "/"), ep.Key.ContainerID}
			for _, a := range ep.Addresses {
				held[a] = append(held[a], h)
				endpoints[a] = append(endpoints[a], ep)
				if Duplicate(endpoints[a]) {
					add(Twice, a, "%s, and %s", held[a][0], h)
				}
			}
		}
	}
	recorded := map[netip.Addr]bool{}
	for _, b := range in.Blocks {
		a := b.CIDR.Addr()
		for _, s := range b.Slots {
			users, used := held[a]
			node := s.Attrs[ipam.AttrNode]
			_, responded := in.Held[node]
			stash, stashed := strings.CutPrefix(s.Handle, ipam.StashPrefix)
			switch {
			case s.Handle == "" || !s.ReleasedAt.IsZero(): // free
			case s.Persistent():
				recorded[a] = true
				out = append(out, in.checkPersistent(a, s, users)...)
			case stashed: // a new pod's address stays in its node's stash until the block is written
				recorded[a] = !used || users[0].node == stash
			case used:
				recorded[a] = true
				if h := users[0]; !strings.HasSuffix(s.Handle, "."+h.container) {
					add(Unrecorded, a, "%s uses it, but block %s allocates it to %s", h, b.CIDR, s.Handle)
				}
			case strings.Contains(s.Handle, "-tunnel-addr-"): // a node's tunnel address
			case responded:
				add(Leaked, a, "block %s allocates it to %s on %s, where no pod uses it; the agent frees it after leakGracePeriod", b.CIDR, s.Handle, node)
			case node != "" && !slices.Contains(in.Nodes, node):
				add(Leaked, a, "block %s allocates it to %s on the deleted node %s; the controller frees it after --node-grace", b.CIDR, s.Handle, node)
			}
			a = a.Next()
		}
	}
	for a, users := range held {
		if !recorded[a] && in.pool(a) != "" {
			add(Unrecorded, a, "%s uses it, but no block records that: another pod may get it", users[0])
		}
	}
	rank := []string{Twice, Unrecorded, Leaked}
	slices.SortFunc(out, func(x, y Finding) int {
		return cmp.Or(cmp.Compare(slices.Index(rank, x.Kind), slices.Index(rank, y.Kind)), x.Address.Compare(y.Address), strings.Compare(x.Why, y.Why))
	})
	return out
}

func sorted[V any](m map[string]V) []string {
	out := make([]string, 0, len(m))
	for k := range m {
		out = append(out, k)
	}
	slices.Sort(out)
	return out
}

// pool returns the name of the pool that contains a, or "".
func (in *Input) pool(a netip.Addr) string {
	for name, p := range in.Pools {
		if p.Contains(a) {
			return name
		}
	}
	return ""
}

// Usage returns the usage of each pool, fullest first.
func Usage(in Input) []Pool {
	pools := map[string]*Pool{}
	for name, cidr := range in.Pools {
		pools[name] = &Pool{Name: name, CIDR: cidr, Unclaimed: 100}
	}
	for _, b := range in.Blocks {
		p := pools[in.pool(b.CIDR.Addr())]
		if p == nil {
			continue
		}
		p.Blocks++
		p.Addresses += len(b.Slots)
		p.Unclaimed -= 100 / float64(uint64(1)<<min(b.CIDR.Bits()-p.CIDR.Bits(), 63))
		for _, s := range b.Slots {
			switch {
			case !s.ReleasedAt.IsZero():
				p.CoolingDown++
			case strings.HasPrefix(s.Handle, ipam.StashPrefix):
				p.Preallocated++
			case s.Vacant():
				p.InUse++
				p.Absent++
			case s.Handle != "":
				p.InUse++
			}
		}
	}
	out := make([]Pool, 0, len(pools))
	for _, p := range pools {
		p.Unclaimed = max(p.Unclaimed, 0)
		out = append(out, *p)
	}
	slices.SortFunc(out, func(x, y Pool) int {
		return cmp.Or(cmp.Compare(x.Unclaimed, y.Unclaimed), strings.Compare(x.Name, y.Name))
	})
	return out
}
