package policies

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/offload/fastpath"
	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

// ebpfPath is the eBPF path of a Backend. It implements members.Policy.
type ebpfPath struct {
	*fastpath.Offload
	endpoints atomic.Pointer[[]policy.Endpoint]
	packets   atomic.Uint64
}

func (e *ebpfPath) Endpoints() []policy.Endpoint { return *e.endpoints.Load() }

func (e *ebpfPath) Limits() (map[string]model.Limits, bool) { return nil, e.endpoints.Load() != nil }

// startEBPF attaches the programs for all later sets.
func (b *Backend) startEBPF(t testing.TB) {
	e := &ebpfPath{}
	e.Offload = fastpath.New(fastpath.Config{
		Env: features.Env{Log: slog.New(slog.DiscardHandler), Namespace: b.lab.Within}, Policy: e,
		Bypassed: func(c conntrack.Bypass) { e.packets.Add(c.Packets[0] + c.Packets[1]) },
	})
	e.Set(&model.Snapshot{Felix: model.Felix{FlowOffloadLinks: "^eth"}})
	run(t, e.Run)
	b.ebpf = e
}

// setEndpoints is called after the rules have changed.
func (e *ebpfPath) setEndpoints(t testing.TB, endpoints []policy.Endpoint) {
	e.endpoints.Store(&endpoints)
	e.PodsChanged()
	e.Flush()
	sandbox.Wait{Interval: 20 * time.Millisecond}.Until(t, "the programs are attached", func() bool {
		var st status.Status
		e.AddStatus(&st, false)
		return st.FlowOffload.Pods > 0
	})
}

// repeat makes the UDP connections busy whose packets have passed in both directions. Each packet must keep its verdict
// and its source. The next set then meets their leases.
func (b *Backend) repeat(t testing.TB, probes []Probe, verdicts Verdicts) {
	const rounds, pause = 150, time.Millisecond
	var indexes []int
	var shots []kerneltest.Shot
	for i, p := range probes {
		if p.state == reply && p.Protocol == unix.IPPROTO_UDP && verdicts[i] != dropped && verdicts[p.cause] != dropped {
			indexes = append(indexes, p.cause, i)
			shots = append(shots, probes[p.cause].Shot, p.Shot)
		}
	}
	if len(shots) == 0 {
		return
	}
	b.assure(t)
	for round := range rounds {
		arrived, err := b.lab.Exchange(shots)
		kerneltest.Must(t, err)
		for k, source := range arrived[0] {
			if p := probes[indexes[k]]; !source.IsValid() || passedFrom(p, source) != verdicts[indexes[k]] {
				t.Fatalf("%s, repetition %d: %s arrives from %s; at first it %s", b.Name, round, p, source, describe(verdicts[indexes[k]]))
			}
		}
		time.Sleep(pause)
	}
}

// assure replaces the 2 s after which conntrack takes a UDP connection for a stream.
func (b *Backend) assure(t testing.TB) {
	table := conntrack.NewTableIn(b.lab.Within)
	var edits []conntrack.Edit
	kerneltest.Must(t, table.Flows(t.Context(), nil, func(f *conntrack.Flow) {
		if e, ok := f.Entry(); ok && e.Protocol == unix.IPPROTO_UDP && e.Replied {
			e.Assured = true
			edits = append(edits, conntrack.Edit{Do: conntrack.Update, Entry: e})
		}
	}))
	editor, err := table.Editor()
	kerneltest.Must(t, err)
	defer editor.Close()
	_, err = editor.Apply(t.Context(), edits)
	kerneltest.Must(t, err)
}
