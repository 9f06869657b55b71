package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

const (
	cutPort = 5203
	// cutInterval is the time between two packets in one direction, and the resolution of the result.
	cutInterval = 5 * time.Millisecond
	// cutSilence without a packet ends a measurement. It outlasts the second after which the flowtable returns.
	cutSilence = 1500 * time.Millisecond
)

// compareCuts measures the time from a policy change that forbids a UDP connection until its last packet arrives, with
// the flowtable and without it. The time includes the agent's read of the manifest. Only the server's node forbids the
// connection.
func (b *bench) compareCuts(ctx context.Context, f *fabric.Fabric, w *wire) error {
	flow, err := startDuplex(w)
	if err != nil {
		return err
	}
	defer flow.stop()
	const name = "policy change until the last packet of an offloaded connection"
	c := &Comparison{Name: labelEmulated(name), Versus: "without the flowtable", Unit: "ms"}
	for i := range 2 * b.size.pairs {
		var got [2]float64
		err := inTurns(i, func(side int) (err error) {
			got[side], err = b.timeCut(ctx, f, flow, side == 0)
			return err
		})
		if err != nil {
			return err
		}
		c.add(got[0], got[1])
		b.say("flowtable on and off, cut %d: %.0f ms", i+1, got)
	}
	b.compare(c)
	b.figure(&Figure{Name: labelEmulated(fmt.Sprintf("%s, slowest of %d", name, len(c.Causeway))), Unit: "ms", Value: slices.Max(c.Causeway)})
	return nil
}

// timeCut allows the connection, waits until it takes the wanted path, and forbids it. The result is in ms.
func (b *bench) timeCut(ctx context.Context, f *fabric.Fabric, flow *duplex, offload bool) (float64, error) {
	allowed := time.Since(flow.began)
	if err := errors.Join(writeOffloadPolicy(f, "Allow"), b.setOffload(ctx, f, offload)); err != nil {
		return 0, err
	}
	err := b.poll(ctx, lab.Slow(30*time.Second), "the connection is open", func() error {
		// The agents have finished the previous change when the connection has worked for a while.
		if min(flow.arrival(0), flow.arrival(1)) < allowed+lab.Slow(200*time.Millisecond) {
			return errors.New("no packets arrive")
		}
		for _, n := range f.Agents() {
			if is, err := isOffloaded(ctx, n); err != nil || is != offload {
				return errors.Join(err, fmt.Errorf("%s: offloaded is %t, want %t", n, is, offload))
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	forbidden := time.Since(flow.began)
	if err := writeOffloadPolicy(f, "Deny"); err != nil {
		return 0, err
	}
	var last time.Duration
	err = b.poll(ctx, lab.Slow(30*time.Second), "the connection is cut", func() error {
		if last = max(flow.arrival(0), flow.arrival(1)); time.Since(flow.began) < last+cutSilence {
			return errors.New("packets arrive")
		}
		return nil
	})
	return milliseconds(last - forbidden), err
}

// isOffloaded reports whether the node has the connection to cutPort in a flowtable.
func isOffloaded(ctx context.Context, n *lab.Node) (offloaded bool, err error) {
	err = conntrack.NewTableIn(n.Do).Flows(ctx, nil, func(f *conntrack.Flow) {
		offloaded = offloaded || f.Offloaded && f.Destination.Port() == cutPort
	})
	return offloaded, err
}

// duplex is a UDP connection on which both ends send independently.
type duplex struct {
	began    time.Time
	ends     [2]*net.UDPConn // client and server
	arrivals [2]atomic.Int64 // of the last packet at each end, since began
	running  sync.WaitGroup
}

func startDuplex(w *wire) (*duplex, error) {
	d := &duplex{began: time.Now()}
	server := net.UDPAddrFromAddrPort(netip.AddrPortFrom(w.at, cutPort))
	if err := w.from.Do(func() (err error) { d.ends[0], err = net.DialUDP("udp", nil, server); return err }); err != nil {
		return nil, err
	}
	client := d.ends[0].LocalAddr().(*net.UDPAddr)
	if err := w.to.Do(func() (err error) { d.ends[1], err = net.DialUDP("udp", server, client); return err }); err != nil {
		return nil, errors.Join(err, d.ends[0].Close())
	}
	for i, end := range d.ends {
		d.running.Go(func() {
			for buf := make([]byte, 1); ; {
				if _, err := end.Read(buf); err == nil {
					d.arrivals[i].Store(int64(time.Since(d.began)))
				} else if errors.Is(err, net.ErrClosed) {
					return
				}
			}
		})
	}
	d.running.Go(func() {
		for tick := time.Tick(cutInterval); ; <-tick {
			for _, end := range d.ends { // the client is first, and so opens the connection
				if _, err := end.Write([]byte{0}); errors.Is(err, net.ErrClosed) {
					return
				}
			}
		}
	})
	return d, nil
}

func (d *duplex) arrival(end int) time.Duration { return time.Duration(d.arrivals[end].Load()) }

func (d *duplex) stop() {
	for _, end := range d.ends {
		end.Close()
	}
	d.running.Wait()
}
