package policies

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/ipset"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/policy/nftables"
	"github.com/causeway-net/causeway/felix/routing/encapguard"
	"github.com/causeway-net/causeway/internal/model"
)

// Backend is one of Causeway's packet filters in a Lab of its own. It receives each set as a change of the one before.
type Backend struct {
	Name   string
	lab    Lab
	filter filter
	guard  encapguard.Backend
	tables []*iptables.Reconciler // empty for nftables
	engine *policy.Engine
	ebpf   *ebpfPath // nil without the offload
	last   *Cluster  // nil before the first Program
}

// filter is the part of a backend that has policy and NAT.
type filter interface {
	kerneltest.Backend
	SetEncapsulation(v4, v6 model.EncapGuard)
	SetNAT(v4, v6 model.OutgoingNAT)
}

// NewBackends starts nftables and iptables. They run until the test ends.
func NewBackends(t testing.TB) []*Backend {
	t.Helper()
	var out []*Backend
	for _, start := range []func(testing.TB, Lab) *Backend{startNFTables, startIPTables} {
		lab := NewLab(t)
		b := start(t, lab)
		b.lab = lab
		b.engine = policy.New(policy.Config{FanLeast: 2})
		out = append(out, b)
	}
	return out
}

func startNFTables(t testing.TB, l Lab) *Backend {
	filter, err := nftables.New(nftables.Config{Log: slog.New(slog.DiscardHandler), Kernel: nftables.NewHost().Within(l.Within), NFLOG: true})
	kerneltest.Must(t, err)
	run(t, filter.Run)
	return &Backend{Name: "nftables", filter: filter, guard: filter}
}

func startIPTables(t testing.TB, l Lab) *Backend {
	log := slog.New(slog.DiscardHandler)
	host := ipset.NewHost()
	t.Cleanup(func() { host.Close() })
	sets, err := ipset.New(ipset.Config{Log: log, Owners: []string{"policy", encapguard.Owner}, Kernel: setsInLab{host, l}})
	kerneltest.Must(t, err)
	var rules []*iptables.Reconciler
	for _, family := range []iptables.Family{iptables.IPv4, iptables.IPv6} {
		r, err := iptables.New(iptables.Config{Family: family, Log: log, Kernel: iptables.NewHost(family, iptables.NFT, 0).Within(l.Within)})
		kerneltest.Must(t, err)
		r.Set(iptables.Raw, iptables.ReversePath(iptables.Prefix))
		rules = append(rules, r)
	}
	filter, err := iptables.NewPolicy(iptables.PolicyConfig{Log: log, Rules: rules, Sets: sets, SetOwner: "policy", NFLOG: true})
	kerneltest.Must(t, err)
	run(t, rules[0].Run, rules[1].Run, sets.Run, filter.Run)
	guard := encapguard.IPTables{Rules4: rules[0], Rules6: rules[1], Sets: sets}
	return &Backend{Name: "iptables", filter: filter, guard: guard, tables: rules}
}

func run(t testing.TB, tasks ...func(context.Context) error) {
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(func() {
			if err := task(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	t.Cleanup(running.Wait)
}

// setsInLab is the ipset kernel of a Lab.
type setsInLab struct {
	*ipset.Host
	lab Lab
}

func (s setsInLab) Headers(ctx context.Context) (out []ipset.Header, err error) {
	err = s.lab.Within(func() (err error) {
		out, err = s.Host.Headers(ctx)
		return err
	})
	return out, err
}

func (s setsInLab) List(ctx context.Context, name string, begin func(ipset.Header), each func(ipset.Listed)) error {
	return s.lab.Within(func() error { return s.Host.List(ctx, name, begin, each) })
}

func (s setsInLab) Apply(ctx context.Context, commands []ipset.Command) (out []error, err error) {
	err = s.lab.Within(func() (err error) {
		out, err = s.Host.Apply(ctx, commands)
		return err
	})
	return out, err
}

// Program writes the cluster's rules to the kernel.
func (b *Backend) Program(t testing.TB, c *Cluster) {
	t.Helper()
	for _, old := range cmp.Or(b.last, &Cluster{}).inputs {
		if !slices.ContainsFunc(c.inputs, func(input model.PolicyInput) bool { return input.Key() == old.Key() }) {
			b.engine.Remove(old.Key())
		}
	}
	for _, input := range c.inputs {
		kerneltest.Must(t, b.engine.Set(input))
	}
	b.filter.Apply(b.engine.Flush())
	b.filter.SetEncapsulation(c.guards[0], c.guards[1])
	b.filter.SetNAT(c.nat[0], c.nat[1])
	if b.last == nil {
		b.filter.InSync()
	}
	b.last = c
	kerneltest.Must(t, b.guard.Guard(t.Context(), c.guards, nil))
	kerneltest.Must(t, b.filter.Wait(t.Context()))
	for _, r := range b.tables {
		kerneltest.Must(t, r.WaitChains(t.Context(), iptables.NAT))
	}
	if b.ebpf != nil {
		b.ebpf.setEndpoints(t, b.engine.Endpoints())
	}
}
