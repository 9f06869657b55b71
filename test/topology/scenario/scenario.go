// Package scenario is what the topology tests share: a lab that is up for one test, pods
// on its nodes, and waiting with a deadline for what should become so.
package scenario

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// root is the project's folder, seen from test/topology/<name>.
const root = "../../.."

// Fabric is a topology that is up.
type Fabric struct{ *fabric.Fabric }

// binVar names the environment variable for the folder of the programs, default bin: so
// that a build can be tried while tests run with another.
const binVar = "CAUSEWAY_TEST_BIN"

// Up is UpFile with deploy/containerlab/<name>/<name>.clab.yml.
func Up(t *testing.T, name string, change ...func(*lab.Options)) *Fabric {
	t.Helper()
	return UpFile(t, shipped(name), change...)
}

func shipped(name string) string {
	return filepath.Join(root, "deploy/containerlab", name, name+".clab.yml")
}

var labCount atomic.Int32

// LabName returns a name that no other lab on this machine has. It ends with as much of topology as fits.
func LabName(topology string) string {
	const maxLength = 30
	name := fmt.Sprintf("t%d-%d-%s", os.Getpid(), labCount.Add(1), topology)
	return strings.TrimRight(name[:min(len(name), maxLength)], "-")
}

// Run runs a scenario as a subtest. A failure ends the test, because the next scenario needs an intact fabric.
func Run[F any](t *testing.T, f F, name string, run func(*testing.T, F)) {
	t.Helper()
	if !t.Run(name, func(t *testing.T) { run(t, f) }) {
		t.FailNow()
	}
}

// NoAgents is an option for a lab whose agents the test starts itself.
func NoAgents(o *lab.Options) { o.NoAgents = true }

// UpFile builds a topology with the programs of bin/, and takes it down when the test ends.
// When the test failed it first says what the nodes have to say. change may alter the lab's
// options.
func UpFile(t *testing.T, path string, change ...func(*lab.Options)) *Fabric {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), lab.Slow(time.Minute))
	defer cancel()
	bin, err := filepath.Abs(cmp.Or(os.Getenv(binVar), filepath.Join(root, "bin")))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(bin, "causeway")); err != nil {
		t.Fatalf("%v; make it with: make build plugins", err)
	}
	top, err := lab.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	o := lab.Options{
		Name: LabName(strings.TrimSuffix(filepath.Base(path), ".clab.yml")), BinDir: bin, Ephemeral: true,
		Log: slog.New(slog.NewTextHandler(testWriter{t}, nil)),
	}
	for _, f := range change {
		f(&o)
	}
	l, err := lab.Up(ctx, top, o)
	if err != nil {
		t.Fatal(err)
	}
	f := &Fabric{&fabric.Fabric{Lab: l}}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), lab.Slow(time.Minute))
		defer cancel()
		f.checkMetrics(ctx, t)
		if t.Failed() {
			f.report(t)
		}
		if err := l.Down(ctx); err != nil {
			t.Errorf("taking the lab down: %v", err)
		}
	})
	return f
}

type testWriter struct{ t *testing.T }

func (w testWriter) Write(p []byte) (int, error) {
	w.t.Log(strings.TrimSpace(string(p)))
	return len(p), nil
}

// leastPatience is the shortest deadline: what a busy machine delays is done by then, and
// what waits for a timer of ours (the resync of every 90 s) or of BGP is not.
const leastPatience = time.Minute

// Context is a context that ends with the test or after d and five minutes, which are there for
// what hangs: it outlasts several waits of Eventually. Longer on a slow computer (lab.Slow).
func Context(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), lab.Slow(d+5*leastPatience))
	t.Cleanup(cancel)
	return ctx
}

// Eventually polls until done returns nil, and fails the test when it has not by then. No
// deadline is shorter than a minute: it is there for what hangs. A slow computer is given
// longer (lab.Slow).
func Eventually(t *testing.T, within time.Duration, what string, done func() error) {
	t.Helper()
	within = lab.Slow(max(within, leastPatience))
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	if err := fabric.Poll(ctx, fmt.Sprintf("%s, within %s", what, within), done); err != nil {
		t.Fatal(err)
	}
}

// AddPods attaches count pods to every agent, through the real plugin.
func (f *Fabric) AddPods(t *testing.T, count int) {
	t.Helper()
	if err := f.Fabric.AddPods(Context(t, time.Minute), count); err != nil {
		t.Fatal(err)
	}
}

// WaitEstablished waits until every session of every agent is up and its routes are in.
func (f *Fabric) WaitEstablished(t *testing.T, within time.Duration) {
	t.Helper()
	ctx := Context(t, within+time.Minute)
	Eventually(t, within, "sessions", func() error { return f.Established(ctx) })
}

// PodsTalk waits until every pod reaches every address of every other pod.
func (f *Fabric) PodsTalk(t *testing.T, within time.Duration) {
	t.Helper()
	es := f.Endpoints()
	if len(es) < 2 {
		t.Fatal("there are no pods to talk")
	}
	Reach(t, within, es, es)
}

// Reach waits until each of from reaches every address of each of to.
func Reach(t *testing.T, within time.Duration, from, to []traffic.Endpoint) {
	t.Helper()
	Eventually(t, within, "pings", func() error {
		m := traffic.PingAll(t.Context(), from, to, traffic.PingConfig{})
		if len(m) == 0 {
			return fmt.Errorf("the matrix is empty")
		}
		if failed := m.Failed(); len(failed) > 0 {
			return fmt.Errorf("%d of %d pairs:\n%s", len(failed), len(m), failed)
		}
		return nil
	})
}

// report prints what helps to find out why a test failed.
func (f *Fabric) report(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), lab.Slow(30*time.Second))
	defer cancel()
	for _, n := range f.Nodes() {
		commands := [][]string{{"ip", "route"}, {"ip", "-6", "route"}}
		switch n.Spec.Role {
		case lab.RoleCauseway:
			commands = append(commands, []string{"causewayctl", "status"}, []string{"causewayctl", "peers"},
				[]string{"ip", "-br", "link"}, []string{"bridge", "fdb"}, []string{"ip", "neigh"}, []string{"iptables-save", "-c"})
		case lab.RoleFRR:
			commands = append(commands, []string{"vtysh", "-c", "show bgp summary"}, []string{"vtysh", "-c", "show bgp all"},
				[]string{"vtysh", "-c", "show bgp nexthop"})
		case lab.RoleBIRD:
			commands = append(commands, []string{"birdc", "show", "protocols"})
		}
		for _, c := range commands {
			out, err := n.Exec(ctx, c...)
			t.Logf("%s# %s\n%s%v", n.Name(), strings.Join(c, " "), out, err)
		}
		for _, d := range n.Daemons() {
			if b, err := os.ReadFile(d.LogPath()); err == nil {
				t.Logf("%s: end of %s's log:\n%s", n.Name(), d.Name, b[max(0, len(b)-4000):])
			}
		}
	}
}
