package egress

import (
	"context"
	"errors"
)

func (e *Egress) run(ctx context.Context) {
	_ = e.loop.Run(ctx) // it returns nil
	if e.session != nil {
		e.session.stop()
	}
}

// apply is one pass.
func (e *Egress) apply(ctx context.Context, resync bool) error {
	e.mu.Lock()
	in, requested, inKernel := e.in.settings(), e.requested, e.inKernel
	e.mu.Unlock()

	var r report
	removed := false
	err := e.cfg.Within(func() (err error) {
		switch {
		case in.snap.Felix.Egress.Enabled():
			r = e.program(ctx, in, resync)
			return r.err
		case inKernel && !in.snap.FelixUnknown: // without a valid configuration the previous agent's state stays (I4)
			if err = e.disable(ctx); err == nil && in.snap.Node(e.cfg.Node).EgressPorts != "" {
				err = e.cfg.PublishPorts("")
			}
			removed = err == nil
		}
		return err
	})

	e.mu.Lock()
	defer e.mu.Unlock()
	r.err = err
	e.applied, e.report, e.inKernel = requested, r, e.inKernel && !removed || e.in.enabled()
	e.passed.Broadcast()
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
		e.cfg.Exempt(markOwn)
	}
	return e.session.pass(ctx, in, resync)
}

func (e *Egress) disable(ctx context.Context) error {
	e.cfg.Holds(nil)
	if e.session != nil {
		e.session.stop()
		e.session = nil
	}
	done, err := Remove(ctx)
	if len(done) > 0 {
		e.cfg.Log.Info("egress addresses removed")
	}
	if err != nil {
		return errors.Join(errors.New("egress addresses are disabled, and their state cannot be removed"), err)
	}
	e.cfg.Exempt(0)
	return nil
}
