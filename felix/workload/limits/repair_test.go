package limits

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestBandwidthRepair removes each object of a limit. Only the kernel's notification can start the repair.
func TestBandwidthRepair(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	sh(t, "ip link add cali1 up type veth peer pod")
	limit := model.Limit{Rate: 8e6, Burst: 80e3}
	l := New(slog.New(slog.DiscardHandler), time.Hour, func() (map[string]model.Limits, bool) {
		return map[string]model.Limits{"cali1": {Ingress: limit, Egress: limit}}, true
	})
	var tasks sync.WaitGroup
	tasks.Go(func() { _ = l.Run(t.Context()) })
	t.Cleanup(tasks.Wait)
	for _, command := range []string{"true", "tc qdisc delete dev cali1 root", "tc filter delete dev cali1 ingress", "ip link delete bwcali1", "tc qdisc delete dev bwcali1 root"} {
		sh(t, command)
		sandbox.Until(t, "the repair of "+command, func() bool {
			state := sh(t, "tc qdisc; tc filter show dev cali1 ingress")
			return strings.Count(state, "qdisc tbf") == 2 && strings.Contains(state, "device bwcali1")
		})
	}
}
