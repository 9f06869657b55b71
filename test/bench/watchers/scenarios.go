package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab/kubelab"
)

const (
	// podsPerBlockWrite is the number of ADDs that share one write of an IPAMBlock in a rollout.
	podsPerBlockWrite = 5
	// selectedShare is the divisor of --pods for the second rollout, which every agent receives.
	selectedShare = 5
	labelChanges  = 3
	minHeartbeats = 500
)

// cost is the traffic to all agents in bytes, and the API server's CPU time in seconds.
type cost struct{ bytes, cpu float64 }

func (c cost) times(x float64) cost { return cost{c.bytes * x, c.cpu * x} }
func (c cost) per(n int) cost       { return c.times(1 / float64(n)) }
func (c cost) plus(d cost) cost     { return cost{c.bytes + d.bytes, c.cpu + d.cpu} }
func (c cost) minus(d cost) cost    { return cost{max(0, c.bytes-d.bytes), max(0, c.cpu-d.cpu)} }

// figures are the results for one cluster size. The cost of an event includes the write itself, and excludes the
// cost at rest.
type figures struct {
	agents, watches           int
	memory                    float64 // the growth of the API server's resident memory at the agents' start, in bytes
	start                     cost    // of all agents
	rest                      cost    // per second
	heartbeat                 cost    // of one status update of a kubelet
	label                     cost    // of one label change of a Node
	pod                       cost    // of one pod in the rollout
	selection                 cost    // of all agents, when their policies begin to select remote pods
	selectedPod               cost    // pod, while they do
	restart, selectedRestart  recovery
	failover                  time.Duration // until the agents of a frozen replica use the other one
	controllerPod             float64       // the controller's CPU time for selectedPod, in seconds
	controllerMemory          float64       // of the larger replica, in bytes
	watchedNodes, watchedPods int           // agents that fell back in any scenario
	events                    string        // the table of single events
}

// recovery is the result of a restart, from the time at which the API server is ready.
type recovery struct {
	cost
	took time.Duration
}

// bench is one cluster under measurement.
type bench struct {
	options
	*cluster
	server       *apiserver.Server
	installation *kubelab.Cluster
	controllers  controllers
	all          *agents
	f            figures
}

// measureCluster runs all scenarios on a new cluster of n nodes.
func measureCluster(ctx context.Context, o options, n int) (*figures, error) {
	dir, err := os.MkdirTemp("", "causeway-watchers-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	b := &bench{options: o, f: figures{agents: n}}
	if b.server, err = apiserver.Start(dir); err != nil {
		return nil, fmt.Errorf("kube-apiserver: %w", err)
	}
	defer b.server.Stop()
	if b.installation, err = kubelab.Install(ctx, b.server, o.deploy); err != nil {
		return nil, err
	}
	if b.cluster, err = newCluster(ctx, b.server.Config, n); err != nil {
		return nil, err
	}
	if !o.flowControl {
		if err := apiserver.Clientset(b.clients).FlowcontrolV1().FlowSchemas().Delete(ctx, "causeway-agent-watches", metav1.DeleteOptions{}); err != nil {
			return nil, err
		}
	}
	tokens := make([]string, n)
	err = parallel(n, func(i int) (err error) {
		tokens[i], err = b.installation.Token(ctx, nodeName(i), "causeway-agent")
		return err
	})
	if err == nil && o.controller {
		err = b.startControllers(ctx, dir)
		defer b.controllers.stop()
	}
	if err != nil {
		return nil, err
	}

	before, err := b.meter(ctx, nil)
	if err != nil {
		return nil, err
	}
	var stop func()
	if b.all, stop, err = startAgents(ctx, b.server.Config, tokens); err != nil {
		return nil, err
	}
	defer stop()
	after, err := b.meter(ctx, b.all)
	if err != nil {
		return nil, err
	}
	b.f.start, b.f.memory, b.f.watches = cost{float64(after.bytes), after.cpu - before.cpu}, after.memory-before.memory, b.all.watches()

	for _, scenario := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"at rest", b.atRest}, {"heartbeats", b.heartbeats}, {"labels", b.labels}, {"single events", b.singleEvents},
		{"rollout", b.rollout}, {"API server restart", b.restart(&b.f.restart)}, {"agents select pods", b.selectPods},
		{"rollout with selecting agents", b.selectedRollout}, {"restart with selecting agents", b.restart(&b.f.selectedRestart)}, {"frozen replica", b.freeze},
	} {
		runtime.GC() // all agents share this heap, and a collection under load stalls them for seconds
		begin := time.Now()
		if err := scenario.run(ctx); err != nil {
			return nil, fmt.Errorf("%d agents, %s: %w", n, scenario.name, err)
		}
		b.f.watchedNodes, b.f.watchedPods = b.all.fallbacks()
		fmt.Fprintf(os.Stderr, "%d agents, %s: %.0f s; %d have watched all Nodes, %d all pods\n", n, scenario.name, time.Since(begin).Seconds(), b.f.watchedNodes, b.f.watchedPods)
	}
	f := b.f
	return &f, nil
}

// costOf returns the cost of do.
func (b *bench) costOf(ctx context.Context, do func() error) (cost, error) {
	before, err := b.meter(ctx, b.all)
	if err != nil {
		return cost{}, err
	}
	begin := time.Now()
	if err := do(); err != nil {
		return cost{}, err
	}
	if err := b.all.quiet(ctx); err != nil {
		return cost{}, err
	}
	idle := b.f.rest.times(time.Since(begin).Seconds())
	after, err := b.meter(ctx, b.all)
	return cost{float64(after.bytes - before.bytes), after.cpu - before.cpu}.minus(idle), err
}

// parallel calls do for 0 to n-1 from several goroutines.
func parallel(n int, do func(i int) error) error {
	var next atomic.Int64
	var workers sync.WaitGroup
	errs := make([]error, 8)
	for w := range errs {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && errs[w] == nil; i = int(next.Add(1)) - 1 {
				errs[w] = do(i)
			}
		})
	}
	workers.Wait()
	return errors.Join(errs...)
}

func (b *bench) atRest(ctx context.Context) error {
	begin := time.Now()
	c, err := b.costOf(ctx, func() error {
		select {
		case <-ctx.Done():
		case <-time.After(b.rest):
		}
		return ctx.Err()
	})
	b.f.rest = c.times(1 / time.Since(begin).Seconds())
	return err
}

// heartbeats lets every kubelet update its Node's status at least once.
func (b *bench) heartbeats(ctx context.Context) error {
	n := max(b.f.agents, minHeartbeats)
	c, err := b.costOf(ctx, func() error {
		return parallel(n, func(i int) error {
			patch := fmt.Sprintf(`{"status":{"conditions":[{"type":"Ready","lastHeartbeatTime":%q}]}}`, time.Unix(int64(1600000000+i), 0).UTC().Format(time.RFC3339))
			_, err := b.clients.Core.CoreV1().Nodes().Patch(ctx, nodeName(i%b.f.agents), types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{}, "status")
			return err
		})
	})
	b.f.heartbeat = c.per(n)
	return err
}

// labels changes a label of a Node, and waits until every agent has it.
func (b *bench) labels(ctx context.Context) error {
	c, err := b.costOf(ctx, func() error {
		for i := range labelChanges {
			value := strconv.Itoa(i)
			patch := fmt.Sprintf(`{"metadata":{"labels":{%q:%q}}}`, probeLabel, value)
			if _, err := b.clients.Core.CoreV1().Nodes().Patch(ctx, nodeName(0), types.MergePatchType, []byte(patch), metav1.PatchOptions{}); err != nil {
				return err
			}
			if err := b.all.await(ctx, "the label", func(st *agentState, _ *kube.Source) bool { return st.probe.Load() == value }); err != nil {
				return err
			}
		}
		return nil
	})
	b.f.label = c.per(labelChanges)
	return err
}

// singleEvents measures only in the large cluster.
func (b *bench) singleEvents(ctx context.Context) error {
	if b.f.agents < b.options.agents {
		return nil
	}
	var table strings.Builder
	table.WriteString("| event | API requests | agents notified | bytes to all agents | API server CPU |\n|---|---|--:|--:|--:|\n")
	for _, e := range b.events() {
		r, err := b.measure(ctx, b.all, rate{b.f.rest.cpu}, b.times, e)
		if err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
		fmt.Fprintf(&table, "| %s | %s | %d | %s | %s |\n", e.name, r.requests, r.hearers, size(r.bytes), seconds(r.cpu))
	}
	b.f.events = table.String()
	return nil
}

// createPods creates pods on all nodes, with the writes of the kubelets and of the agents.
func (b *bench) createPods(ctx context.Context, app string, n int) error {
	pods := b.clients.Core.CoreV1().Pods(metav1.NamespaceDefault)
	blocks := make([]sync.Mutex, b.f.agents)
	return parallel(n, func(i int) error {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("%s-5d4f8c7b9-%05d", app, i), Labels: map[string]string{"app": app, "pod-template-hash": "5d4f8c7b9"}}}
		node := i / podsPerBlockWrite % b.f.agents
		p.Spec = corev1.PodSpec{NodeName: nodeName(node), Containers: []corev1.Container{{Name: "c", Image: "registry.example.org/team/image:v1.2.3"}}}
		p, err := pods.Create(ctx, p, metav1.CreateOptions{})
		if err != nil {
			return err
		}
		p.Status.Phase, p.Status.PodIP = corev1.PodRunning, blockCIDR(i).Addr().Next().String()
		if _, err := pods.UpdateStatus(ctx, p, metav1.UpdateOptions{}); err != nil || i%podsPerBlockWrite != 0 {
			return err
		}
		blocks[node].Lock()
		defer blocks[node].Unlock()
		block, err := b.blocks.Get(ctx, v3.BlockName(blockCIDR(node)), metav1.GetOptions{})
		if err != nil {
			return err
		}
		allocate(block, p.Name)
		_, err = b.blocks.Update(ctx, block, metav1.UpdateOptions{})
		return err
	})
}

func (b *bench) rollout(ctx context.Context) error {
	c, err := b.costOf(ctx, func() error { return b.createPods(ctx, "first", b.pods) })
	b.f.pod = c.per(b.pods)
	return err
}

func (b *bench) selectPods(ctx context.Context) (err error) {
	b.f.selection, err = b.costOf(ctx, func() error { return b.all.selectPods(ctx) })
	return err
}

// selectedRollout ends when every agent has every pod.
func (b *bench) selectedRollout(ctx context.Context) error {
	known := func(s *kube.Source) (n int) {
		for _, w := range s.Status().Watches {
			if strings.HasPrefix(w.Name, "pods of ") {
				n += w.Objects
			}
		}
		return n
	}
	pods, want := b.pods/selectedShare, map[*kube.Source]int{}
	for _, s := range b.all.sources {
		want[s] = known(s) + pods
	}
	before, _, err := b.controllers.usage()
	if err != nil {
		return err
	}
	c, err := b.costOf(ctx, func() error {
		if err := b.createPods(ctx, "second", pods); err != nil {
			return err
		}
		return b.all.await(ctx, "the new pods", func(_ *agentState, s *kube.Source) bool { return known(s) == want[s] })
	})
	if err != nil {
		return err
	}
	after, memory, err := b.controllers.usage()
	b.f.selectedPod, b.f.controllerPod, b.f.controllerMemory = c.per(pods), (after-before)/float64(pods), memory
	return err
}

// restart returns the scenario that kills the API server and waits until all agents are current.
func (b *bench) restart(result *recovery) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		b.all.refused.Store(true)
		b.server.StopAPI()
		if err := b.all.await(ctx, "the outage", func(st *agentState, _ *kube.Source) bool { return !st.complete.Load() }); err != nil {
			return err
		}
		if err := b.server.StartAPI(); err != nil {
			return err
		}
		result.cost, err = b.costOf(ctx, func() error {
			begin := time.Now()
			b.all.refused.Store(false)
			err := b.all.await(ctx, "the recovery", current)
			result.took = time.Since(begin)
			return err
		})
		return err
	}
}

// freeze stops one replica for the rest of the run.
func (b *bench) freeze(ctx context.Context) error {
	if !b.controller {
		return nil
	}
	begin := time.Now()
	if err := b.controllers[0].Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	err := b.all.await(ctx, "the failover", func(st *agentState, s *kube.Source) bool {
		return current(st, s) && !strings.HasSuffix(s.Status().Pods, streamAddress(0))
	})
	b.f.failover = time.Since(begin)
	return err
}
