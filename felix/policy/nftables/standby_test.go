package nftables_test

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
)

// The check of a standby pod stays until the next agent is in sync.
func TestStandbyAfterRestart(t *testing.T) {
	n, r := node(t)
	hasCheck := func() bool {
		text := table(n)
		return strings.Contains(text, "jump workload-standby") && strings.Contains(text, "a standby pod has no route")
	}
	pod := kerneltest.Pod(0, "app=a")
	for i, standby := range []bool{true, true, false} {
		if i > 0 {
			r.Stop()
			r = start(t, n.Lab, "cali0")
			n.Backend = r
			n.Forget()
			n.Settle()
			if !hasCheck() {
				t.Errorf("agent %d removed the check before it was in sync", i)
			}
		}
		pod.Standby = standby
		kerneltest.Must(t, n.Engine.SetEndpoint(pod))
		n.Flush()
		r.InSync()
		n.Settle()
		if hasCheck() != standby {
			t.Errorf("agent %d, standby %v:\n%s", i, standby, table(n))
		}
	}
}
