package suite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

// TestLinks runs `test --links` without any setting, and with only the permissions of deploy/operator.yaml. The spine
// drops 3 % of the large packets from rack 1 to rack 2.
func TestLinks(t *testing.T) {
	bin := buildPlugin(t)
	kubeconfig := operatorKubeconfig(t, namespace(t))
	const lossy = `table inet lossy {
		chain forward {
			type filter hook forward priority 0
			iifname eth1 oifname eth2 meta length > 1000 numgen random mod 100 < 3 drop
		}
	}`
	if _, err := c.Spine().Exec(t.Context(), "nft", lossy); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := c.Spine().Exec(context.WithoutCancel(t.Context()), "nft", "delete table inet lossy"); err != nil {
			t.Error(err)
		}
	})

	out, err := runPlugin(t, bin, kubeconfig, "test", "--links", "--json")
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Fatalf("want exit status 1, got %v\n%s", err, out)
	}
	var report struct {
		Faults               []status.ClusterLinkFault
		DeadPaths, NotTested []any
	}
	if json.Unmarshal([]byte(out), &report) != nil || len(report.Faults) != 1 || len(report.DeadPaths)+len(report.NotTested) > 0 {
		t.Fatalf("want one fault and nothing else, got %v\n%s", err, out)
	}
	f := report.Faults[0]
	t.Logf("%v report: %v", f.ReportedBy, f)
	// With one spine and two racks, the same flows pass the spine and both of its links.
	beyondToRs := slices.ContainsFunc(f.Causes(), func(c status.LinkCause) bool { return len(c.Hops) > 0 })
	if !beyondToRs || !f.LargeOnly || f.MinSize <= 1000 || f.Loss < 0.015 || f.Loss > 0.06 {
		t.Errorf("wrong diagnosis:\n%s", out)
	}

	// The lease is much longer than this wait, so the command must have stopped the probes.
	eventually(t, 20*time.Second, func() error {
		for _, n := range c.Nodes() {
			tables, err := n.Exec(t.Context(), "nft", "list", "tables")
			if err != nil {
				return err
			}
			if strings.Contains(tables, "causeway-links") {
				return fmt.Errorf("%s still has the table of the probes", n)
			}
		}
		return nil
	})
}
