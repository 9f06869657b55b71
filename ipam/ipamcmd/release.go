package ipamcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/kube"
)

// maxConflicts limits the writes of one block.
const maxConflicts = 10

// Release returns the command `ipam release`.
func Release(c Config) *cobra.Command {
	return &cobra.Command{
		Use: "release ADDRESS", Short: "Free the persistent addresses of a workload that has no pod", Args: cobra.ExactArgs(1),
		Long: `Free a persistent address, and its workload's address of the other IP family unless a pod holds that. The command
refuses while a pod holds ADDRESS. The workload gets new addresses at its next start.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			addr, err := netip.ParseAddr(args[0])
			if err != nil {
				return fmt.Errorf("%q is not an IP address; ipam show lists the persistent addresses", args[0])
			}
			cluster, all, err := c.read(cmd.Context())
			if err != nil {
				return err
			}
			store, err := kube.New(kube.Config{Clients: cluster.Clients(), Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				return err
			}
			freed, err := release(cmd.Context(), store, all, addr)
			if len(freed) == 0 {
				return err
			}
			return errors.Join(err, c.Print(cmd.OutOrStdout(), freed, func(w io.Writer) {
				for _, a := range freed {
					fmt.Fprintf(w, "released %s of %s\n", a.Address, a.owner())
				}
			}))
		},
	}
}

// release frees all addresses of the workload that has addr, or only addr if a pod holds another of them.
func release(ctx context.Context, store ipam.Store, all []address, addr netip.Addr) (freed []address, err error) {
	i := slices.IndexFunc(all, func(a address) bool { return a.Address == addr })
	if i < 0 {
		return nil, fmt.Errorf("%s is not a persistent address; other addresses are freed with their pods", addr)
	}
	named := all[i]
	if !named.Absent {
		return nil, fmt.Errorf("%s of %s is held by the pod %s: stop the workload first", addr, named.owner(), cmp.Or(named.Holder, named.Alternate))
	}
	own := slices.DeleteFunc(slices.Clone(all), func(a address) bool { return a.Handle != named.Handle })
	if slices.ContainsFunc(own, func(a address) bool { return !a.Absent }) {
		own = []address{named}
	}
	for n, a := range own {
		if err := releaseVacant(ctx, store, a); err != nil {
			return own[:n], fmt.Errorf("release %s: %w", a.Address, err)
		}
	}
	return own, nil
}

// releaseVacant frees an address by compare-and-swap. An ADD writes its holder in the same way, so only one succeeds (I1).
func releaseVacant(ctx context.Context, store ipam.Store, a address) error {
	for range maxConflicts {
		b, err := store.Get(ctx, a.block)
		if err != nil {
			return err
		}
		i := b.Ordinal(a.Address)
		if s := b.Slots[i]; s.Handle != a.Handle || !s.Vacant() {
			return errors.New("it was taken or freed meanwhile; see ipam show")
		}
		b.Release(i, time.Now())
		if err := store.Update(ctx, b); !errors.Is(err, ipam.ErrConflict) {
			return err
		}
	}
	return ipam.ErrConflict
}
