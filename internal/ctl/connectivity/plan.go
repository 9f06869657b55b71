package connectivity

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/probe"
	"github.com/causeway-net/causeway/internal/status"
)

// Family is an IP family.
type Family string

// The families.
const (
	IPv4 Family = "IPv4"
	IPv6 Family = "IPv6"
)

func familyOf(a netip.Addr) Family {
	if a.Is4() {
		return IPv4
	}
	return IPv6
}

// pick returns the first address of the family, or the zero Addr.
func (f Family) pick(addrs []netip.Addr) netip.Addr {
	if i := slices.IndexFunc(addrs, func(a netip.Addr) bool { return familyOf(a) == f }); i >= 0 {
		return addrs[i]
	}
	return netip.Addr{}
}

// expectedFamilies returns the families that pods have, and reports the pods that lack one of them. A family of the
// Service is also required if it is the primary one, or if an IPPool for it exists.
func (t *test) expectedFamilies(w *workload) (out []Family) {
	for _, f := range []Family{IPv4, IPv6} {
		used := slices.ContainsFunc(w.pods, func(p *pod) bool { return f.pick(p.addrs).IsValid() })
		if used {
			out = append(out, f)
		}
		clusterIP := f.pick(w.clusterIPs)
		if !used && (!clusterIP.IsValid() || len(w.pods) == 0) {
			continue
		}
		hasPool := slices.ContainsFunc(t.nodes[w.pods[0].node].status.Pools, func(p status.Pool) bool { return familyOf(p.CIDR.Addr()) == f })
		if !used && !hasPool && clusterIP != w.clusterIPs[0] {
			t.report.Notes = append(t.report.Notes, fmt.Sprintf("%s was not tested: Services have %[1]s addresses, but no %[1]s IPPool exists", f))
			continue
		}
		for _, p := range w.pods {
			if !f.pick(p.addrs).IsValid() {
				t.report.fail(diagnosis{NoAddress, p.node, fmt.Sprintf("the pod gets no %s address, although other pods or Services have one", f),
					fmt.Sprintf("add or enable an %s IPPool for workloads whose nodeSelector matches the node", f)}, nil)
			}
		}
	}
	return out
}

// check is one probe with its result. A probe from pod to pod covers both PodToPod and FullMTU.
type check struct {
	kind     Kind
	family   Family
	from, to *pod // for NodeToPod, the sender is the node of from; to is nil for PodToService
	address  netip.Addr
	probe.Result
}

func (c *check) tooBig() bool { return c.Passed() && c.Largest < c.MTU }
func (c *check) passed() bool { return c.Passed() && !c.tooBig() }

// maxFullMesh is the largest number of pods for which all pairs are tested.
const maxFullMesh = 8

// pairs returns senders and receivers. pods must be sorted by group. Above maxFullMesh, each pod sends to the next pod
// of its group and to one pod of each adjacent group. Every pod is then a sender and a receiver, and the work is linear.
func pairs(pods []*pod) (out [][2]*pod) {
	var groups [][]*pod
	for i, p := range pods {
		if i == 0 || p.group != pods[i-1].group {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], p)
	}
	for g, group := range groups {
		next, previous := groups[(g+1)%len(groups)], groups[(g+len(groups)-1)%len(groups)]
		for i, p := range group {
			receivers := []*pod{group[(i+1)%len(group)], next[i%len(next)], previous[i%len(previous)]}
			if len(pods) <= maxFullMesh {
				receivers = pods
			}
			for j, to := range receivers {
				if to != p && slices.Index(receivers, to) == j {
					out = append(out, [2]*pod{p, to})
				}
			}
		}
	}
	return out
}

// plan returns the checks of a workload.
func plan(w *workload, families []Family) (out []*check) {
	for _, f := range families {
		pods := slices.DeleteFunc(slices.Clone(w.pods), func(p *pod) bool { return !f.pick(p.addrs).IsValid() })
		for _, pair := range pairs(pods) {
			for _, kind := range []Kind{PodToPod, NodeToPod} {
				out = append(out, &check{kind: kind, family: f, from: pair[0], to: pair[1], address: f.pick(pair[1].addrs)})
			}
		}
		if a := f.pick(w.clusterIPs); a.IsValid() && slices.ContainsFunc(pods, func(p *pod) bool { return p.backend }) {
			for _, p := range pods {
				out = append(out, &check{kind: PodToService, family: f, from: p, address: a})
			}
		}
	}
	return out
}

// send runs the checks, with one command for each sending pod and node. It returns those that have a result.
func (t *test) send(ctx context.Context, w *workload, checks []*check) (done []*check) {
	type sender struct {
		pod  *pod
		host bool
	}
	var batches [][]*check
	index := map[sender]int{}
	for _, c := range checks {
		s := sender{c.from, c.kind == NodeToPod}
		if _, ok := index[s]; !ok {
			index[s], batches = len(batches), append(batches, nil)
		}
		batches[index[s]] = append(batches[index[s]], c)
	}
	errs := make([]error, len(batches))
	forEach(len(batches), func(i int) { errs[i] = t.sendBatch(ctx, w, batches[i]) })
	for i, batch := range batches {
		if errs[i] == nil {
			done = append(done, batch...)
			continue
		}
		t.report.fail(diagnosis{NotTested, batch[0].from.node, "the probe did not run: " + strings.TrimSpace(errs[i].Error()),
			"check the node's kubelet and its connection to the API server, or raise --timeout"}, nil)
	}
	return done
}

func (t *test) sendBatch(ctx context.Context, w *workload, batch []*check) (err error) {
	r := probe.Request{Settle: t.Settle}
	for _, c := range batch {
		target := probe.Target{To: netip.AddrPortFrom(c.address, probe.Port), FullSize: c.kind == PodToPod}
		if c.to != nil {
			target.Node = fleet.NodeAddresses(t.nodes[c.to.node].status)
		}
		r.Targets = append(r.Targets, target)
	}
	var results []probe.Result
	if first := batch[0]; first.kind == NodeToPod {
		results, err = t.fleet.ProbeFromNode(ctx, t.nodes[first.from.node].Node, r)
	} else {
		results, err = t.fleet.ProbeFromPod(ctx, w.namespace, first.from.name, r)
	}
	if err != nil {
		return err
	}
	for i, c := range batch {
		if c.Result = results[i]; r.Targets[i].FullSize && c.Passed() && c.MTU == 0 {
			return fmt.Errorf("read the pod's MTU: %s", c.Error)
		}
	}
	return nil
}
