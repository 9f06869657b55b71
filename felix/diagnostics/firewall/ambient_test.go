package firewall

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestIsClusterIP checks that a cluster IP is distinguished from a node port in each mode of kube-proxy.
func TestIsClusterIP(t *testing.T) {
	for mode, rules := range map[string]string{"iptables": byIPTables, "nftables": byNFTables, "nftables137": byNFTables137, "ipvs": byIPVS} {
		ns := netns(t, rules)
		for address, want := range map[string]bool{"10.96.0.1:80": true, "10.0.0.1:30080": false} {
			to := netip.MustParseAddrPort(address)
			p := trace.Packet{Src: netip.MustParseAddr("10.244.7.7"), Dst: to.Addr(), DstPort: to.Port(), Protocol: 6, In: "cali1"}
			kerneltest.Must(t, sandbox.Do(ns, func() error {
				r, err := ReadAllHooks(t.Context(), false)
				if err != nil {
					return err
				}
				got, err := r.translate(t.Context(), p, nil, mode == "ipvs")
				if got.IsClusterIP(p) != want {
					t.Errorf("%s, %s: want %t for %+v", mode, to, want, got)
				}
				return err
			}))
		}
	}
}
