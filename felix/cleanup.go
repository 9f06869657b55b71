package felix

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/causeway-net/causeway/felix/balancer"
	"github.com/causeway-net/causeway/felix/egress"
	"github.com/causeway-net/causeway/felix/ipset"
	"github.com/causeway-net/causeway/felix/iptables"
	"github.com/causeway-net/causeway/felix/nftables"
	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/felix/tunnel"
	"github.com/causeway-net/causeway/felix/wireguard"
	"github.com/causeway-net/causeway/felix/workload/limits"
	"github.com/causeway-net/causeway/internal/model"
)

// Cleanup removes Causeway's limits, routes, tunnels, rules and sets from the kernel, and returns a line for each
// removal. It continues after an error. It leaves forwarding enabled, because other software may rely on that. It must
// not run beside an agent.
func Cleanup(ctx context.Context, log *slog.Logger, procSys string) (done []string, err error) {
	var errs []error
	report := func(removed bool, err error, format string, args ...any) {
		if errs = append(errs, err); removed {
			done = append(done, fmt.Sprintf(format, args...))
		}
	}
	removed, err := limits.Remove(ctx, log)
	report(removed, err, "limits of pods removed")
	n, err := RemoveRoutes(RouteProtocol)
	report(n > 0, err, "%d routes of protocol %d removed", n, RouteProtocol)
	devices, err := tunnel.Remove(ctx, tunnel.Config{Log: log, ProcSys: procSys})
	errs = append(errs, err)
	for _, name := range devices {
		if name == model.TunnelIPIP.Device() { // the kernel's fallback device cannot be deleted
			done = append(done, fmt.Sprintf("link %s set down, without our address", name))
		} else {
			done = append(done, fmt.Sprintf("link %s removed", name))
		}
	}
	lines, err := egress.Remove(ctx)
	done, errs = append(done, lines...), append(errs, err)
	lines, err = balancer.Remove(ctx)
	done, errs = append(done, lines...), append(errs, err)
	lines, err = wireguard.Remove(ctx)
	done, errs = append(done, lines...), append(errs, err)
	tables, err := owned.RemoveAll(ctx) // after the features that remove their tables in a certain order
	errs = append(errs, err)
	for _, t := range tables {
		done = append(done, fmt.Sprintf("%s removed from nftables", t))
	}
	if iptables.Installed(ctx) {
		for _, family := range []iptables.Family{iptables.IPv4, iptables.IPv6} {
			for _, b := range []iptables.Backend{iptables.NFT, iptables.Legacy} {
				// Save fails for a backend that the host lacks. Remove reports a host with neither.
				text, err := iptables.NewHost(family, b, iptables.DefaultLockTimeout).Save(ctx, "")
				report(err == nil && bytes.Contains(text, []byte(":"+iptables.Prefix)), nil, "%s chains and rules removed from iptables (%s)", family, b)
			}
			errs = append(errs, iptables.Remove(ctx, iptables.Config{Family: family, Log: log}))
		}
	}
	removed, err = nftables.Remove(ctx, nil)
	report(removed, err, "table inet %s removed from nftables", nftables.TableName)
	n, err = ipset.Remove(ctx, ipset.NewHost()) // after the rules, which refer to the sets
	report(n > 0, err, "%d ipsets removed", n)
	return done, errors.Join(errs...)
}
