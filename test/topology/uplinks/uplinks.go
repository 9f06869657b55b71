// Package uplinks has the scenarios for nodes with two uplinks, with numbered or unnumbered links. Each scenario
// restores the fabric.
package uplinks

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// Fabric is a running topology. Each node has at least one pod, and the uplinks eth1 and eth2.
type Fabric struct {
	*scenario.Fabric
	// Far is the node whose pods exchange traffic with n1's pods.
	Far string
	// ToR is the FRR router at the other end of n1's eth1. Port is the ToR's interface on that link.
	ToR, Port string
	// ASN and FarASN are the AS numbers of n1 and Far.
	ASN, FarASN string
	// PeerLine is the line of peers.yaml that identifies the BGPPeer between n1 and ToR.
	PeerLine string
	// Peers returns the addresses of a node's two peers for a family, the peer on eth1 first.
	Peers func(n *lab.Node, v6 bool) ([]netip.Addr, error)
	// Learned returns the prefixes that a node advertises in addition to its blocks. It is optional.
	Learned func(n *lab.Node, v6 bool) []netip.Prefix
	// BFD is true if all sessions use BFD.
	BFD bool
	// Back returns nil if the routers have all expected paths to n1's blocks. It is optional.
	Back func(ctx context.Context, blocks []netip.Prefix) error
	Rogue
}

// sessions returns the addresses of all peers of a node.
func (f *Fabric) sessions(n *lab.Node) ([]netip.Addr, error) {
	v4, err := f.Peers(n, false)
	v6, err6 := f.Peers(n, true)
	all := slices.Concat(v4, v6)
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all), errors.Join(err, err6)
}

// Up returns nil if exactly the node's expected sessions are established and its speaker is in sync.
func (f *Fabric) Up(n *lab.Node, st status.Status) error {
	peers, err := f.sessions(n)
	if err != nil {
		return err
	}
	if f.BFD {
		err = operator.BFDUp(st, peers...)
	} else {
		err = operator.Established(st, peers...)
	}
	if err == nil && !st.Speaker.Synced {
		err = fmt.Errorf("%s: the speaker is not in sync", n)
	}
	return err
}

// AwaitHealthy waits until every node has all sessions up, and next hops on both uplinks for the other nodes' prefixes.
func (f *Fabric) AwaitHealthy(t *testing.T) {
	t.Helper()
	ctx := scenario.Context(t, 10*time.Minute) // each wait has its own deadline
	var all [2][]netip.Prefix                  // by family
	own := map[netip.Prefix]*lab.Node{}
	for _, n := range f.Agents() {
		st := operator.Await(t, time.Minute, n, "all sessions", func(st status.Status) error { return f.Up(n, st) })
		for i, v6 := range []bool{false, true} {
			has := operator.BlocksOf(st, v6)
			if f.Learned != nil {
				has = append(has, f.Learned(n, v6)...)
			}
			for _, p := range has {
				own[p] = n
			}
			all[i] = append(all[i], has...)
		}
	}
	for _, n := range f.Agents() {
		for i, v6 := range []bool{false, true} {
			scenario.Eventually(t, 20*time.Second, n.Name()+" uses both uplinks", func() error {
				others := slices.DeleteFunc(slices.Clone(all[i]), func(p netip.Prefix) bool { return own[p] == n })
				return f.overBoth(ctx, n, v6, others)
			})
		}
	}
	if f.Back != nil {
		blocks := operator.Status(t, f.Node("n1")).Blocks
		scenario.Eventually(t, 20*time.Second, "the routers have all paths to n1", func() error { return f.Back(ctx, blocks) })
	}
}

// overBoth returns nil if the node's route to each prefix in to has a next hop on both uplinks.
func (f *Fabric) overBoth(ctx context.Context, n *lab.Node, v6 bool, to []netip.Prefix) error {
	gateways, err := f.Peers(n, v6)
	if err != nil {
		return err
	}
	for i := range gateways {
		gateways[i] = gateways[i].WithZone("")
	}
	rs, err := operator.RoutesOf(ctx, n, v6)
	if err != nil {
		return err
	}
	for _, p := range to {
		if err := rs.Via(p, gateways...); err != nil {
			return err
		}
	}
	return nil
}

// ends returns a pod of n1 and a pod of Far.
func (f *Fabric) ends() (here, there *lab.Pod) {
	return f.Node("n1").Pods()[0], f.Node(f.Far).Pods()[0]
}

// Streams starts a packet stream in each direction between a pod of n1 and a pod of Far.
func (f *Fabric) Streams(ctx context.Context, t *testing.T) operator.Streams {
	t.Helper()
	here, there := f.ends()
	return operator.StartStreams(ctx, t, here, there)
}

// flows starts 64 flows in each direction, with a total of pps packets per second per direction.
func (f *Fabric) flows(ctx context.Context, t *testing.T, pps int) operator.Streams {
	t.Helper()
	here, there := f.ends()
	return operator.Streams{
		scenario.Stream(ctx, t, traffic.Config{From: here, To: there, Target: there.Address(false), Flows: 64, PPS: pps}),
		scenario.Stream(ctx, t, traffic.Config{From: there, To: here, Target: here.Address(true), Flows: 64, PPS: pps}),
	}
}

// deferral is longer than any peer retains stale routes.
const deferral = 12 * time.Second
