package enforce

import (
	"testing"
	"testing/synctest"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

func TestStandbyPodEvaluatesCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSyncedWorld(t)
		vm, object := pod("vm", "10.0.0.1")
		vm.Standby = true
		w.policies.SetPod(object)
		w.mustAttach(vm)
		p := trace.Packet{Src: addr(2), Dst: addr(1), Out: vm.HostInterface, Protocol: model.ProtocolTCP, DstPort: 80}
		w.sees("an allowed copy", func() bool { return w.AllowsCopy(p, false, false) })
		w.policies.Set(only("vm", "db"))
		w.sees("a forbidden copy", func() bool { return !w.AllowsCopy(p, false, false) })
	})
}
