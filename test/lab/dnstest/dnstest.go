// Package dnstest has DNS servers and a client for tests of policy by DNS name. They run in network namespaces.
//
// Both servers resolve Name(addr) to addr, so each query of a test can return a new address:
//
//	target, err := dnstest.Echo(outside, 443) // after dnstest.Claim(outside)
//	server, err := dnstest.Dnsmasq(outside, servers)
//	client := dnstest.Client{In: pod, Server: servers[0]}
//	repeatedSYNs, err := client.Visit(dnstest.Name(dnstest.Address(v6, i)), v6, 443)
package dnstest

import (
	"encoding/binary"
	"net/netip"
	"strings"
)

// Space is a network namespace, such as a lab.Node or a lab.Pod.
type Space interface {
	Do(func() error) error
}

// SpaceFunc makes a Space of a function such as the result of sandbox.Runner.
type SpaceFunc func(func() error) error

// Do calls f in the namespace.
func (s SpaceFunc) Do(f func() error) error { return s(f) }

// Zone is the parent of all results of Name.
const Zone = "hosts.example.org"

// Ranges contain the results of Address, IPv4 first.
var Ranges = [2]netip.Prefix{netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("2001:db8:d::/64")}

// Address returns the address number i of a family's range. For IPv4, i is from 1 to 131,070.
func Address(v6 bool, i int) netip.Addr {
	b := Ranges[0].Addr().AsSlice()
	if v6 {
		b = Ranges[1].Addr().AsSlice()
	}
	low := b[len(b)-4:]
	binary.BigEndian.PutUint32(low, binary.BigEndian.Uint32(low)+uint32(i))
	addr, _ := netip.AddrFromSlice(b)
	return addr
}

var dashes = strings.NewReplacer(".", "-", ":", "-")

// Name returns the name of an address in Ranges, in the form of dnsmasq's --synth-domain.
func Name(addr netip.Addr) string {
	prefix := "v4-"
	if addr.Is6() {
		prefix = "v6-"
	}
	return prefix + dashes.Replace(addr.String()) + "." + Zone
}

// addressOf is the inverse of Name. It reads only the first label.
func addressOf(name string) (netip.Addr, bool) {
	label, _, _ := strings.Cut(name, ".")
	family, text, _ := strings.Cut(label, "-")
	addr, err := netip.ParseAddr(strings.ReplaceAll(text, "-", map[string]string{"v4": ".", "v6": ":"}[family]))
	return addr, err == nil
}
