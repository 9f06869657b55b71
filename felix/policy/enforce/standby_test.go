package enforce

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func newSyncedWorld(t *testing.T) *world {
	w := newWorld(t)
	w.policies.SetNamespace(model.Namespace{Name: "default"})
	w.policies.SetPending(nil)
	w.use()
	return w
}

func (w *world) mustAttach(ep model.Endpoint) {
	w.t.Helper()
	if err := w.attach(ep); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) forgot(a netip.Addr) bool {
	w.sweep(w.t.Context())
	w.flows.mu.Lock()
	defer w.flows.mu.Unlock()
	return slices.Contains(w.flows.forgotten, a)
}

func TestStandbyKeepsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSyncedWorld(t)
		vm, _ := pod("vm", "10.0.0.1")
		vm.Standby = true
		w.mustAttach(vm)
		w.SetStandby(vm.Key, false)
		vm.Standby = false
		w.mustAttach(vm) // a repeated ADD
		vm.Standby = true
		w.Detach(vm)
		if w.forgot(addr(1)) {
			t.Error("the machine's connections were deleted")
		}
		next, _ := pod("next", "10.0.0.1")
		w.mustAttach(next)
		if !w.forgot(addr(1)) {
			t.Error("the address's next pod inherits the connections")
		}
	})
}

// An address that moves to another node before the sweep gets new connections there.
func TestStandbyLoanStaysDirty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSyncedWorld(t)
		blocks := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/26")}
		isClear := func() bool {
			w.Enforcer.mu.Lock()
			defer w.Enforcer.mu.Unlock()
			return w.addrs.isClear(addr(1))
		}
		w.SetBlocks(blocks, nil)
		w.sees("a clear block", isClear)
		db, _ := pod("db", "10.0.0.1")
		w.mustAttach(db)
		w.Detach(db)
		w.SetBlocks(blocks, db.Addresses)
		if !w.forgot(addr(1)) || isClear() {
			t.Error("the address must be swept, and stay dirty")
		}
	})
}

// A standby pod without an object denies everything. That must not cut the connections to the active pod.
func TestStandbyCutsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSyncedWorld(t)
		vm, _ := pod("vm", "10.0.0.1")
		vm.Standby = true
		w.mustAttach(vm)
		to := netip.AddrPortFrom(addr(1), 80)
		flow := &conntrack.Flow{Protocol: model.ProtocolTCP, Source: netip.AddrPortFrom(addr(2), 1000), First: to, Destination: to}
		w.sees("an unchanged flow", func() bool { return w.judge.Verdict(flow) == conntrack.Leave })
		w.SetStandby(vm.Key, false)
		w.sees("a cut flow after the switch", func() bool { return w.judge.Verdict(flow) == conntrack.Cut })
	})
}

// The address stays in a selector's set until the machine's last pod ends, wherever the pods are.
func TestStandbySharedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, nodes := range [][2]string{{"n1", "n2"}, {"n2", "n1"}, {"n2", "n3"}} {
			w := newSyncedWorld(t)
			db, object := pod("db", "10.0.0.9")
			w.policies.SetPod(object)
			w.policies.Set(only("db", "vm"))
			w.mustAttach(db)
			known := func(name string) bool {
				_, err := w.addresses("", End{Namespace: "default", Name: name})
				return err == nil
			}
			allowed := func() bool {
				w.kernel.mu.Lock()
				defer w.kernel.mu.Unlock()
				return trace.Allowed(w.kernel.program, trace.Packet{In: "eth0", Out: "calidb", Src: addr(1), Dst: addr(9), Protocol: model.ProtocolTCP})
			}
			var ends []func()
			for _, node := range nodes {
				ep, object := pod(node, "10.0.0.1")
				ep.Standby, object.Node, object.Labels["app"] = true, node, "vm"
				if node == "n1" {
					w.policies.SetPod(object)
					w.mustAttach(ep)
					ends = append(ends, func() { w.policies.RemovePod("default", node); w.Detach(ep) })
				} else {
					w.policies.SetRemote(object)
					ends = append(ends, func() { w.policies.RemoveRemote("default", node) })
				}
				w.sees("the pod", func() bool { return w.Label(model.PolicyEndpointID{Namespace: "default", Name: node}, "app") == "vm" })
			}
			for i, end := range ends {
				end()
				w.sees("the pod's end", func() bool { return !known(nodes[i]) })
				if got := allowed(); got != (i == 0) {
					t.Errorf("pods on %v, %d ended: allowed is %v", nodes, i+1, got)
				}
			}
		}
	})
}

// The route alone decides whether a standby pod can send, also without rp_filter.
func TestStandbyCannotSend(t *testing.T) {
	for _, backend := range []string{"nftables", "iptables"} {
		t.Run(backend, func(t *testing.T) {
			n := startNode(t, backend)
			ep, ns := n.expect(t, "vm"), sandbox.Pod(t)
			ep.Standby = true
			if err := n.Attach(t.Context(), ep); err != nil {
				t.Fatal(err)
			}
			fill := strings.NewReplacer("LINK", ep.HostInterface, "NS", ns, "V4", ep.Addresses[0].String(), "V6", ep.Addresses[1].String()).Replace
			sandbox.Run(t, "sh", "-ec", fill(`ip link add LINK address ee:ee:ee:ee:ee:ee up type veth peer name eth0 netns NS
				sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.LINK.rp_filter=0
				ip addr add 192.0.2.1/32 dev LINK; ip addr add 2001:db8::1/128 dev LINK nodad`))
			defer sandbox.Run(t, "ip", "link", "del", ep.HostInterface)
			sandbox.In(t, ns, "sh", "-ec", fill(`ip link set eth0 up; ip addr add V4/32 dev eth0; ip addr add V6/128 dev eth0 nodad
				for a in 192.0.2.1 2001:db8::1; do ip route add $a dev eth0; ip neigh add $a dev eth0 lladdr ee:ee:ee:ee:ee:ee; done`))
			// This counter follows the source check.
			sandbox.Run(t, "nft", "add table inet test; add chain inet test in { type filter hook prerouting priority 0; }")
			passes := func(to string) bool {
				sandbox.Run(t, "nft", "flush chain inet test in; add rule inet test in udp dport 9 counter")
				err := sandbox.Do(ns, func() error {
					c, err := net.Dial("udp", to)
					if err != nil {
						return err
					}
					defer c.Close()
					_, err = c.Write([]byte("x"))
					return err
				})
				if err != nil {
					t.Fatal(err)
				}
				return !strings.Contains(sandbox.Run(t, "nft", "list table inet test"), "packets 0")
			}
			for i, to := range []string{"192.0.2.1:9", "[2001:db8::1]:9"} {
				a := ep.Addresses[i].String()
				sandbox.Run(t, "ip", "route", "add", a, "dev", ep.HostInterface)
				sandbox.Until(t, "a packet passes with the route", func() bool { return passes(to) })
				sandbox.Run(t, "ip", "route", "del", a)
				if passes(to) {
					t.Errorf("%s sends without a route", a)
				}
			}
			n.SetStandby(ep.Key, false)
			n.settle(t)
			if rules := sandbox.Run(t, "nft", "list ruleset"); strings.Contains(rules, "standby") {
				t.Errorf("an active pod has a standby rule:\n%s", rules)
			}
		})
	}
}
