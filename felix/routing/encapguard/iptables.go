package encapguard

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy/ipset"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/internal/model"
)

// Owner is the owner name of this package's ipsets. It must be listed in ipset.Config.Owners.
const Owner = "encap-guard"

// Set4 and Set6 are the ipsets of the addresses that may send encapsulated packets. The names are Calico's.
const (
	Set4 = ipset.Prefix4 + "all-hosts-net"
	Set6 = ipset.Prefix6 + "all-hosts-net"
)

// Sets is the subset of ipset.Reconciler that this package uses.
type Sets interface {
	Replace(...ipset.Set)
	Delete(...string)
	InSync(owner string)
	Wait(context.Context, ...string) error
}

// Rules is the subset of iptables.Reconciler that this package uses. The caller must first set the raw table to a state
// that includes iptables.ReversePath.
type Rules interface {
	Update(iptables.Table, []iptables.Chain, []string)
	WaitChains(context.Context, iptables.Table, ...string) error
	EncapDropped(context.Context) (packets uint64, err error)
}

// IPTables implements Backend with iptables and ipsets. Rules4, Rules6 and Sets are required.
type IPTables struct {
	Rules4, Rules6 Rules
	Sets           Sets
	// Recent is the directory of the xt_recent lists, which record the sources of dropped packets. The default is
	// /proc/net/xt_recent.
	Recent string
}

// Guard implements Backend. It creates sets before the rules that refer to them, and deletes sets after those rules. A
// failed set update blocks the rules only if the set does not exist. The chain then gets its fallback rules, which drop
// encapsulated packets from every source.
func (t IPTables) Guard(ctx context.Context, guards [2]model.EncapGuard, host []model.HostTunnel) error {
	sets := [2]ipset.Set{{Name: Set4, Type: ipset.HashNet, Family: ipset.IPv4}, {Name: Set6, Type: ipset.HashNet, Family: ipset.IPv6}}
	rules := [2]Rules{t.Rules4, t.Rules6}
	var errs []error
	for i, guard := range guards {
		if !active(guard) {
			continue
		}
		for _, p := range guard.Sources {
			sets[i].Members = append(sets[i].Members, ipset.Member{Prefix: p})
		}
		t.Sets.Replace(sets[i])
		errs = append(errs, t.Sets.Wait(ctx, sets[i].Name))
	}
	for i, guard := range guards {
		family := []iptables.Family{iptables.IPv4, iptables.IPv6}[i]
		chains := iptables.EncapGuard(guard, host, family, iptables.Prefix, sets[i].Name, recent[i])
		if active(guard) {
			rules[i].Update(iptables.Raw, chains, nil)
		} else {
			rules[i].Update(iptables.Raw, chains[:1], []string{iptables.EncapHostChain, iptables.EncapVNIChain, iptables.EncapDropChain})
		}
	}
	for i, guard := range guards {
		err := rules[i].WaitChains(ctx, iptables.Raw, iptables.EncapGuardChain)
		errs = append(errs, err)
		if !active(guard) && err == nil {
			t.Sets.Delete(sets[i].Name)
		}
	}
	t.Sets.InSync(Owner)
	return errors.Join(errs...)
}

// recent names the xt_recent list of each family. A list holds the last 100 sources of dropped packets.
var recent = [2]string{"cali40encap-drop", "cali60encap-drop"}

// Dropped implements Backend.
func (t IPTables) Dropped(ctx context.Context) (packets uint64, from []netip.Addr) {
	if t.Recent == "" {
		t.Recent = "/proc/net/xt_recent"
	}
	from = t.droppedSources()
	// Reading the counters is expensive, so skip it if the lists are empty. Without xt_recent there are no lists, and
	// the counters are always read.
	if _, err := os.Stat(t.Recent); len(from) == 0 && err == nil {
		return 0, nil
	}
	for _, r := range []Rules{t.Rules4, t.Rules6} {
		if n, err := r.EncapDropped(ctx); err == nil {
			packets += n
		}
	}
	return packets, from
}

func (t IPTables) droppedSources() []netip.Addr {
	var out []netip.Addr
	for _, name := range recent {
		text, err := os.ReadFile(filepath.Join(t.Recent, name))
		if err != nil {
			continue // the guard has no rules for this family, or the kernel has no xt_recent
		}
		for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
			// src=192.0.2.7 ttl: 64 last_seen: 4295012345 oldest_pkt: 1 4295012345
			first, _, _ := strings.Cut(lines.Text(), " ")
			if a, err := netip.ParseAddr(strings.TrimPrefix(first, "src=")); err == nil {
				out = append(out, a)
			}
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}
