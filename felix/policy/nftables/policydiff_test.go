package nftables_test

import (
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
)

func TestRandomPolicies(t *testing.T)      { randomPolicies(t, 4000) }
func TestRandomPolicies_Slow(t *testing.T) { randomPolicies(t, 20000) }

// randomPolicies sends random packets through random policies, and compares the results with the golden model.
func randomPolicies(t *testing.T, packets int) {
	kerneltest.Differential(t, packets, func(t *testing.T, l *kerneltest.Lab) kerneltest.Backend { return starting(t, l) })
}

func TestPolicyScenarios_Slow(t *testing.T) { kerneltest.SlowScenarios(t, starting) }

func TestPolicyScenarios(t *testing.T) { kerneltest.Scenarios(t, starting) }

func TestOffloadAgainstGoldenModel(t *testing.T) {
	kerneltest.DifferentialOffload(t, func(t *testing.T, l *kerneltest.Lab) kerneltest.Backend { return starting(t, l) })
}

func TestEBPFAgainstGoldenModel_Slow(t *testing.T) {
	kerneltest.DifferentialEBPF(t, func(t *testing.T, l *kerneltest.Lab) kerneltest.Backend { return starting(t, l) })
}
