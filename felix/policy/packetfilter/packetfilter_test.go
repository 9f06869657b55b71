package packetfilter

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/enforce"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/internal/model"
)

// enforcer is a fake Enforcer that records its backend.
type enforcer struct{ backend enforce.Backend }

func (e *enforcer) Use(b enforce.Backend, _ func(context.Context) error) { e.backend = b }
func (e *enforcer) SetEncapsulation(_, _ model.EncapGuard)               {}
func (e *enforcer) Reconsider()                                          {}

// TestChoice checks that the first snapshot chooses the backend, and that the command line overrides it. A different
// setting in a later snapshot only causes a warning.
func TestChoice(t *testing.T) {
	legacy, nft, tables := model.Felix{IPTables: "legacy"}, model.Felix{IPTables: "nft"}, model.Felix{NFTables: true}
	for _, tc := range []struct {
		name         string
		flag         iptables.Backend
		first, later model.Felix
		nftables     bool
		iptables     iptables.Backend
		warning      string
	}{
		{"defaults", iptables.Auto, model.Felix{}, model.Felix{}, false, iptables.Auto, ""},
		{"a backend of iptables", iptables.Auto, legacy, legacy, false, iptables.Legacy, ""},
		{"another one later", iptables.Auto, legacy, nft, false, iptables.Legacy, `iptablesBackend changed to "nft"`},
		{"the command line", iptables.NFT, legacy, model.Felix{}, false, iptables.NFT, ""},
		{"nftables", iptables.Auto, tables, tables, true, iptables.Auto, ""},
		{"nftables later", iptables.Auto, model.Felix{}, tables, false, iptables.Auto, "nftablesMode changed"},
		{"no nftables later", iptables.Auto, tables, model.Felix{}, true, iptables.Auto, "nftablesMode changed"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			marks, err := policy.NewMarks(policy.DefaultMarkMask)
			if err != nil {
				t.Fatal(err)
			}
			e := &enforcer{}
			f, err := New(Config{Log: slog.New(slog.DiscardHandler), Policy: e, Marks: marks, IPTables: tc.flag})
			if err != nil {
				t.Fatal(err)
			}
			f.auto.host = fakeHost{}
			if got := f.Backend(); got != "" || e.backend != nil {
				t.Errorf("before the first snapshot: %q, %T", got, e.backend)
			}
			if err := f.Ready(); err == nil || err.Error() != "iptables: the first rules are not in the kernel yet" {
				t.Errorf("before the first snapshot: %v", err)
			}
			f.Set(&model.Snapshot{Felix: tc.first})
			f.Set(&model.Snapshot{Felix: tc.later})
			if _, nftables := e.backend.(*handover).Backend.(nftablesPolicy); nftables != tc.nftables || f.nftables != tc.nftables || f.iptables != tc.iptables {
				t.Errorf("%T, iptables by %q", e.backend, f.iptables)
			}
			if got := f.Faults().Messages(); tc.warning == "" && len(got) > 0 ||
				tc.warning != "" && !slices.ContainsFunc(got, func(s string) bool { return strings.Contains(s, tc.warning) }) {
				t.Errorf("warnings %q, want %q", got, tc.warning)
			}
		})
	}
}

// TestNAT checks that a new backend starts with the current NAT configuration, so that NAT is never interrupted.
func TestNAT(t *testing.T) {
	f, err := New(Config{Log: slog.New(slog.DiscardHandler), Policy: &enforcer{}})
	if err != nil {
		t.Fatal(err)
	}
	want := model.OutgoingNAT{Interface: "eth0"}
	var got []model.OutgoingNAT
	set := func(v4, _ model.OutgoingNAT) { got = append(got, v4) }
	f.SetNAT(want, model.OutgoingNAT{})
	if !f.use(set, nil, nil) || len(got) != 1 || !got[0].Equal(want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
