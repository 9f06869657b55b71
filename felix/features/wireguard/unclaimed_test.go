package wireguard

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestUnclaimed(t *testing.T) { testUnclaimed(t, true, true) }

func TestUnclaimed_Slow(t *testing.T) {
	t.Run("host", func(t *testing.T) { testUnclaimed(t, false, false) })
	t.Run("pod without a reservation", func(t *testing.T) { testUnclaimed(t, true, false) })
}

// testUnclaimed sends to a peer's pod, and to an address of the pool outside all blocks. Only the second is reported.
// With a reservation in the pool nftables drops the pod's packets, and without one the device does.
func testUnclaimed(t *testing.T, fromPod, reserved bool) {
	provideDevice(t)
	pod := sandbox.NetNS(t)
	sandbox.Run(t, "sh", "-ec", `ip link add cali1 up type veth peer name eth0 netns $0; ip address add 10.0.0.4/31 dev cali1
sysctl -w net.ipv4.conf.cali1.forwarding=1; ip -n $0 link set eth0 up; ip -n $0 address add 10.0.0.5/31 dev eth0; ip -n $0 route add default via 10.0.0.4
ip link add up0 up type veth peer name tor; ip link set tor up; ip address add 172.16.0.1/16 dev up0; ip route add 10.0.0.0/8 via 172.16.0.9`, pod)
	defer sandbox.Run(t, "sh", "-c", "ip link delete cali1; ip link delete up0")
	send := []string{"bash", "-c", "echo >/dev/udp/10.0.1.5/53; echo >/dev/udp/10.9.9.9/53; true"}
	if fromPod {
		send = append([]string{"ip", "netns", "exec", pod}, send...)
	}
	a, s := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}}), cluster(3, true)
	if reserved {
		s.Reservations = append(s.Reservations, prefix("10.9.9.9/32"))
	}
	problems := func() string {
		var st status.Status
		sandbox.Run(t, send...)
		a.AddStatus(&st, false)
		return fmt.Sprint(st.Problems)
	}
	a.apply(t, s)
	wait := sandbox.Wait{Interval: 100 * time.Millisecond}
	wait.Until(t, "the report", func() bool { return strings.Contains(problems(), "dropped packets to 10.9.9.9, inside a pool") })

	s = cluster(3, true)
	s.Blocks = append(s.Blocks, model.Block{CIDR: prefix("10.9.9.0/26"), Node: nodeName(2)})
	a.apply(t, s)
	wait.Until(t, "the end of the report", func() bool { return !strings.Contains(problems(), "dropped packets") })
}
