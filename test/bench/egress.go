package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// egressBench compares a client of an egress address with a pod on the same node that uses natOutgoing. Both send to the
// server of the shipped topology. n3 reaches the holder through the tunnel and the spine, and n1 is the holder.
func (b *bench) egressBench(ctx context.Context) error {
	l, err := b.up(ctx, "deploy/containerlab/egress/egress.clab.yml", "cwb-egress")
	if err != nil {
		return err
	}
	defer b.down(ctx, l)
	server := &wire{to: l.Node("server"), at: netip.MustParseAddr("192.0.2.10")}
	stop, err := server.serve(ctx)
	if err != nil {
		return err
	}
	defer stop()
	end, err := server.listen(connectPort)
	if err != nil {
		return err
	}
	defer end()
	f := &fabric.Fabric{Lab: l}
	if err := b.poll(ctx, lab.Slow(time.Minute), "the sessions", func() error { return f.Established(ctx) }); err != nil {
		return err
	}
	for _, c := range []struct{ node, name string }{{"n3", "egress address, "}, {"n1", "egress address on its holder, "}} {
		sides, err := b.egressPods(ctx, l.Node(c.node), server)
		if err != nil {
			return err
		}
		for _, m := range []struct {
			name, unit string
			measure    func(*wire) (float64, error)
		}{
			{"TCP, 1 stream", "Gbit/s", func(w *wire) (float64, error) { return w.throughput(ctx, 1, time.Second) }},
			{"processor time of one packet", "µs", (*wire).packet},
			{"new connections", "/s", func(w *wire) (float64, error) { return w.connections(1500) }},
		} {
			comparison := &Comparison{Name: c.name + m.name, Versus: "natOutgoing", Unit: m.unit}
			for i := range b.size.pairs {
				var got [2]float64
				if err := inTurns(i, func(side int) (err error) {
					got[side], err = m.measure(sides[side])
					return err
				}); err != nil {
					return fmt.Errorf("%s: %w", comparison.Name, err)
				}
				comparison.add(got[0], got[1])
			}
			b.compare(comparison)
		}
	}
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
