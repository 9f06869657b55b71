// Package links implements `causewayctl test --links`. It runs the agents' link probes for one measurement, and merges
// their diagnoses.
package links

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

const (
	// window is the period that an agent's counts cover.
	window = 32 * time.Second
	// measurement also allows for the first exchange between the nodes.
	measurement = window + 3*time.Second
	// maxLease is the longest run that an agent accepts.
	maxLease = time.Hour
	// peerTimeout is the time in which a user must start the test on all nodes, without Kubernetes.
	peerTimeout   = 30 * time.Second
	socketTimeout = 10 * time.Second
)

var errInterrupted = errors.New("interrupted")

// sample is the state of one agent's probes.
type sample struct {
	Node  string        `json:"node"`
	Now   time.Time     `json:"now"` // by the node's clock
	Links *status.Links `json:"links,omitempty"`
}

// test is one run.
type test struct {
	progress func(string)
	after    func(time.Duration) <-chan time.Time
}

func (t test) sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return errInterrupted
	case <-t.after(d):
		return nil
	}
}

// cluster tests all nodes. timeout is that of one query.
func (t test) cluster(ctx context.Context, f *fleet.Fleet, timeout time.Duration) (*Report, error) {
	// The first node must probe until the last is read. Each of the two rounds takes up to five timeouts at 5,000 nodes.
	lease := min(measurement+time.Minute+10*timeout, maxLease)
	started, refused, err := fleet.QueryAll[struct{}](ctx, f, agentCommand, lease.String())
	if err != nil {
		return nil, err
	}
	defer t.stop(context.WithoutCancel(ctx), f, started, lease)
	if len(started) > 0 {
		t.progress(fmt.Sprintf("Probing the links of %s for %v.", plural.Count(len(started), "node", "nodes"), measurement))
		if err := t.sleep(ctx, measurement); err != nil {
			return nil, err
		}
	}
	samples, silent, err := fleet.QueryAll[sample](ctx, f, agentCommand)
	if ctx.Err() != nil {
		return nil, errInterrupted
	}
	if err != nil {
		return nil, err
	}
	failures := map[string]string{}
	for _, x := range append(silent, refused...) {
		if strings.Contains(x.Why, "unknown command") {
			x.Why = status.ErrNoLinkProbes.Error()
		}
		// A start that has timed out can still have had its effect.
		if samples[x.Node].Links == nil {
			failures[x.Node] = x.Why
			delete(samples, x.Node)
		}
	}
	return newReport(samples, failures), nil
}

func (t test) stop(ctx context.Context, f *fleet.Fleet, started map[string]struct{}, lease time.Duration) {
	stopped, _, _ := fleet.QueryAll[struct{}](ctx, f, agentCommand, "0") // after an error, stopped is empty
	for node := range started {
		if _, ok := stopped[node]; !ok {
			t.progress(fmt.Sprintf("Not all agents could be stopped. Their probes end %v after the start.", lease))
			return
		}
	}
}

// local tests the node of the agent at socket. The user runs the test on the other nodes too.
func (t test) local(ctx context.Context, socket string) (*Report, error) {
	// After a complete run the lease is left to expire, because nodes that started later still need this one.
	if err := setLease(ctx, socket, 2*peerTimeout+measurement); err != nil {
		return nil, err
	}
	s, err := t.measure(ctx, socket)
	if err != nil {
		return nil, errors.Join(err, setLease(context.WithoutCancel(ctx), socket, 0))
	}
	return newReport(map[string]sample{s.Node: s}, nil), nil
}

// measure waits for the node's peers, and then for one measurement.
func (t test) measure(ctx context.Context, socket string) (s sample, err error) {
	t.progress(fmt.Sprintf("Run this command on all other nodes within %v.", peerTimeout))
	for range peerTimeout / time.Second {
		if err := t.sleep(ctx, time.Second); err != nil {
			return s, err
		}
		s, err = read(ctx, socket)
		if err != nil {
			return s, err
		}
		if s.hasPeers() && len(s.Links.Silent) == 0 {
			break
		}
	}
	if !s.hasPeers() {
		return s, nil
	}
	t.progress(fmt.Sprintf("Probing the links of %s for %v.", s.Node, measurement))
	if err := t.sleep(ctx, measurement); err != nil {
		return s, err
	}
	return read(ctx, socket)
}

func (s sample) hasPeers() bool { return s.Links != nil && len(s.Links.Peers) > 0 }

func setLease(ctx context.Context, socket string, lease time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	return status.ProbeLinks(ctx, socket, lease)
}

func read(ctx context.Context, socket string) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	st, err := status.Fetch(ctx, socket)
	return sample{st.Node, st.Now, st.Links}, err
}
