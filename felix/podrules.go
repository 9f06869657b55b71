package felix

import (
	"context"

	"github.com/causeway-net/causeway/felix/features/egress"
	"github.com/causeway-net/causeway/internal/model"
)

// podRules adds the rules of egress addresses to a pod's policy, so that both precede the pod's routes.
type podRules struct {
	enforcer
	egress *egress.Egress
}

func (r podRules) Restore(eps ...model.Endpoint) {
	r.egress.Restore(eps...)
	r.enforcer.Restore(eps...)
}

func (r podRules) Recovering(on bool) {
	r.egress.Recovering(on)
	r.enforcer.Recovering(on)
}

// Attach begins with egress addresses: a pod needs no route to send, so its packets can leave once policy permits them.
func (r podRules) Attach(ctx context.Context, ep model.Endpoint) error {
	if err := r.egress.Attach(ctx, ep); err != nil {
		return err
	}
	return r.enforcer.Attach(ctx, ep)
}

func (r podRules) Detach(ep model.Endpoint) {
	r.enforcer.Detach(ep)
	r.egress.Detach(ep)
}
