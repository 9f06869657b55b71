// Package rollout_test runs the commands of a takeover against a real API server with Calico's CRDs. The agents, the
// kubelets, the operator and the workload controllers are simulated.
package rollout_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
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
	cfg.Out, cfg.Poll = out, 30*time.Millisecond
	cfg.LockDuration = cmp.Or(cfg.LockDuration, time.Second)
	r, err := rollout.New(api, cfg)
	must(t, err)
	return r, out
}

// patient is for commands that must succeed, or fail at once.
func patient(t *testing.T) *rollout.Rollout {
	r, _ := command(t, config, rollout.Config{Timeout: time.Minute})
	return r
}

// timesOut checks that a command times out with all the texts. On a busy machine it can time out at an earlier step,
// so it is resumed until then.
func timesOut(t *testing.T, run func(*rollout.Rollout) error, texts ...string) {
	t.Helper()
	sandbox.Eventually(t, func() string {
		r, _ := command(t, config, rollout.Config{Timeout: 200 * time.Millisecond})
		err := run(r)
		if !errors.Is(err, admin.ErrTimeout) {
			t.Fatalf("got %v, want a timeout with %q", err, texts)
		}
		for _, text := range texts {
			if !strings.Contains(err.Error(), text) {
				return fmt.Sprintf("got %v, want a timeout with %q", err, text)
			}
		}
		return ""
	})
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
