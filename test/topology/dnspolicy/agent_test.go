package dnspolicy

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/topology/fabric"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

const (
	table       = "causeway-dns"
	stateFile   = "/var/lib/causeway/dns-cache.jsonl"
	queueNumber = 7179
	logGroup    = 7180
)

// await waits until the agent's status is accepted.
func (b *bed) await(t *testing.T, what string, ok func(status.Status) bool) {
	t.Helper()
	wait.Succeeds(t, func() error {
		st, err := fabric.Status(t.Context(), b.node)
		if err == nil && !ok(st) {
			err = fmt.Errorf("waiting until %s: %+v, %+v, warnings %q", what, st.DNSPolicy, st.Policy, st.Warnings)
		}
		return err
	})
}

func (b *bed) awaitBackend(t *testing.T) {
	t.Helper()
	words := strings.NewReplacer(" (", "-", ")", "", " ", "-")
	b.await(t, "the backend is "+b.backend.name, func(st status.Status) bool {
		return st.Policy.Synced && words.Replace(st.Policy.Backend) == b.backend.name
	})
}

func (b *bed) awaitLearning(t *testing.T) {
	t.Helper()
	b.await(t, "the agent reads answers", func(st status.Status) bool { return st.Policy.Synced && st.DNSPolicy != nil && st.DNSPolicy.Learning })
}

func (b *bed) counters(t *testing.T) status.DNSPolicy {
	t.Helper()
	st := operator.Status(t, b.node).DNSPolicy
	if st == nil {
		t.Fatal("the status has no dnsPolicy")
	}
	return *st
}

func (b *bed) stop(t *testing.T) { must(t, b.agent.Stop(t.Context())) }

func (b *bed) kill(t *testing.T) { must(t, b.agent.Kill(t.Context())) }

// resume starts the stopped agent and waits until it reads answers.
func (b *bed) resume(t *testing.T) {
	t.Helper()
	must(t, b.agent.Start(t.Context()))
	must(t, b.node.AwaitCNI(scenario.Context(t, time.Minute)))
	b.awaitLearning(t)
}

// awaitProblem waits until `causewayctl problems` prints a line that matches a regular expression, or prints none.
func (b *bed) awaitProblem(t *testing.T, pattern string, want bool) {
	t.Helper()
	line := regexp.MustCompile(".*(" + pattern + ").*")
	wait.Eventually(t, func() string {
		out, err := b.node.Exec(t.Context(), "causewayctl", "problems")
		if out == "" && err != nil || line.MatchString(out) != want {
			return fmt.Sprintf("a problem with %q: want %t, got:\n%s%v", pattern, want, out, err)
		}
		if want {
			t.Log(line.FindString(out))
		}
		return ""
	})
}

// parser returns the process ID of the agent's DNS parser, or 0.
func (b *bed) parser(t *testing.T) int {
	agent, err := b.agent.PID(t.Context())
	must(t, err)
	processes, err := filepath.Glob("/proc/[0-9]*")
	must(t, err)
	for _, dir := range processes {
		state, _ := os.ReadFile(dir + "/status") // a process may have exited
		if !strings.Contains(string(state), fmt.Sprintf("\nPPid:\t%d\n", agent)) {
			continue
		}
		if command, _ := os.ReadFile(dir + "/cmdline"); strings.Contains(string(command), "dns-parser") {
			pid, err := strconv.Atoi(filepath.Base(dir))
			must(t, err)
			return pid
		}
	}
	return 0
}

// queued returns the kernel's count of all packets that have entered the queue.
func (b *bed) queued(t *testing.T) int {
	var number, skip, total int
	_, err := fmt.Sscan(sh(t, b.node, "cat /proc/net/netfilter/nfnetlink_queue"), &number, &skip, &skip, &skip, &skip, &skip, &skip, &total)
	if err != nil || number != queueNumber {
		t.Fatalf("queue %d: %v", number, err)
	}
	return total
}
