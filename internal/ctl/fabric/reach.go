package fabric

import (
	"context"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/reach"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	routeSettleTime = 2 * time.Second // how long a missing route must persist
	// The routes are compared every compareInterval, plus compareIntervalPerNode for each node, because a comparison
	// runs a command on every node.
	compareInterval        = 20 * time.Second
	compareIntervalPerNode = 500 * time.Millisecond
)

// compareRoutes keeps the findings of `causewayctl nodes` in state until ctx is cancelled.
func compareRoutes(ctx context.Context, f *fleet.Fleet, state *State) {
	for wait := routeSettleTime; sleep(ctx, wait); { // the streams open first
		statuses, silent, err := fleet.QueryAll[status.Status](ctx, f, "--json", "status")
		if err == nil { // otherwise follow reports that the nodes cannot be listed
			if r, err := f.Reachability(ctx, statuses, routeSettleTime); err == nil {
				state.setFindings(r.Findings)
			}
		}
		wait = compareInterval + time.Duration(len(statuses)+len(silent))*compareIntervalPerNode
	}
}

// setFindings replaces the reasons why the nodes' pods are unreachable.
func (s *State) setFindings(findings []reach.Finding) {
	byNode := map[string][]status.Trouble{}
	for _, x := range findings {
		byNode[x.Node] = append(byNode[x.Node], status.Trouble{Severity: status.SessionDown, Text: x.String() + ". Remedy: " + x.Remedy})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, n := range s.nodes {
		if !slices.Equal(n.findings, byNode[name]) {
			n.findings = byNode[name]
			s.touch(name)
		}
	}
}
