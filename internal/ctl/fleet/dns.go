package fleet

import (
	"context"
	"errors"
	"net/netip"
	"strings"

	"github.com/causeway-net/causeway/internal/status"
)

// DNSNames returns the learned names of the selected nodes. Without Config.Node, a client selects its own node.
// status.ParseDNSQuery defines client and name.
func (f *Fleet) DNSNames(ctx context.Context, client, name string) (map[string]status.DNSNames, []Unreachable, error) {
	args := []string{"--json", "dns", "--name=" + name}
	if client != "" {
		args = append(args, "--", client)
	}
	if client != "" && f.cfg.Node == "" {
		place, err := f.Find(ctx, client)
		if err != nil {
			return nil, nil, err
		}
		if place.Node == "" {
			return nil, nil, errors.New(place.Name + " is neither a pod nor a node")
		}
		f = f.only(place.Node)
	}
	got, silent, err := QueryAll[status.DNSNames](ctx, f, args...)
	for i, s := range silent {
		if strings.Contains(s.Why, `unknown command "dns"`) {
			silent[i].Why = status.ErrNoDNSPolicy.Error()
		}
	}
	return got, silent, err
}

// Resolved implements explain.Resolver.
func (f *Fleet) Resolved(ctx context.Context, node string, client netip.Addr, name string) ([]netip.Addr, error) {
	got, silent, err := f.only(node).DNSNames(ctx, client.String(), name)
	if err != nil {
		return nil, err
	}
	if len(silent) > 0 {
		return nil, errors.New(node + ": " + silent[0].Why)
	}
	names := got[node]
	return names.Addresses(name)
}

func (f *Fleet) only(node string) *Fleet {
	one := *f
	one.cfg.Node = node
	return &one
}
