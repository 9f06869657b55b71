// Package machines tests the persistent addresses and the live migration of virtual machines, with routers, an API
// server and kube-proxy.
package machines

import (
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
)

var (
	everyCase  = flag.Bool("every-case", false, "run every case on every fabric")
	qemuFabric = flag.String("fabric", "ebgp", "the fabric of QEMU's migrations")
	migrations = flag.Int("migrations", 20, "the number of QEMU's migrations")
	interval   = flag.Duration("interval", 20*time.Millisecond, "the time between the messages of a measured flow; other flows and probes take five times that")
	timeout    = flag.Duration("wait", time.Minute, "the timeout of each wait")
	withEBPF   = flag.Bool("ebpf", false, "offload with eBPF; needs an -interval of at most 10ms")
	hold       = flag.Duration("hold", 0, "how long the lab of a failed case stays up")
)

func TestMain(m *testing.M) {
	lab.Reexec()
	sandbox.Main(m, sandbox.Config{Build: []string{"./guest"}})
}

// cases are independent. Each has its own machine. All run on the fabric ebgp.
var cases = []struct {
	name string
	run  func(*testing.T, *bed)
	also []string // further fabrics, or "all"
}{
	{"tour", withMachine(tour), []string{"all"}},
	{"failed-before-rarp", withMachine(failedBeforeRARP), []string{"reflectors", "vxlan-only"}},
	{"failed-after-rarp", withMachine(failedAfterRARP), []string{"all"}},
	{"back-to-back", withMachine(backToBack), []string{"reflectors", "mesh", "vxlan-only"}},
	{"no-rarp", withMachine(noRARP), []string{"vxlan-only"}},
	{"rarp-at-the-end", withMachine(rarpAtTheEnd), nil},
	{"late-connections", withMachine(lateConnections), nil},
	{"convergence-time", withMachine(convergenceTime), nil},
	{"source-restarts", withMachine(restarts("n1")), nil},
	{"target-restarts", withMachine(restarts("n3")), nil},
	{"source-down", withMachine(downAtSwitch("n1")), nil},
	{"target-down", withMachine(downAtSwitch("n3")), nil},
	{"api-away", withMachine(apiAway), []string{"vxlan-only"}},
	{"drained-source", withMachine(drainedSource), []string{"reflectors", "bird"}},
	{"policy-change", withMachine(policyChange), nil},
	{"reboot-and-eviction", withMachine(rebootAndEviction), []string{"vxlan-only", "wireguard"}},
	{"deleted-midway", withMachine(deletedMidway), nil},
	{"forged-owner", withMachine(forgedOwner), nil},
	{"local-service", withMachine(localService(false)), nil},
	{"balanced-service", withMachine(localService(true)), nil},
	{"commands", commands, nil},
	{"nat-outgoing", natOutgoing, nil},
	{"egress-address", egressAddress, nil},
	{"router-restarts", withMachine(routerRestarts), nil},
}

func withMachine(run func(*testing.T, *machine)) func(*testing.T, *bed) {
	return func(t *testing.T, b *bed) { run(t, b.start(t, &played{}, nil)) }
}

// TestTour_API checks all of the case "tour" except for lost packets.
func TestTour_API(t *testing.T) {
	b := up(t, variants[0])
	b.allowLoss = true
	withMachine(tour)(t, b)
}

func TestLongMachines(t *testing.T) {
	for _, v := range variants {
		t.Run(v.name, func(t *testing.T) {
			b := up(t, v)
			for _, c := range cases {
				if *everyCase || v == variants[0] || slices.Contains(c.also, "all") || slices.Contains(c.also, v.name) {
					t.Run(c.name, func(t *testing.T) { c.run(t, b) })
				}
			}
		})
	}
	t.Run("qemu", realQEMU)
}
