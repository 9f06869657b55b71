package scenario

import (
	"context"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/lab"
)

// checkMetrics scrapes each agent in the state that the test has left. One duplicate series fails the whole scrape with
// HTTP 500. An agent that does not respond is no failure, because tests stop and freeze agents.
func (f *Fabric) checkMetrics(ctx context.Context, t *testing.T) {
	for _, n := range f.Nodes() {
		if n.Spec.Role != lab.RoleCauseway {
			continue
		}
		out, _ := n.Exec(ctx, "curl", "-si", "--max-time", "3", "--unix-socket", "/run/causeway/agent.sock", "http://agent/metrics")
		if strings.HasPrefix(out, "HTTP/1.1 500") {
			t.Errorf("%s: /metrics: %s", n, out)
		}
	}
}
