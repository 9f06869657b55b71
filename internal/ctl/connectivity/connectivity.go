// Package connectivity implements `causewayctl test`. It starts an unprivileged pod on each node, sends real packets
// between pods, nodes and a Service, and finds the cause of each failure.
//
// The pods run the agent's image in a temporary namespace. All commands go through the API server, so the test does not
// depend on the pod network that it checks.
package connectivity

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Config holds the settings of a test. All fields are required, except Selector.
type Config struct {
	Selector  string // selects nodes by label, in the syntax of kubectl
	RackLabel string // nodes with different values are paired, like nodes of different subnets
	// Settle is how long a failure must last, and StartTimeout how long a pod may take to start.
	Settle, StartTimeout time.Duration
	// Progress is called with a description of each phase.
	Progress func(string)
}

// node is a selected node whose agent is ready.
type node struct {
	fleet.Node
	status status.Status
}

// test is the state of one run.
type test struct {
	Config
	fleet  *fleet.Fleet
	report *Report
	nodes  map[string]*node
}

// Run tests the network, and removes its objects also if ctx is cancelled. It returns an error if it cannot test.
// Faults of the network are in the report.
func Run(ctx context.Context, f *fleet.Fleet, cfg Config) (*Report, error) {
	t := &test{Config: cfg, fleet: f, report: &Report{Checks: []Check{}}, nodes: map[string]*node{}}
	err := t.run(ctx)
	if ctx.Err() != nil {
		err = errors.New("the test was interrupted")
	}
	t.report.Passed = err == nil && len(t.report.Failures) == 0
	return t.report, err
}

func (t *test) run(ctx context.Context) error {
	if t.Settle < 0 || t.StartTimeout <= 0 {
		return errors.New("--settle must not be negative, and --start-timeout must be positive")
	}
	selector, err := labels.Parse(t.Selector)
	if err != nil {
		return fmt.Errorf("--selector %q: %w", t.Selector, err)
	}
	if err := t.findNodes(ctx, selector); err != nil || len(t.nodes) == 0 {
		return err
	}
	ns, err := openNamespace(ctx, t.fleet)
	if err != nil {
		return err
	}
	defer func() {
		t.Progress("Deleting namespace " + ns.name)
		if err := ns.close(ctx); err != nil {
			t.report.Notes = append(t.report.Notes, err.Error())
		}
	}()
	t.Progress(fmt.Sprintf("Starting pods on %s in namespace %s", plural.Count(len(t.nodes), "node", "nodes"), ns.name))
	w, err := t.startWorkload(ctx, ns.name)
	if err != nil {
		return err
	}
	t.Progress("Sending packets")
	checks := t.send(ctx, w, plan(w, t.expectedFamilies(w)))
	if slices.ContainsFunc(checks, func(c *check) bool { return !c.passed() }) && ctx.Err() == nil {
		t.Progress("Finding the causes")
	}
	t.diagnose(ctx, w, checks)
	t.addWarnings()
	return nil
}

// findNodes sets t.nodes, and reports the other selected nodes. It waits for agents that are still starting.
func (t *test) findNodes(ctx context.Context, selector labels.Selector) error {
	for deadline := time.Now().Add(t.Settle); ; {
		all, err := t.fleet.Nodes(ctx)
		if err != nil {
			return fmt.Errorf("the test needs a Kubernetes cluster: %w", err)
		}
		all = slices.DeleteFunc(all, func(n fleet.Node) bool { return !selector.Matches(labels.Set(n.Labels)) })
		if len(all) == 0 {
			return errors.New("no node is selected; compare --selector and --node with kubectl get nodes --show-labels")
		}
		statuses, errs := make([]status.Status, len(all)), make([]error, len(all))
		forEach(len(all), func(i int) { errs[i] = t.fleet.QueryNode(ctx, all[i], []string{"--json", "status"}, &statuses[i]) })
		if slices.ContainsFunc(errs, fleet.IsForbidden) {
			return errors.New("you are not permitted to run commands in the agents' pods; " + rightsHint)
		}
		t.report.Nodes, t.report.Failures = len(all), nil
		clear(t.nodes)
		for i, n := range all {
			if d, failed := diagnoseAgent(n, &statuses[i], errs[i]); failed {
				t.report.fail(d.on(n.Name), nil)
			} else {
				t.nodes[n.Name] = &node{n, statuses[i]}
			}
		}
		if len(t.nodes) == len(all) || time.Now().After(deadline) || !sleep(ctx, 2*time.Second) {
			return nil
		}
	}
}

func diagnoseAgent(n fleet.Node, st *status.Status, err error) (d diagnosis, failed bool) {
	switch {
	case n.Down != "":
		return diagnosis{verdict: NoAgent, cause: n.Down,
			remedy: "correct this cause; kubectl describe shows the events of DaemonSet causeway-agent and of its pods"}, true
	case err != nil:
		return diagnosis{verdict: NoAgent, cause: "the agent does not respond: " + err.Error(), remedy: "check the node's kubelet, the API server's connection to it, and the agent's log"}, true
	case !st.Ready:
		return diagnosis{verdict: NoAgent, cause: "the agent is not ready: " + st.NotReady, remedy: "kubectl causeway status --node NODE shows the details"}, true
	}
	return diagnosis{}, false
}

// addWarnings copies the agents' faults to the report. They often contain the detail that a cause lacks.
func (t *test) addWarnings() {
	for _, name := range slices.Sorted(maps.Keys(t.nodes)) {
		st := &t.nodes[name].status
		for _, x := range st.Troubles() {
			t.report.warn(name, x.Text)
		}
		for _, p := range st.Problems {
			if !p.Ignored || p.Object.Kind == "BGPPeer" && len(t.report.Failures) > 0 {
				t.report.warn(name, p.String())
			}
		}
	}
}

// maxParallel limits the concurrent requests to the API server.
const maxParallel = 200

// forEach calls f concurrently for 0 to n-1.
func forEach(n int, f func(i int)) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxParallel)
	for i := range n {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			f(i)
		})
	}
	wg.Wait()
}

// sleep reports whether d passed before ctx was cancelled.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
