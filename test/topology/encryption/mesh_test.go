package encryption

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestLongSwitching switches WireGuard on and off on three nodes of one subnet, which check reverse paths strictly.
func TestLongSwitching(t *testing.T) {
	t.Parallel()
	f := up(t, "one-subnet", true, "sw")
	f.start(t, f.Agents()...)
	f.AddPods(t, 1)
	f.run(t,
		step{"without WireGuard the capture sees clear packets", clearText},
		step{"switching on loses nothing while an agent is down", switchOn},
		step{"hosts and Services", hostsAndServices},
		step{"an agent restart loses nothing and changes nothing", restart},
		step{"addresses move between nodes", borrow},
		step{"host endpoints that deny everything", hostEndpoints},
		step{"switching off loses nothing while an agent is down", switchOff},
		step{"the flowtable sends nothing in clear text", flowOffload},
		step{"it replaces VXLAN, without BGP", overVXLAN},
	)
}

func clearText(t *testing.T, f *fabric) {
	stop := f.capture(t)
	f.PodsTalk(t, time.Minute)
	if seen := stop(); seen.Clear == 0 || seen.WireGuard > 0 {
		t.Errorf("%+v", seen)
	}
	for _, n := range f.Agents() {
		if left, st := leftovers(t, n), operator.Status(t, n); left != "" || st.WireGuard != nil || st.MTU != 1500 {
			t.Errorf("%s has MTU %d, status %+v and:\n%s", n, st.MTU, st.WireGuard, left)
		}
	}
}

func switchOn(t *testing.T, f *fabric) {
	n1, n2, n3 := f.Node("n1"), f.Node("n2"), f.Node("n3")
	streams := slices.Concat(f.streams(t, "n2"), f.streams(t, "n3"))
	f.kill(t, n3)
	f.manifests.Write(t, "felix.yaml", enabled)
	awaitTunnels(t, 1, n1, n2)

	// n3 publishes its key while n1 cannot read it. n3 must not send encrypted packets to n1 yet.
	f.kill(t, n1)
	f.start(t, n3)
	awaitTunnels(t, 2, n2)
	awaitTunnels(t, 1, n3)
	streams.Afterwards(t, 500*time.Millisecond)
	f.start(t, n1)
	awaitTunnels(t, 2, n1, n2, n3)
	streams.Afterwards(t, 300*time.Millisecond)
	streams.LostNothing(t)
	f.allEncrypted(t)

	pod, err := n1.AddPod(scenario.Context(t, time.Minute), "new", lab.PodOptions{})
	must(t, err)
	out, err := pod.Exec(t.Context(), "ip", "link", "show", "eth0")
	must(t, errors.Join(err, n1.DeletePod(t.Context(), "new")))
	contains(t, out, "mtu 1420")
	contains(t, sh(t, n1, "ip link; causewayctl status"), "mtu 1440", "mtu 1420", "IPv6 WireGuard, to 2 of 2 nodes")
	must(t, operator.NoProblems(operator.Status(t, n1)))
}

// restart also shows that the peers keep their sessions, because a recreated peer would have new counters.
func restart(t *testing.T, f *fabric) {
	n1 := f.Node("n1")
	const state = "ip -o link show wireguard.cali; ip -o address show wireguard.cali; wg show all public-key; ip route show table 7179; " +
		"nft -a list table ip causeway-wireguard; nft -a list table ip6 causeway-wireguard; wg show all allowed-ips | tr ' \\t' '\\n\\n' | sort"
	streams, stop, before := f.streams(t, "n2"), f.capture(t), sh(t, n1, state)
	sh(t, n1, "ip monitor route rule address >/run/events 2>&1 & echo $! >/run/monitor")
	f.kill(t, n1)
	f.start(t, n1)
	awaitTunnels(t, 2, n1)
	f.WaitEstablished(t, time.Minute)
	streams.LostNothing(t)
	must(t, stop().Err())
	if after := sh(t, n1, state); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
	if events := sh(t, n1, "kill $(cat /run/monitor); grep -E '7179|wireguard|wg-v6' /run/events || true"); events != "" {
		t.Errorf("the new agent changed:\n%s", events)
	}
}

// borrow gives a pod of n2 addresses of n1's blocks, and a pod of n3 a new block. Other traffic must not be disturbed.
func borrow(t *testing.T, f *fabric) {
	ctx, n1, n2, n3 := scenario.Context(t, time.Minute), f.Node("n1"), f.Node("n2"), f.Node("n3")
	streams := slices.Concat(f.streams(t, "n2"), f.streams(t, "n3"))
	var lent []netip.Addr
	for _, block := range operator.Status(t, n1).Blocks {
		a := block.Addr()
		for range 60 {
			a = a.Next()
		}
		lent = append(lent, a)
	}
	fresh := netip.MustParseAddr("10.244.251.7")
	before := len(f.Pods)
	for n, addrs := range map[*lab.Node][]netip.Addr{n2: lent, n3: {fresh}} {
		pod, err := n.AddPod(ctx, "extra-"+n.Name(), lab.PodOptions{IPs: addrs})
		must(t, err)
		f.Pods = append(f.Pods, pod)
	}
	allowed := func(want bool) {
		scenario.Eventually(t, time.Minute, "the peers' prefixes", func() error {
			for _, n := range []*lab.Node{n1, n3} {
				out := sh(t, n, "wg show all allowed-ips")
				if strings.Contains(out, lent[0].String()+"/") != want || strings.Contains(out, lent[1].String()+"/") != want || strings.Count(out, "\n") != 4 {
					return fmt.Errorf("%s:\n%s", n, out)
				}
			}
			return nil
		})
	}
	allowed(true)
	f.PodsTalk(t, time.Minute)
	f.allEncrypted(t)
	must(t, errors.Join(n2.DeletePod(ctx, "extra-n2"), n3.DeletePod(ctx, "extra-n3")))
	f.Pods = f.Pods[:before]
	allowed(false)
	streams.LostNothing(t)
}

// hostEndpoints stay until the end, so the later scenarios also switch WireGuard off and on behind them.
func hostEndpoints(t *testing.T, f *fabric) {
	var text string
	for _, n := range f.Agents() {
		text += fmt.Sprintf("---\n{apiVersion: projectcalico.org/v3, kind: HostEndpoint, metadata: {name: %s}, spec: {node: %[1]s, interfaceName: '*'}}\n", n)
	}
	f.manifests.Write(t, "hosts.yaml", text)
	scenario.Eventually(t, time.Minute, "the hosts deny pings", func() error {
		if operator.Ping(t.Context(), f.Node("n1"), netip.MustParseAddr("10.10.0.12")) == nil {
			return errors.New("n1 reaches n2")
		}
		return nil
	})
	for _, n := range f.Agents() {
		sh(t, n, "conntrack -D -p udp >/dev/null 2>&1 || true")
	}
	f.allEncrypted(t)
}

func switchOff(t *testing.T, f *fabric) {
	n1, n3 := f.Node("n1"), f.Node("n3")
	streams := slices.Concat(f.streams(t, "n2"), f.streams(t, "n3"))
	f.kill(t, n3)
	f.manifests.Write(t, "felix.yaml", disabled)
	onlyN3 := func(st status.Status) error {
		if w := st.WireGuard; w == nil || !w.Devices[0].Draining || !slices.Equal(w.Devices[0].WaitingFor, []string{"n3"}) {
			return fmt.Errorf("%+v", w)
		}
		return nil
	}
	operator.Await(t, time.Minute, n1, "n1 waits for n3", onlyN3)
	// n3's kernel keeps sending encrypted packets. The next agent of n1 must keep accepting them.
	f.kill(t, n1)
	f.start(t, n1)
	operator.Await(t, time.Minute, n1, "the next agent waits for n3", onlyN3)
	streams.Afterwards(t, time.Second)
	f.start(t, n3)
	awaitRemoved(t, f)
	streams.LostNothing(t)
	clearText(t, f)
}

func awaitRemoved(t *testing.T, f *fabric) {
	t.Helper()
	for _, n := range f.Agents() {
		operator.Await(t, time.Minute, n, "WireGuard is removed", func(st status.Status) error {
			if left := leftovers(t, n); st.WireGuard != nil || left != "" {
				return fmt.Errorf("%+v\n%s", st.WireGuard, left)
			}
			return nil
		})
	}
	scenario.Eventually(t, time.Minute, "keys and addresses are released", func() error {
		if out := sh(t, f.Node("n1"), "{ grep -rli wireguard /etc/causeway/manifests; ls /var/lib/causeway | grep wireguard; } || true"); out != "" {
			return errors.New(out)
		}
		return nil
	})
}

func overVXLAN(t *testing.T, f *fabric) {
	f.manifests.Write(t, "pools.yaml", strings.ReplaceAll(f.manifests.Read(t, "pools.yaml"), "vxlanMode: Never", "vxlanMode: Always"))
	f.manifests.Edit(t, "bgp.yaml", "Enabled: true", "Enabled: false")
	for _, n := range f.Agents() {
		scenario.Eventually(t, time.Minute, "the routes use VXLAN", func() error {
			if out := sh(t, n, "ip route; ip -6 route"); strings.Count(out, "calico proto 82") < 4 || len(operator.Status(t, n).Peers) > 0 || operator.Status(t, n).Encapsulation.Waiting != "" {
				return errors.New(out)
			}
			return nil
		})
	}
	f.PodsTalk(t, time.Minute)
	streams, stop := f.streams(t, "n2"), f.capture(t)
	streams.Afterwards(t, 200*time.Millisecond)
	if seen := stop(); seen.Clear == 0 {
		t.Errorf("the capture does not see the packets inside VXLAN: %+v", seen)
	}
	f.manifests.Write(t, "felix.yaml", enabled)
	awaitTunnels(t, 2, f.Agents()...)
	f.allEncrypted(t)
	f.manifests.Write(t, "felix.yaml", disabled)
	awaitRemoved(t, f)
	streams.LostNothing(t)
}
