package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/causeway-net/causeway/felix/routing/tunnel/ethtool"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// path is one way between pods of two racks.
type path struct {
	name  string
	pool  string // the pool's modes
	felix string // FelixConfiguration's spec
	mtu   int    // of the pods
	// device makes the plain nodes' tunnel, where OWN and OTHER are the nodes' numbers; empty:
	// the router knows the pods.
	device []string
	keys   []string // pairs of a word in device and the public key that replaces it
	// offload is the checksum offload of the VXLAN devices on both sides, "on" or "off".
	offload string
}

var paths = []path{
	{name: "direct", pool: "ipipMode: Never, vxlanMode: Never", mtu: 1500},
	{name: "VXLAN", pool: "ipipMode: Never, vxlanMode: Always", mtu: 1450, device: vxlanDevice, offload: "on"},
	{name: "VXLAN without checksum offload", pool: "ipipMode: Never, vxlanMode: Always", felix: "featureDetectOverride: ChecksumOffloadBroken=true",
		mtu: 1450, device: vxlanDevice, offload: "off"},
	{name: "IPIP", pool: "ipipMode: Always, vxlanMode: Never", mtu: 1480,
		device: []string{"ip link add tunnel type ipip remote any local 10.60.OWN.2 ttl 64"}},
}

var vxlanDevice = []string{
	"ip link add tunnel address 02:00:00:00:00:0OWN type vxlan id 4096 dstport 4789 local 10.60.OWN.2 nolearning",
	"bridge fdb append 02:00:00:00:00:0OTHER dev tunnel dst 10.60.OTHER.2 self permanent",
	"ip neigh replace 10.60.OTHER.2 lladdr 02:00:00:00:00:0OTHER dev tunnel nud permanent",
}

// encapBench compares throughput between pods with that between pods that were wired by
// hand, over each path. Without IPIP in the kernel it leaves that out, and says so.
func (b *bench) encapBench(ctx context.Context) error {
	return b.withTwins(ctx, "test/bench/encap/encap.clab.yml", "cwb-encap", func(labs twins) error {
		for _, p := range paths {
			if p.name == "IPIP" && !hasIPIP(ctx, labs[0].Node("p1")) {
				b.say("this kernel has no IPIP: BENCH=vm measures it under one that has")
				continue
			}
			if err := b.onPath(ctx, labs, p, b.comparePath); err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
		}
		return nil
	})
}

func hasIPIP(ctx context.Context, n *lab.Node) bool {
	if _, err := n.Exec(ctx, "ip", "link", "add", "probe", "type", "ipip", "remote", "192.0.2.1"); err != nil {
		return false
	}
	_, err := n.Exec(ctx, "ip", "link", "delete", "probe")
	return err == nil
}

// onPath connects pods over p in both labs, and calls compare with all sides. The second lab's plain nodes track
// connections.
func (b *bench) onPath(ctx context.Context, labs twins, p path, compare func(context.Context, string, []side) error) (err error) {
	var removals []func() error
	defer func() {
		for _, remove := range slices.Backward(removals) {
			err = errors.Join(err, remove())
		}
	}()
	if err := errors.Join(track(ctx, labs[1].Lab, true), p.configure(labs[1].Lab)); err != nil { // both labs change at once
		return err
	}
	var ours, plain [2]*wire
	for i, f := range labs {
		var remove func() error
		ours[i], remove, err = b.causewayPods(ctx, f, p)
		removals = append(removals, remove)
		if err != nil {
			return err
		}
		plain[i], remove, err = plainPods(ctx, f.Lab, p)
		removals = append(removals, remove)
		if err != nil {
			return err
		}
	}
	sides := []side{
		{wire: ours[0]},
		{wire: plain[0], name: plainRouting},
		{wire: plain[1], name: trackedRouting},
		{wire: ours[1], name: b.twinName()},
	}
	if p.device == nil {
		hosts := &wire{labs[0].Node("p1"), labs[0].Node("p2"), netip.MustParseAddr("10.60.4.2")}
		sides = append(sides, side{wire: hosts, name: "host to host, without pods"})
	}
	for _, s := range sides {
		if err := b.poll(ctx, lab.Slow(30*time.Second), "pods reach each other", func() error { return reaches(ctx, s.wire) }); err != nil {
			return err
		}
	}
	return compare(ctx, "pod to pod, "+p.name, sides)
}

func (b *bench) comparePath(ctx context.Context, name string, sides []side) error {
	for _, p := range []pattern{onePacket, bulk(1), bulk(8)} {
		if err := b.compareSlices(ctx, name, sides, p, b.size.sliced); err != nil {
			return err
		}
	}
	return nil
}

// track has the plain nodes track connections, as all nodes do where anything translates Services or
// asks which packets answer others; or not. One rule makes the kernel do so.
func track(ctx context.Context, l *lab.Lab, on bool) error {
	rules := "add table inet track\ndelete table inet track\n"
	if on {
		rules += "table inet track { chain forward { type filter hook forward priority filter; ct state established,related accept; }; }\n"
	}
	for _, name := range []string{"p1", "p2"} {
		cmd := l.Node(name).Command(ctx, "nft", "-f", "-")
		cmd.Stdin = strings.NewReader(rules)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: nft: %w: %s", name, err, out)
		}
	}
	return nil
}

// wireEnd is a pod or a node.
type wireEnd interface {
	traffic.Space
	Command(context.Context, ...string) *exec.Cmd
	Exec(context.Context, ...string) (string, error)
}

// wire is two pods or nodes and what one reaches the other at.
type wire struct {
	from, to wireEnd
	at       netip.Addr
}

func reaches(ctx context.Context, w *wire) error {
	to := traffic.Endpoint{Space: w.to, Addrs: []netip.Addr{w.at}}
	if m := traffic.PingAll(ctx, []traffic.Endpoint{{Space: w.from}}, []traffic.Endpoint{to}, traffic.PingConfig{}); len(m.Failed()) > 0 {
		return errors.New(m.String())
	}
	return nil
}

// serve runs iperf3's server in the target until stop is called.
func (w *wire) serve(ctx context.Context) (stop func(), err error) {
	cmd := w.to.Command(ctx, "iperf3", "-s")
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }, nil
}

// throughput is what the target took in, in Gbit/s.
func (w *wire) throughput(ctx context.Context, streams int, d time.Duration) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, d+lab.Slow(30*time.Second))
	defer cancel()
	var v struct {
		Error string `json:"error"`
		End   struct {
			Received struct {
				BitsPerSecond float64 `json:"bits_per_second"`
			} `json:"sum_received"`
		} `json:"end"`
	}
	err := fabric.Poll(ctx, "iperf3", func() error { // its server takes a moment to listen, and to be free again
		out, err := w.from.Exec(ctx, "iperf3", "-J", "-c", w.at.String(), "-P", strconv.Itoa(streams), "-t", strconv.Itoa(int(d.Seconds())))
		v.Error = ""
		if jerr := json.Unmarshal([]byte(out), &v); jerr != nil {
			return errors.Join(err, jerr)
		}
		if v.Error != "" {
			return errors.New(v.Error)
		}
		return err
	})
	if err == nil && v.End.Received.BitsPerSecond == 0 {
		err = errors.New("iperf3 measured nothing")
	}
	return v.End.Received.BitsPerSecond / 1e9, err
}

// configure writes the path's IPPool and FelixConfiguration.
func (p path) configure(l *lab.Lab) error {
	folder := l.Shared("manifests")
	pool := "apiVersion: projectcalico.org/v3\nkind: IPPool\nmetadata: {name: pods}\nspec: {cidr: 10.62.0.0/16, " + p.pool + ", natOutgoing: false}\n"
	felix := "apiVersion: projectcalico.org/v3\nkind: FelixConfiguration\nmetadata: {name: default}\nspec: {" + p.felix + "}\n"
	for file, text := range map[string]string{"pool.yaml": pool, "felix.yaml": felix} {
		if err := os.WriteFile(filepath.Join(folder, file), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// causewayPods brings the path about by the pool's modes, and a pod on each node.
func (b *bench) causewayPods(ctx context.Context, f *fabric.Fabric, p path) (*wire, func() error, error) {
	down := func() error { return nil }
	if err := p.configure(f.Lab); err != nil {
		return nil, down, err
	}
	for _, n := range f.Agents() {
		err := b.poll(ctx, lab.Slow(30*time.Second), n.Name()+" has the mode "+p.name, func() error {
			st, err := fabric.Status(ctx, n)
			if err == nil && (st.MTU != p.mtu || st.Encapsulation.Waiting != "") {
				err = fmt.Errorf("the pods' MTU is %d, want %d; waiting for %q", st.MTU, p.mtu, st.Encapsulation.Waiting)
			}
			if w := st.WireGuard; err == nil && p.keys != nil && (w == nil || w.Devices[0].Encrypted == 0) {
				err = errors.New("the tunnel is not in use yet")
			}
			for _, t := range st.Encapsulation.Tunnels {
				if err == nil && t.ChecksumOffload != p.offload {
					err = fmt.Errorf("%s has checksum offload %q (%s), want %q", t.Device, t.ChecksumOffload, t.ChecksumOffloadReason, p.offload)
				}
			}
			if err == nil {
				err = fabric.Established(ctx, n)
			}
			if err == nil {
				err = n.CNIStatus(ctx)
			}
			return err
		})
		if err != nil {
			return nil, down, err
		}
	}
	var pods []*lab.Pod
	down = func() error {
		var errs []error
		for _, pod := range pods {
			errs = append(errs, pod.Node().DeletePod(context.WithoutCancel(ctx), pod.Name))
		}
		return errors.Join(errs...)
	}
	for i, n := range f.Agents() {
		pod, err := n.AddPod(ctx, n.Name()+"-pod", lab.PodOptions{})
		if err != nil {
			return nil, down, err
		}
		pods = append(pods, pod)
		if p.device == nil {
			if _, err := f.Node("r").Exec(ctx, "ip", "route", "replace", pod.Address(false).String(), "via", fmt.Sprintf("10.60.%d.2", i+1)); err != nil {
				return nil, down, err
			}
		}
	}
	return &wire{pods[0], pods[1], pods[1].Address(false)}, down, nil
}

// plainPods does the same by hand.
func plainPods(ctx context.Context, l *lab.Lab, p path) (*wire, func() error, error) {
	var pods []*lab.Pod
	down := func() error {
		ctx := context.WithoutCancel(ctx)
		var errs []error
		for _, pod := range pods {
			if p.device != nil {
				_, err := pod.Node().Exec(ctx, "ip", "link", "delete", "tunnel")
				errs = append(errs, err)
			}
			errs = append(errs, pod.RemoveSandbox(ctx))
		}
		return errors.Join(errs...)
	}
	for i := range 2 {
		n, own, other := l.Node(fmt.Sprintf("p%d", i+1)), 3+i, 4-i
		numbers := strings.NewReplacer("OWN", strconv.Itoa(own), "OTHER", strconv.Itoa(other))
		pod, err := n.NewSandbox(ctx, n.Name()+"-pod", lab.PodOptions{})
		if err != nil {
			return nil, down, err
		}
		pods = append(pods, pod)
		run := func(exec func(context.Context, ...string) (string, error), lines ...string) {
			for _, line := range lines {
				if err == nil {
					_, err = exec(ctx, strings.Fields(strings.NewReplacer(p.keys...).Replace(numbers.Replace(line)))...)
				}
			}
		}
		run(n.Exec, fmt.Sprintf("ip link add pod mtu %d type veth peer name eth0 mtu %d netns %s", p.mtu, p.mtu, pod.Name),
			"ip link set pod up", "ip address add 10.61.OWN.1/24 dev pod")
		run(pod.Exec, "ip link set eth0 up", "ip address add 10.61.OWN.2/24 dev eth0", "ip route add default via 10.61.OWN.1")
		run(n.Exec, p.device...)
		if p.device == nil {
			run(l.Node("r").Exec, "ip route replace 10.61.OWN.0/24 via 10.60.OWN.2")
		} else {
			run(n.Exec, fmt.Sprintf("ip link set tunnel mtu %d up", p.mtu), "ip route replace 10.61.OTHER.0/24 via 10.60.OTHER.2 dev tunnel onlink")
		}
		if err == nil && p.offload == "off" {
			err = n.Do(func() error { return txChecksumOff("tunnel") })
		}
		if err != nil {
			return nil, down, err
		}
	}
	return &wire{pods[0], pods[1], netip.MustParseAddr("10.61.4.2")}, down, nil
}

// txChecksumOff is `ethtool -K LINK tx off`.
func txChecksumOff(link string) error {
	tool, err := ethtool.Open()
	if err != nil {
		return err
	}
	defer tool.Close()
	return tool.SetChecksum(link, false)
}
