package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// request returns the request that applies. No node is reverted once the finish has begun.
func (m *machine) request() takeover.Request {
	if m.r.Retaken || m.r.State.Stage != takeover.Open {
		return takeover.Take
	}
	return m.r.Request
}

// redirect returns the step that replaces the current one because the request, the stage or Calico has changed, or "".
func (m *machine) redirect(ctx context.Context) step {
	if m.r.State == nil {
		return ""
	}
	if m.r.Step == standby {
		m.pollWithoutCalico(ctx)
	}
	request := m.request()
	switch s := m.r.Step; s {
	case finish, finished:
	case standby, waitForCalico:
		next := waitForCalico
		switch {
		case request == takeover.Take:
		case m.r.Changed:
			next = stopAgent
		case request == takeover.Revert: // this label also ends calico-node
			next = waitForFelix
		default:
			next = standby
		}
		if next != s {
			return next
		}
	case divertCNI, waitForPlugins, adoptPods, adoptRoutes:
		if request != takeover.Take || m.calicoReturned(ctx) {
			return stopAgent
		}
	case startAgent, taken, handBack:
		return m.redirectAgent(ctx, request)
	default:
		return m.redirectReleased(ctx, request)
	}
	return ""
}

// pollWithoutCalico reads the label directly while calico-node is stopped. The peers drop the node's routes after 120 s,
// and a watch can take half of that to resume after an outage.
func (m *machine) pollWithoutCalico(ctx context.Context) {
	if time.Since(m.polledAt) < m.timing.confirm || !hasPorts(m.r.State.Calico) {
		return
	}
	m.polledAt = time.Now()
	if felix, bgp, err := m.node.listening(m.r.State.Calico); err == nil && !felix && !bgp {
		m.cluster.refreshNode(ctx)
		m.update(m.cluster.view())
	}
}

// hasPorts reports whether a listener shows that calico-node runs.
func hasPorts(c takeover.Calico) bool { return c.HealthAddress != "" || !c.NoBGP }

// redirectAgent is redirect for the steps in which the agent runs.
func (m *machine) redirectAgent(ctx context.Context, request takeover.Request) step {
	switch {
	case m.r.State.Stage == takeover.Finished:
		if m.finishAt.IsZero() {
			m.finishAt = time.Now().Add(m.timing.finishDelay())
		}
		if m.agent == nil || !time.Now().Before(m.finishAt) {
			return finish
		}
	case request == "" || m.calicoReturned(ctx):
		return stopAgent // calico-node is starting, so the addresses are handed back after the routes
	case request == takeover.Revert && m.r.Step != handBack:
		return handBack
	case request == takeover.Take && m.r.Step == handBack:
		return startAgent
	}
	return ""
}

// redirectReleased is redirect for the steps of a revert after the agent has stopped.
func (m *machine) redirectReleased(ctx context.Context, request takeover.Request) step {
	if request == "" {
		if !m.r.Changed {
			return standby
		}
		return ""
	}
	felix, _, err := m.node.listening(m.r.State.Calico)
	switch {
	case m.r.Changed && (err != nil || felix && m.isFelix(ctx, m.r.State.Calico.HealthAddress)):
		// New pods pass both packet filters only after the revert is complete.
	case request == takeover.Take && (!m.r.Changed || !m.v.calicoPod(m.r.State.Calico).active()):
		return waitForCalico
	case request == takeover.Revert && time.Since(m.r.Since) >= m.timing.release:
		// The precondition excludes that causewayctl removes the label at the same time.
		s := m.baseStatus()
		s.Phase, s.Step = takeover.Taking, string(waitForCalico)
		if err := m.cluster.claim(ctx, s); err != nil {
			m.log.Debug("cannot abandon the revert", "error", err)
			break
		}
		m.log.Warn("the label was not removed in time; taking the node again before the peers drop its routes")
		m.r.Retaken = true
		return waitForCalico
	}
	return ""
}

// refresh returns a recent view that does not depend on the watches.
func (m *machine) refresh(ctx context.Context) (view, error) {
	if time.Since(m.refreshedAt) >= m.timing.confirm || m.refreshedAt.Before(m.r.Since) {
		m.refreshed, m.refreshErr = m.cluster.refresh(ctx)
		m.refreshedAt = time.Now()
	}
	return m.refreshed, m.refreshErr
}

// calicoReturned reports whether calico-node runs on a node that is taken. Felix and the agent would delete each
// other's routes and rules. Another program may use Felix's port, so the listener must respond as Felix does.
func (m *machine) calicoReturned(ctx context.Context) bool {
	calico := m.r.State.Calico
	felix, _, _ := m.node.listening(calico) // the pod decides after an error
	if pod := m.v.calicoPod(calico); !felix && (!pod.active() || !pod.Running) {
		return false
	}
	v, err := m.refresh(ctx)
	pod := v.calicoPod(calico)
	podRuns := err == nil && pod.active() && pod.Running
	podMayExist := err != nil || pod != nil
	returned := podRuns || felix && podMayExist && m.isFelix(ctx, calico.HealthAddress)
	if returned {
		m.log.Warn("calico-node runs on this node; returning the node to it")
	}
	return returned
}

// calicoEnded returns nil once Felix and BIRD have ended. Their processes can outlive the pod's object, and the agent
// cannot see the host's processes, so it also waits for their ports.
func (m *machine) calicoEnded(ctx context.Context) error {
	calico := m.r.State.Calico
	felix, bgp, err := m.node.listening(calico)
	// Before the first change of the host any listener counts, because it can be a Felix that hangs.
	otherListener := felix && m.r.Changed && !m.isFelix(ctx, calico.HealthAddress)
	felix = felix && !otherListener
	if err != nil || felix || bgp {
		m.freeSince = time.Time{}
		// This keeps the list of pods current, in case the API server fails before they are adopted.
		for _, peer := range m.node.audit(ctx, m.r, m.v).sessions {
			if !slices.Contains(m.r.Sessions, peer) {
				m.r.Sessions = append(m.r.Sessions, peer)
			}
		}
	}
	switch {
	case err != nil:
		return err
	case felix:
		return fmt.Errorf("a process listens on Felix's health address %s", calico.HealthAddress)
	case bgp:
		return errors.New("a process listens on the BGP port")
	}
	quiet := m.timing.quiet
	if pod := m.v.calicoPod(calico); pod != nil || !m.v.podsKnown {
		v, err := m.refresh(ctx)
		if err == nil {
			pod = v.calicoPod(calico)
		}
		// kubelet cannot delete the pod's object while the API server is unreachable.
		if err == nil && pod.active() || !hasPorts(calico) && (err != nil || pod != nil) {
			m.freeSince = time.Time{}
			return cmp.Or(err, fmt.Errorf("the pod of the DaemonSet %s still exists; check its node affinity", calico.DaemonSet))
		}
		if err != nil || pod != nil {
			quiet = m.timing.blindQuiet
		}
	}
	if !hasPorts(calico) || otherListener {
		quiet = m.timing.blindQuiet
	}
	if m.freeSince.IsZero() {
		m.freeSince = time.Now()
	}
	if time.Since(m.freeSince) < quiet {
		return fmt.Errorf("calico-node must stay stopped for %v", quiet)
	}
	return nil
}
