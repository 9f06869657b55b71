package iptables_test

import (
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy/iptables"
)

// TestRandomPolicies sends random packets through random policies in both forms of
// iptables; the golden model says which must arrive.
func TestRandomPolicies(t *testing.T) {
	for _, b := range []iptables.Backend{iptables.NFT, iptables.Legacy} {
		t.Run(string(b), func(t *testing.T) {
			kerneltest.Differential(t, 1500, func(t *testing.T, l *kerneltest.Lab) kerneltest.Backend { return startPolicy(t, l, b) })
		})
	}
}

// TestOffloadAgainstGoldenModel uses legacy iptables, which shares no kernel code with the flowtable's rules.
func TestOffloadAgainstGoldenModel(t *testing.T) {
	kerneltest.DifferentialOffload(t, func(t *testing.T, l *kerneltest.Lab) kerneltest.Backend { return startPolicy(t, l, iptables.Legacy) })
}

func TestEBPFAgainstGoldenModel_Slow(t *testing.T) {
	kerneltest.DifferentialEBPF(t, func(t *testing.T, l *kerneltest.Lab) kerneltest.Backend { return startPolicy(t, l, iptables.Legacy) })
}
