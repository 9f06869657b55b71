package ipam_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// withEvents runs f, and returns the events as "REASON: NOTE".
func (b *box) withEvents(f func()) (events []string) {
	b.events = &events
	defer func() { b.events = nil }()
	f()
	return events
}

// falls requires ordinary addresses, and one event with the reason.
func (b *box) falls(r model.AddressRequest, reason string) {
	b.t.Helper()
	var ep model.Endpoint
	var err error
	events := b.withEvents(func() { ep, err = b.Assign(ctx, r) })
	if err != nil || ep.Owner.Kind != "" || ep.Standby || len(ep.Addresses) == 0 {
		b.t.Fatalf("got %+v, %v; want ordinary addresses", ep, err)
	}
	if len(events) != 1 || !strings.HasPrefix(events[0], "AddressNotPersistent: ") || !strings.Contains(events[0], reason) {
		b.t.Fatalf("events %q, want one with %q", events, reason)
	}
}

func private(r model.AddressRequest) model.AddressRequest {
	r.PrivateGuest = true
	return r
}

func requesting(r model.AddressRequest, addrs ...string) model.AddressRequest {
	for _, addr := range addrs {
		r.Addresses = append(r.Addresses, netip.MustParseAddr(addr))
	}
	return r
}

func numbered(id string, ordinal int) model.AddressRequest {
	r := replica(id)
	r.Pod = fmt.Sprint("db-", ordinal)
	return r
}

func TestBridgedGuestIsNotRenumbered(t *testing.T) {
	n1, n2 := pair(t)
	n1.add(req("source"))
	n2.refuses(target("a"), ipam.ErrRenumbers, "a restart of the machine")
	n2.holders(0, "")
	declined := req("a")
	declined.Persistence = model.Persistence{MigrationTarget: true, Declined: "a takeover runs"}
	n2.refuses(declined, ipam.ErrRenumbers, "a takeover runs")

	// A vacant address of an earlier instance is not the guest's either.
	n1.add(machine("earlier"))
	n1.leave("earlier")
	n2.refuses(target("a"), ipam.ErrRenumbers, "persistent-addresses=false")
	n2.holders(2, "/")
}

func TestPrivateGuest(t *testing.T) {
	n1, n2 := pair(t)
	addrs := n1.add(private(machine("a")))
	n2.falls(private(target("b")), "a migration changes them")
	n2.leave("b")
	if ep := n2.gets(requesting(private(target("d")), addrs...), addrs); !ep.Standby {
		t.Error("a target that names the source's addresses is no standby")
	}
	n2.leave("d")
	n1.leave("a")
	n2.gets(private(machine("e")), addrs)
}

func TestHolderOnADeadNode(t *testing.T) {
	n1, n2 := pair(t)
	addrs := n1.add(machine("a"))
	required := machine("b")
	required.Required = true
	for _, seconds := range []int64{29, 1} {
		n2.refuses(required, ipam.ErrAddressInUse, "out-of-service")
		n2.refuses(machine("c"), ipam.ErrAddressInUse, "out-of-service")
		n2.now.Add(seconds)
	}
	n2.refuses(required, ipam.ErrAddressInUse, "out-of-service")
	n2.falls(machine("c"), "on node n1 still holds")
	n2.leave("c")
	n1.leave("a")
	n2.gets(machine("d"), addrs)
}

func TestVacantLimitOfASecondFamily(t *testing.T) {
	n1, _ := pair(t, pool(t, "a", "10.0.0.0/29", 29), pool(t, "b", "fd00::/120", 124))
	for ordinal := range 3 {
		r := numbered("a", ordinal)
		r.SkipIPv4 = true
		n1.add(r)
		n1.leave("a")
	}
	for ordinal := range 2 {
		n1.add(numbered("a", ordinal))
		n1.leave("a")
	}
	n1.falls(numbered("a", 2), "the limit is 2")
}

func TestPodWithoutGuest(t *testing.T) {
	n1, n2 := pair(t)
	addrs := n1.add(machine("a"))
	r := requesting(req("b"), addrs...)
	r.Persistence = model.Persistence{NoGuest: true, Declined: "cancelled"}
	n2.falls(r, "cancelled")
	n2.holders(2, "n1/")
}

func TestWithoutHostRoutes(t *testing.T) {
	a := pool(t, "a", "10.0.0.0/24", 28)
	n1, n2 := pair(t, a)
	routed := true
	for _, n := range []*box{n1, n2} {
		n.cfg.HostRouted = func(*model.Snapshot, string, netip.Addr, bool) bool { return routed }
		n.reopen(snapshot(a))
	}
	addrs := n1.add(machine("a"))
	n1.leave("a")
	n2.gets(machine("b"), addrs)

	routed = false
	if p := n2.Problems(); len(p) != 1 || !strings.Contains(p[0].Message, "no host route for "+addrs[0]) {
		t.Errorf("problems of an unreachable machine: %v", p)
	}
	n2.leave("b")
	n2.falls(machine("c"), "no host route for "+addrs[0])
	n2.leave("c")
	n1.gets(machine("d"), addrs)
	n2.refuses(target("e"), ipam.ErrRenumbers, "disableBGPExport")
	n1.falls(replica("f"), "could not move")
	n1.holders(1, "n1/")
	if p := slices.Concat(n1.Problems(), n2.Problems()); len(p) > 0 {
		t.Errorf("problems %v", p)
	}
}

func TestVacantLimit(t *testing.T) {
	a := pool(t, "a", "10.0.0.0/29", 29)
	n1, _ := pair(t, a)
	var first []string
	for ordinal := range 2 {
		first = n1.add(numbered("a", ordinal))
		n1.leave("a")
	}
	n1.falls(numbered("a", 2), "keeps 2 addresses of pool a for workloads without a pod, and the limit is 2")
	n1.leave("a")
	other := numbered("b", 2)
	other.Namespace = "other"
	n1.add(other)
	n1.leave("b")
	n1.holders(3, "/")

	a.MaxVacant = new(0)
	n1.Set(snapshot(a))
	n1.gets(numbered("a", 1), first)
	n1.leave("a")
	a.MaxVacant = new(3)
	n1.Set(snapshot(a))
	n1.add(numbered("a", 2))
	n1.leave("a")
	n1.holders(4, "/")
}

func TestKeptAddressOfAnotherPool(t *testing.T) {
	n1, _ := pair(t, pool(t, "a", "10.0.0.0/24", 28), pool(t, "b", "10.1.0.0/24", 28))
	first := machine("a")
	first.IPv4Pools = []string{"b"}
	addrs := n1.add(first)
	n1.leave("a")
	for _, c := range []struct {
		pool   string
		events int
	}{{"b", 0}, {"10.1.0.0/24", 0}, {"a", 1}} {
		r := machine("a")
		r.IPv4Pools = []string{c.pool}
		events := n1.withEvents(func() { n1.gets(r, addrs) })
		if len(events) != c.events || c.events > 0 && !strings.HasPrefix(events[0], "AddressKept: ") {
			t.Errorf("pool %s: events %q", c.pool, events)
		}
		n1.leave("a")
	}
}

func TestErrorsNameNoOtherWorkload(t *testing.T) {
	n1, n2 := pair(t, pool(t, "a", "10.0.0.0/24", 28))
	addrs := n1.add(machine("a"))
	for range 2 {
		if _, err := n2.Assign(ctx, requesting(req("b"), addrs...)); err == nil || strings.Contains(err.Error(), "ns.vm") {
			t.Errorf("got %v", err)
		}
		n1.leave("a")
	}
	n1.add(replica("c"))
	n1.refuses(replica("d"), ipam.ErrAddressInUse, "an earlier pod with this name")
}
