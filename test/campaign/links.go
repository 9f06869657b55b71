package campaign

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// linkKey authenticates the link probes, and the sessions of live migrations.
var linkKey = object{"Secret", "causeway-announce", "namespace: kube-system}, stringData: {key: the-key-of-the-campaign-0123456789}"}

// linkFaults need Setup.Links.
var linkFaults = []faultKind{{"uplink-drain", false, drainUplink}}

// drainUplink drains an uplink and restores it. It has no excuse. The commands are repeated while the agent is down.
func drainUplink(ctx context.Context, f *fault) error {
	f.host.linkMu.Lock()
	defer f.host.linkMu.Unlock()
	command := fmt.Sprint("causewayctl drain --uplink eth", f.variant%2+1)
	defer f.begin(ctx, f.host, "%s", command)()
	drain := func() error { return allow(allow(f.run(ctx, command), "strict rp_filter"), "wireguard-go") }
	if err := await(ctx, "drain of an uplink", drain); err != nil {
		return err
	}
	sleep(ctx, f.length(2*time.Second))
	return await(ctx, "end of an uplink's drain", func() error { return allow(f.run(ctx, command+" --undo"), "is not drained") })
}

// allow returns nil for an error that contains the text.
func allow(err error, text string) error {
	if err != nil && strings.Contains(err.Error(), text) {
		return nil
	}
	return err
}

// linkHistory summarizes the link statuses of one node.
type linkHistory struct {
	statuses, probing, investigating int
	alarm                            error // the first one
}

// add records a status. No fault of the campaign makes a link lossy, so each alarm is false.
func (h *linkHistory) add(l *status.Links) {
	h.statuses++
	if l == nil {
		return
	}
	h.probing += choose(probesAllLinks(l), 1, 0)
	h.investigating += choose(l.Investigating, 1, 0)
	left := slices.ContainsFunc(l.Uplinks, func(u status.Uplink) bool { return !u.Left.IsZero() })
	if h.alarm == nil && (left || len(l.Faults) > 0 || len(l.DeadPaths) > 0) {
		text, _ := json.Marshal(l) // it was decoded from JSON
		h.alarm = fmt.Errorf("FALSE LINK ALARM at %s: %s", time.Now().Format(clock), text)
	}
}

// probesAllLinks reports whether the node exchanges probes with all other nodes, and on both uplinks.
func probesAllLinks(l *status.Links) bool {
	if l == nil || l.Error != "" || len(l.Peers) < len(nodeNumbers)-1 {
		return false
	}
	used := 0
	for _, u := range l.Uplinks {
		used += choose(u.In.Probes > 0 && u.Out.Probes > 0, 1, 0)
	}
	return used >= 2
}

// checkLinks fails if a node has had an alarm, or does not resume its probes.
func (b *testbed) checkLinks(ctx context.Context) error {
	if !b.Links {
		return nil
	}
	for _, h := range b.hosts {
		err := await(ctx, "link probes of "+h.String(), func() error {
			st, err := fabric.Status(ctx, h.node)
			if err == nil && !probesAllLinks(st.Links) {
				return fmt.Errorf("not on all links: %+v", st.Links)
			}
			return err
		})
		h.health.mu.Lock()
		history := h.health.links
		h.health.mu.Unlock()
		if history.alarm != nil {
			return fmt.Errorf("%s: %w", h, history.alarm)
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(b.Out, "%s probed all links in %d and investigated in %d of %d statuses\n", h, history.probing, history.investigating, history.statuses)
	}
	return nil
}
