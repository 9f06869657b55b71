package frame

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// TestIPVSCostsNothingElsewhere checks that a node without IPVS has none of its chains or rules.
func TestIPVSCostsNothingElsewhere(t *testing.T) {
	f := &Frame{Marks: marks, Families: []policy.Family{policy.IPv4}}
	deny := path(policy.Deny, []string{"deny"})
	hosts := []policy.Endpoint{host("eth0", func(e *policy.Endpoint) { e.ForwardIngress = deny })}
	isIPVS := func(n Name) bool { return n.Kind >= IPVSInput && n.Kind <= IPVSDone }
	for _, c := range slices.Concat(f.Base(AllFeatures), f.Hosts(hosts), f.IPVSWorkloads([]policy.Endpoint{workload("cali1", deny, deny)})) {
		if isIPVS(c.Name) || slices.ContainsFunc(c.Rules, func(r Rule) bool { return isIPVS(r.To) }) {
			t.Errorf("chain %+v", c)
		}
	}
}

// TestIPVSClasses checks more senders than there are classes, with a mask of five bits. Each sender meets its own policy.
// It meets another sender's only after the classes have run out.
func TestIPVSClasses(t *testing.T) {
	const senders = ownClasses + 2
	few, err := policy.NewMarks(0x1f00)
	if err != nil {
		t.Fatal(err)
	}
	f := &Frame{Marks: few, Families: []policy.Family{policy.IPv4}, IPVS: true}
	var pods, hosts []policy.Endpoint
	decides := map[string]policy.Action{}
	for i := range senders {
		pod, link := fmt.Sprint("cali", i), fmt.Sprint("eth", i)
		ep := workload(pod, policy.Path{}, path(policy.Deny, []string{pod}))
		ep.Sources = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
		pods = append(pods, ep)
		hosts = append(hosts, host(link, func(e *policy.Endpoint) { e.ForwardIngress = path(0, []string{link}) }))
		decides[pod], decides[link] = policy.Allow, policy.Allow
	}
	var conflicts []string
	for _, pair := range IPVSConflicts(slices.Concat(pods, hosts)) {
		conflicts = append(conflicts, pair[0].Interface+" "+pair[1].Interface)
	}
	if want := []string{"cali0 cali6", "cali1 cali7", "eth0 eth6", "eth1 eth7"}; !slices.Equal(conflicts, want) {
		t.Errorf("conflicts %q, want %q", conflicts, want)
	}
	n := newNode(t, f, slices.Concat(pods, hosts), decides)
	for _, c := range f.IPVSWorkloads(pods) {
		n.chains[c.Name] = c.Rules
	}
	const foreign = 0x4000 // kube-proxy's bit
	send := func(from string) bool {
		p := packet{in: from, protocol: model.ProtocolTCP, peer: "10.1.1.1", state: New}
		n.mark, n.called = foreign, nil
		if n.run(shared(Input), &p) == Drop || len(n.called) > 0 {
			t.Fatalf("%s: the packet was not deferred", from)
		}
		p.in, p.out, p.relayed = "", "eth9", true
		return n.run(shared(IPVSOutput), &p) != Drop && n.run(shared(Output), &p) != Drop
	}
	for _, prefix := range []string{"cali", "eth"} {
		for i := range senders {
			from, want := fmt.Sprint(prefix, i), []string(nil)
			for other := i % ownClasses; other < senders; other += ownClasses {
				want = append(want, fmt.Sprint(prefix, other))
			}
			if !send(from) || !slices.Equal(n.called, want) || n.mark != foreign {
				t.Errorf("%s: evaluated %q, want %q; mark %#x", from, n.called, want, n.mark)
			}
			decides[from] = policy.Deny
			if send(from) {
				t.Errorf("%s: its policy denies the packet, but it passes", from)
			}
			decides[from] = policy.Allow
		}
	}
}
