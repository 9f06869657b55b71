package takeover

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/query"
)

// checkFlows returns an error unless taken nodes record flows exactly if Calico had Goldmane, which the operator installs.
func (s *scenario) checkFlows(ctx context.Context, taken []string) error {
	return each(taken, func(node string) error {
		segments, err := query.Segments(ctx, s.c.Node(node).Path("/run/causeway/agent.sock"), url.Values{"since": {"1m"}})
		if err != nil {
			return fmt.Errorf("%s: flow records: %w", node, err)
		}
		report := flows.Join(segments, flows.Directory{})
		off := slices.ContainsFunc(report.Gaps, func(g flows.Gap) bool { return g.Kind == flows.Disabled })
		if off == *operator || !off && len(report.Records) == 0 {
			return fmt.Errorf("%s has %d flow records and the gaps %v; Goldmane was installed: %t", node, len(report.Records), report.Gaps, *operator)
		}
		return nil
	})
}
