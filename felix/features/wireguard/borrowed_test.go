package wireguard

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestBorrowedAddress deletes a pod with an address of another node's block while the agent is stopped.
// Packets to that address must not follow the block's route to the uplink.
func TestBorrowedAddress(t *testing.T) {
	borrowed := addr("10.0.1.5")
	for name, inBlock := range map[string]bool{"recorded in the block": true, "not recorded yet": false} {
		t.Run(name, func(t *testing.T) {
			provideDevice(t)
			sandbox.Run(t, "sh", "-ec", `ip link add up0 up type veth peer name tor; ip link set tor up; ip address add 172.16.0.1/16 dev up0
ip route add 10.0.1.0/26 via 172.16.0.9; ip link add cali1 up type veth peer name pod; ip link set pod up; ip route add 10.0.1.5 dev cali1`)
			defer sandbox.Run(t, "ip", "link", "delete", "up0")
			sent := func() bool {
				_, err := sandbox.Output("bash", "-c", "echo >/dev/udp/10.0.1.5/53")
				return err == nil
			}
			config := Config{Env: features.Env{StateDir: t.TempDir()}}
			a, s := startAgent(t, config), cluster(3, false)
			if inBlock {
				s.Blocks[1].Lent = []model.Loan{{Addr: borrowed, Node: self}}
			} else {
				a.SetLocal([]netip.Addr{borrowed})
			}
			a.apply(t, s)
			if !sent() {
				t.Error("a packet to the running pod was dropped")
			}
			a.stop()
			sandbox.Run(t, "ip", "link", "delete", "cali1")
			if sent() {
				t.Error("a packet to the deleted pod left in clear text")
			}
			startAgent(t, config).apply(t, cluster(3, false))
			sandbox.Until(t, "the removal of the route and the rule", func() bool { return !strings.Contains(kernelState(t), borrowed.String()) })
		})
	}
}
