package egress

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestPodWithoutName checks that a restored pod without a name is unknown until the recovery has ended.
func TestPodWithoutName(t *testing.T) {
	in := newInput("a", true)
	in.setRecovering(true)
	restored, added := model.AttachmentKey{ContainerID: "restored"}, model.AttachmentKey{ContainerID: "added"}
	in.attach(model.Endpoint{Key: restored}, true)
	in.attach(model.Endpoint{Key: added}, false)
	if in.pods[restored].known || !in.pods[added].known {
		t.Errorf("during the recovery: %+v, %+v", *in.pods[restored], *in.pods[added])
	}
	in.setRecovering(false)
	if !in.pods[restored].known {
		t.Error("the restored pod is unknown after the recovery")
	}
}

// TestChangedRanges checks that a pod follows the longest range that contains it.
func TestChangedRanges(t *testing.T) {
	in := newInput("a", false)
	addr := numbered(1, 1, 1)[ipv4]
	in.attach(model.Endpoint{Addresses: []netip.Addr{addr}}, false)
	wide := model.EgressRange{Source: netip.MustParsePrefix("10.1.0.0/16"), Rules: via(first)}
	for i, step := range []struct {
		ranges []model.EgressRange
		want   []model.EgressRule
	}{
		{[]model.EgressRange{wide}, via(first)[:1]},
		{[]model.EgressRange{{Source: subnet(addr), Rules: via(second)}, wide}, via(second)[:1]},
		{[]model.EgressRange{{Source: subnet(addr)}, wide}, nil},
		{[]model.EgressRange{{Source: subnet(serverAddr[ipv4])}, wide}, via(first)[:1]},
	} {
		in.update(&model.EgressUpdate{PodsKnown: true, Ranges: step.ranges})
		if got := in.pods[model.AttachmentKey{}].rules; !slices.Equal(got, step.want) {
			t.Errorf("step %d: rules %v, want %v", i, got, step.want)
		}
	}
}

// TestFaultAffects checks which pods must fail to start after a failed write.
func TestFaultAffects(t *testing.T) {
	refused := errors.New("refused")
	steered, plain := &pod{rules: via(first)[:1]}, &pod{}
	for name, c := range map[string]struct {
		failure failure
		pod     *pod
		family  family
		want    bool
	}{
		"no fault":             {failure{}, steered, ipv4, false},
		"outdated table":       {failure{err: refused}, plain, ipv4, true},
		"guards, steered pod":  {failure{refused, true}, steered, ipv4, true},
		"guards, other family": {failure{refused, true}, steered, ipv6, false},
		"guards, plain pod":    {failure{refused, true}, plain, ipv4, false},
		"guards, deleted pod":  {failure{refused, true}, nil, ipv4, false},
	} {
		if got := c.failure.affects(c.pod, c.family); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

func TestInternalDestinations(t *testing.T) {
	snap := &model.Snapshot{Nodes: []model.Node{{Name: "a", IPv4: netip.MustParsePrefix("10.0.1.2/24")}}}
	snap.Pools = []model.Pool{{CIDR: netip.MustParsePrefix("10.1.0.0/16")}}
	snap.BGP.Services.ExternalIPs = []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}
	v := newView(snap, nil, "a", ipv4)
	for addr, want := range map[string]bool{
		"10.0.1.2": true, "10.1.0.1": true, "198.51.100.1": true, "169.254.1.1": true, "224.0.0.1": true,
		"10.0.1.3": false, "203.0.113.1": false,
	} {
		if got := v.isInternal(netip.MustParseAddr(addr)); got != want {
			t.Errorf("%s is internal: %t", addr, got)
		}
	}
}
