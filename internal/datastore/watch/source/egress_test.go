package source

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/test/sandbox"
)

// egressRecorder describes the last snapshot and egress update.
type egressRecorder struct {
	mu               sync.Mutex
	snapshot, update string
}

func (r *egressRecorder) Set(s *model.Snapshot) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.snapshot = fmt.Sprintf("enabled %t, known %t, addresses %v, problems %v", s.Felix.Egress.Enabled(), s.EgressKnown, s.Egress, s.Problems)
}

func (r *egressRecorder) SetEgress(u *model.EgressUpdate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update = fmt.Sprintf("ranges %v", u.Ranges)
}

func (*egressRecorder) SetPolicy(*watch.PolicyUpdate)              {}
func (*egressRecorder) ReferencesRead() bool                       { return true }
func (*egressRecorder) SetService(model.ServiceID, *model.Service) {}
func (*egressRecorder) ServicesInSync()                            {}

func (r *egressRecorder) await(t *testing.T, want ...string) {
	t.Helper()
	var got string
	for _, text := range want {
		if !(sandbox.Wait{Timeout: time.Minute, Interval: 5 * time.Millisecond}).Reached(func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			got = r.snapshot + "; " + r.update
			return strings.Contains(got, text)
		}) {
			t.Fatalf("got %s, want %s", got, text)
		}
	}
}

// TestEgressInDirectory checks that steering outlasts a broken gateway across a restart, and a missing
// FelixConfiguration across a reboot.
func TestEgressInDirectory(t *testing.T) {
	const gateway = `{apiVersion: causeway-net.github.io/v1, kind: EgressGateway, metadata: {name: red, namespace: a, annotations: {causeway-net.github.io/clients: "10.0.0.0/24"}},
  spec: {ipPools: [{name: egress}], addresses: [192.0.2.1]}}`
	const felix = "{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default}, spec: {egressIPSupport: %s}}"
	const steered = "ranges [{10.0.0.0/24 [{0.0.0.0/0 192.0.2.1 }]}]"
	dir, state, run := t.TempDir(), t.TempDir(), t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text+"\n---\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	start := func(run string) (r *egressRecorder, stop func()) {
		t.Helper()
		log := slog.New(slog.DiscardHandler)
		locked, err := rundir.Lock(run, log)
		if err != nil {
			t.Fatal(err)
		}
		s, err := New(Config{Log: log, Node: "n1", Dir: dir, StateDir: state, RunDir: locked})
		if err != nil {
			t.Fatal(err)
		}
		r = &egressRecorder{}
		s.Subscribe(Subscriber{Dataplane: r, Services: []Services{r}})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			defer locked.Close()
			if err := s.Tasks()[0].Run(ctx); err != nil {
				t.Error(err)
			}
		})
		t.Cleanup(running.Wait)
		return r, func() { cancel(); running.Wait() }
	}
	write("cluster.yaml", `{apiVersion: v1, kind: Node, metadata: {name: n1, annotations: {projectcalico.org/IPv4Address: 172.16.0.1/24}}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: egress}, spec: {cidr: 192.0.2.0/28, blockSize: 32, nodeSelector: "!all()"}}`)
	write("gateway.yaml", gateway)
	write("felix.yaml", fmt.Sprintf(felix, "EnabledPerNamespace"))
	r, stop := start(run)
	r.await(t, "enabled true, known true, addresses [{192.0.2.1 EgressGateway a/red [n1]}], problems []; "+steered)
	stop()

	write("gateway.yaml", strings.Replace(gateway, "192.0.2.1", "192.0.2", 1))
	r, stop = start(run)
	r.await(t, "its last valid version stays applied", steered)
	stop()

	write("gateway.yaml", gateway)
	if err := os.Remove(filepath.Join(dir, "felix.yaml")); err != nil {
		t.Fatal(err)
	}
	r, _ = start(t.TempDir())
	r.await(t, "egress addresses stay enabled", steered)
	write("felix.yaml", fmt.Sprintf(felix, "Disabled"))
	r.await(t, "enabled false", "ranges []")
	if entries, err := os.ReadDir(state); err != nil || len(entries) > 0 {
		t.Errorf("the state directory has %v: %v", entries, err)
	}
}
