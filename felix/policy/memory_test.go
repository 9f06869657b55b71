package policy

import (
	"net/netip"
	"runtime"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestMemoryComesBack_Slow checks that a large set releases its memory when it shrinks to one network.
func TestMemoryComesBack_Slow(t *testing.T) {
	r := newRig(t)
	must(t, r.SetPolicy(from(`app == "api"`)))
	hold := func(count int) uint64 {
		m := model.NetworkSet{ID: model.NetworkSetID{Namespace: "red", Name: "nets"}, Labels: map[string]string{"app": "api"}}
		for i := range count {
			m.Nets = append(m.Nets, netip.PrefixFrom(netip.AddrFrom4([4]byte{20, byte(i >> 16), byte(i >> 8), byte(i)}), 32))
		}
		must(t, r.SetNetworkSet(m))
		r.flush()
		return heap()
	}
	before, full, after := hold(1), hold(200000), hold(1)
	runtime.KeepAlive(r)
	if after > before+(full-before)/10 {
		t.Errorf("%d KiB with one network, %d with 200,000, then %d with one", before>>10, full>>10, after>>10)
	}
}

// TestMemoryPerPod bounds the heap that the engine retains for each pod of another node.
func TestMemoryPerPod(t *testing.T) {
	const maxPerPod = 700
	c := cluster{namespaces: 100}
	e := New(Config{})
	before := heap()
	for n := range c.pods() {
		must(t, e.SetEndpoint(c.pod(n)))
	}
	e.Flush()
	perPod := (int(heap()) - int(before)) / c.pods()
	runtime.KeepAlive(e)
	t.Logf("%d bytes for each pod", perPod)
	if perPod > maxPerPod {
		t.Errorf("want at most %d bytes", maxPerPod)
	}
}
