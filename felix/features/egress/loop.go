package egress

import (
	"context"
	"errors"

	"github.com/causeway-net/causeway/felix/features"
)

// Run reconciles until ctx is cancelled. It removes nothing when it ends (I3).
func (e *Egress) Run(ctx context.Context) error {
	err := e.loop.Run(ctx)
	if e.session != nil {
		e.session.stop()
	}
	return err
}

// apply is one pass.
func (e *Egress) apply(ctx context.Context, resync bool) error {
	e.mu.Lock()
	if e.in.snap == nil {
		e.mu.Unlock()
		return nil
	}
	in, inKernel := e.in.settings(), e.inKernel
	e.mu.Unlock()

	var r report
	removed := false
	err := e.cfg.Within(func() (err error) {
		switch {
		case in.snap.Felix.Egress.Enabled():
			r = e.program(ctx, in, resync)
			return r.err
		case inKernel:
			if err = e.disable(ctx); err == nil && in.snap.Node(e.cfg.Node).EgressPorts != "" {
				err = e.cfg.Agent.PublishEgressPorts("")
			}
			removed = err == nil
		}
		return err
	})

	e.mu.Lock()
	defer e.mu.Unlock()
	r.err = err
	e.report = r
	e.inKernel = e.inKernel && !removed || e.in.enabled()
	return err
}

func (e *Egress) program(ctx context.Context, in settings, resync bool) report {
	if e.session == nil {
		// The first rules drop the packets of each pod whose selection is unknown, so they wait for the selections of the
		// running pods. Only a new pod or the state of a previous agent cannot wait.
		left, err := leftInKernel()
		if err == nil && !left && !in.urgent {
			return report{}
		}
		if e.session, err = startSession(ctx, e); err != nil {
			return failed(err)
		}
		e.cfg.Agent.Exempt(e.String(), true)
	}
	return e.session.pass(ctx, in, resync)
}

func (e *Egress) disable(ctx context.Context) error {
	e.cfg.Agent.SetEgress(nil)
	if e.session != nil {
		e.session.stop()
		e.session = nil
	}
	var r features.Removal
	Remove(ctx, &r)
	if len(r.Done) > 0 {
		e.cfg.Log.Info("egress addresses removed")
	}
	if r.Err != nil {
		return errors.Join(errors.New("egress addresses are disabled, and their state cannot be removed"), r.Err)
	}
	e.cfg.Agent.Exempt(e.String(), false)
	return nil
}
