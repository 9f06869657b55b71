package dnstest

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestClientAndServers(t *testing.T) {
	ns := sandbox.NetNS(t)
	in := SpaceFunc(sandbox.Runner(ns))
	at := []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:53"), netip.MustParseAddrPort("[::1]:53"), netip.MustParseAddrPort("[::1]:54")}
	dnsmasq, err := Dnsmasq(in, at[:2])
	must(t, err)
	defer dnsmasq.Close()
	server, err := Serve(in, at[2])
	must(t, err)
	defer server.Close()
	var many []netip.Addr
	for i := range 120 {
		addr := Address(i%2 == 0, 1+i*1000)
		got, err := Client{In: in, Server: at[i%3], TCP: i < 6}.Resolve(Name(addr), addr.Is6())
		if !slices.Equal(got, []netip.Addr{addr}) {
			t.Fatalf("%s resolves %s to %v: %v", at[i%3], Name(addr), got, err)
		}
		many = append(many, addr)
	}
	server.Set("many.test", 5, many...)
	server.Alias("alias.test", 5, "many.test")
	client := Client{In: in, Server: at[2]}
	if got, err := client.Resolve("alias.test", true); len(got) != 60 {
		t.Errorf("%d addresses after a truncated answer, want 60: %v", len(got), err)
	}

	must(t, Claim(in))
	echo, err := Echo(in, 443)
	must(t, err)
	defer echo.Close()
	sandbox.In(t, ns, "nft", "table inet test { chain in { type filter hook input priority 0; tcp dport 443 limit rate 1/day burst 1 packets drop; }; }")
	for _, want := range []int{1, 0} {
		if got, err := client.Visit("alias.test", false, 443); got != want || err != nil {
			t.Errorf("%d repeated SYNs, want %d: %v", got, want, err)
		}
	}
}
