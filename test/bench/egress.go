package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
)

// natOutgoingIn begins the name of a side that the page omits.
const natOutgoingIn = "natOutgoing in "

// egressBench compares a client of an egress address with a pod on the same node that uses natOutgoing. Both send to the
// server of the shipped topology. n3 reaches the holder through the tunnel and the spine, and n1 is the holder.
func (b *bench) egressBench(ctx context.Context) error {
	return b.withTwins(ctx, "deploy/containerlab/egress/egress.clab.yml", "cwb-egress", func(labs twins) error {
		for _, f := range labs {
			if err := b.poll(ctx, lab.Slow(time.Minute), "the sessions", func() error { return f.Established(ctx) }); err != nil {
				return err
			}
		}
		if err := b.compareEgress(ctx, labs, "n3", "egress address"); err != nil {
			return err
		}
		return b.compareEgress(ctx, labs, "n1", "egress address on its holder")
	})
}

// compareEgress measures the pods of one node.
func (b *bench) compareEgress(ctx context.Context, labs twins, node, name string) (err error) {
	var pods [2][2]*wire // by lab
	for i, f := range labs {
		server := &wire{to: f.Node("server"), at: netip.MustParseAddr("192.0.2.10")}
		if pods[i], err = b.egressPods(ctx, f.Node(node), server); err != nil {
			return err
		}
	}
	sides := []side{{wire: pods[0][0]}, {wire: pods[0][1], name: "natOutgoing"}, {wire: pods[1][0], name: b.twinName()}}
	// The second lab's other pod runs too. Otherwise the first lab's nodes would be in the CPU's caches more often.
	sides = append(sides, side{wire: pods[1][1], name: natOutgoingIn + b.twinName()})
	for _, p := range []pattern{bulk(1), onePacket} {
		if err := b.compareSlices(ctx, name, sides, p, b.size.sliced); err != nil {
			return err
		}
	}
	stop, err := sides[0].listen(connectPort)
	if err != nil {
		return err
	}
	defer stop()
	turns := make([][]float64, b.size.pairs)
	for i := range turns {
		turns[i] = make([]float64, 2)
		err := inTurns(i, func(k int) (err error) {
			turns[i][k], err = sides[k].connections(1500)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s, new connections: %w", name, err)
		}
	}
	b.compareTurns(name+", new connections", "/s", sides[:2], turns)
	return nil
}

// egressPods adds a client and another pod to a node, and waits until the server sees the right source of each.
func (b *bench) egressPods(ctx context.Context, n *lab.Node, server *wire) (sides [2]*wire, err error) {
	number := n.Name()[1:]
	for i, side := range []struct {
		source string
		ips    []netip.Addr
	}{
		{"198.51.100.1", nil},
		{"10.1." + number + ".1", []netip.Addr{netip.MustParseAddr("10.245." + number + ".1")}},
	} {
		pod, err := n.AddPod(ctx, fmt.Sprint("pod", i), lab.PodOptions{IPs: side.ips})
		if err != nil {
			return sides, err
		}
		sides[i] = &wire{pod, server.to, server.at}
		if err := b.poll(ctx, lab.Slow(time.Minute), "a ping", func() error { return reaches(ctx, sides[i]) }); err != nil {
			return sides, err
		}
		if source, err := sides[i].source(); err != nil || source.String() != side.source {
			return sides, errors.Join(err, fmt.Errorf("the server sees %s as %s, want %s", pod, source, side.source))
		}
	}
	return sides, nil
}

// source returns the address from which the target sees a new connection.
func (w *wire) source() (netip.Addr, error) {
	from, to, err := w.dial()
	if err != nil {
		return netip.Addr{}, err
	}
	defer from.Close()
	defer to.Close()
	peer, err := unix.Getpeername(int(to.Fd()))
	if err != nil {
		return netip.Addr{}, err
	}
	return netip.AddrFrom4(peer.(*unix.SockaddrInet4).Addr), nil
}
