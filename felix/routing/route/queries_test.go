package route

import (
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/causeway-net/causeway/internal/model"
)

func TestMultipathLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := fakeWorld(t, 3, model.OwnerBGP)
		for _, step := range []struct{ hops, want []string }{
			{[]string{"10.0.0.2"}, nil},
			{[]string{"10.0.0.2", "10.0.2.2"}, []string{"e0", "e2"}},
			{[]string{"10.0.0.2", "10.0.1.2", "10.0.1.3"}, []string{"e0"}},
			{[]string{"10.0.1.2"}, nil},
		} {
			w.set(model.OwnerBGP, via("10.9.0.0/16", step.hops...))
			w.settled("10.9.0.0/16")
			if got := w.table.MultipathLinks(); !slices.Equal(got, step.want) {
				t.Errorf("with the next hops %v: %v, want %v", step.hops, got, step.want)
			}
		}
	})
}

func TestFirstVia(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := fakeWorld(t, 2, model.OwnerBGP)
		w.ip("route add 10.9.0.0/24 via 10.0.1.2 dev e1 proto static")
		w.set(model.OwnerBGP, via("10.8.0.0/24", "10.0.1.2"), via("10.9.1.0/24", "10.0.0.2"), via("10.9.2.0/24", "10.0.1.2"))
		w.settled("10.8.0.0/24", "10.9.1.0/24", "10.9.2.0/24")
		for device, want := range map[string]netip.Prefix{"e0": mustPrefix("10.9.1.0/24"), "e1": mustPrefix("10.9.2.0/24"), "f0": {}} {
			if got := w.table.FirstVia(mustPrefix("10.9.0.0/16"), device); got != want {
				t.Errorf("%s: %s, want %s", device, got, want)
			}
		}
	})
}

// TestGuardGateways checks that the guards of nodes and of gateways do not replace each other.
func TestGuardGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := fakeWorld(t, 2, model.OwnerBGP)
		w.set(model.OwnerBGP, via("10.0.0.7/32", "10.0.1.2"), via("10.0.0.254/32", "10.0.1.2"))
		w.table.GuardGateways(addrs("10.0.0.254"))
		w.leftOut("10.0.0.254/32")
		w.table.Guard(addrs("10.0.0.1"), addrs("10.0.0.7"))
		w.leftOut("10.0.0.7/32", "10.0.0.254/32")
		w.table.GuardGateways(nil)
		w.leftOut("10.0.0.7/32")
	})
}

// failingKernel fails one write before it reaches the kernel, as a broken socket does.
type failingKernel struct {
	kernel
	fail *atomic.Bool
}

func (k failingKernel) write(ops []op) (first uint64, failed map[int]error, err error) {
	if k.fail.Swap(false) {
		return 0, nil, errors.New("the socket is broken")
	}
	return k.kernel.write(ops)
}

// TestLostWrite checks that an addition, a change and a deletion are repeated if their result is unknown.
func TestLostWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := fakeWorld(t, 1, model.OwnerBGP)
		w.set(model.OwnerBGP, via("10.7.0.0/16", "10.0.0.2"), via("10.8.0.0/16", "10.0.0.2"))
		synctest.Wait() // the loop is idle, so the test may replace its kernel
		var fail atomic.Bool
		fail.Store(true)
		w.table.kernel = failingKernel{w.table.kernel, &fail}
		w.table.Replace(model.OwnerBGP, []model.Route{via("10.8.0.0/16", "10.0.0.3"), via("10.9.0.0/16", "10.0.0.2")})
		w.settled("10.7.0.0/16", "10.8.0.0/16", "10.9.0.0/16")
		want := []string{"10.8.0.0/16 via 10.0.0.3 dev e0 proto 82 metric 1024", "10.9.0.0/16 via 10.0.0.2 dev e0 proto 82 metric 1024"}
		if got := w.show("82"); !slices.Equal(got, want) || fail.Load() {
			t.Errorf("routes %q, want %q; a write has failed: %t", got, want, !fail.Load())
		}
	})
}
