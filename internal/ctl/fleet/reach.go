package fleet

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/ctl/reach"
	"github.com/causeway-net/causeway/internal/status"
)

// Reachability is the result of comparing the nodes' blocks with the other nodes' routes.
type Reachability struct {
	Findings []reach.Finding `json:"unreachablePods,omitempty"`
	// NotCompared lists the nodes whose routes were needed and could not be read.
	NotCompared []Unreachable `json:"notCompared,omitempty"`
}

// Reachability compares the blocks in statuses with the nodes' routes. If there are findings, it repeats the
// comparison after settle and returns those that persist and that no probe refutes.
func (f *Fleet) Reachability(ctx context.Context, statuses map[string]status.Status, settle time.Duration) (Reachability, error) {
	first, err := f.compareRoutes(ctx, statuses)
	if err != nil || len(first.Findings) == 0 {
		return first, err
	}
	select {
	case <-ctx.Done():
		return Reachability{}, ctx.Err()
	case <-time.After(settle):
	}
	statuses, silent, err := QueryAll[status.Status](ctx, f, "--json", "status")
	if err != nil {
		return Reachability{}, err
	}
	second, err := f.compareRoutes(ctx, statuses)
	if err == nil {
		second.Findings, err = f.confirm(ctx, statuses, reach.Persistent(first.Findings, second.Findings))
	}
	for _, s := range silent {
		if slices.ContainsFunc(first.Findings, func(x reach.Finding) bool { return x.Node == s.Node }) {
			second.NotCompared = append(second.NotCompared, s)
		}
	}
	return second, err
}

var errNoRoutesCommand = errors.New("the agent's release cannot list routes")

func (f *Fleet) compareRoutes(ctx context.Context, statuses map[string]status.Status) (Reachability, error) {
	statuses = maps.Clone(statuses)
	maps.DeleteFunc(statuses, func(_ string, st status.Status) bool { return st.Passive })
	cluster := reach.New(statuses)
	queries := cluster.Queries()
	if len(queries) == 0 {
		return Reachability{}, nil
	}
	responses, failed, err := forAll(ctx, f, func(a agent) ([]reach.Response, error) {
		var out []reach.Response
		for _, q := range queries[a.node] {
			r := reach.Response{Query: q}
			switch err := f.query(ctx, a, q.Args(), &r.RouteList); {
			case err != nil && strings.Contains(err.Error(), "unknown command"):
				return nil, errNoRoutesCommand
			case err != nil:
				return nil, err
			case r.Incomplete != "":
				return nil, errors.New(r.Incomplete)
			}
			out = append(out, r)
		}
		return out, nil
	})
	return Reachability{cluster.Check(responses), failed}, err
}
