package firewall

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestHasKubeProxyRules(t *testing.T) {
	for name, c := range map[string]struct {
		rules string
		want  bool
	}{
		"starting": {"iptables -t nat -N KUBE-PROXY-CANARY; iptables -t nat -N KUBE-SERVICES; iptables -t nat -A PREROUTING -j KUBE-SERVICES", false},
		"iptables": {byIPTables, true},
		"nftables": {byNFTables, true},
	} {
		ns := sandbox.NetNS(t)
		kerneltest.Must(t, sandbox.Do(ns, func() error {
			if text, err := exec.Command("sh", "-ec", c.rules).CombinedOutput(); err != nil {
				return fmt.Errorf("%w: %s", err, text)
			}
			for v6, want := range map[bool]bool{false: c.want, true: false} {
				if got, err := HasKubeProxyRules(t.Context(), v6); got != want || err != nil {
					t.Errorf("%s, IPv6 %t: got %t, %v; want %t", name, v6, got, err, want)
				}
			}
			return nil
		}))
	}
}
