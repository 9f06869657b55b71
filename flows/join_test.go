package flows

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// node builds a segment. Times are in seconds.
type node struct{ Segment }

func newNode(name string) *node {
	return &node{Segment{
		Node: name, From: 1, To: 1e6, Pools: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")}, Identities: map[ID]*Identity{}, Verdicts: map[ID]*Verdict{},
	}}
}

type pod struct {
	addr netip.Addr
	id   ID
}

func remote(a string) pod { return pod{addr: addr(a)} }

func (n *node) pod(name, a string, from, to Millis) pod {
	identity := &Identity{Type: Workload, Namespace: "ns", Name: name}
	p := pod{addr(a), IDOf(identity)}
	n.Identities[p.id], n.Leases = identity, append(n.Leases, Lease{p.addr, p.id, from * 1000, to * 1000})
	return p
}

func (n *node) row(from, to pod, started uint64, first, last Millis, decisions ...Decision) *Row {
	v := &Verdict{Decisions: decisions}
	n.Verdicts[IDOf(v)] = v
	key := Key{Source: from.addr, Dest: to.addr, SourceID: from.id, DestID: to.id, Verdict: IDOf(v), Port: Port{Protocol: 6, Number: 80}}
	key.Denied = slices.ContainsFunc(decisions, func(d Decision) bool { return d.Denied })
	n.Rows = append(n.Rows, Row{Key: key, Counters: Counters{Started: started}, First: first * 1000, Owned: last * 1000, Last: last * 1000})
	return &n.Rows[len(n.Rows)-1]
}

func TestJoinAndMerge(t *testing.T) {
	const a, b = "10.0.1.1", "10.0.2.1"
	out, denyIn := Decision{Egress: true, Reason: ByDefault}, Decision{Denied: true, Reason: ByTier}
	dir := Directory{NetworkSets: []model.NetworkSet{
		{ID: model.NetworkSetID{Name: "wide"}, Nets: []netip.Prefix{netip.MustParsePrefix("198.51.0.0/16")}},
		{ID: model.NetworkSetID{Name: "narrow"}, Nets: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}},
		{ID: model.NetworkSetID{Namespace: "other", Name: "foreign"}, Nets: []netip.Prefix{netip.MustParsePrefix("198.51.100.1/32")}},
	}}
	for _, c := range []struct {
		name, want string
		build      func(n1, n2 *node)
	}{
		{"both nodes count once", "web>db 5", func(n1, n2 *node) {
			n1.row(n1.pod("web", a, 0, 900), remote(b), 5, 10, 20)
			n2.row(remote(a), n2.pod("db", b, 0, 900), 5, 10, 20)
		}},
		{"one node lost events", "web>db 5", func(n1, n2 *node) {
			n1.row(n1.pod("web", a, 0, 900), remote(b), 5, 10, 20)
			n2.row(remote(a), n2.pod("db", b, 0, 900), 3, 10, 20)
		}},
		{"denied at the destination", "web>db 5 denied", func(n1, n2 *node) {
			n1.row(n1.pod("web", a, 0, 900), remote(b), 5, 10, 20, out)
			n2.row(remote(a), n2.pod("db", b, 0, 900), 5, 10, 20, denyIn)
		}},
		{"allowed and later denied on one node", "web>db 2, web>db 3 denied", func(n1, _ *node) {
			web, db := n1.pod("web", a, 0, 900), n1.pod("db", b, 0, 900)
			n1.row(web, db, 2, 10, 20, out)
			n1.row(web, db, 3, 30, 40, out, denyIn)
		}},
		{"an address with four owners", "first>db 1, last>db 2, middle>db 7", func(n1, n2 *node) {
			n1.row(n1.pod("first", a, 0, 100), remote(b), 1, 10, 20)
			n1.pod("silent", a, 101, 200)
			n1.row(n1.pod("middle", a, 201, 300), remote(b), 7, 210, 220)
			n1.row(n1.pod("last", a, 301, 400), remote(b), 2, 310, 320)
			n2.row(remote(a), n2.pod("db", b, 0, 900), 10, 10, 320)
		}},
		{"a denied attempt of a middle owner", "first>db 1 denied, last>db 1 denied, middle>db 4 denied", func(n1, n2 *node) {
			n1.row(n1.pod("first", a, 0, 100), remote(b), 1, 10, 20)
			n1.row(n1.pod("middle", a, 101, 200), remote(b), 4, 110, 120)
			n1.row(n1.pod("last", a, 301, 400), remote(b), 1, 310, 320)
			n2.row(remote(a), n2.pod("db", b, 0, 900), 6, 10, 320, denyIn)
		}},
		{"a denied owner between allowed ones", "bad>db 4 denied, job>db 2", func(n1, n2 *node) {
			n1.pod("job", a, 0, 100)
			n1.row(n1.pod("bad", a, 101, 200), remote(b), 4, 110, 120)
			n1.row(n1.pod("job", a, 301, 400), remote(b), 2, 10, 320).Answered = true
			db := n2.pod("db", b, 0, 900)
			n2.row(remote(a), db, 2, 10, 320).Answered = true
			n2.row(remote(a), db, 4, 110, 120, denyIn)
		}},
		{"an allowed owner between denied ones", "bad>db 2 denied, job>db 4", func(n1, n2 *node) {
			n1.pod("bad", a, 0, 100)
			r := n1.row(n1.pod("job", a, 101, 200), remote(b), 4, 110, 120)
			r.Answered, r.Established = true, 4
			n1.row(n1.pod("bad", a, 301, 400), remote(b), 2, 10, 320)
			db := n2.pod("db", b, 0, 900)
			n2.row(remote(a), db, 2, 10, 320, denyIn)
			n2.row(remote(a), db, 4, 110, 120).Answered = true
		}},
		{"an owner that its own node denied", "bad>db 4 denied, job>db 2", func(n1, n2 *node) {
			n1.pod("job", a, 0, 100)
			n1.row(n1.pod("bad", a, 101, 200), remote(b), 4, 110, 120, Decision{Egress: true, Denied: true})
			n1.row(n1.pod("job", a, 301, 400), remote(b), 2, 10, 320)
			n2.row(remote(a), n2.pod("db", b, 0, 900), 2, 10, 320)
		}},
		{"a record without a new connection", "a>db 1 denied, b>db 1 denied", func(n1, n2 *node) {
			n1.row(n1.pod("a", a, 0, 100), remote(b), 1, 10, 10)
			second := n1.pod("b", a, 101, 200)
			n1.row(second, remote(b), 1, 110, 110)
			n1.row(second, remote(b), 0, 110, 110, out)
			n2.row(remote(a), n2.pod("db", b, 0, 900), 2, 10, 110, denyIn)
		}},
		{"an address moves between nodes", "first>db 1, second>db 2, third>db 4", func(n1, n2 *node) {
			n1.pod("third", a, 400, 900)
			n2.pod("second", a, 200, 390)
			n1.pod("first", a, 0, 190)
			db := n2.pod("db", b, 0, 900)
			n2.row(remote(a), db, 1, 100, 100)
			n2.row(remote(a), db, 2, 300, 300)
			n2.row(remote(a), db, 4, 500, 500)
		}},
		{"a new lease ends an overlapping one", "first>db 1, second>db 2", func(n1, n2 *node) {
			n1.pod("first", a, 0, 900)
			n2.pod("second", a, 200, 900)
			db := n2.pod("db", b, 0, 900)
			n2.row(remote(a), db, 1, 100, 100)
			n2.row(remote(a), db, 2, 300, 300)
		}},
		{"clocks differ", ">db 1, job>db 2", func(n1, n2 *node) {
			n1.pod("job", a, 100, 101)
			db := n2.pod("db", b, 0, 900)
			n2.row(remote(a), db, 2, 95, 95)
			n2.row(remote(a), db, 1, 500, 500)
		}},
		{"the source's agent was stopped", "web>db 2", func(n1, n2 *node) {
			n1.pod("web", a, 0, 100)
			n1.pod("web", a, 800, 900)
			n2.row(remote(a), n2.pod("db", b, 0, 900), 2, 400, 500)
		}},
		{"outside addresses", "web>narrow 1, web>other 4, web>pub 2, web>pvt 3", func(n1, _ *node) {
			web := n1.pod("web", a, 0, 900)
			for i, to := range []string{"198.51.100.1", "203.0.113.1", "192.168.0.1", "0.0.0.0"} {
				n1.row(web, remote(to), uint64(i+1), 10, 20)
			}
		}},
		{"a node port on two nodes", "pub>db 5", func(n1, n2 *node) {
			n1.row(remote("203.0.113.1"), remote(b), 2, 10, 20).SNAT = true
			n2.row(remote("203.0.113.2"), n2.pod("db", b, 0, 900), 3, 10, 20)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n1, n2 := newNode("n1"), newNode("n2")
			c.build(n1, n2)
			var got []string
			for _, f := range Merge(Join([]*Segment{&n2.Segment, &n1.Segment}, dir).Records) {
				got = append(got, fmt.Sprintf("%s>%s %d%s", f.Source.Name, f.Dest.Name, f.Started, map[bool]string{true: " denied"}[f.Denied]))
			}
			if got := strings.Join(got, ", "); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestWorkloadName(t *testing.T) {
	long := strings.Repeat("a", 52)
	for _, c := range []struct{ pod, key, value, want string }{
		{"web-5d8f7c9b4-x2v9q", "pod-template-hash", "5d8f7c9b4", "web"},
		{long + "-5d8f7x2v9q", "pod-template-hash", "5d8f7c9b4", long},
		{long + "aaaaaax2v9q", "controller-revision-hash", "5d8f7c9b4", long + "aaaaaa"},
		{"agent-x2v9q", "controller-revision-hash", "5d8f7c9b4", "agent"},
		{"db-12", "statefulset.kubernetes.io/pod-name", "db-12", "db"},
		{"backup-29977200-x2v9q", "batch.kubernetes.io/job-name", "backup-29977200", "backup"},
		{"migrate-2-0-x2v9q", "job-name", "migrate-2", "migrate-2"},
		{"my-nginx", "app", "x", "my-nginx"},
		{"client-1", "app", "x", "client-1"},
	} {
		if got := WorkloadName(c.pod, map[string]string{c.key: c.value}); got != c.want {
			t.Errorf("%s: got %s, want %s", c.pod, got, c.want)
		}
	}
}

func TestMergeGapsKeepsCountAndPeriod(t *testing.T) {
	var gaps []Gap
	for i := range Millis(1000) {
		gaps = MergeGaps(append(gaps, Gap{Kind: LostStarts, From: (i * 60_000).Time(), To: (i*60_000 + 5).Time(), Count: 2}))
	}
	var count uint64
	for _, g := range gaps {
		count += g.Count
	}
	if len(gaps) > maxGapsOfKind || count != 2000 || MillisOf(gaps[len(gaps)-1].To) != 999*60_000+5 {
		t.Errorf("%d events in %v", count, gaps)
	}
}
