package policies

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
)

// Lab is the node, in a network namespace. Calico or Causeway programs its packet filter.
type Lab struct {
	*kerneltest.Lab
	// KeepLoopback keeps the conntrack entries of Felix's connections to the API server.
	KeepLoopback bool
}

// NewLab builds the node's links, routes and Services.
func NewLab(t testing.TB) Lab {
	t.Helper()
	addresses := interfaces()
	cfg := kerneltest.Config{
		Links: slices.Clone(uplinks), Host: addresses["lo"], Addresses: addresses,
		Routes: map[netip.Prefix]string{netip.MustParsePrefix("0.0.0.0/0"): "eth0", netip.MustParsePrefix("::/0"): "eth0"},
	}
	for _, p := range localPods {
		cfg.Links = append(cfg.Links, p.link)
	}
	for _, p := range slices.Concat(localPods, outside) {
		for _, a := range bothFamilies(p.addr) {
			cfg.Routes[netip.PrefixFrom(a, a.BitLen())] = p.link
		}
	}
	l := Lab{Lab: kerneltest.New(t, cfg)}
	l.Run(t, "nft", serviceTable())
	return l
}

func serviceTable() string {
	var rules strings.Builder
	for _, s := range services {
		for _, v6 := range []bool{false, true} {
			family := map[bool]string{false: "ip", true: "ip6"}[v6]
			backend := netip.AddrPortFrom(inFamily(s.backend.addr, v6), s.backendPort)
			fmt.Fprintf(&rules, "%s daddr %s meta l4proto { tcp, udp } th dport %d dnat %s to %s; ", family, inFamily(s.addr, v6), s.port, family, backend)
		}
	}
	return fmt.Sprintf(`table inet services {
		chain prerouting { type nat hook prerouting priority -100; %[1]s }
		chain output { type nat hook output priority -100; %[1]s }
	}`, rules.String())
}

// Verdicts has one character for each probe.
type Verdicts string

// The characters of Verdicts.
const (
	passed  = '+'
	dropped = '-'
	unknown = '?' // a model has no verdict for this kind of packet, or the recording does not determine one

	// A packet that passes with another source has the index of that address in nodeAddresses, or foreignSource.
	firstNodeSource = '0'
	foreignSource   = 'x'
)

// passedFrom returns the verdict of a probe that arrives with the given source.
func passedFrom(p Probe, source netip.Addr) byte {
	if source == p.Src || p.follows() { // the source of a reply only reverses a DNAT
		return passed
	}
	i := slices.IndexFunc(nodeAddresses, func(n place) bool { return inFamily(n.addr, source.Is6()) == source })
	if i < 0 {
		return foreignSource
	}
	return firstNodeSource + byte(i)
}

func describe(verdict byte) string {
	switch verdict {
	case passed:
		return "passes"
	case dropped:
		return "is dropped"
	case foreignSource:
		return "passes with a source that the node does not have"
	}
	return "passes with the address of " + nodeAddresses[verdict-firstNodeSource].name
}

// Send sends the probes, and returns which of them arrived, and with which source.
func (l Lab) Send(t testing.TB, probes []Probe) Verdicts {
	t.Helper()
	var first, later []kerneltest.Shot
	for _, p := range probes {
		if p.follows() {
			later = append(later, p.Shot)
		} else {
			first = append(first, p.Shot)
		}
	}
	forget := l.Forget
	if l.KeepLoopback {
		forget = l.ForgetExceptLoopback
	}
	kerneltest.Must(t, forget())
	arrived, err := l.Exchange(first, later)
	if err != nil {
		t.Fatal(err)
	}
	out := bytes.Repeat([]byte{dropped}, len(probes))
	for i, source := range slices.Concat(arrived...) {
		if source.IsValid() {
			out[i] = passedFrom(probes[i], source)
		}
	}
	return Verdicts(out)
}
