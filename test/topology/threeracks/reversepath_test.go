package threeracks

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// strictReversePath gives the uplink of routed's node RHEL's rp_filter. That drops the packets from a pod of the VXLAN pool
// to routed and to its node. The status must name both losses and a remedy that works.
func strictReversePath(t *testing.T, encapsulated, routed *lab.Pod) {
	ctx, n := scenario.Context(t, time.Minute), routed.Node()
	sysctl := func(ctx context.Context, settings ...string) {
		if _, err := n.Exec(ctx, append([]string{"sysctl", "-w"}, settings...)...); err != nil {
			t.Error(err)
		}
	}
	defer sysctl(context.WithoutCancel(ctx), "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.eth1.rp_filter=0")
	targets := map[string]netip.Addr{"this node's pods of IPPool routed": routed.Address(false), "this node's address": addressOf(n, false)}
	for _, step := range []struct {
		setting string
		drops   bool
	}{{"net.ipv4.conf.eth1.rp_filter=1", true}, {"net.ipv4.conf.all.rp_filter=2", false}} {
		sysctl(ctx, step.setting)
		for name, target := range targets {
			if !step.drops {
				scenario.Eventually(t, 10*time.Second, name, func() error { return operator.Ping(ctx, encapsulated, target) })
			} else if operator.Ping(ctx, encapsulated, target) == nil {
				t.Errorf("%s: %s reaches %s", step.setting, encapsulated, target)
			}
			text := "rp_filter=1 on eth1 drops the packets from other nodes' pods of IPPool pods-ipv4 to " + name
			operator.Await(t, 10*time.Second, n, step.setting, func(st status.Status) error {
				if slices.ContainsFunc(st.Warnings, func(w string) bool { return strings.Contains(w, text) }) != step.drops {
					return fmt.Errorf("warnings %q; want %q: %t", st.Warnings, text, step.drops)
				}
				return nil
			})
		}
	}
}
