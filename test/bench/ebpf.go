package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

const (
	// offloadVariable is the agents' --flow-offload in the topology of encap.
	offloadVariable = "CAUSEWAY_FLOW_OFFLOAD"
	// admissionTime lets the agents admit a busy connection.
	admissionTime = 200 * time.Millisecond
	// attachTime lets an agent attach its programs to the pods of a round.
	attachTime = 3 * time.Second
	normalPath = "the normal path"
)

// ebpfBench compares pods with policy on the eBPF path with hosts, with plain routing, and with a lab without the offload.
func (b *bench) ebpfBench(ctx context.Context) error {
	var labs twins
	for i, mode := range []string{"ebpf", "false"} {
		if err := os.Setenv(offloadVariable, mode); err != nil {
			return err
		}
		l, err := b.up(ctx, "test/bench/encap/encap.clab.yml", fmt.Sprint("cwb-ebpf", i))
		if err := errors.Join(err, os.Unsetenv(offloadVariable)); err != nil {
			return err
		}
		defer b.down(ctx, l)
		labs[i] = &fabric.Fabric{Lab: l}
		if err := writeOffloadPolicy(labs[i], "Allow"); err != nil {
			return err
		}
	}
	for _, p := range paths[:2] {
		compare := func(ctx context.Context, _ string, sides []side) error { return b.compareEBPF(ctx, labs[0], p, sides) }
		if err := b.onPath(ctx, labs, p, compare); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return b.compareEBPFCNI(ctx, labs)
}

// compareEBPFCNI times ADD and DEL on one node of each lab.
func (b *bench) compareEBPFCNI(ctx context.Context, labs twins) error {
	var workers [2]*worker
	for i, f := range labs {
		w, err := startWorker(ctx, f.Node("c1"))
		if err != nil {
			return err
		}
		defer w.stop()
		if _, err := w.do(task{Round: &round{Network: ourNetwork, Pods: 3}}); err != nil { // loads the plugin; not timed
			return err
		}
		workers[i] = w
	}
	add := &Comparison{Name: "eBPF, CNI ADD, median", Versus: normalPath, Unit: "ms"}
	del := &Comparison{Name: "eBPF, CNI DEL, median", Versus: normalPath, Unit: "ms"}
	for i := range b.size.pairs {
		var adds, dels [2]float64
		err := inTurns(i, func(side int) error {
			got, err := workers[side].do(task{Round: &round{Network: ourNetwork, Pods: b.size.pods, Pause: attachTime}})
			adds[side] = median(addTimes(got.Pods))
			dels[side] = median(delTimes(got.Pods))
			return err
		})
		if err != nil {
			return err
		}
		add.add(adds[0], adds[1])
		del.add(dels[0], dels[1])
	}
	b.compare(add, del)
	return nil
}

// compareEBPF takes the sides of onPath.
func (b *bench) compareEBPF(ctx context.Context, f *fabric.Fabric, p path, sides []side) error {
	ours := side{wire: sides[0].wire, warmUp: admissionTime}
	normal := side{wire: sides[3].wire, name: normalPath}
	others := slices.Concat([]side{normal, {wire: sides[1].wire, name: plainRouting}}, sides[4:])
	compare := func(name string, first side) error {
		for _, traffic := range []pattern{onePacket, bulk(1)} {
			err := b.expectOffloaded(ctx, f, func() error {
				return b.compareSlices(ctx, "eBPF, "+name, append([]side{first}, others...), traffic, b.size.sliced)
			})
			if err != nil {
				return err
			}
		}
		return nil
	}
	if err := compare(p.name, ours); err != nil || p.device != nil {
		return err
	}
	if err := b.compareRequests(ctx, []side{ours, normal}); err != nil {
		return err
	}
	// The other sides have no such table, so it exists only for its own rows.
	client := f.Node("c1")
	if _, err := client.Exec(ctx, "nft", fmt.Sprintf(clusterIPRule, ours.at)); err != nil {
		return err
	}
	service := &wire{ours.from, ours.to, netip.MustParseAddr(clusterIP)}
	if err := compare("ClusterIP", side{wire: service, warmUp: admissionTime}); err != nil {
		return err
	}
	_, err := client.Exec(ctx, "nft", "delete table ip service")
	return err
}

// expectOffloaded returns an error unless both nodes apply a policy, and forward packets with eBPF during measure.
func (b *bench) expectOffloaded(ctx context.Context, f *fabric.Fabric, measure func() error) error {
	before := map[*lab.Node]uint64{}
	check := func() error {
		for _, n := range f.Agents() {
			st, err := fabric.Status(ctx, n)
			if err != nil {
				return err
			}
			last, measured := before[n]
			o := st.FlowOffload
			if st.Policy.Policies == 0 || o == nil || o.Path != status.OffloadEBPF || o.Pods == 0 || measured && o.Packets == last {
				return fmt.Errorf("%s: %d policies, offload %+v", n, st.Policy.Policies, o)
			}
			if !measured {
				before[n] = o.Packets
			}
		}
		return nil
	}
	err := b.poll(ctx, lab.Slow(30*time.Second), "the programs are attached", func() error { clear(before); return check() })
	if err == nil {
		err = measure()
	}
	if err != nil {
		return err
	}
	return b.poll(ctx, lab.Slow(30*time.Second), "offloaded packets", check)
}

// compareRequests measures connections with one request, which never get a lease.
func (b *bench) compareRequests(ctx context.Context, sides []side) error {
	var listeners [2]int
	for i, s := range sides {
		fd, err := s.listener(packetPort)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		listeners[i] = fd
	}
	var turns [][]float64
	for turn := 0; turn < 40*b.size.pairs && ctx.Err() == nil; turn++ {
		values := make([]float64, len(sides))
		err := inTurns(turn, func(i int) error {
			return sides[i].from.Do(func() error { // on a locked thread
				_, typical, err := sides[i].slice(func() error { return requestOnce(sides[i].at, listeners[i]) })
				values[i] = typical.Seconds() * 1e6
				return err
			})
		})
		if err != nil {
			return err
		}
		turns = append(turns, values)
	}
	b.compareTurns("eBPF, CPU time of a connection with one request", "µs", sides, turns)
	return ctx.Err()
}

// requestOnce opens a connection, exchanges one byte, and closes it from the server.
func requestOnce(at netip.Addr, listener int) error {
	fd, err := tcpSocket()
	if err != nil {
		return err
	}
	client := os.NewFile(uintptr(fd), "client")
	defer client.Close()
	if err := unix.Connect(fd, &unix.SockaddrInet4{Port: packetPort, Addr: at.As4()}); err != nil {
		return err
	}
	if fd, _, err = unix.Accept4(listener, unix.SOCK_CLOEXEC); err != nil {
		return err
	}
	server := os.NewFile(uintptr(fd), "server")
	defer server.Close()
	return errors.Join(pass(client, server), pass(server, client))
}
