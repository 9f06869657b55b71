package egress

import (
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// monitored is the node c with one steered pod. Only its monitor runs, in simulated time, and the test writes the report.
type monitored struct {
	*Egress
	t *testing.T
}

func startMonitor(t *testing.T) monitored {
	e := New(Config{
		Env:     features.Env{Log: slog.New(slog.DiscardHandler), Node: "c", Namespace: sandbox.Runner(sandbox.NetNS(t))},
		Agent:   &node{unadvertised: "no router has the route"},
		HasPods: true,
	})
	e.in.attach(model.Endpoint{Namespace: "ns", Pod: "p", Addresses: []netip.Addr{numbered(1, 3, 1)[ipv4]}}, false)
	e.in.update(&model.EgressUpdate{PodsKnown: true, Pods: map[model.PodName]*model.EgressPod{{Namespace: "ns", Name: "p"}: {Rules: via(first)[:1]}}})
	e.report.views[ipv4] = &view{self: "c"}
	m := &monitor{session: &session{Egress: e, flows: &flows{}}}
	var tasks sync.WaitGroup
	tasks.Go(func() { m.run(t.Context()) })
	t.Cleanup(tasks.Wait)
	time.Sleep(500 * time.Millisecond) // the test acts between two checks
	return monitored{e, t}
}

func (m monitored) setAddress(a addressReport) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.report.addresses = map[netip.Addr]addressReport{first[ipv4]: a}
}

// expectAfter checks the warning after a time. The empty text means that there is none.
func (m monitored) expectAfter(d time.Duration, text string) {
	m.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	got := strings.Join(m.Faults().Messages(), "\n")
	if !strings.Contains(got, text) || text == "" && got != "" {
		m.t.Fatalf("the warnings are %q, want %q", got, text)
	}
}

// TestWarningDelay checks that an outage is reported at the third check in a row, and that the first good check ends it.
func TestWarningDelay(t *testing.T) {
	working := addressReport{via: "a", active: "a"}
	for warning, outage := range map[string]addressReport{
		"ns/p fail: no holder of 10.2.0.1 replies": {via: "a"},
		"ns/p fail: no router has the route":       {via: "c", active: "c"},
		"ns/p fail: no node holds":                 {},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := startMonitor(t)
			for range 2 {
				m.setAddress(outage)
				m.expectAfter(2*time.Second, "")
				m.setAddress(working)
				m.expectAfter(time.Second, "")
			}
			m.setAddress(outage)
			m.expectAfter(2*time.Second, "")
			m.expectAfter(time.Second, warning)
			if path := m.Explain(numbered(1, 3, 1)[ipv4], serverAddr[ipv4]); path.Rule.Blocked == "" {
				t.Errorf("the path during the outage is %+v", path)
			}
			m.expectAfter(5*time.Second, warning)
			m.setAddress(working)
			m.expectAfter(time.Second, "")
		})
	}
}
