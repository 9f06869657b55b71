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

// TestManyRemovals shrinks a large set of prefixes. A few removals edit the set. Many replace it, and the result equals
// the table of a new agent.
func TestManyRemovals(t *testing.T) {
	n, r := node(t)
	setFeed := func(count int, withOutside bool) {
		t.Helper()
		feed := model.NetworkSet{ID: model.NetworkSetID{Name: "feed"}, Labels: map[string]string{"feed": ""}}
		for i := range count {
			feed.Nets = append(feed.Nets, netip.PrefixFrom(netip.AddrFrom4([4]byte{100, byte(64 + i>>8), byte(i), 0}), 25))
		}
		if withOutside {
			feed.Nets = append(feed.Nets, netip.MustParsePrefix("192.0.0.0/3"), netip.MustParsePrefix("2000::/3"))
		}
		kerneltest.Must(t, n.Engine.SetNetworkSet(feed))
		n.Flush()
	}
	setPolicy := func() {
		allow := kerneltest.Port(model.RuleAllow, 6, 80)
		allow.Source.Selector = "has(feed)"
		kerneltest.Must(t, n.Engine.SetEndpoint(kerneltest.Pod(0, "app=a")), n.Engine.SetPolicy(kerneltest.Global("feed", "app == 'a'", policy.Ingress, allow)))
	}
	setPolicy()
	setFeed(2000, true)
	r.InSync()
	n.Settle()
	requirePrefilled(t, r.to.took())
	for _, step := range []struct {
		count             int
		outside, replaced bool
		verdict           string
	}{{1990, true, false, "yes"}, {1000, true, true, "yes"}, {10, false, true, "no"}} {
		r.to.took()
		setFeed(step.count, step.outside)
		n.Expect("after the change", "outside > pod0:80 "+step.verdict, "outside > pod0:81 no")
		transactions := r.to.took()
		requirePrefilled(t, transactions)
		if replaced := strings.Contains(strings.Join(transactions, ""), "delete set"); replaced != step.replaced {
			t.Errorf("%d prefixes: the set was replaced: %t, want %t", step.count, replaced, step.replaced)
		}
	}
	got := table(n)
	r.Stop()
	n.Lab.Run(t, "nft", "delete table inet causeway")
	r = start(t, n.Lab)
	n.Backend = r
	n.Forget()
	setPolicy()
	setFeed(10, false)
	r.InSync()
	n.Settle()
	if want := table(n); got != want {
		t.Errorf("after the replacement:\n%s\nwant\n%s", got, want)
	}
}

var newPrefixSet = regexp.MustCompile(`add set inet causeway (\S+) .*flags interval`)

// requirePrefilled fails if a transaction creates a set of prefixes, fills it, and refers to it in a rule.
func requirePrefilled(t *testing.T, transactions []string) {
	t.Helper()
	for i, tx := range transactions {
		for _, m := range newPrefixSet.FindAllStringSubmatch(tx, -1) {
			if strings.Contains(tx, "add element inet causeway "+m[1]+" ") && strings.Contains(tx, "@"+m[1]+" ") {
				t.Errorf("transaction %d of %d uses the set %s before it is filled", i+1, len(transactions), m[1])
			}
		}
	}
}
