package felix

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy/ipset"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/policy/nftables"
	"github.com/causeway-net/causeway/felix/routing/tunnel"
	"github.com/causeway-net/causeway/internal/model"
)

// Cleanup removes Causeway's limits, routes, tunnels, rules and sets from the kernel, and returns a line for each
// removal. It continues after an error. It leaves forwarding enabled, because other software may rely on that. It must
// not run beside an agent.
func Cleanup(ctx context.Context, log *slog.Logger, procSys string) (done []string, err error) {
	var r features.Removal
	n, err := RemoveRoutes(RouteProtocol)
	r.Note(n > 0, err, "%d routes of protocol %d removed", n, RouteProtocol)
	devices, err := tunnel.Remove(ctx, tunnel.Config{Log: log, ProcSys: procSys})
	r.Err = errors.Join(r.Err, err)
	for _, name := range devices {
		if name == model.TunnelIPIP.Device() { // the kernel's fallback device cannot be deleted
			r.Note(true, nil, "link %s set down, without our address", name)
		} else {
			r.Note(true, nil, "link %s removed", name)
		}
	}
	for _, f := range slices.Backward(featureList) {
		if f.remove != nil {
			f.remove(ctx, &r)
		}
	}
	for _, t := range owned.Tables() { // after the features that remove their tables in a certain order
		r.Table(ctx, t.Table)
	}
	if iptables.Installed(ctx) {
		for _, family := range []iptables.Family{iptables.IPv4, iptables.IPv6} {
			for _, b := range []iptables.Backend{iptables.NFT, iptables.Legacy} {
				// Save fails for a backend that the host lacks. Remove reports a host with neither.
				text, err := iptables.NewHost(family, b, iptables.DefaultLockTimeout).Save(ctx, "")
				r.Note(err == nil && bytes.Contains(text, []byte(":"+iptables.Prefix)), nil, "%s chains and rules removed from iptables (%s)", family, b)
			}
			r.Err = errors.Join(r.Err, iptables.Remove(ctx, iptables.Config{Family: family, Log: log}))
		}
	}
	removed, err := nftables.Remove(ctx, nil)
	r.Note(removed, err, "table inet %s removed from nftables", nftables.TableName)
	n, err = ipset.Remove(ctx, ipset.NewHost()) // after the rules, which refer to the sets
	r.Note(n > 0, err, "%d ipsets removed", n)
	return r.Done, r.Err
}
