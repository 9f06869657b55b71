package links

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) {
	klog.SetLogger(logr.Discard()) // as causewayctl does
	m.Run()
}

var instant = test{progress: func(string) {}, after: func(time.Duration) <-chan time.Time { return time.After(0) }}

// interrupted returns a test whose context is cancelled in its first wait.
func interrupted(t *testing.T) (context.Context, test) {
	ctx, cancel := context.WithCancel(t.Context())
	return ctx, test{progress: instant.progress, after: func(time.Duration) <-chan time.Time {
		cancel()
		return nil
	}}
}

func healthy() sample {
	count := status.ProbeCount{Probes: 8000}
	return sample{Now: time.Now(), Links: &status.Links{
		Started: time.Now().Add(-measurement), Peers: []string{"n2"}, Uplinks: []status.Uplink{{Interface: "eth1", Out: count, In: count}},
	}}
}

func text(r *Report) string {
	var b strings.Builder
	r.Print(&b)
	return b.String()
}

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		want   string
		exit   int
		change func(*sample)
	}{
		{"1 uplink on 1 of 1 node. 1 of 8000 incoming probes were lost.\nThe test passed", 0, func(s *sample) { s.Links.Uplinks[0].In.Lost = 1 }},
		{"Unexplained loss\tn1\teth1: 1 % loss out", 1, func(s *sample) { s.Links.Uplinks[0].Out.Lost = 80 }},
		{"Dead path\tn1\tto n2", 1, func(s *sample) { s.Links.DeadPaths = []string{"to n2"} }},
		{"eth1 incoming: no probe", 4, func(s *sample) { s.Links.Uplinks[0].In.Probes = 0 }},
		{"eth1 outgoing: too few", 4, func(s *sample) { s.Links.Uplinks[0].Out.Probes = 100 }},
		{"the paths to n3", 4, func(s *sample) { s.Links.Silent = []string{"n3"} }},
		{"no other node replies", 4, func(s *sample) { s.Links = &status.Links{Silent: []string{"n3"}} }},
		{"no other node to probe", 4, func(s *sample) { s.Links.Peers = nil }},
		{"no uplink", 4, func(s *sample) { s.Links.Uplinks = nil }},
		{"no key", 4, func(s *sample) { s.Links.Error = "no key" }},
		{"restarted during", 4, func(s *sample) { s.Links.Started = s.Now }},
		{"ended early", 4, func(s *sample) { s.Links = nil }},
	} {
		s := healthy()
		c.change(&s)
		r := newReport(map[string]sample{"n1": s}, nil)
		incomplete := errors.Is(r.Err(), incompleteError{})
		if !strings.Contains(text(r), c.want) || r.Passed != (c.exit == 0) || incomplete != (c.exit == 4) {
			t.Errorf("want %q and status %d; got %v:\n%s", c.want, c.exit, r.Err(), text(r))
		}
	}
}

// TestCluster has more nodes than are queried at once. All report one spine, except for an older agent.
func TestCluster(t *testing.T) {
	const current = 300
	var probing atomic.Int32
	c := fleettest.Cluster{Nodes: []string{"old"}}
	for i := range current {
		c.Nodes = append(c.Nodes, fmt.Sprintf("n%03d", i))
	}
	c.Run = func(_ context.Context, node string, args []string) (string, error) {
		switch {
		case node == "old":
			return "", errors.New(`unknown command "link-probes" for "causewayctl"`)
		case len(args) == 2 && args[1] == "0":
			probing.Add(-1)
		case len(args) == 2:
			probing.Add(1)
		case probing.Load() != current:
			t.Errorf("%s is read while %d nodes probe", node, probing.Load())
		}
		s := healthy()
		s.Links.Silent = []string{"old"}
		s.Links.Faults = []status.LinkFault{{LinkCause: status.LinkCause{Kind: status.CauseRouter, Place: "fabric"}, Loss: 0.02}}
		out, err := json.Marshal(s)
		return string(out), err
	}
	f, err := fleet.Open(fleet.Config{Kubeconfig: c.Start(t), Namespace: "kube-system", Each: 5 * time.Minute}, "test")
	if err != nil {
		t.Fatal(err)
	}
	r, err := instant.cluster(t.Context(), f, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Packet loss", "and 296 more\ta router between the racks loses 2 %", "Not tested", "old\tthe agent has no link probes", "300 of 301 nodes"} {
		if strings.Count(text(r), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, text(r))
		}
	}
	ctx, run := interrupted(t)
	if _, err := run.cluster(ctx, f, time.Second); !errors.Is(err, errInterrupted) || probing.Load() != 0 {
		t.Errorf("after an interruption %d nodes probe: %v", probing.Load(), err)
	}
}

// TestLocal checks that a node waits for a late peer, and stops its probes only if it is interrupted.
func TestLocal(t *testing.T) {
	var reads atomic.Int32
	leases := make(chan time.Duration, 10)
	socket := filepath.Join(t.TempDir(), "agent.sock")
	server := status.NewServer(status.Config{
		Socket: socket,
		ProbeLinks: func(d time.Duration) error {
			leases <- d
			return nil
		},
		Read: func() status.Status {
			s := healthy()
			if reads.Add(1) < 10 {
				s.Links.Silent = []string{"late"}
			}
			return status.Status{Node: "n1", Now: s.Now, Links: s.Links}
		},
	})
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		if err := server.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	sandbox.Wait{}.Succeeds(t, func() error {
		_, err := callAgent(t.Context(), socket, nil)
		return err
	})
	if r, err := instant.local(t.Context(), socket); err != nil || !r.Passed {
		t.Fatalf("%+v, %v", r, err)
	}
	ctx, run := interrupted(t)
	if _, err := run.local(ctx, socket); !errors.Is(err, errInterrupted) || len(leases) != 3 {
		t.Fatalf("%d leases, %v", len(leases), err)
	}
	if got := []time.Duration{<-leases, <-leases, <-leases}; slices.Index(got, 0) != 2 {
		t.Errorf("the leases are %v, want two starts and a stop", got)
	}
}
