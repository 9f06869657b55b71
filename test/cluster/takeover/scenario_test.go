package takeover

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/calico"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

// scenario is a cluster with Calico, pods and probes.
type scenario struct {
	t      *testing.T
	c      *cluster.Cluster
	client kubernetes.Interface
	log    *timeline
	prober traffic.Prober
	probes []*traffic.Probe
	agents *agents
	owners owners
	totals totals

	release    *calico.Release
	files      []calico.File    // the cluster's own files, which are applied again after the takeover
	lateProbes []*traffic.Probe // to latePort

	pods      []*cluster.Pod // those that run throughout
	survivors []*pod         // those that run from one checkpoint to the next
	created   atomic.Int64   // the number of all pods
	commands  int
	finished  bool
}

// newCluster starts a cluster without a pod network.
func newCluster(ctx context.Context, t *testing.T) *scenario {
	s := &scenario{t: t}
	if *rate <= 0 {
		t.Fatal("-rate must be positive")
	}
	s.must(checkVariant())
	open := calico.Open
	if *operator {
		open = calico.OpenOperator
		// The operator's calico-node mounts this directory, so containerd creates it. Nodes share the host's /lib.
		if _, err := os.Stat("/lib/modules"); err != nil {
			t.Cleanup(func() { os.Remove("/lib/modules") })
		}
	}
	var err error
	s.release, err = open()
	s.must(err)
	name := cmp.Or(os.Getenv("CAUSEWAY_CLUSTER"), "takeover")
	s.c, err = cluster.Up(ctx, cluster.Config{Name: name, ProxyMode: os.Getenv("CAUSEWAY_PROXY_MODE"), NoCrashBackOff: true})
	s.must(err)
	t.Cleanup(func() {
		if *keep {
			fmt.Printf("the cluster stays up: go run ./test/cluster/cmd/cluster -name %s down\n", name)
		} else if err := s.c.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})
	s.log = newTimeline(t, cmp.Or(os.Getenv("CAUSEWAY_CLUSTER_LOGS"), filepath.Join(os.TempDir(), "causeway-"+name+"-logs")))
	s.client, err = kubernetes.NewForConfig(s.c.Config())
	s.must(err)
	s.record(ctx)
	return s
}

func newScenario(ctx context.Context, t *testing.T) *scenario {
	s := newCluster(ctx, t)
	s.log.action("installation of Calico")
	s.installCalico(ctx)
	if !*baseline {
		s.must(s.c.LoadCauseway(ctx))
	}
	s.log.action("creation of the pods")
	s.createPods(ctx)
	s.log.action("start of the probes")
	s.startProbes(ctx)
	s.watchAgents(ctx)
	for i, n := range s.c.Nodes() {
		s.background(ctx, func(ctx context.Context) { s.churn(ctx, n, i) })
	}
	return s
}

// must ends the test on an error. Only the test's goroutine may call it.
func (s *scenario) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// fail records a failure in the timeline, and lets the test continue.
func (s *scenario) fail(format string, args ...any) {
	s.log.printf("FAILED: "+format, args...)
	s.t.Fail()
}

// background runs f until the test's cleanup, which waits for it.
func (s *scenario) background(ctx context.Context, f func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { f(ctx) })
	s.t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
}

func (s *scenario) testdata(name string) string {
	text, err := os.ReadFile(filepath.Join("testdata", name))
	s.must(err)
	return string(text)
}

// takeover runs `causewayctl takeover`, saves its output, and reports the packets that were lost meanwhile.
func (s *scenario) takeover(ctx context.Context, args ...string) {
	s.t.Helper()
	root, err := cluster.Repository()
	s.must(err)
	line := "causewayctl takeover " + strings.Join(args, " ")
	s.commands++
	saved := s.log.create(fmt.Sprintf("%02d-%s.txt", s.commands, args[0]))
	defer saved.Close()
	fmt.Fprintf(saved, "$ %s\n", line)
	s.log.action("%s", line)

	limited, cancel := context.WithTimeout(ctx, sandbox.Slow(10*time.Minute))
	defer cancel()
	cmd := exec.CommandContext(limited, filepath.Join(root, "bin", "causewayctl"), append([]string{"takeover"}, args...)...)
	cmd.Dir, cmd.Env = s.log.dir, append(os.Environ(), "KUBECONFIG="+s.c.Kubeconfig())
	cmd.Stdout = io.MultiWriter(saved, os.Stdout)
	cmd.Stderr = cmd.Stdout
	s.must(s.c.StartKubectl(cmd))
	err = cmd.Wait()
	s.judge(ctx)
	if err != nil {
		s.t.Fatalf("%s: %v", line, cmp.Or(limited.Err(), err))
	}
}

// pause reports whether the time has passed before ctx ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
