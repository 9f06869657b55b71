package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
	"github.com/causeway-net/causeway/ipam/audit"
	"github.com/causeway-net/causeway/ipam/ipamcmd"
	"github.com/causeway-net/causeway/ipam/manifest"
)

// audited is the JSON output of `causewayctl ipam check`.
type audited struct {
	Findings []audit.Finding     `json:"findings"`
	Pools    []audit.Pool        `json:"pools"`
	Silent   []fleet.Unreachable `json:"silent,omitempty"`
	Problems []string            `json:"problems,omitempty"` // blocks that cannot be parsed
}

// defaultSettleTime is how long an inconsistency must persist to be reported. Blocks lag pod changes by seconds.
const defaultSettleTime = 10 * time.Second

func ipamCommand(c *cluster) *cobra.Command {
	parent := &cobra.Command{Use: "ipam", Short: "Inspect the cluster's IP address allocation"}
	wait := defaultSettleTime
	check := &cobra.Command{
		Use: "check", Short: "Find leaked, duplicate and unrecorded addresses, and show pool usage", Args: cobra.NoArgs,
		Long: `Compare the cluster's IPAMBlocks with the addresses in use on all nodes. An inconsistency is reported only if it
persists for the --settle time, because blocks lag behind pod changes. The command changes nothing: the agents and
the controller free leaked addresses automatically.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.Node != "" {
				return errors.New("ipam check needs the addresses of all nodes: remove --node")
			}
			f, err := fleet.Open(c.Config, "causewayctl/"+release.Version(version))
			if err != nil {
				return err
			}
			out, err := auditAll(cmd.Context(), f, wait)
			if err != nil {
				return err
			}
			if err := show(cmd.OutOrStdout(), *c.json, out, func(w io.Writer) { printAudit(w, out) }); err != nil {
				return err
			}
			if n := len(out.Findings) + len(out.Problems); n > 0 {
				return fmt.Errorf("%s inconsistent", plural.Count(n, "address or block is", "addresses or blocks are"))
			}
			if len(out.Silent) > 0 {
				return fmt.Errorf("%s addresses were not checked", plural.Count(len(out.Silent), "node did not answer, so its", "nodes did not answer, so their"))
			}
			return nil
		},
	}
	check.Flags().DurationVar(&wait, "settle", defaultSettleTime, "how long an inconsistency must persist to be reported")
	persistent := ipamcmd.Config{
		Open: func() (ipamcmd.Cluster, error) {
			if c.Node != "" {
				return nil, errors.New("persistent addresses belong to no node: remove --node")
			}
			return fleet.Open(c.Config, "causewayctl/"+release.Version(version))
		},
		Print: func(to io.Writer, value any, text func(io.Writer)) error { return show(to, *c.json, value, text) },
	}
	parent.AddCommand(check, ipamcmd.Show(persistent), ipamcmd.Release(persistent))
	return parent
}

func auditAll(ctx context.Context, f *fleet.Fleet, wait time.Duration) (*audited, error) {
	out, err := auditOnce(ctx, f)
	if err != nil || len(out.Findings) == 0 {
		return out, err
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(wait):
	}
	again, err := auditOnce(ctx, f)
	if err != nil {
		return nil, err
	}
	again.Findings = slices.DeleteFunc(again.Findings, func(x audit.Finding) bool { return !slices.Contains(out.Findings, x) })
	return again, nil
}

func auditOnce(ctx context.Context, f *fleet.Fleet) (*audited, error) {
	got, silent, err := fleet.QueryAll[status.Status](ctx, f, statusArgs...)
	if err != nil {
		return nil, err
	}
	list, err := f.Blocks(ctx)
	if err != nil {
		return nil, err
	}
	out := &audited{Findings: []audit.Finding{}, Silent: silent}
	in := audit.Input{Held: map[string][]model.Endpoint{}, Pools: map[string]netip.Prefix{}}
	for _, s := range silent {
		in.Nodes = append(in.Nodes, s.Node)
	}
	for node, st := range got {
		in.Nodes = append(in.Nodes, node)
		in.Held[node] = st.Endpoints
		for _, p := range st.Pools {
			in.Pools[p.Name] = p.CIDR
		}
	}
	for i := range list {
		b, err := manifest.FromV3(&list[i])
		if err != nil {
			out.Problems = append(out.Problems, fmt.Sprintf("IPAMBlock %s: %v", list[i].Name, err))
			continue
		}
		in.Blocks = append(in.Blocks, b)
	}
	out.Findings = append(out.Findings, audit.Check(in)...)
	out.Pools = audit.Usage(in)
	return out, nil
}

// unclaimedPercent formats Pool.Unclaimed with one decimal. It never rounds to 100 or to 0: four /26 blocks are only
// 0.4 % of a /16, and IPv6 blocks are a far smaller share.
func unclaimedPercent(p audit.Pool) string {
	switch {
	case p.Blocks > 0 && p.Unclaimed > 99.9:
		return ">99.9"
	case p.Unclaimed > 0 && p.Unclaimed < 0.1:
		return "<0.1"
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", p.Unclaimed), ".0")
}

func printAudit(w io.Writer, a *audited) {
	fmt.Fprintln(w, "POOL\tRANGE\tBLOCKS\tADDRESSES\tIN USE\tSTASHED\tCOOLDOWN\tUNCLAIMED")
	for _, p := range a.Pools {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%s %%\n", p.Name, p.CIDR, p.Blocks, p.Addresses, p.InUse, p.Preallocated, p.CoolingDown, unclaimedPercent(p))
	}
	for _, p := range a.Pools {
		if p.Absent > 0 {
			fmt.Fprintf(w, "%s keeps %s for absent workloads; see ipam show\n", p.Name, plural.Count(p.Absent, "address", "addresses"))
		}
	}
	if len(a.Findings) > 0 {
		fmt.Fprintln(w, "FINDING\tADDRESS\tWHY")
	}
	for _, f := range a.Findings {
		fmt.Fprintf(w, "%s\t%s\t%s\n", f.Kind, f.Address, f.Why)
	}
	for _, p := range a.Problems {
		fmt.Fprintln(w, p)
	}
	printUnreachable(w, "No answer", a.Silent)
}
