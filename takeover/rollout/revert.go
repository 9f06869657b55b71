package rollout

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

// Revert returns the selected nodes to Calico, one at a time. With pull it first pulls Calico's images to each node.
// The health of other nodes is no condition, because a revert is the remedy for unhealthy nodes.
func (r *Rollout) Revert(ctx context.Context, s Selection, pull bool) error {
	return r.each(ctx, "revert", s, func(name string) error { return r.revert(ctx, name, pull) })
}

func (r *Rollout) revert(ctx context.Context, name string, pull bool) error {
	var n Node
	if err := r.retrier.Retry(ctx, func() (err error) { n, err = r.node(ctx, name); return err }); err != nil {
		return err
	}
	if n.withCalico() {
		r.printf("  Calico already runs it")
		return nil
	}
	// A node that the agent is releasing has no BGP speaker, so it cannot wait for a pull.
	if pull && n.labelled && n.Status.Phase != takeover.Reverting && n.Status.Phase != takeover.Released {
		if err := r.pullImages(ctx, name); err != nil {
			return err
		}
	}
	start := time.Now()
	if err := r.releaseNode(ctx, name); err != nil {
		return err
	}
	if err := r.awaitCalico(ctx, name); err != nil {
		return err
	}
	r.printf("  returned to Calico in %v", time.Since(start).Round(time.Second))
	return nil
}

// releaseNode requests the revert, and removes the label when the agent has released the node.
func (r *Rollout) releaseNode(ctx context.Context, name string) error {
	requested := false // by this command
	err := r.retrier.Wait(ctx, r.cfg.Timeout, func() (string, error) {
		n, err := r.observeNode(ctx, name)
		if err != nil || !n.labelled {
			return "", err
		}
		responded, phase := n.Status.Request == n.Request, n.Status.Phase
		retaken := phase != takeover.Reverting && !requested || phase == takeover.Taken && len(n.Status.Problems) > 0
		switch {
		case n.Request == takeover.Revert && responded && (phase == takeover.Released || phase == takeover.Standby):
			return "", r.request(ctx, n, "")
		case n.Request == takeover.Revert && responded && retaken:
			// The agent took the node again after an interrupted revert. It ignores the label until its value changes.
			return "resetting an interrupted revert", r.request(ctx, n, takeover.Take)
		case n.Request == takeover.Take && n.Status.Request == takeover.Revert: // the agent must see the reset
		case n.Request != takeover.Revert:
			err := r.request(ctx, n, takeover.Revert)
			requested = err == nil
			return "requested the revert", err
		}
		return n.describe(), nil
	})
	if errors.Is(err, admin.ErrTimeout) {
		return fmt.Errorf("%w\nRepair the agent and run the command again, or keep the node with %s. "+
			"If the agent cannot run, `kubectl label node %s %s-` starts calico-node without it", err, r.hint("node "+name), name, takeover.Label)
	}
	return err
}

// awaitCalico waits for calico-node and for the agent's standby. If calico-node does not start, the node is taken again
// before its peers drop its routes.
func (r *Rollout) awaitCalico(ctx context.Context, name string) error {
	check := func(both bool) (string, error) {
		n, err := r.node(ctx, name)
		if err != nil {
			return "", err
		}
		if n.labelled {
			return "", fmt.Errorf("the label %s was set by another client", takeover.Label)
		}
		problem, err := r.calicoProblem(ctx, name)
		standby := n.Status.Phase == takeover.Standby && n.Status.Request == ""
		switch {
		case err != nil || standby && problem == "" || !both && (standby || problem == ""):
			return "", err
		case problem != "":
			return problem, nil
		}
		return n.describe(), nil
	}
	err := r.retrier.Wait(ctx, r.cfg.CalicoTimeout, func() (string, error) { return check(false) })
	if errors.Is(err, admin.ErrTimeout) {
		r.printf("  calico-node is not up; taking the node again")
		if again := r.take(ctx, name); again != nil {
			return fmt.Errorf("%w\nTaking the node again failed too: %w", err, again)
		}
		return fmt.Errorf("%w\nCauseway runs the node again. Repair calico-node, and repeat the revert", err)
	} else if err != nil {
		return err
	}
	return r.retrier.Wait(ctx, r.cfg.Timeout, func() (string, error) { return check(true) })
}
