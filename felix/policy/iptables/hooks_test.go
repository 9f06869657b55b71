package iptables_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/policy/iptables"
)

// TestAfterKubeProxy checks that a hook follows kube-proxy's jumps and precedes the host's firewall, in whichever order
// the programs start.
func TestAfterKubeProxy(t *testing.T) {
	const (
		policy   = "-j cali-FORWARD"
		accept   = "-i cali+ -j ACCEPT"
		services = "-j KUBE-SERVICES"
		firewall = "-j KUBE-PROXY-FIREWALL"
	)
	rigs(t, iptables.IPv4, func(t *testing.T, r *rig) {
		r.must(t, "*filter\n:KUBE-SERVICES - [0:0]\n:KUBE-PROXY-FIREWALL - [0:0]\n:DOCKER - [0:0]\n-A FORWARD -j DROP\nCOMMIT\n")
		start := func() (*iptables.Reconciler, func()) {
			rec, stop := r.start(t)
			rec.Set(iptables.Filter, iptables.TableState{
				Chains: []iptables.Chain{chain("cali-FORWARD")},
				Hooks:  []iptables.Hook{hook("FORWARD", policy), {Chain: "FORWARD", Rule: rule(accept), AfterKubeProxy: true}},
			})
			wait(t, rec)
			return rec, stop
		}
		rec, stop := start()
		for _, step := range []struct {
			insert string
			want   []string
		}{
			{"", []string{policy, accept, "-j DROP"}},
			{services, []string{policy, services, accept, "-j DROP"}},
			{firewall, []string{policy, firewall, services, accept, "-j DROP"}},
			{"-j DOCKER", []string{policy, accept, "-j DOCKER", firewall, services, "-j DROP"}},
		} {
			if step.insert != "" {
				r.must(t, fmt.Sprintf("*filter\n-I FORWARD 1 %s\nCOMMIT\n", step.insert))
			}
			rec.PokeResync()
			poll.Eventually(t, func() string {
				if got := r.chain(iptables.Filter, "FORWARD"); !slices.Equal(got, step.want) {
					return fmt.Sprintf("after inserting %q: FORWARD is %q, want %q", step.insert, got, step.want)
				}
				return ""
			})
			// A new reconciler reads the chain, and must find the hooks in place.
			stop()
			r.kernel.took()
			rec, stop = start()
			if written := r.kernel.took(); len(written) != 0 {
				t.Errorf("after inserting %q: a restart wrote\n%s", step.insert, written)
			}
		}
	})
}
