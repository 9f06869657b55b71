package limits

import (
	"context"
	"errors"
	"fmt"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/internal/model"
)

// missing has the error of each feature that the kernel lacks and that a pod's limit needs.
type missing struct{ packets, connections, reset error }

func (m missing) err() error {
	var errs []error
	for i, err := range []error{m.packets, m.connections, m.reset} {
		effect := []string{"packet rate limits are not enforced", "connection limits are not enforced", "connections over a limit get no reset"}[i]
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", effect, err))
		}
	}
	return errors.Join(errs...)
}

// syncCounts programs the limits of packets and connections. If the kernel lacks the module of one kind, it programs the other.
func (l *Limits) syncCounts(ctx context.Context, resync bool) error {
	l.missing = missing{}
	err := l.table.Sync(ctx, countObjects(l.want, true), resync)
	if !nft.IsModuleError(err) {
		return err
	}
	lacks := missing{nft.Limit.Check(nft.INet), nft.ConnLimit.Check(nft.INet), nft.Reject.Check(nft.INet)}
	possible := map[string]model.Limits{}
	for link, limits := range l.want {
		for _, d := range []*model.Limit{&limits.Ingress, &limits.Egress} {
			if d.Packets > 0 && lacks.packets != nil {
				d.Packets, l.missing.packets = 0, lacks.packets
			}
			if d.Connections > 0 && lacks.connections != nil {
				d.Connections, l.missing.connections = 0, lacks.connections
			} else if d.Connections > 0 {
				l.missing.reset = lacks.reset
			}
		}
		possible[link] = limits
	}
	return l.table.Sync(ctx, countObjects(possible, lacks.reset == nil), false)
}
