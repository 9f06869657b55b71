package route

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// expectExplanation polls until Explain returns want for the prefix. Route and Why are compared as substrings.
func (w *world) expectExplanation(prefix string, want model.KernelRoute) {
	w.t.Helper()
	poll.Eventually(w.t, func() string {
		k := w.table.Explain(netip.MustParsePrefix(prefix))
		if k != nil && k.Installed == want.Installed && k.Owner == want.Owner && slices.Equal(k.Others, want.Others) &&
			strings.Contains(k.Route, want.Route) && strings.Contains(k.Why, want.Why) && (want.Why != "" || k.Why == "") {
			return ""
		}
		return fmt.Sprintf("%s is explained as %+v, wanted %+v", prefix, k, want)
	})
}

// expectList checks the result of List, with and without truncation.
func (w *world) expectList() {
	w.t.Helper()
	all, more := w.table.List(100)
	got := map[string]string{}
	for _, r := range all {
		text := fmt.Sprint(r.Type, " ", r.Owner, " ", r.Connected)
		for _, h := range r.NextHops {
			text += fmt.Sprintf(" %s %s", h.Addr, h.Device)
		}
		got[r.Prefix.String()] = text
	}
	for prefix, want := range map[string]string{
		"10.9.0.0/24": "blackhole block false", "10.8.0.0/24": "unicast bgp false 10.0.0.2 e0", "10.7.0.0/24": " unknown false",
		"10.0.0.0/24": "unicast unknown true invalid IP e0", "fd08::/64": "unicast bgp false fd00::2 e0",
	} {
		if got[prefix] != want {
			w.t.Errorf("%s is listed as %q, wanted %q", prefix, got[prefix], want)
		}
	}
	if one, others := w.table.List(1); more != 0 || len(one) != 2 || others != len(all)-2 || one[0].Prefix != all[0].Prefix {
		w.t.Errorf("one of each family: %+v and %d more, of %d", one, others, len(all))
	}
}

var explainScenarios = []scenario{
	{"routes are explained", 2, func(w *world) {
		w.table.Guard(nil, addrs("10.0.0.7"))
		w.table.ServeAddress(netip.MustParseAddr("10.96.0.7"), true)
		w.set(model.OwnerBlock, model.Route{Prefix: netip.MustParsePrefix("10.9.0.0/24"), Type: model.RouteBlackhole})
		w.set(model.OwnerBGP, via("10.9.0.0/24", "10.0.0.2"), via("10.8.0.0/24", "10.0.0.2"), via("fd08::/64", "fd00:0::2"),
			via("10.0.0.7/32", "10.0.1.2"), via("10.96.0.7/32", "10.0.0.2"), via("10.7.0.0/24", "198.51.100.1"))
		w.expectExplanation("10.9.0.0/24", model.KernelRoute{Installed: true, Owner: "block", Others: []string{"bgp"}, Route: "blackhole 10.9.0.0/24"})
		w.expectExplanation("10.8.0.0/24", model.KernelRoute{Installed: true, Owner: "bgp", Route: "10.8.0.0/24 via 10.0.0.2 dev e0"})
		w.expectExplanation("fd08::/64", model.KernelRoute{Installed: true, Owner: "bgp", Route: "via fd00::2 dev e0"})
		w.expectExplanation("10.0.0.7/32", model.KernelRoute{Others: []string{"bgp"}, Why: "10.0.0.7 is an address of a node or a peer"})
		w.expectExplanation("10.96.0.7/32", model.KernelRoute{Others: []string{"bgp"}, Why: "serves the addresses of these Services itself"})
		w.expectExplanation("10.7.0.0/24", model.KernelRoute{Others: []string{"bgp"}, Why: ErrUnresolved.Error()})
		w.expectExplanation("10.0.0.0/24", model.KernelRoute{Route: "dev e0", Why: "not Causeway's"})
		for prefix, want := range map[string]bool{"10.8.0.0/24": true, "10.7.0.0/24": false, "10.9.0.0/24": false} {
			if hops := w.table.LearnedNextHops(netip.MustParsePrefix(prefix)); len(hops) != 1 || slices.Collect(maps.Values(hops))[0] != want {
				w.t.Errorf("next hops of %s: %v, want one that is in use: %t", prefix, hops, want)
			}
		}
		if p, k := w.table.Match(netip.MustParseAddr("10.9.0.7")); p.String() != "10.9.0.0/24" || k == nil || k.Owner != "block" {
			w.t.Errorf("packets to 10.9.0.7 take %s, %+v", p, k)
		}
		if p, k := w.table.Match(netip.MustParseAddr("10.7.0.7")); k != nil {
			w.t.Errorf("packets to 10.7.0.7 take %s, %+v: no route to it is in the kernel", p, k)
		}
		if k := w.table.Explain(netip.MustParsePrefix("10.1.2.3/32")); k != nil {
			w.t.Errorf("an unknown prefix is explained as %+v", k)
		}
		w.expectList()
		for q, want := range map[model.RouteQuery]int{
			{}: 6, {Prefix: netip.MustParsePrefix("10.8.0.0/15")}: 2, {Prefix: netip.MustParsePrefix("fd08::/64")}: 1,
			{Prefix: netip.MustParsePrefix("10.8.0.9/32"), Covering: true}: 1, {Prefix: netip.MustParsePrefix("10.0.0.0/24")}: 1,
		} {
			if got := w.table.Prefixes(q); len(got) != want {
				w.t.Errorf("%+v selects %v, wanted %d", q, got, want)
			}
		}
	}},
}
