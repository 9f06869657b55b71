package lossy

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/fabric"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

const in, out, both = status.DirectionIn, status.DirectionOut, status.DirectionBoth

var seed = flag.Uint64("seed", sandbox.Seed(), "seed of the faults and of the routers' hashes")

func TestMain(m *testing.M) {
	lab.Reexec()
	flag.Parse()
	fmt.Println("seed", *seed)
	os.Exit(m.Run())
}

var eachSecond = sandbox.Wait{Timeout: 2 * time.Minute, Interval: time.Second}

// bed is a running lab.
type bed struct {
	*scenario.Fabric
	t         *testing.T
	manifests operator.Manifests
	absent    string // a node that is not expected to probe
}

var starting sync.Mutex // labs that start together overload a small machine

// up starts the fabric, and waits for its sessions.
func up(t *testing.T, o Options) *bed {
	starting.Lock()
	defer starting.Unlock()
	o.HashSeed += uint16(*seed)
	path, err := Write(t.TempDir(), o)
	kerneltest.Must(t, err)
	return newBed(t, scenario.UpFile(t, path))
}

func newBed(t *testing.T, f *scenario.Fabric) *bed {
	f.WaitEstablished(t, time.Minute)
	return &bed{Fabric: f, t: t, manifests: operator.ManifestsOf(f)}
}

func (b *bed) sh(device, script string) string {
	b.t.Helper()
	text, err := b.Node(device).Exec(b.t.Context(), "sh", "-ec", script)
	kerneltest.Must(b.t, err)
	return text
}

func (b *bed) inject(faults ...Fault) {
	for _, f := range faults {
		kerneltest.Must(b.t, f.Inject(b.t.Context(), b.Lab))
	}
}

func (b *bed) clear(faults ...Fault) {
	for _, f := range faults {
		kerneltest.Must(b.t, f.Clear(b.t.Context(), b.Lab))
	}
}

// statuses has the link status of each node.
type statuses map[string]*status.Links

// statuses queries the agents. A failed query becomes Links.Error.
func (b *bed) statuses() statuses {
	all := statuses{}
	for _, n := range b.Agents() {
		if n.Name() == b.absent {
			continue
		}
		st, err := fabric.Status(b.t.Context(), n)
		if st.Links == nil {
			st.Links = &status.Links{Error: fmt.Sprint("no link status; error of the query: ", err)}
		}
		all[n.Name()] = st.Links
	}
	return all
}

func (s statuses) String() string {
	var text strings.Builder
	for _, node := range slices.Sorted(maps.Keys(s)) {
		fmt.Fprintf(&text, "\n%s: %s", node, asJSON(s[node]))
	}
	return text.String()
}

func asJSON(v any) string {
	text, _ := json.Marshal(v) // the types of the status cannot fail
	return string(text)
}

// idle returns nil if all nodes probe each other on all uplinks at the low rate, and report nothing.
func (s statuses) idle() error {
	unused := func(u status.Uplink) bool { return u.In.Probes == 0 || u.Out.Probes == 0 }
	for node, l := range s {
		if l.Error != "" || len(l.Peers) != len(s)-1 || len(l.Uplinks) == 0 || slices.ContainsFunc(l.Uplinks, unused) {
			return fmt.Errorf("%s does not probe all nodes and uplinks:%s", node, s)
		}
		if l.Investigating {
			return fmt.Errorf("%s investigates:%s", node, s)
		}
	}
	return s.noAlarm()
}

func (s statuses) noAlarm() error {
	for node, l := range s {
		if len(l.Faults) > 0 || len(l.DeadPaths) > 0 {
			return fmt.Errorf("%s has an alarm:%s", node, s)
		}
	}
	return nil
}

// awaitIdle fails at any alarm before the probes are idle.
func (b *bed) awaitIdle() {
	b.t.Helper()
	eachSecond.Succeeds(b.t, func() error {
		s := b.statuses()
		kerneltest.Must(b.t, s.noAlarm())
		return s.idle()
	})
}

// await grades the statuses each second until done accepts them.
func (b *bed) await(tr *trial, done func(statuses) error) {
	b.t.Helper()
	eachSecond.Succeeds(b.t, func() error {
		s := b.statuses()
		tr.observe(s)
		return done(s)
	})
}

// begin injects the faults. Each wrong report that the trial observes fails the test.
func (b *bed) begin(faults ...Fault) *trial {
	tr := newTrial(faults, b.t.Errorf)
	b.inject(faults...)
	return tr
}

// awaitNamed waits until each fault has had an exact report.
func (b *bed) awaitNamed(tr *trial) {
	b.t.Helper()
	b.await(tr, func(s statuses) error {
		if !tr.named() {
			return errors.New(tr.String() + s.String())
		}
		return nil
	})
	b.t.Log(tr)
}

// end clears the faults, and waits until the probes are idle.
func (b *bed) end(tr *trial) {
	b.t.Helper()
	tr.cleared = time.Now()
	for _, r := range tr.results {
		b.clear(r.Fault)
	}
	b.await(tr, statuses.idle)
}

// keep grades the statuses each second for d, and fails at the first that check rejects.
func (b *bed) keep(tr *trial, d time.Duration, check func(statuses) error) {
	b.t.Helper()
	eachSecond.Consistently(b.t, d, func() error {
		s := b.statuses()
		tr.observe(s)
		return check(s)
	})
}

// restart ends a node's agent with the signal, starts it again, and waits for its sessions.
func (b *bed) restart(node string, signal syscall.Signal) {
	agent := b.Node(node).Daemon("agent")
	kerneltest.Must(b.t, agent.Signal(b.t.Context(), signal))
	kerneltest.Must(b.t, agent.Wait(b.t.Context()))
	kerneltest.Must(b.t, agent.Start(b.t.Context()))
	b.WaitEstablished(b.t, time.Minute)
}
