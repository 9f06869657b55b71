package offload_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestDNS checks that connections to a Service's DNS port stay on the normal path, and return to it.
func TestDNS(t *testing.T) {
	o, pods, _ := startOffload(t)
	if o == nil {
		return
	}
	service := addresses("10.96.0.10", "fd96::10")
	standard, custom := dialPort(t, pods[0], pods[1], 53, service...), dialPort(t, pods[0], pods[1], 5300, service...)
	other := dial(t, pods[0], pods[1])
	// The offload of the other connections shows that the table exists, and that enough time has passed for UDP.
	check := func(normal, fast []*conn) {
		t.Helper()
		for range 3 {
			await(t, normalPath, normal...)
			await(t, fastPath, fast...)
		}
	}
	check(standard, slices.Concat(custom, other))
	for _, servers := range []model.DNSServers{{Trusted: []netip.AddrPort{netip.AddrPortFrom(service[0], 5300)}}, {Pending: true}} {
		o.Set(&model.Snapshot{Felix: enabled, DNSServers: servers})
		check(slices.Concat(standard, custom), other)
	}
	if st := o.Status(); st.Flushes != 1 {
		t.Errorf("status %+v, want one flush", st)
	}
	o.Set(&model.Snapshot{Felix: enabled})
	check(standard, custom)
}
