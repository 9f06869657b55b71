package last

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/process/atomicfile"
)

// Changes of policy are gathered before the file is written again, for twenty times as long as it
// took, within these bounds: the pods of a large cluster are some megabytes.
const (
	policyGatherLeast = 100 * time.Millisecond
	policyGatherMost  = 5 * time.Second
)

// policyHead is the first line of the file.
type policyHead struct {
	Form int    `json:"Form"`
	Node string `json:"Node"`
}

// PolicyKeeper does for policy what Keeper does for snapshots: it stands between a source and
// who enforces, keeps on disk what the source told, and when the source does not tell soon,
// passes on what an earlier agent kept (I4).
//
// The file is never older than the rules in the kernel, or the next agent could open a pod again that was closed since
// (I2). It is removed before a change is published, and written again afterwards.
type PolicyKeeper struct {
	// Complete, if set before Run, reports whether the objects that the published policies select were read.
	Complete func() bool

	path, node string
	log        *slog.Logger
	publish    func(*watch.PolicyUpdate)
	wake       chan struct{} // capacity 1
	after      time.Duration

	mu       sync.Mutex          // held while publishing
	told     *watch.PolicyMemory // what the source told
	whole    bool                // the source told everything once
	recalled *watch.PolicyMemory // what was passed on of an earlier agent, until the source told everything
	held     watch.HeldPods      // until then, and while the source is behind
	version  uint64              // counts the removals of the file
	saved    bool                // the file may exist
	due      bool                // the file is missing, and its content is complete
}

// NewPolicyKeeper makes a PolicyKeeper of the file at path, which must not survive the node's
// going down. Nothing is read or written yet.
func NewPolicyKeeper(path, node string, log *slog.Logger, publish func(*watch.PolicyUpdate)) *PolicyKeeper {
	return &PolicyKeeper{path: path, node: node, log: log, publish: publish, wake: make(chan struct{}, 1), after: after, told: watch.NewPolicyMemory(), saved: true}
}

func (k *PolicyKeeper) String() string { return "last policy" }

// Publish passes on an update of the source. While the source has not told everything, and
// what an earlier agent knew is in force instead, nothing of that is taken away.
func (k *PolicyKeeper) Publish(u *watch.PolicyUpdate) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err := k.told.Keep(u); err != nil {
		k.log.Warn("cannot encode a policy object; it will be missing from the saved policy", "error", err)
	}
	if u.Behind && len(u.Pending) == 0 && !k.whole {
		// The objects of this node's pods are still held. Without them the rules of an earlier agent would give way to
		// ones that close running pods (I3); with them a new pod could be ahead of its policy (I2).
		waiting := *u
		waiting.Pending = []string{"interrupted watches"}
		u = &waiting
	}
	if len(u.Pending) == 0 {
		k.whole = true
	}
	if k.whole && (u.Len() > 0 || len(u.Pending) > 0 || k.version == 0) {
		k.invalidate()
	}
	switch {
	case k.whole && k.recalled != nil:
		k.replace(u)
	case k.whole && !u.Behind:
		k.publish(k.held.Release(u))
	case k.recalled == nil:
		k.publish(k.held.Hold(u))
	default:
		u = k.recalled.WithoutDefaults(k.held.Hold(u))
		u.Pending, u.Recalled = nil, true // what is recalled replaces what is pending
		if u.Len() > 0 {
			k.invalidate()
		}
		k.publish(u)
	}
	if k.due = k.whole && !k.saved && len(u.Pending) == 0 && (k.Complete == nil || k.Complete()); k.due {
		select {
		case k.wake <- struct{}{}:
		default:
		}
	}
}

// invalidate removes the file. It is called with mu held.
func (k *PolicyKeeper) invalidate() {
	k.version++
	if !k.saved {
		return
	}
	k.saved = false
	if err := os.Remove(k.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		k.log.Warn("cannot remove the outdated copy of policy", "error", err)
	}
}

// replace puts what the source told, which is everything now, in the place of what was
// recalled.
func (k *PolicyKeeper) replace(u *watch.PolicyUpdate) {
	all, err := k.told.Replace(k.recalled)
	if err != nil { // it was encoded by this process
		k.log.Error("cannot decode the policy cached in memory", "error", err)
		all = u
	}
	k.recalled, k.held = nil, watch.HeldPods{}
	k.publish(all)
}

// Run writes what is published until ctx is cancelled. A disk that refuses is logged: the
// agent works without the file.
func (k *PolicyKeeper) Run(ctx context.Context) error {
	late := time.NewTimer(k.after)
	defer late.Stop()
	defer func() { _ = k.save() }() // without the file the next agent keeps the kernel's rules
	failing := false
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-late.C:
			k.recall()
			continue
		case <-k.wake:
		}
		began := time.Now()
		err := k.save()
		if err != nil && !failing {
			k.log.Warn("cannot save policy; after a restart the agent must wait for the datastore", "error", err)
		}
		failing = err != nil
		gather := time.NewTimer(min(max(20*time.Since(began), policyGatherLeast), policyGatherMost))
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				gather.Stop()
				return nil
			case <-late.C:
				k.recall()
			case <-gather.C:
				waiting = false
			}
		}
	}
}

// recall publishes what an earlier agent kept, unless the source has told everything.
func (k *PolicyKeeper) recall() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.whole {
		return
	}
	kept, err := LoadPolicy(k.path, k.node)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return
	case err != nil:
		k.log.Warn("the datastore is unreachable, and the saved policy cannot be loaded", "error", err)
		return
	}
	u, err := kept.Update()
	if err != nil {
		k.log.Warn("the datastore is unreachable, and the saved policy cannot be loaded", "error", err)
		return
	}
	now, err := k.told.Update()
	if err != nil {
		k.log.Warn("cannot decode the policy cached in memory", "error", err)
		return
	}
	k.log.Warn("the datastore is unreachable; enforcing the saved policy", "things", kept.Len())
	k.recalled = kept
	now = kept.WithoutDefaults(k.held.Hold(now))
	u.Recalled, now.Recalled = true, true
	if now.Len() > 0 {
		k.invalidate()
	}
	k.publish(u)
	k.publish(now) // what this agent was told is newer
}

// LoadPolicy reads what an agent of the same node left at path. A missing file is an error
// for which errors.Is(err, fs.ErrNotExist) holds.
func LoadPolicy(path, node string) (*watch.PolicyMemory, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r := bufio.NewReader(f)
	line, err := r.ReadBytes('\n')
	if err != nil {
		return nil, fmt.Errorf("%s: its first line: %w", path, err)
	}
	var head policyHead
	if err := json.Unmarshal(line, &head); err != nil || head.Form != form || head.Node != node {
		return nil, fmt.Errorf("%s: has format version %d and node %q, want version %d and node %q", path, head.Form, head.Node, form, node)
	}
	m, err := watch.ReadPolicyMemory(r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return m, nil
}

// save writes the file if that is due, unless another change is published meanwhile. The file need not survive a reboot.
func (k *PolicyKeeper) save() error {
	k.mu.Lock()
	if !k.due {
		k.mu.Unlock()
		return nil
	}
	lines, version := k.told.Lines(), k.version
	k.mu.Unlock()
	head, err := json.Marshal(policyHead{form, k.node})
	if err != nil {
		return err
	}
	write := func(file io.Writer) error {
		w := bufio.NewWriterSize(file, 32<<10)
		w.Write(append(head, '\n')) // an error stays, and Flush returns it
		for _, line := range lines {
			w.Write(line)
			w.WriteByte('\n')
		}
		return w.Flush()
	}
	next, err := atomicfile.Prepare(k.path, write, atomicfile.Options{TempName: ".policy-", Unique: true})
	if err != nil {
		return err
	}
	defer next.Discard()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.version != version {
		return nil
	}
	if err := next.Commit(); err != nil {
		return err
	}
	k.saved, k.due = true, false
	return nil
}
