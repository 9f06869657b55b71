package nftables_test

import (
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// TestUpgradeOfPrefixSets starts on a table that has a prefix set in the format of release 0.1.0. The set must be
// replaced without recreating the table.
func TestUpgradeOfPrefixSets(t *testing.T) {
	n, r := node(t)
	apply := func() {
		p := kerneltest.Global("nets", "app == 'a'", policy.Ingress, kerneltest.Port(model.RuleAllow, 6, 80))
		for _, net := range []string{"198.18.0.0/26", "198.18.1.0/26", "198.18.2.0/26", "2001:db8:77::/64"} {
			p.Ingress[0].Source.NotNets = append(p.Ingress[0].Source.NotNets, netip.MustParsePrefix(net))
		}
		kerneltest.Must(t, n.Engine.SetEndpoint(kerneltest.Pod(0, "app=a")), n.Engine.SetPolicy(p))
		n.Flush()
		r.InSync()
		n.Settle()
		n.Expect("policy applied", "outside > pod0:80 yes", "outside > pod0:81 no")
	}
	handle := func() string {
		first, _, _ := strings.Cut(n.Lab.Run(t, "nft", "--handle", "list table inet causeway"), "\n")
		return first
	}
	apply()
	want, wantHandle := table(n), handle()
	r.Stop()

	m := regexp.MustCompile(`chain (\S+) \{[^}]*@r(4\w+)`).FindStringSubmatch(want)
	if m == nil {
		t.Fatalf("no rule with a set of prefixes:\n%s", want)
	}
	n.Lab.Run(t, "nft", "flush chain inet causeway "+m[1]+"; delete set inet causeway r"+m[2]+
		"; add set inet causeway n"+m[2]+" { type ipv4_addr . nf_proto; flags interval; elements = { 198.18.0.0/26 . ipv4 }; }")
	r = start(t, n.Lab, "cali0")
	n.Backend = r
	n.Forget()
	apply()
	if got := table(n); got != want || handle() != wantHandle {
		t.Errorf("%s\n%s\nwant %s\n%s", handle(), got, wantHandle, want)
	}
}

// TestUpgradeOfGuard adopts a guard that uses a set unknown to this agent. Policy updates must still succeed, and the
// set must be removed when the guard is replaced.
func TestUpgradeOfGuard(t *testing.T) {
	n, r := node(t)
	guard := [2]model.EncapGuard{{VXLANPort: 4789, Sources: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}}}
	kerneltest.Must(t, r.Guard(t.Context(), guard, nil))
	r.Stop()
	n.Lab.Run(t, "nft", "add set inet causeway encap-nodes-4 { type ipv4_addr; }; add rule inet causeway encap-guard ip saddr @encap-nodes-4 return")

	r = start(t, n.Lab)
	n.Backend = r
	web(n, "app=a")
	kerneltest.Must(t, n.Engine.SetEndpoint(kerneltest.Pod(0, "app=a")))
	r.InSync()
	n.Flush()
	n.Expect("with the old guard", "outside > pod0:80 yes", "outside > pod0:81 no")
	kerneltest.Must(t, r.Guard(t.Context(), guard, nil))
	if got := table(n); strings.Contains(got, "encap-nodes-4") {
		t.Errorf("the old set is left:\n%s", got)
	}
}
