package takeover

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/cluster/calico"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// asStored converts policies of projectcalico.org/v3 to crd.projectcalico.org/v1.
var asStored = strings.NewReplacer("projectcalico.org/v3", "crd.projectcalico.org/v1", "{name: ", "{name: default.").Replace

// asWritten returns v3 policies in a group that Calico serves. Only the operator installs Calico's API server.
func asWritten(policies string) string {
	if *operator {
		return policies
	}
	return asStored(policies)
}

func (s *scenario) applyPolicies(ctx context.Context) {
	v1, v3 := s.testdata("policies.yaml"), s.testdata("policies-v3.yaml")
	s.must(s.c.Apply(ctx, v1+"---\n"+asWritten(v3)))
	s.files = append(s.files, calico.File{Name: "policies", YAML: v1}, calico.File{Name: "policies-v3", YAML: v3})
}

// startLateProbes probes latePort on each node. Only awaitLate judges these probes.
func (s *scenario) startLateProbes(ctx context.Context) {
	nodes := s.c.Nodes()
	for i, n := range nodes {
		from, to := s.peer(pools[i%2], nodes[i^2]), s.peer(pools[i%2], n)
		for _, a := range to.Addrs {
			s.lateProbes = append(s.lateProbes, &traffic.Probe{Mode: fresh, OneWay: true, From: from, To: to.String(),
				Target: netip.AddrPortFrom(a, latePort), Interval: time.Second / time.Duration(*rate)})
		}
	}
	s.must(s.prober.Start(ctx, s.lateProbes...))
}

// awaitLate waits until the packets to latePort arrive, or are dropped, in three rounds. One could be a delay.
func (s *scenario) awaitLate(ctx context.Context, arrive bool, when string) {
	for range 3 {
		if err := awaitLatest(ctx, s.lateProbes, func(_ *traffic.Probe, k traffic.Packet) bool { return k.Arrived == arrive }); err != nil {
			s.fail("%s, arrival at port %d is not %t: %v", when, latePort, arrive, err)
			return
		}
	}
}

// changePolicy runs kubectl on policies, and waits for the effect on the packets to latePort.
func (s *scenario) changePolicy(ctx context.Context, verb, policies string, arrive bool) {
	out, err := calico.File{Name: "policies", YAML: policies}.Kubectl(ctx, s.c, verb)
	if err != nil {
		s.fail("%v", err)
		return
	}
	s.log.printf("%s", strings.TrimSpace(out))
	s.awaitLate(ctx, arrive, "after kubectl "+verb)
}

// checkNewPolicy creates and deletes a policy that denies latePort.
func (s *scenario) checkNewPolicy(ctx context.Context, policy string) {
	s.log.action("a new Deny policy")
	s.awaitLate(ctx, true, "without the policy")
	s.changePolicy(ctx, "apply", policy, false)
	s.changePolicy(ctx, "delete", policy, true)
}

// checkEditedPolicy adds latePort to a Deny rule in crd.projectcalico.org/v1 from before the takeover, and removes it.
func (s *scenario) checkEditedPolicy(ctx context.Context) {
	s.log.action("an edit of a Deny policy")
	original := s.testdata("policies.yaml")
	s.changePolicy(ctx, "apply", strings.Replace(original, "ports: [7002]", "ports: [7002, 7004]", 1), false)
	s.changePolicy(ctx, "apply", original, true)
}
