package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// wireGuardBench measures throughput against a tunnel made with wg(8), and the cost of a node that joins. Both sides use
// the kernel's module if there is one, and wireguard-go otherwise.
func (b *bench) wireGuardBench(ctx context.Context) error {
	err := b.withTwins(ctx, "test/bench/encap/encap.clab.yml", "cwb-wg", func(labs twins) error { return b.wireGuardThroughput(ctx, labs) })
	return errors.Join(err, b.wireGuardJoin(ctx))
}

func (b *bench) wireGuardThroughput(ctx context.Context, labs twins) error {
	p := path{name: "WireGuard", pool: "ipipMode: Never, vxlanMode: Never", felix: "wireguardEnabled: true", mtu: 1440, device: []string{
		"wg set tunnel listen-port 51820 private-key /run/key peer KEYOTHER endpoint 10.60.OTHER.2:51820 allowed-ips 10.61.OTHER.0/24",
	}}
	native, err := labs[0].Node("p1").HasWireGuard()
	if err != nil {
		return err
	}
	compare := b.compareWireGuardGo
	if native {
		compare = b.compareWallTime
		p.device = append([]string{"ip link add tunnel type wireguard"}, p.device...)
	} else {
		p.name = "wireguard-go"
	}
	for i, name := range []string{"p1", "p2"} {
		key, err := wgtypes.GeneratePrivateKey()
		if err != nil {
			return err
		}
		p.keys = append(p.keys, fmt.Sprint("KEY", 3+i), key.PublicKey().String())
		for _, f := range labs {
			n := f.Node(name)
			err := errors.Join(
				os.WriteFile(n.Path("/run/key"), []byte(key.String()), 0o600),
				n.ProvideWireGuard(ctx, "tunnel"),
				f.Agents()[i].ProvideWireGuard(ctx, "wireguard.cali"),
			)
			if err != nil {
				return err
			}
		}
	}
	return b.onPath(ctx, labs, p, compare)
}

// compareWireGuardGo includes the CPU time of wireguard-go on both nodes of each side.
func (b *bench) compareWireGuardGo(ctx context.Context, name string, sides []side) error {
	for i, s := range sides {
		device := "wireguard.cali"
		if s.name == plainRouting || s.name == trackedRouting {
			device = "tunnel"
		}
		for _, end := range []wireEnd{s.from, s.to} {
			pid, err := wireGuardGoPID(ctx, end.(*lab.Pod).Node(), device)
			if err != nil {
				return err
			}
			sides[i].helpers = append(sides[i].helpers, pid)
		}
	}
	// A step takes much longer than sliceTime here, so enough turns need more time.
	if err := b.compareSlices(ctx, name, sides, bulk(1), 3*b.size.sliced); err != nil {
		return err
	}
	return b.compareSlices(ctx, name, sides, bulk(8), 8*b.size.sliced)
}

func wireGuardGoPID(ctx context.Context, n *lab.Node, device string) (int, error) {
	shell, err := n.NewDaemon("wireguard-go-" + device).PID(ctx)
	if err != nil {
		return 0, err
	}
	pids, err := children(shell)
	if err != nil {
		return 0, err
	}
	if len(pids) != 1 {
		return 0, fmt.Errorf("node %s has %d processes of wireguard-go for %s, want 1", n, len(pids), device)
	}
	return pids[0], nil
}

// compareWallTime compares with iperf3. The kernel's module encrypts in worker threads, whose CPU time belongs to no side.
func (b *bench) compareWallTime(ctx context.Context, name string, sides []side) error {
	for _, s := range sides {
		stop, err := s.serve(ctx)
		if err != nil {
			return err
		}
		defer stop()
	}
	for _, p := range []pattern{bulk(1), bulk(8)} {
		turns := make([][]float64, 2*b.size.pairs)
		for i := range turns {
			turns[i] = make([]float64, len(sides))
			for _, k := range rand.Perm(len(sides)) {
				rate, err := sides[k].throughput(ctx, p.streams, time.Second)
				if err != nil {
					return err
				}
				turns[i][k] = rate
			}
		}
		b.compareTurns(name+", "+p.name, "Gbit/s", sides, turns)
	}
	return nil
}

// joinSide is one agent with simulated other nodes.
type joinSide struct {
	node  *lab.Node
	nodes int // written so far
}

func (s *joinSide) write(file, format string, args ...any) error {
	path := s.node.Path(filepath.Join("/var/lib/causeway/manifests", file))
	temporary := s.node.Path("/var/lib/causeway/next")
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(temporary, fmt.Appendf(nil, format, args...), 0o644), os.Rename(temporary, path))
}

// discardHandshakes routes the simulated nodes to an unused MAC address. Handshakes that wait for ARP would fill the
// socket buffer of wireguard-go, which then blocks its configuration socket.
func (s *joinSide) discardHandshakes(ctx context.Context) error {
	_, err := s.node.Exec(ctx, "sh", "-c", "ip neighbour add 10.70.0.2 lladdr 02:00:00:00:00:02 dev eth1 && ip route add 10.70.0.0/17 via 10.70.0.2")
	return err
}

// addNode writes a Node with a key and a block, and returns the block.
func (s *joinSide) addNode() (netip.Prefix, error) {
	s.nodes++
	high, low, name := byte(1+s.nodes/250), byte(1+s.nodes%250), fmt.Sprint("node-", s.nodes)
	cidr := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 128 + high, low, 0}), 30)
	key, err := wgtypes.GenerateKey()
	if err != nil {
		return cidr, err
	}
	block, err := json.Marshal(map[string]any{"cidr": cidr, "affinity": "host:" + name, "allocations": make([]any, 4), "unallocated": []int{0, 1, 2, 3}, "attributes": []any{}})
	return cidr, errors.Join(err,
		s.write("ipam/blocks/"+v3.BlockName(cidr)+".yaml", "{apiVersion: projectcalico.org/v3, kind: IPAMBlock, metadata: {name: %s}, spec: %s}\n", v3.BlockName(cidr), block),
		s.write(name+".yaml", "{apiVersion: v1, kind: Node, metadata: {name: %s, annotations: {projectcalico.org/IPv4Address: 10.70.%d.%d/16, projectcalico.org/WireguardPublicKey: '%s'}}}\n...\n", name, high, low, key))
}

// await returns when the device has all peers. Reading a route is cheap for the agent, unlike its status.
func (s *joinSide) await(ctx context.Context, block netip.Prefix) error {
	return fabric.Poll(ctx, "the route to "+block.String(), func() error {
		out, err := s.node.Exec(ctx, "ip", "route", "show", "table", "all", "exact", block.String())
		if err == nil && !strings.Contains(out, "wireguard.cali") {
			err = errors.New("it is missing")
		}
		return err
	})
}

// join returns the agent's CPU time for one more node, in ms.
func (s *joinSide) join(ctx context.Context) (float64, error) {
	pid, err := s.node.Daemon("agent").PID(ctx)
	if err != nil {
		return 0, err
	}
	before, err := exactCPUOf(pid)
	block, addErr := s.addNode()
	if err := errors.Join(err, addErr, s.await(ctx, block)); err != nil {
		return 0, err
	}
	after, err := exactCPUOf(pid)
	return milliseconds(after - before), err
}

// wireGuardJoin measures the whole agent, including its work on the snapshot. BenchmarkJoin in felix/features/wireguard measures
// that package alone.
func (b *bench) wireGuardJoin(ctx context.Context) error {
	l, err := b.up(ctx, "test/bench/wireguard/wireguard.clab.yml", "cwb-wgjoin", func(o *lab.Options) { o.NoAgents = true })
	if err != nil {
		return err
	}
	defer b.down(ctx, l)
	ctx, cancel := context.WithTimeout(ctx, lab.Slow(3*time.Minute))
	defer cancel()
	many, few := &joinSide{node: l.Node("many")}, &joinSide{node: l.Node("few")}
	for s, count := range map[*joinSide]int{many: 1000, few: 10} {
		err := errors.Join(s.discardHandshakes(ctx), s.node.ProvideWireGuard(ctx, "wireguard.cali"), s.write("cluster.yaml", `
{apiVersion: v1, kind: Node, metadata: {name: self, annotations: {projectcalico.org/IPv4Address: 10.70.0.1/16}}}
---
{apiVersion: projectcalico.org/v3, kind: BGPConfiguration, metadata: {name: default}, spec: {nodeToNodeMeshEnabled: false}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: pods}, spec: {cidr: 10.128.0.0/12, blockSize: 30}}
---
{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default, annotations: {causeway-net.github.io/wireguard-required: "true"}}, spec: {}}
`))
		var last netip.Prefix
		for err == nil && s.nodes < count {
			last, err = s.addNode()
		}
		if err := errors.Join(err, s.node.Daemon("agent").Start(ctx), s.await(ctx, last)); err != nil {
			return err
		}
	}
	select { // the work of the start must not be counted
	case <-ctx.Done():
	case <-time.After(b.size.settle):
	}
	c := &Comparison{Name: "agent CPU for a node that joins 1,000 WireGuard peers", Versus: "10 peers", Unit: "ms"}
	for range 2 * b.size.pairs {
		large, err1 := many.join(ctx)
		small, err2 := few.join(ctx)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		c.add(large, small)
	}
	b.compare(c)
	return nil
}
