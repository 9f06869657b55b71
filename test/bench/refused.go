package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/policy/probe"
)

// refusedRate is the rate of the flood of denied packets, in packets per second.
const refusedRate = 100_000

// flooding is the source range of the flood. RFC 2544 reserves it for benchmarks.
var flooding = netip.MustParsePrefix("198.18.0.0/15")

// refusedPolicy allows ingress only from pods of the same namespace.
const refusedPolicy = `apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: web, namespace: shop}
spec: {selector: all(), types: [Ingress], ingress: [{action: Allow, source: {selector: all()}}]}
`

// refusedBench measures how a flood of denied packets affects the agent, which receives them by NFLOG, and the traffic
// of other pods.
func (b *bench) refusedBench(ctx context.Context) error {
	for _, k := range backends {
		if k.extra || !slices.Contains(b.backends, k.name) {
			continue
		}
		if err := b.refuse(ctx, k); err != nil {
			return fmt.Errorf("%s: %w", k.name, err)
		}
	}
	return nil
}

func (b *bench) refuse(ctx context.Context, k backend) error {
	l, err := b.up(ctx, "deploy/containerlab/one-subnet/one-subnet.clab.yml", "cwb-ref", func(o *lab.Options) { o.NoAgents = true })
	if err != nil {
		return err
	}
	defer b.down(ctx, l)
	for name, text := range map[string]string{
		"felix.yaml":    "apiVersion: projectcalico.org/v3\nkind: FelixConfiguration\nmetadata: {name: default}\nspec: {" + k.felix + "}\n",
		"policies.yaml": refusedPolicy,
	} {
		if err := os.WriteFile(filepath.Join(l.Shared("manifests"), name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	n := l.Node("n1")
	if err := errors.Join(n.Start(ctx), n.AwaitCNI(ctx)); err != nil {
		return err
	}
	var pods [2]*lab.Pod
	for i := range pods {
		if pods[i], err = n.AddPod(ctx, fmt.Sprint("web-", i), lab.PodOptions{Namespace: "shop"}); err != nil {
			return err
		}
	}
	// n2 sends the flood. n1 needs a route to the sources through n2 to pass the reverse-path check.
	web, from := pods[0].Address(false), l.Node("n2")
	_, err = n.Exec(ctx, "ip", "route", "add", flooding.String(), "via", "10.10.0.12")
	_, err2 := from.Exec(ctx, "ip", "route", "add", web.String(), "via", "10.10.0.11")
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	flow, err := probe.OpenFlow(probe.FlowConfig{Network: "udp", From: pods[1], To: pods[0], Listen: netip.AddrPortFrom(web, 0)})
	if err != nil {
		return err
	}
	defer flow.Close()
	if err := b.poll(ctx, time.Minute, "traffic between the pods", func() error { return flow.GoesOn([2]int64{}, 100) }); err != nil {
		return err
	}
	for _, kind := range []struct {
		name string
		many bool
	}{{"one source", false}, {"random sources", true}} {
		if isDetail(kind.name) && !b.details {
			continue
		}
		if err := b.refuseFlood(ctx, n, from, web, flow, k.name+", "+kind.name, kind.many); err != nil {
			return err
		}
	}
	return nil
}

// refuseFlood compares the agent's CPU and memory use while idle and during a flood.
func (b *bench) refuseFlood(ctx context.Context, n, from *lab.Node, web netip.Addr, flow *probe.Flow, name string, many bool) error {
	var share [2]float64 // percent of one CPU: idle, and during the flood
	var memory [2]float64
	var lost int64
	var rate float64
	for i := range share {
		var f *flood
		if i == 1 {
			var err error
			if f, err = startFlood(from, web, many); err != nil {
				return err
			}
		}
		before, err := readNode(ctx, n)
		missed := flow.Lost()
		if err == nil {
			err = pause(ctx, b.size.flood)
		}
		lost = flow.Lost() - missed
		after, err2 := readNode(ctx, n)
		if f != nil {
			err = errors.Join(err, f.stop())
		}
		if err := errors.Join(err, err2); err != nil {
			return err
		}
		took := after.at.Sub(before.at)
		rate = float64(after.received-before.received) / took.Seconds()
		share[i], memory[i] = 100*float64(after.cpu-before.cpu)/float64(took), after.pss
	}
	if d, err := status.FetchDenied(ctx, n.Path("/run/causeway/agent.sock")); err != nil {
		return err
	} else if !slices.ContainsFunc(d.Flows, func(x status.DeniedFlow) bool { return flooding.Contains(x.Source) }) {
		return fmt.Errorf("%s: no packet of the flood was refused", name)
	}
	b.say("denied packets, %s: %.0f packets/s; the agent used %.1f %% of a CPU when idle and %.1f %% during the flood", name, rate, share[0], share[1])
	name = "denied packets, " + name + ": "
	cpuShare := &Figure{Name: name + "additional CPU", Unit: "%", Value: share[1] - share[0]}
	rss := &Figure{Name: name + "additional memory", Unit: "MB", Value: memory[1] - memory[0]}
	b.figure(
		&Figure{Name: name + fmt.Sprintf("arrived in a second, of %d", refusedRate), Unit: "packets", Value: rate}, cpuShare, rss,
		&Figure{Name: name + "allowed packets lost", Value: float64(lost)},
	)
	return nil
}

// reading is a sample of a node's counters.
type reading struct {
	usage           // of the agent, without short-lived children such as iptables
	received uint64 // packets received on eth1
	at       time.Time
}

func readNode(ctx context.Context, n *lab.Node) (r reading, err error) {
	pid, err := n.Daemon("agent").PID(ctx)
	if err != nil {
		return r, err
	}
	if r.usage, err = usageOf(pid); err != nil {
		return r, err
	}
	if r.cpu, err = exactCPUOf(pid); err != nil {
		return r, err
	}
	r.at = time.Now()
	err = n.Do(func() error {
		link, err := netlink.LinkByName("eth1")
		if err == nil {
			r.received = link.Attrs().Statistics.RxPackets
		}
		return err
	})
	return r, err
}

// flood sends UDP to one address until it is stopped.
type flood struct {
	conn *ipv4.RawConn
	end  chan struct{}
	wg   sync.WaitGroup
	err  error
}

func startFlood(from *lab.Node, to netip.Addr, many bool) (*flood, error) {
	f := &flood{end: make(chan struct{})}
	err := from.Do(func() error {
		c, err := net.ListenPacket("ip4:255", "0.0.0.0") // IPPROTO_RAW is send-only
		if err == nil {
			f.conn, err = ipv4.NewRawConn(c)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	f.wg.Go(func() { f.err = f.run(to, many) })
	return f, nil
}

// run sends the flood. Sending in batches takes a third of the time of single writes.
func (f *flood) run(to netip.Addr, many bool) error {
	batch := make([]ipv4.Message, 100)
	for i := range batch {
		packet := make([]byte, 28+4)
		packet[0], packet[8], packet[9] = 0x45, 64, unix.IPPROTO_UDP
		copy(packet[12:], flooding.Addr().Next().AsSlice())
		copy(packet[16:], to.AsSlice())
		binary.BigEndian.PutUint16(packet[20:], 4000)
		binary.BigEndian.PutUint16(packet[22:], 9)
		binary.BigEndian.PutUint16(packet[24:], 12)
		batch[i] = ipv4.Message{Buffers: [][]byte{packet}, Addr: &net.IPAddr{IP: to.AsSlice()}}
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for began, due := time.Now(), 0; ; {
		select {
		case <-f.end:
			return nil
		case <-tick.C:
		}
		// After a delay on a busy machine, catch up on at most 100 ms of packets.
		now := int(time.Since(began).Seconds() * refusedRate)
		due = max(due, now-refusedRate/10)
		for due < now {
			some := batch[:min(len(batch), now-due)]
			for i := 0; many && i < len(some); i++ {
				packet := some[i].Buffers[0]
				binary.BigEndian.PutUint16(packet[14:], uint16(rand.Uint32()))
				binary.BigEndian.PutUint32(packet[20:], rand.Uint32())
			}
			n, err := f.conn.WriteBatch(some, 0)
			if err != nil {
				return err
			}
			due += n
		}
	}
}

func (f *flood) stop() error {
	close(f.end)
	f.wg.Wait()
	return errors.Join(f.err, f.conn.Close())
}
