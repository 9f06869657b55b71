package iptables_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/policy/nftables"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// startPassthrough programs iptables as on a node that enforces policy with nftables.
func startPassthrough(t *testing.T, l *kerneltest.Lab, b iptables.Backend, g model.EncapGuard) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	t.Cleanup(func() { cancel(); wg.Wait() })
	for _, f := range []iptables.Family{iptables.IPv4, iptables.IPv6} {
		r, err := iptables.New(iptables.Config{Family: f, Log: slog.New(slog.DiscardHandler), Kernel: iptables.NewHost(f, b, 0).Within(l.Within)})
		kerneltest.Must(t, err)
		r.Set(iptables.Filter, iptables.Passthrough(f, iptables.Prefix, g, model.EndpointToHostAccept))
		wg.Go(func() { _ = r.Run(ctx) })
		kerneltest.Must(t, r.Wait(ctx))
	}
}

// TestHostFirewallDropsByDefault sets the host's iptables policies to DROP, as Docker and ufw do. Pod traffic and the
// encapsulated packets of nodes must pass with either backend. Explicit drop rules must still apply.
func TestHostFirewallDropsByDefault(t *testing.T) {
	g := model.EncapGuard{VXLANPort: 4789, VXLANVNI: 4096}
	for _, b := range []iptables.Backend{iptables.NFT, iptables.Legacy} {
		for name, start := range map[string]func(*testing.T, *kerneltest.Node){
			"nftables": func(t *testing.T, n *kerneltest.Node) { startPassthrough(t, n.Lab, b, g) },
			"iptables": func(t *testing.T, n *kerneltest.Node) {
				n.Backend = running{startPolicy(t, n.Lab, b)}
				for i := range kerneltest.NodePods {
					kerneltest.Must(t, n.Engine.SetEndpoint(kerneltest.Pod(i, "app=a")))
				}
				n.Engine.SetHost(model.HostPolicy{EndpointToHost: model.EndpointToHostAccept})
				n.Backend.SetEncapsulation(g, g)
				n.Backend.InSync()
				n.Flush()
			},
		} {
			t.Run(name+"/"+string(b), func(t *testing.T) {
				n := kerneltest.NewNode(t)
				for _, program := range []string{"iptables-", "ip6tables-"} {
					for _, chain := range []string{"INPUT", "FORWARD", "OUTPUT"} {
						n.Lab.Run(t, program+string(b), "-P", chain, "DROP")
					}
				}
				n.Lab.Run(t, "iptables-"+string(b), "-A", "FORWARD", "-p", "tcp", "--dport", "99", "-j", "DROP")
				start(t, n)
				n.Expect("dropped by default", "outside > pod0:80 yes", "pod0 > outside:80 yes", "pod0 > pod1:80 yes", "pod0 > host:80 yes", "outside > other:80 no", "outside > host:80 no")
				var packets []trace.Packet
				var want []bool
				for _, v6 := range []bool{false, true} {
					for port, passes := range map[int]bool{4789: true, 4790: false} {
						packets = append(packets, n.Packet(v6, 17, "outside", "host", port), n.Packet(v6, 17, "host", "other", port))
						want = append(want, passes, passes)
					}
				}
				appended := name == "nftables" // our rules are appended, so the host's rules run first
				if appended {
					packets, want = append(packets, n.Packet(false, 6, "outside", "pod0", 99)), append(want, false)
				}
				n.Lab.VNI(4097)
				wrong, err := n.Lab.Check(packets, make([]bool, len(packets)))
				if err != nil || len(wrong) > 0 {
					t.Errorf("VXLAN with another VNI passes the host's firewall: %v (%v)", wrong, err)
				}
				n.Lab.VNI(4096)
				wrong, err = n.Lab.Check(packets, want)
				kerneltest.Must(t, err)
				for _, i := range wrong {
					t.Errorf("%s: arrived %v", packets[i], !want[i])
				}
				findings := func() (out []firewall.Finding) {
					kerneltest.Must(t, n.Lab.Within(func() error {
						rules, err := firewall.Read(t.Context(), nftables.TableName)
						if err == nil {
							out = rules.Evaluate(n.Packet(false, 6, "outside", "pod0", 80))
						}
						return err
					}))
					return out
				}
				if found := findings(); len(found) > 0 {
					t.Errorf("found %+v", found)
				}
				if !appended {
					return
				}
				n.Lab.Run(t, "iptables-"+string(b), "-I", "FORWARD", "-j", "REJECT")
				if found := findings(); len(found) != 1 || !found[0].Drops || found[0].Where != "iptables-"+string(b)+", table filter, chain FORWARD" {
					t.Errorf("with a rule that drops all: %+v", found)
				}
			})
		}
	}
}

// TestPassthroughForeignTable checks that WaitChains returns ErrForeign if the filter table has rules that iptables
// cannot parse. That happens on hosts whose iptables rules were translated to native nftables.
func TestPassthroughForeignTable(t *testing.T) {
	l := kerneltest.New(t, kerneltest.Config{})
	l.Run(t, "nft", "table ip filter { chain FORWARD { type filter hook forward priority 0; ct state established accept; }; }")
	r, err := iptables.New(iptables.Config{Family: iptables.IPv4, Log: slog.New(slog.DiscardHandler), Kernel: iptables.NewHost(iptables.IPv4, iptables.NFT, 0).Within(l.Within)})
	kerneltest.Must(t, err)
	r.Set(iptables.Filter, iptables.Passthrough(iptables.IPv4, iptables.Prefix, model.EncapGuard{}, model.EndpointToHostAccept))
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = r.Run(ctx) })
	if err := r.WaitChains(ctx, iptables.Filter); !errors.Is(err, iptables.ErrForeign) {
		t.Errorf("%v, want ErrForeign", err)
	}
	cancel()
	wg.Wait()
}

// TestPassthroughWithoutFirewall checks that no filter table is created on a host that has none. Once the host creates
// one, the rules that accept pod traffic must be added.
func TestPassthroughWithoutFirewall(t *testing.T) {
	l := kerneltest.New(t, kerneltest.Config{})
	startPassthrough(t, l, iptables.NFT, model.EncapGuard{VXLANPort: 4789, VXLANVNI: 4096})
	if out := l.Run(t, "nft", "list tables"); strings.Contains(out, "filter") {
		t.Errorf("a filter table was created: %s", out)
	}
	l.Run(t, "iptables-nft", "-P", "FORWARD", "DROP")
	kerneltest.Eventually(t, func() string {
		if out := l.Run(t, "iptables-nft", "-S", "FORWARD"); !strings.Contains(out, "-i cali+") {
			return out
		}
		return ""
	})
}
