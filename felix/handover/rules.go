package handover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/limits"
	"github.com/causeway-net/causeway/felix/features/wireguard"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/policy/nftables"
)

// Marks are the bits that Causeway's rules use beside Felix's. With the default bits, each side would skip policies
// because of the other's marks, or clear marks that the other still needs.
//
// Accept and Pass are valid within one base chain. They use bits that Felix clears before each use: its pass bit and a
// scratch bit. Untracked and Translated must survive Felix's chains. They are outside Felix's mask 0xffff0000, all of
// which it needs beside IPVS, and below the bits of kube-proxy and portmap. Felix uses no conntrack mark.
var Marks = policy.Marks{Accept: 0x80000, Pass: 0x20000, Untracked: 0x1000, Translated: 0x800, Forbidden: 0x100000}

// The nftables tables of Felix. The last one also exists in iptables mode.
var (
	calicoTables = map[iptables.Family]nft.Table{iptables.IPv4: {Family: nft.IP, Name: "calico"}, iptables.IPv6: {Family: nft.IP6, Name: "calico"}}
	arpTable     = nft.Table{Family: nft.ARP, Name: "calico-arp"}
)

var (
	families = []iptables.Family{iptables.IPv4, iptables.IPv6}
	backends = []iptables.Backend{iptables.NFT, iptables.Legacy}
)

// chains returns the chains of Felix that have rules in one family. The names have the form of Felix's nftables mode,
// such as "filter-cali-FORWARD".
func chains(ctx context.Context, family iptables.Family) (map[string]bool, error) {
	out := map[string]bool{}
	exists, err := calicoTables[family].Exists()
	if exists {
		err = nft.With(func(c *nft.Conn) error {
			return c.Rules(calicoTables[family], "", func(r nft.Rule) { out[r.Chain] = true })
		})
	}
	errs := []error{err}
	for _, b := range backends {
		tables, err := iptables.CalicoChains(ctx, family, b)
		errs = append(errs, err)
		for table, names := range tables {
			for _, name := range names {
				out[string(table)+"-"+name] = true
			}
		}
	}
	if err := errors.Join(errs...); err != nil {
		return out, fmt.Errorf("read Calico's %s rules: %w", family, err)
	}
	return out, nil
}

// HasRules reports whether iptables or nftables has rules of Felix.
func HasRules(ctx context.Context) (bool, error) {
	exists, err := arpTable.Exists()
	for _, family := range families {
		if exists {
			break
		}
		found, readErr := chains(ctx, family)
		exists, err = len(found) > 0, errors.Join(err, readErr)
	}
	if exists {
		return true, nil
	}
	return false, err
}

// Filtering reports whether Felix's rules filter the pods' packets. They then drop the packets of unknown pods.
func Filtering(ctx context.Context) (bool, error) {
	found, err := chains(ctx, iptables.IPv4)
	if found["filter-cali-FORWARD"] {
		return true, nil
	}
	return false, err
}

// Programmed returns an error until Felix has its source check, its NAT, its WireGuard routes and the chains of the
// given pod links.
func Programmed(ctx context.Context, names []string) error {
	links, err := Links()
	if err != nil {
		return err
	}
	for _, family := range families {
		var want []string
		for _, l := range links {
			hasIPv6 := len(l.Addresses) > 0 && l.Addresses[len(l.Addresses)-1].Is6()
			if slices.Contains(names, l.Name) && (family == iptables.IPv4 || hasIPv6) {
				want = append(want, "filter-cali-tw-"+l.Name, "filter-cali-fw-"+l.Name)
			}
		}
		if family == iptables.IPv6 && len(want) == 0 {
			continue // Felix may run without IPv6
		}
		found, err := chains(ctx, family)
		want = append([]string{"filter-cali-FORWARD", "raw-cali-PREROUTING", "nat-cali-PREROUTING"}, want...)
		if missing := slices.DeleteFunc(want, func(name string) bool { return found[name] }); len(missing) > 0 {
			table, chain, _ := strings.Cut(missing[0], "-")
			return errors.Join(fmt.Errorf("the %s %s chain %s of Calico's Felix is missing (%d in total)", family, table, chain, len(missing)), err)
		}
	}
	return wireguard.CalicoRoutes()
}

// RemoveCalicoTables deletes Felix's nftables tables.
func RemoveCalicoTables(ctx context.Context) error {
	_, err := arpTable.Remove(ctx)
	for _, t := range calicoTables {
		err = errors.Join(err, removeTable(ctx, t))
	}
	return err
}

// removeTable flushes the base chains first. A packet that is in a chain during the deletion would find the verdict
// maps empty, and be dropped.
func removeTable(ctx context.Context, t nft.Table) error {
	if exists, err := t.Exists(); !exists {
		return err
	}
	var flush strings.Builder
	err := nft.With(func(c *nft.Conn) error {
		all, err := c.Chains(t.Family)
		for _, chain := range all {
			if chain.Table == t && chain.Hook != "" {
				flush.WriteString(t.Command("flush chain", chain.Name))
			}
		}
		return err
	})
	if err == nil {
		err = nft.Run(ctx, flush.String())
	}
	if err != nil {
		return fmt.Errorf("flush %s: %w", t, err)
	}
	_, err = t.Remove(ctx)
	return err
}

// RemoveRules removes Causeway's rules, limits, flowtable and WireGuard routes, and leaves Felix's.
func RemoveRules(ctx context.Context, cfg Config) error {
	if err := wireguard.Release(cfg.StateDir); err != nil {
		return err
	}
	// Felix accepts every established connection, also one that Causeway has marked as forbidden.
	if _, err := conntrack.NewTable().Delete(ctx, 0, func(f *conntrack.Flow) bool { return f.Mark&Marks.Forbidden != 0 }); err != nil {
		return fmt.Errorf("delete the connections that policy forbids: %w", err)
	}
	var r features.Removal
	_, err := owned.RemoveAll(ctx)
	// From version 3.30 on, Felix uses or replaces the qdiscs that it finds, and would not restore a deleted one.
	if !cfg.Calico.AtLeast(30) {
		limits.Remove(ctx, &r)
	}
	_, policyErr := nftables.Remove(ctx, nil)
	errs := []error{err, r.Err, policyErr}
	for _, family := range families {
		for _, b := range backends {
			errs = append(errs, iptables.RemovePassthrough(ctx, family, b))
		}
	}
	return errors.Join(errs...)
}
