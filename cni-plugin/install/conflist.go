package install

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/causeway-net/causeway/cni-plugin/wire"
	"github.com/causeway-net/causeway/internal/fault"
)

const (
	// File is the name of the network configuration list. Runtimes take the first of the
	// folder.
	File = "10-causeway.conflist"
	// Network is the name of the network, Calico's: addresses and links are known by it.
	Network = "k8s-pod-network"
	// cniVersion is what every runtime in use speaks: containerd 1.7 (libcni 1.1) fails
	// on results of 1.1.0. Those that speak it find it in cniVersions, which the others do
	// not read (libcni 1.2, CNI spec 1.1.0 section 1), and so execute STATUS and GC.
	cniVersion = "1.0.0"
)

var cniVersions = []string{cniVersion, "1.1.0"}

// Content is the network configuration list: Causeway's plugin, host ports, and bandwidth
// limits. The MTU is the agent's to choose. socket is where the agent listens.
//
// Runtimes must not collect garbage by it (CNI spec 1.1.0, section 1, "disableGC"). CRI-O takes
// all its pods for those of today's default network. When another configuration has become that,
// libcni sends a DEL for every running pod of this one, which looks like any other.
func Content(socket string) []byte {
	plugin := map[string]any{"type": Plugin}
	if socket != "" && socket != wire.DefaultSocket {
		plugin["socket"] = socket
	}
	text, err := json.MarshalIndent(struct {
		CNIVersion  string           `json:"cniVersion"`
		CNIVersions []string         `json:"cniVersions"`
		DisableGC   bool             `json:"disableGC"`
		Name        string           `json:"name"`
		Plugins     []map[string]any `json:"plugins"`
	}{cniVersion, cniVersions, true, Network, []map[string]any{plugin, wire.Portmap.Entry(), wire.Bandwidth.Entry()}}, "", "  ")
	if err != nil {
		panic(err) // strings and booleans
	}
	return append(text, '\n')
}

// Conflist keeps the network configuration list in the runtime's folder. It preserves the plugins that other installers
// add: see merge.
type Conflist struct {
	// Runtime returns the container runtime as a Node's status has it, once that is known. Optional; set it before Run.
	Runtime func() (version string, known bool)
	// Alias is a second name of the file: see ValidAlias. Optional; set it before Run.
	Alias string
	// BinDir is the runtime's plugin directory, which is only read: see Collapse. Optional; set it before Run.
	BinDir string

	dir        string
	content    []byte
	ready      func() error
	newWatcher func() (*fsnotify.Watcher, error)
	log        *slog.Logger

	last *conflist // the file as it was last seen intact; nil before that

	mu       sync.Mutex // guards what follows
	err      error
	problems []string // see review
}

// NewConflist makes a Conflist for the folder dir. The file is written once ready returns
// nil, and stays from then on: a runtime whose configuration goes away takes its node out
// of service, and while the agent is away for an upgrade there is no need to.
func NewConflist(dir, socket string, ready func() error, log *slog.Logger) *Conflist {
	return &Conflist{dir: dir, content: Content(socket), ready: ready, newWatcher: fsnotify.NewWatcher, log: log.With("task", "conflist")}
}

func (c *Conflist) String() string { return "conflist" }

// Faults returns the reasons for which the runtime may not use the configuration.
func (c *Conflist) Faults() (out fault.List) {
	c.mu.Lock()
	defer c.mu.Unlock()
	out.AddErr(faultNotWritten, "network configuration of the container runtime: ", c.err)
	out.Add(faultUnused, fault.ThisNode, c.problems...)
	return out
}

// Run writes the file once the agent is ready, and again whenever it was changed or
// removed, until ctx is cancelled.
func (c *Conflist) Run(ctx context.Context) error {
	for c.ready() != nil {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(50 * time.Millisecond):
		}
	}
	for first := true; ; first = false {
		again, err := c.keep(ctx, first)
		if ctx.Err() != nil {
			return nil
		}
		c.mu.Lock()
		changed := err != nil && (c.err == nil || c.err.Error() != err.Error())
		c.err = err
		c.mu.Unlock()
		if changed {
			c.log.Error("cannot maintain the network configuration", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(again):
		}
	}
}

// rest is the time between two writes at least: whoever else writes the file is not to be
// outrun. look is how often the folder is looked at where the kernel tells of changes, and
// lookBlind where it does not: inotify instances are few (fs.inotify.max_user_instances),
// and other programs of the node may have them all.
const (
	rest      = time.Second
	look      = 30 * time.Second
	lookBlind = 2 * time.Second
)

// Time for another installer to complete a write that is not atomic. Linkerd's truncates the file, or unlinks it first.
const (
	settleMissing = 200 * time.Millisecond
	settleInvalid = 2 * time.Second
)

// keep looks at the folder until something changes, and puts the file right. It returns
// how long to wait before it is called again.
func (c *Conflist) keep(ctx context.Context, first bool) (time.Duration, error) {
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return rest, err
	}
	var events <-chan fsnotify.Event
	wait := lookBlind
	if notify, err := c.newWatcher(); err == nil {
		defer notify.Close()
		if notify.Add(c.dir) == nil {
			events, wait = notify.Events, look
		}
		go func() { // events that were lost are made up for by the next look
			for range notify.Errors {
			}
		}()
	}
	for {
		if c.settle(ctx); ctx.Err() != nil {
			return 0, nil
		}
		before := c.chained()
		wrote, err := c.write()
		if errors.Is(err, errChanged) {
			continue
		}
		if err = errors.Join(err, c.linkAlias()); err != nil {
			return rest, err
		}
		switch path, chained := filepath.Join(c.dir, File), c.chained(); {
		case !slices.Equal(before, chained):
			c.log.Info("chained plugins of other installers changed", "file", path, "plugins", chained)
		case wrote && !first:
			c.log.Warn("the network configuration was changed or removed externally; rewrote it", "file", path)
		case wrote:
			c.log.Info("network configuration written", "file", path)
		}
		c.setProblems(review(c.dir))
		if wrote && !first {
			return rest, nil
		}
		first = false
		select {
		case <-ctx.Done():
			return 0, nil
		case ev := <-events:
			if ev.Name == c.dir {
				return rest, nil // the folder itself went away
			}
		case <-time.After(wait):
			return 0, nil // and watch anew: the folder may be another one
		}
	}
}

func (c *Conflist) chained() []string {
	if c.last == nil {
		return nil
	}
	return c.last.chained()
}

// settle waits a limited time for a missing or invalid file to become valid.
func (c *Conflist) settle(ctx context.Context) {
	for began := time.Now(); ; {
		_, err := readConflist(filepath.Join(c.dir, File))
		timeout := settleInvalid
		if errors.Is(err, fs.ErrNotExist) {
			timeout = settleMissing
		}
		if err == nil || time.Since(began) >= timeout || errors.Is(err, fs.ErrNotExist) && c.last == nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// write corrects the file and reports whether it had to. A file that is missing, invalid or without Causeway's plugin
// gets the chained plugins that it last had, so that no pod starts outside its mesh.
func (c *Conflist) write() (bool, error) {
	path := filepath.Join(c.dir, File)
	have, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if lists := inherited(c.dir); err != nil && len(lists) > 0 && lists[len(lists)-1].path > path {
		return false, nil // File would take precedence over the list that has the mesh's plugin
	}
	if l, err := parseConflist(path, have); err == nil && l.index(Plugin) >= 0 {
		c.last = l
	}
	want := merge(c.content, c.last, c.oldRuntime())
	if c.canCollapse() {
		want = Collapse(want)
	}
	if sameJSON(have, want) {
		return false, nil
	}
	return true, replaceFile(path, have, want)
}

// oldRuntime reports whether the runtime may reject a result of CNI 1.1.0. Such a runtime ignores cniVersions, but
// Multus's thin plugin does not, and it returns its delegate's result unconverted.
func (c *Conflist) oldRuntime() bool {
	if c.Runtime == nil {
		return false
	}
	version, known := c.Runtime()
	if !known {
		return c.last == nil || c.last.keys["cniVersions"] == nil
	}
	return strings.HasPrefix(version, "containerd://1.") || strings.HasPrefix(version, "docker://")
}

func (c *Conflist) setProblems(problems []string) {
	c.mu.Lock()
	old := c.problems
	c.problems, c.err = problems, nil
	c.mu.Unlock()
	for _, p := range problems {
		if !slices.Contains(old, p) {
			c.log.Warn("another network configuration takes precedence", "directory", c.dir, "problem", p)
		}
	}
}

// RemoveConflist removes Causeway's network configurations from the folder dir. It returns what it did.
func RemoveConflist(dir string) (done []string, err error) {
	paths := []string{filepath.Join(dir, TakeoverFile), filepath.Join(dir, File)}
	for _, l := range inherited(dir) {
		paths = append(paths, l.path)
	}
	for _, path := range paths {
		switch err := os.Remove(path); {
		case err == nil:
			done = append(done, "network configuration "+path+" removed")
		case !errors.Is(err, fs.ErrNotExist):
			return done, err
		}
	}
	if len(done) > 0 {
		done = append(done, remainingCopies(dir)...)
	}
	return done, nil
}
