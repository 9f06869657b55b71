package uplinks

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// stages are the points of a CNI ADD at which the agent is killed. "promised" means that the journal has the address.
var stages = []string{"nothing", "promised", "linked", "routed", "answered"}

// KilledInADD kills the agent twice at every stage of an ADD, and checks for leaks after each DEL.
func KilledInADD(t *testing.T, f *Fabric) {
	ctx := scenario.Context(t, 5*time.Minute)
	n := f.Node("n2")
	before, links := addresses(t, n), podLinks(ctx, t, n)
	hit := map[string]int{}
	// An unrelated event can trigger a kill too early, so allow extra rounds.
	for round := range 50 {
		target := slices.IndexFunc(stages, func(s string) bool { return hit[s] < 2 })
		if target < 0 {
			break
		}
		stage := victim(ctx, t, n, fmt.Sprintf("victim%d", round), links, stages[target])
		hit[stage]++
		if after := addresses(t, n); !maps.Equal(before, after) {
			t.Fatalf("round %d, killed when %s: the agent keeps %v, at first %v", round, stage, after, before)
		}
		if now := podLinks(ctx, t, n); !slices.Equal(now, links) {
			t.Fatalf("round %d, killed when %s: links %v, at first %v", round, stage, now, links)
		}
	}
	t.Logf("kills by stage: %v", hit)
	for _, s := range stages {
		if hit[s] == 0 {
			t.Errorf("no kill fell on stage %q", s)
		}
	}
	scenario.Eventually(t, 20*time.Second, "blocks hold what is in use and the stash, nothing else", func() error { return operator.AccountedFor(f.Fabric) })
	f.AwaitHealthy(t)
	f.PodsTalk(t, 10*time.Second)
}

// victim attaches a pod, kills the agent at the stage target, restarts the agent and deletes the pod. It returns the
// stage that the ADD had reached.
func victim(ctx context.Context, t *testing.T, n *lab.Node, name string, links []string, target string) string {
	t.Helper()
	agent := n.Daemon("agent")
	pod, err := n.NewSandbox(ctx, name, lab.PodOptions{})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	attach := func() { done <- pod.Attach(ctx) }
	answered := false
	switch target {
	case "nothing":
		go attach()
		err = agent.Kill(ctx)
	case "answered":
		err = pod.Attach(ctx)
		answered = err == nil
		done <- err
		err = agent.Kill(ctx)
	default:
		cancel := killAt(ctx, t, n, target)
		go attach()
		err = agent.Wait(ctx)
		cancel()
	}
	if err != nil {
		t.Fatal(err)
	}
	stage := stageOf(ctx, t, pod, links, answered)
	if err := agent.Start(ctx); err != nil {
		t.Fatal(err)
	}
	// The plugin either waits for the new agent or returns an error. After an error, a runtime calls DEL.
	if err := <-done; err == nil {
		if err := pod.Check(ctx); err != nil {
			t.Errorf("%s, killed when %s: ADD succeeded but CHECK failed: %v", name, stage, err)
		}
	}
	// Retry DEL, as a runtime does. The plugin fails at once if no agent was ready in the last minute, which happens
	// when agents are killed in quick succession.
	scenario.Eventually(t, time.Minute, name+", killed when "+stage+": DEL", func() error { return pod.Detach(ctx) })
	if err := pod.RemoveSandbox(ctx); err != nil {
		t.Fatal(err)
	}
	return stage
}

// addresses returns the agent's addresses by attachment.
func addresses(t *testing.T, n *lab.Node) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, ep := range operator.Status(t, n).Endpoints {
		out[ep.Key.String()] = fmt.Sprint(ep.Addresses)
	}
	return out
}

func podLinks(ctx context.Context, t *testing.T, n *lab.Node) []string {
	t.Helper()
	links, err := operator.PodLinks(ctx, n)
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(links)
	return links
}

// stageOf infers from routes, links and the journal which stage an ADD had reached when its agent was killed.
func stageOf(ctx context.Context, t *testing.T, pod *lab.Pod, linksBefore []string, answered bool) string {
	t.Helper()
	if answered {
		return "answered"
	}
	n := pod.Node()
	for _, l := range podLinks(ctx, t, n) {
		if slices.Contains(linksBefore, l) {
			continue
		}
		if out, err := n.Exec(ctx, "ip", "route", "show", "dev", l); err == nil && strings.Contains(out, "proto 82") {
			return "routed"
		}
		return "linked"
	}
	journal, err := os.ReadDir(n.Path("/var/lib/causeway"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range journal {
		if b, err := os.ReadFile(filepath.Join(n.Path("/var/lib/causeway"), e.Name())); err == nil && strings.Contains(string(b), pod.ContainerID) {
			return "promised"
		}
	}
	return "nothing"
}
