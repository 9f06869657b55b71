package metallb

import (
	"fmt"
	"net/netip"
	"testing"
)

func TestParseAddresses(t *testing.T) {
	for text, want := range map[string]string{
		"192.0.2.77/24":                   "[192.0.2.0/24]",
		"192.0.2.5 - 192.0.2.5":           "[192.0.2.5/32]",
		"192.0.2.254-192.0.3.2":           "[192.0.2.254/31 192.0.3.0/31 192.0.3.2/32]",
		"255.255.255.254-255.255.255.255": "[255.255.255.254/31]",
		"0.0.0.0-255.255.255.255":         "[0.0.0.0/0]",
		"2001:db8::f-2001:db8::20":        "[2001:db8::f/128 2001:db8::10/124 2001:db8::20/128]",
		"192.0.2.9-192.0.2.8":             "[]",
		"192.0.2.9-20":                    "[]",
		"192.0.2.9-2001:db8::1":           "[]",
		"fe80::1%a-fe80::2":               "[]",
		"192.0.2.9":                       "[]",
		"-":                               "[]",
	} {
		if got := fmt.Sprint(parseAddresses(text)); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

// TestExactCover checks that each address of a range is in one CIDR, and each other address in none.
func TestExactCover(t *testing.T) {
	address := func(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}) }
	for first := 230; first < 290; first++ {
		for last := first; last < 290; last++ {
			cidrs := parseAddresses(fmt.Sprintf("%s-%s", address(first), address(last)))
			for n := 200; n < 320; n++ {
				count := 0
				for _, p := range cidrs {
					if p.Contains(address(n)) {
						count++
					}
				}
				if count > 1 || (count == 1) != (first <= n && n <= last) {
					t.Fatalf("%s-%s: %s is in %d of %v", address(first), address(last), address(n), count, cidrs)
				}
			}
		}
	}
}

func TestBuggyAddresses(t *testing.T) {
	for cidr, want := range map[string]string{
		"10.0.0.0/23":        "[10.0.0.0/32 10.0.0.255/32 10.0.1.0/32 10.0.1.255/32]",
		"10.0.0.8/29":        "[]",
		"255.255.255.128/25": "[255.255.255.255/32]",
	} {
		if got := fmt.Sprint(buggyAddresses(netip.MustParsePrefix(cidr))); got != want {
			t.Errorf("%s: got %s, want %s", cidr, got, want)
		}
	}
}
