package kerneltest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/causeway-net/causeway/felix/diagnostics/denied"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// listenNFLOG collects the NFLOG messages of the Lab's kernel until the test ends. Call refresh after the rules change,
// so that packets are traced through the new rules.
func (n *Node) listenNFLOG() (log *denied.Log, refresh func()) {
	n.Helper()
	var now atomic.Pointer[policy.Program]
	refresh = func() {
		prog := policy.NewProgram()
		Must(n.T, prog.Apply(n.Engine.Whole()))
		now.Store(prog)
	}
	refresh()
	log = denied.NewLog(func(f func(*policy.Program)) { f(now.Load()) })
	l := denied.NewListener(slog.New(slog.DiscardHandler), log, n.Lab.Within)
	if !l.Supported() {
		n.Skip("this kernel has no nfnetlink_log")
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { Must(n.T, l.Run(ctx)) })
	n.Cleanup(func() {
		cancel()
		wg.Wait()
	})
	Eventually(n.T, func() string {
		if _, err := log.Flows(); err != nil {
			return err.Error()
		}
		return ""
	})
	return log, refresh
}

// deniedFlows sends packets of both families, and checks that NFLOG reports each denied flow with its rule or tier.
func deniedFlows(t *testing.T, n *Node, start Start) {
	staged := func(name, subject string, rules ...model.Rule) model.Policy {
		p := Global(name, subject, policy.Ingress, rules...)
		p.ID.Kind = model.PolicyStagedGlobal
		return p
	}
	for i, labels := range []string{"app=web", "app=db", "app=trial", "app=free"} {
		Must(t, n.Engine.SetEndpoint(Pod(i, labels)))
	}
	Must(t,
		n.Engine.SetPolicy(Global("web", "app == 'web'", policy.Ingress, Port(model.RuleDeny, 6, 22), Port(model.RuleAllow, 6, 80))),
		n.Engine.SetPolicy(Global("out", "app == 'db'", policy.Egress, Port(model.RuleAllow, 6, 80))),
		n.Engine.SetPolicy(staged("try", "app == 'trial'", Port(model.RuleAllow, 6, 80), Port(model.RuleDeny, 6, 22))),
		n.Engine.SetPolicy(staged("webtry", "app == 'web'", Port(model.RuleDeny, 6, 22, 80))),
	)
	n.start(start)
	n.Backend.InSync()
	n.Flush()
	n.Settle()
	log, refresh := n.listenNFLOG()
	n.Expect("policy", "outside > pod0:22 no", "outside > pod0:80 yes", "pod3 > pod0:443 no", "pod1 > outside:443 no", "pod1 > outside:80 yes",
		"outside > pod2:80 yes", "outside > pod2:22 yes", "outside > pod2:443 yes", "pod2 > pod3:443 yes")
	want := []string{
		"pod0:22 denied by rule GlobalNetworkPolicy web ingress 0",
		"pod0:443 denied by end of tier default",
		"outside:443 denied by end of tier default",
		"pod2:22 staged by rule StagedGlobalNetworkPolicy try ingress 1",
		"pod2:443 staged by end of tier default",
	}
	n.expectDenied(log, want...)
	// A recorded flow keeps the rule that denied it after the policy changes.
	Must(t, n.Engine.SetPolicy(Global("web", "app == 'web'", policy.Ingress, Port(model.RuleAllow, 6, 80, 443))))
	n.Engine.RemovePolicy(staged("webtry", "").ID)
	n.Flush()
	n.Settle()
	refresh()
	n.Expect("another policy", "pod3 > pod0:443 yes", "pod3 > pod0:22 no")
	n.expectDenied(log, append(want, "pod0:22 denied by end of tier default")...)
}

// expectDenied waits until the log has exactly the wanted flows, in both families.
func (n *Node) expectDenied(log *denied.Log, want ...string) {
	n.Helper()
	names := map[string]string{}
	for i := range NodePods {
		for _, a := range podAddrs(i) {
			names[a.String()] = fmt.Sprintf("pod%d", i)
		}
	}
	var both []string
	for _, w := range want {
		both = append(both, "IPv4 "+w, "IPv6 "+w)
	}
	slices.Sort(both)
	Eventually(n.T, func() string {
		flows, err := log.Flows()
		Must(n.T, err)
		var got []string
		for _, f := range flows {
			to, known := names[f.Packet.Dst.String()]
			if !known {
				to = "outside"
			}
			how, by := "denied", f.Reason.String()
			if f.Staged {
				how = "staged"
			}
			if f.Rule != (policy.ChainID{}) {
				by += fmt.Sprintf(" %s %d", f.Rule, f.Index)
			} else {
				by += " " + f.Tier
			}
			got = append(got, fmt.Sprintf("IPv%d %s:%d %s by %s", policy.FamilyOf(f.Packet.Dst), to, f.Packet.DstPort, how, by))
		}
		slices.Sort(got)
		if !slices.Equal(got, both) {
			return fmt.Sprintf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(both, "\n"))
		}
		return ""
	})
}
