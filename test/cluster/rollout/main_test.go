// Package rollout_test runs the commands of a takeover against a real API server with Calico's CRDs. The agents, the
// kubelets, the operator and the workload controllers are simulated.
package rollout_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/takeover/rollout"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

var config *rest.Config

func TestMain(m *testing.M) {
	apiserver.Main(m, func(c *rest.Config) { config, c.QPS = c, -1 })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fails checks that err has all the texts.
func fails(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("got %v, want an error with %q", err, text)
		}
	}
}

// output collects a command's progress.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

func (o *output) await(t *testing.T, text string) {
	t.Helper()
	sandbox.Until(t, "the command prints "+text, func() bool { return strings.Contains(o.String(), text) })
}

// command returns a new Rollout, as each run of causewayctl has.
func command(t *testing.T, api *rest.Config, cfg rollout.Config) (*rollout.Rollout, *output) {
	t.Helper()
	out := &output{}
	t.Cleanup(func() { t.Log("\n" + out.String()) })
	cfg.Out, cfg.Poll, cfg.LockDuration = out, 30*time.Millisecond, sandbox.Slow(time.Second)
	r, err := rollout.New(api, cfg)
	must(t, err)
	return r, out
}

// patient is for commands that must succeed, and impatient for those that must time out.
func patient(t *testing.T) *rollout.Rollout {
	r, _ := command(t, config, rollout.Config{Timeout: time.Minute})
	return r
}

func impatient(t *testing.T) *rollout.Rollout {
	r, _ := command(t, config, rollout.Config{Timeout: sandbox.Slow(700 * time.Millisecond)})
	return r
}

// background runs f until the returned function, which cancels it if asked to, has its result.
func background(t *testing.T, f func(context.Context) error) (wait func(interrupt bool) error) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	return func(interrupt bool) error {
		defer cancel()
		if interrupt {
			cancel()
		}
		return <-done
	}
}

func named(names ...string) rollout.Selection { return rollout.Selection{Names: names} }

var all = rollout.Selection{All: true}
