package fastpath

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestShares fills the kernel's maps. A pod that requests more than its share leaves room for the others.
func TestShares(t *testing.T) {
	const uplink, pods = 1000, 70
	if err := Check(); err != nil {
		t.Skipf("%v; run make test-vm", err)
	}
	if !sandbox.ReexecTest(t) {
		return
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	p, err := loadPrograms()
	must(err)
	defer p.close()
	tb, err := openTable(p, &Config{})
	must(err)
	s := scope{Set: members.NewSet(), names: map[int]string{uplink: "eth0"}}
	s.Others["eth0"] = true
	tb.setScope(s)

	// admitted returns how many of a new pod's connections get leases.
	admitted := func(pod, connections int) int {
		name, addr := fmt.Sprint("cali", pod), netip.AddrFrom4([4]byte{10, 0, 0, byte(pod)})
		s.names[pod] = name
		s.Pods[members.PodAddress{Link: name, Addr: addr}] = true
		var edits []conntrack.Edit
		var requests []bpfRequest
		for i := range connections {
			from, to := netip.AddrPortFrom(addr, uint16(1+i)), netip.MustParseAddrPort("192.0.2.1:80")
			tuples := conntrack.Tuples{Protocol: model.ProtocolUDP, Source: from, First: to, Destination: to, ReplyTo: from}
			edits = append(edits, conntrack.Edit{Do: conntrack.Create, Entry: conntrack.Entry{Tuples: tuples, Timeout: 600, Replied: true, Assured: true}})
			requests = append(requests, bpfRequest{Out: leaving(tuples)[original], InLink: uint32(pod), OutLink: uplink})
		}
		_, err := tb.editor.Apply(t.Context(), edits)
		must(errors.Join(err, tb.admit(t.Context(), requests)))
		return tb.byPod[name]
	}
	if n := admitted(1, 9000); n != 4096 {
		t.Errorf("the first pod has %d connections, want half of the capacity", n)
	}
	for pod := 2; pod <= pods; pod++ {
		want := podShare
		if pod > 65 {
			want = 0
		}
		if n := admitted(pod, 100); n != want {
			t.Errorf("pod %d has %d connections, want %d", pod, n, want)
		}
	}
	tb.summarize()
	if got := tb.summary.Load(); got.connections != 8192 || !got.full {
		t.Errorf("full maps: %+v", got)
	}

	// Idle connections make room again.
	for _, c := range tb.byFlow {
		c.active = time.Now().Add(-2 * idleTime)
	}
	must(tb.sweep(t.Context()))
	for _, c := range tb.byFlow {
		c.retired = c.retired.Add(-2 * drainTime)
	}
	must(tb.sweep(t.Context()))
	var key bpfFlow
	if len(tb.byFlow)+len(tb.byPod) > 0 || p.Leases.NextKey(nil, &key) == nil || p.Renewals.NextKey(nil, &key) == nil {
		t.Errorf("%d flows of %d pods are left, and in the kernel %+v", len(tb.byFlow), len(tb.byPod), key)
	}
	must(tb.close(t.Context()))
}
