package kube

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// This file selects the source of the other nodes. An agent uses the NodeShards while the controller renews them, and
// watches the Nodes otherwise. Neither switch goes back in time: the Node watch begins with a consistent list, and it
// ends only when the shards have the same content.

type nodeSource int

const (
	noSource nodeSource = iota // nothing was read yet
	fromShards
	fromWatch
)

const (
	// staleAfter is the number of renewal intervals without a renewal after which the Node watch starts. It outlasts a
	// change of the controller's leader. staleAfterForPolicy applies while policy selects nodes (I2).
	staleAfter, staleAfterForPolicy = 4.5, 2
	// switchSpread times the number of nodes is the period over which the agents spread a switch; maxSwitchSpread at most.
	switchSpread, maxSwitchSpread = 10 * time.Millisecond, time.Minute
	// recoveryPerNode times the number of nodes, maxRecovery at most, is added to staleAfter after an outage. All agents
	// and the controller then list again, and a Node watch from each agent would prolong that overload.
	recoveryPerNode, maxRecovery = 200 * time.Millisecond, 5 * time.Minute
	// shardsTimeout is how long a starting agent waits for the list of the shards while the API server is reachable.
	// It exceeds the 15 s for which a request can wait in a queue of the API server.
	shardsTimeout = 20 * time.Second
	// commitTimeout is how long a starting agent waits for the controller to finish a write.
	commitTimeout = 2 * time.Second
)

// run selects the source until ctx is cancelled.
func (n *otherNodes) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { n.shardFeed.run(ctx) })
	for {
		n.s.mu.Lock()
		next := n.step(time.Now())
		if w := n.watch; w != nil && w.stop == nil {
			ctx, cancel := context.WithCancel(ctx)
			w.stop = cancel
			running.Go(func() { w.run(ctx) })
		}
		n.s.mu.Unlock()
		var timeout <-chan time.Time
		if !next.IsZero() {
			timeout = time.After(time.Until(next))
		}
		select {
		case <-ctx.Done():
			return
		case <-n.wake:
		case <-timeout:
		}
	}
}

// step applies new shards, and starts or stops the Node watch. It returns the time of the next timeout, or zero.
func (n *otherNodes) step(now time.Time) (next time.Time) {
	if own := n.s.feeds[0]; own.awayCounted || own.synced.IsZero() && own.failing == nil {
		n.reachable, n.hadOutage = time.Time{}, n.hadOutage || own.awayCounted
	} else if n.reachable.IsZero() {
		n.reachable = now
	}
	if c := n.shards.commit; c != nil && c != n.applied && c != n.rejected {
		if err := n.offer(c, now); err != nil {
			n.rejected, n.rejection = c, err
		}
	}
	if n.source == fromShards && n.haveIPs != n.wantIPs {
		if err := n.apply(n.applied); err != nil {
			n.rejected, n.rejection = n.applied, err
		}
	}
	if next = n.deadline(now); !next.IsZero() && !now.Before(next) {
		next = time.Time{}
		if n.watch == nil {
			n.watch = n.newWatch()
		}
	}
	if n.source == fromShards && now.Before(n.applied.late()) {
		next = n.applied.late() // for behind; it precedes the deadline
	}
	n.s.updateOnDemand()
	n.s.wakePodSources()
	if n.s.policy != nil {
		n.s.tellPending()
	}
	return next
}

// offer applies a new commit, or returns why it cannot be used.
func (n *otherNodes) offer(c *shardCommit, now time.Time) error {
	switch {
	case n.source == fromShards && c.version < n.applied.version:
		return errors.New("the NodeShards were replaced by older ones")
	case n.source == fromShards:
	case !now.Before(c.late()):
		return errors.New("the NodeShard index is old, or the controller's clock differs")
	case n.source == fromWatch:
		if c.renewed.Sub(c.steadySince) < c.index.Interval()/2+n.s.spread(switchSpread, maxSwitchSpread) || n.watch.synced.IsZero() {
			return errors.New("waiting for more renewals of the NodeShards")
		}
		if same, err := n.watch.matches(c); err != nil {
			return err
		} else if !same {
			return errors.New("the NodeShards differ from the Nodes")
		}
	}
	if err := n.apply(c); err != nil {
		return err
	}
	n.stopWatch()
	return nil
}

// deadline returns the time at which the Node watch must start, or zero if there is none.
func (n *otherNodes) deadline(now time.Time) time.Time {
	switch f := n.shardFeed; {
	case n.source == fromWatch:
		return time.Time{}
	case n.source == noSource && !f.synced.IsZero() && n.shards.commit == nil && n.shards.index != nil:
		return f.synced.Add(commitTimeout)
	case n.source == noSource && (!f.synced.IsZero() || refused(f.failing)):
		return now
	case n.reachable.IsZero(): // the controller cannot renew the index either
		return time.Time{}
	case n.source == noSource && apierrors.IsTooManyRequests(f.failing):
		return n.reachable.Add(maxRecovery)
	case n.source == noSource:
		return n.reachable.Add(shardsTimeout)
	}
	since, intervals := n.applied.renewed, staleAfter
	if n.reachable.After(since) {
		since = n.reachable
	}
	switch recovered := n.reachable.Add(n.recovery()); {
	case n.shardFeed.gap.open && !refused(n.shardFeed.failing):
		// The controller may have renewed the shards, and a list of the Nodes would wait in the same queue as their list.
		since = since.Add(n.recovery())
	case n.hadOutage && !n.wantIPs && recovered.After(since): // with wantIPs, new pods wait for current nodes
		since = recovered
	}
	if n.wantIPs {
		intervals = staleAfterForPolicy
	}
	return since.Add(time.Duration(intervals*float64(n.applied.index.Interval())) + n.s.spread(switchSpread, maxSwitchSpread))
}

// recovery returns the time that all lists may take after an outage.
func (n *otherNodes) recovery() time.Duration {
	return min(time.Duration(n.table.len())*recoveryPerNode, maxRecovery)
}

func (n *otherNodes) stopWatch() {
	if n.watch == nil {
		return
	}
	if n.watch.stop != nil {
		n.watch.stop()
	}
	n.watch.end()
	n.watch = nil
}

// use records the source, and logs a change.
func (n *otherNodes) use(source nodeSource, c *shardCommit) {
	switch {
	case source == n.source:
	case source == fromShards:
		n.s.log.Info("reading the other nodes from the controller's NodeShards")
	default:
		n.s.log.Info("watching all Nodes, because the NodeShards cannot be used", "reason", n.fault(time.Now()))
	}
	n.source, n.applied = source, c
}

// fault returns why the shards are not current, or "".
func (n *otherNodes) fault(now time.Time) string {
	switch f, c := n.shardFeed, n.shards.commit; {
	case apierrors.IsNotFound(f.failing):
		return "the CustomResourceDefinition " + f.resource + " is not installed"
	case apierrors.IsForbidden(f.failing):
		return "the agent's ClusterRole does not allow list and watch of " + f.resource
	case f.failing != nil || f.synced.IsZero():
		return "the NodeShards cannot be read"
	case n.shards.fault != nil:
		return n.shards.fault.Error()
	case !now.Before(c.late()):
		return fmt.Sprintf("the controller has not renewed the NodeShards since %s", c.index.RenewTime.UTC().Format(time.RFC3339))
	case c == n.rejected:
		return n.rejection.Error()
	}
	return ""
}

// addStatus adds the source and its watches to st.
func (n *otherNodes) addStatus(st *Status) {
	st.Watches = append(st.Watches, n.shardFeed.status())
	if n.watch != nil {
		st.Watches = append(st.Watches, n.watch.status())
	}
	switch now := time.Now(); n.source {
	case fromShards:
		st.Nodes = NodesFromShards
		if !now.Before(n.applied.late()) {
			st.NodesFault = n.fault(now)
		}
	case fromWatch:
		st.Nodes, st.NodesFault = NodesFromWatch, n.fault(now)
	}
}
