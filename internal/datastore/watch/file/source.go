// Package file owns the standalone datastore: a folder of manifests, watched. It turns what
// the files say into snapshots and publishes each one that differs from the last.
//
// An addition or a change takes effect within milliseconds of the write. What would remove
// an object is believed only when its file has stood unchanged for half a second and is
// well-formed, so that a file that is being written, truncated or replaced removes nothing.
// A folder that vanishes or cannot be read removes nothing at all (I4).
package file

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/egressresolver"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// debounce gathers the events of one write.
	debounce = 20 * time.Millisecond
	// pollTime is how often all files are compared with what was read, for file systems
	// that do not tell; pollFast is used while inotify is not to be had or a folder is
	// away.
	pollTime = 5 * time.Second
	pollFast = 250 * time.Millisecond
	// blockRest is how long a block that is in force is left unread after it was read:
	// its file is rewritten with every few addresses, which changes nothing here.
	blockRest = 200 * time.Millisecond
	// trustAge is how much older than its reading a file's mtime must be for an equal
	// mtime to mean equal content, whatever the clock's resolution.
	trustAge = 2 * time.Second
)

// Config of a Source.
type Config struct {
	Dir  string // required: the folder
	Node string // required: name of this node
	// SecretNamespace is where Secrets with passwords are; default "kube-system".
	SecretNamespace string
	Log             *slog.Logger // required
	// Publish is called from Run with each snapshot that differs from the one before;
	// required. It must not keep the source waiting for long.
	Publish func(*model.Snapshot)
	// Policy, if not nil, is called with each change of what concerns policy, one after the
	// other, from a goroutine of Run. Without it such manifests are not acted on.
	Policy func(*watch.PolicyUpdate)
	// Service, if not nil, is called with each Service that is new or has changed, and with nil when it is gone; and
	// ServicesRead when all that there are were told. Both must neither wait nor call back.
	Service      func(model.ServiceID, *model.Service)
	ServicesRead func()
	// LastValidDir, if set, is a directory in which the applied policy documents are kept for the next agent.
	LastValidDir string
	// Egress is called from Run with each egress update. Optional.
	Egress func(*model.EgressUpdate)
	// EgressBefore is watch.Publisher.EgressBefore.
	EgressBefore model.EgressConfig
	// Private is set if no other node reads the directory.
	Private bool
}

// Source watches a folder of manifests.
type Source struct {
	cfg     Config
	log     *slog.Logger
	opt     watch.Options
	folder  *folder
	watcher *fsnotify.Watcher // nil: polled only

	dirs      map[string]*dir // by prefix
	watched   map[string]identity
	deaf      map[string]string // folders that cannot be watched, and why
	publisher *watch.Publisher
	stale     bool      // something changed since the last snapshot was made
	started   time.Time // when the first scan was
	scanned   time.Time // when the last scan was
	readAt    map[string]time.Time
	later     background
	startup   startup
	pruned    bool // Config.LastValidDir has no copy of a deleted manifest

	policies *watch.Policies                // nil without Config.Policy
	inForce  map[model.Object]*watch.Object // as policies and services were told
	noticed  chan struct{}                  // policies' problems are others; capacity 1
	services *watch.Services                // nil without Config.Service
}

// dir is one of the folders that are read: the manifests, IPAM's blocks and the WireGuard keys.
type dir struct {
	prefix  string // of the names of its files
	path    string
	id      identity // of the folder whose files are known
	problem string   // why what is known of it is out of date
	notRead []model.Problem
}

// New makes a Source. It reads nothing yet.
func New(cfg Config) (*Source, error) {
	switch {
	case cfg.Dir == "":
		return nil, errors.New("file.Config: Dir is required")
	case cfg.Node == "":
		return nil, errors.New("file.Config: Node is required")
	case cfg.Log == nil:
		return nil, errors.New("file.Config: Log is required")
	case cfg.Publish == nil:
		return nil, errors.New("file.Config: Publish is required")
	}
	cfg.Dir = filepath.Clean(cfg.Dir)
	s := &Source{
		cfg: cfg, log: cfg.Log.With("datastore", "file://"+cfg.Dir),
		opt:     watch.Options{Node: cfg.Node, SecretNamespace: cfg.SecretNamespace, Policy: cfg.Policy != nil, PrivateDirectory: cfg.Private},
		watched: map[string]identity{}, deaf: map[string]string{}, readAt: map[string]time.Time{},
		inForce: map[model.Object]*watch.Object{}, noticed: make(chan struct{}, 1),
		later: background{done: make(chan readResult, 1)}, startup: startup{complete: map[string]bool{}},
	}
	if cfg.Policy != nil {
		s.policies = watch.NewPolicies(s.opt, cfg.Policy, func() {
			select {
			case s.noticed <- struct{}{}:
			default:
			}
		})
	}
	if cfg.Service != nil {
		s.services = watch.NewServices(cfg.Service)
	}
	s.folder = newFolder(s.opt)
	s.publisher = &watch.Publisher{Options: s.opt, Log: s.log, Publish: cfg.Publish, EgressBefore: cfg.EgressBefore}
	if cfg.Egress != nil {
		resolver := egressresolver.New(cfg.Node, true)
		s.publisher.Egress = func(c egressresolver.Config) {
			resolver.SetConfig(c)
			if u := resolver.Take(); u != nil {
				cfg.Egress(u)
			}
		}
	}
	s.dirs = map[string]*dir{
		"":          {path: cfg.Dir},
		blockFolder: {prefix: blockFolder, path: filepath.Join(cfg.Dir, blockFolder)},
		keyFolder:   {prefix: keyFolder, path: filepath.Join(cfg.Dir, keyFolder)},
		portFolder:  {prefix: portFolder, path: filepath.Join(cfg.Dir, portFolder)},
	}
	return s, nil
}

// Policies is where this node says what it knows of itself: attached pods and interfaces. It
// is nil without Config.Policy.
func (s *Source) Policies() *watch.Policies { return s.policies }

func (s *Source) String() string { return "watch file://" + s.cfg.Dir }

// Run publishes snapshots until ctx is cancelled. The first comes when the folder could be
// read; before that nothing is published, for nothing is known.
func (s *Source) Run(ctx context.Context) error {
	var events <-chan fsnotify.Event
	var failures <-chan error
	w, err := fsnotify.NewWatcher()
	if err != nil {
		s.log.Warn("inotify is unavailable; polling the directory", "error", err)
	} else {
		s.watcher = w
		defer w.Close()
		events, failures = w.Events, w.Errors
	}
	if s.policies != nil {
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { s.policies.Run(ctx) })
	}
	return s.follow(ctx, events, failures)
}

// follow reads the directory, and then each change.
func (s *Source) follow(ctx context.Context, events <-chan fsnotify.Event, failures <-chan error) error {
	s.started = time.Now()
	s.scan()
	s.publish()
	dirty := map[string]bool{} // true: replaced by a rename, and nothing else
	var rescan bool
	var due time.Time // when dirty is looked at; zero: nothing is dirty
	soon := func(wait time.Duration) {
		if at := time.Now().Add(wait); due.IsZero() || at.Before(due) {
			due = at
		}
	}
	for {
		gather, settle, poll := after(due), after(s.folder.next()), after(s.scanned.Add(s.pollTime()))
		select {
		case <-ctx.Done():
			return nil
		case e, ok := <-events:
			if !ok {
				return errors.New("inotify ended")
			}
			switch name, all := s.concerns(e); {
			case all:
				rescan = true
				soon(debounce)
			case name != "":
				s.markDirty(dirty, name, e.Op)
				soon(debounce)
			}
		case err, ok := <-failures:
			if !ok {
				return errors.New("inotify ended")
			}
			s.log.Debug("inotify lost events; reading the directory again", "error", err)
			rescan = true
			soon(debounce)
		case x := <-s.later.done:
			s.finished(x)
			s.publish()
		case <-s.noticed:
			s.stale = true
			s.publish()
		case <-gather:
			due = time.Time{}
			if rescan {
				s.scan()
				rescan = false
			}
			if rest := s.readDirty(dirty); rest > 0 {
				soon(rest)
			}
			s.publish()
		case <-settle:
			s.settle(time.Now())
			s.publish()
		case <-poll:
			s.scan()
			s.publish()
		}
	}
}

// readDirty reads files that have changed. Those that should still be left alone stay dirty; rest is for how long, or 0.
func (s *Source) readDirty(dirty map[string]bool) (rest time.Duration) {
	for name, replaced := range dirty {
		if wait := s.rest(name); wait > 0 {
			if rest == 0 || wait < rest {
				rest = wait
			}
			continue
		}
		delete(dirty, name)
		s.read(name, 0)
		if replaced {
			s.acceptTail(name)
		}
	}
	return rest
}

// settle decides about files that have stood as they are for long enough.
func (s *Source) settle(now time.Time) {
	for _, name := range s.folder.waiting(now) {
		s.read(name, 0)
	}
	s.folder.settle(now)
}

// after is a channel that delivers at t, or never for the zero time.
func after(t time.Time) <-chan time.Time {
	if t.IsZero() {
		return nil
	}
	return time.After(time.Until(t))
}

// rest is how long a file should still be left alone.
func (s *Source) rest(name string) time.Duration {
	f := s.folder.files[name]
	if !strings.HasPrefix(name, blockFolder) || f == nil || f.state != present || len(f.held) == 0 {
		return 0
	}
	return blockRest - time.Since(s.readAt[name])
}

func (s *Source) pollTime() time.Duration {
	if !s.startup.done || s.watcher == nil || len(s.deaf) > 0 || s.dirs[""].problem != "" || s.dirs[blockFolder].problem != "" {
		return pollFast
	}
	return pollTime
}

// concerns says which file an event is about, or that all must be looked at.
func (s *Source) concerns(e fsnotify.Event) (name string, all bool) {
	path := filepath.Clean(e.Name)
	blocks, keys, ports := s.dirs[blockFolder].path, s.dirs[keyFolder].path, s.dirs[portFolder].path
	if path == s.cfg.Dir || path == blocks || path == keys || path == ports || path == filepath.Dir(blocks) {
		return "", true
	}
	base := filepath.Base(path)
	if strings.HasPrefix(base, "..") { // a mounted ConfigMap changes by its "..data" link
		return "", true
	}
	if !isManifest(base) {
		return "", false
	}
	switch filepath.Dir(path) {
	case s.cfg.Dir:
		return base, false
	case blocks:
		return blockFolder + base, false
	case keys:
		return keyFolder + base, false
	case ports:
		return portFolder + base, false
	}
	return "", false
}

// scan looks at all files, and reads those that changed.
func (s *Source) scan() {
	s.scanned = time.Now()
	s.rewatch()
	s.scanDir(s.dirs[""])
	s.scanDir(s.dirs[blockFolder])
	s.scanDir(s.dirs[keyFolder])
	s.scanDir(s.dirs[portFolder])
}

// rewatch watches the folders that are there, anew where another took a place.
func (s *Source) rewatch() {
	if s.watcher == nil {
		return
	}
	blocks := s.dirs[blockFolder].path
	for _, path := range []string{s.cfg.Dir, filepath.Dir(blocks), blocks, s.dirs[keyFolder].path, s.dirs[portFolder].path} {
		st, err := os.Stat(path)
		if err != nil || !st.IsDir() {
			delete(s.watched, path)
			delete(s.deaf, path)
			continue
		}
		id := identityOf(st)
		if s.watched[path] == id && slices.Contains(s.watcher.WatchList(), path) {
			continue
		}
		_ = s.watcher.Remove(path) // of the folder that was there before, if any
		if err := s.watcher.Add(path); err != nil {
			if s.deaf[path] != err.Error() {
				s.log.Warn("cannot watch the directory; polling it", "path", path, "error", err)
			}
			s.deaf[path] = err.Error()
			delete(s.watched, path)
			continue
		}
		s.watched[path] = id
		delete(s.deaf, path)
	}
}

// scanDir reads one folder. One that is away, cannot be read or was replaced by an empty
// one keeps what it held.
func (s *Source) scanDir(d *dir) {
	names, others, id, err := list(d.path)
	now := time.Now()
	if d.prefix == "" {
		var left []model.Problem
		if err == nil {
			left = notRead(d.path, "", withoutIPAM(others))
		}
		if err == nil && len(names) == 0 && len(left) == 0 {
			left = []model.Problem{{Object: model.Object{Kind: "Folder", Name: d.path}, Message: errEmpty.Error()}}
		}
		if !slices.Equal(left, d.notRead) {
			d.notRead, s.stale = left, true
		}
	}
	problem := ""
	switch {
	case err != nil && errors.Is(err, fs.ErrNotExist) && d.prefix != "" && !s.folder.holds(d.prefix):
		names, id = nil, identity{} // IPAM makes it with the first block
	case err != nil:
		problem = fmt.Sprintf("cannot be read: %v; its objects stay applied", err)
	case len(names) == 0 && d.id != (identity{}) && id != d.id && s.folder.holds(d.prefix):
		problem = "was replaced by an empty directory; its objects stay applied until it contains a manifest"
	}
	if problem != d.problem {
		d.problem, s.stale = problem, true
	}
	if problem != "" {
		for name := range s.folder.files {
			if inFolder(name, d.prefix) && !s.later.has(name) {
				s.folder.unreadable(name, nil, now)
			}
		}
		return
	}
	d.id = id
	seen := make(map[string]bool, len(names))
	for _, base := range names {
		seen[d.prefix+base] = true
		s.look(d.prefix + base)
	}
	for name := range s.folder.files {
		if inFolder(name, d.prefix) && !seen[name] && !s.later.has(name) {
			s.folder.missing(name, now)
		}
	}
}

func (s *Source) path(name string) string { return filepath.Join(s.cfg.Dir, filepath.FromSlash(name)) }

// look reads a file unless it is surely as it was.
func (s *Source) look(name string) {
	f, known := s.folder.files[name]
	if known && f.state == present {
		st, err := os.Stat(s.path(name))
		if err == nil && printOf(st) == f.print && s.readAt[name].Sub(st.ModTime()) > trustAge {
			return
		}
	}
	age := time.Duration(0)
	if s.publisher.Last() == nil && !known { // at the start, a file that is old is not being written
		if st, err := os.Stat(s.path(name)); err == nil {
			age = min(max(0, time.Since(st.ModTime())), time.Minute)
		}
	}
	s.read(name, age)
}

// read takes in what a file holds, at once or, if it is large, in the background.
func (s *Source) read(name string, age time.Duration) {
	if s.later.has(name) {
		return
	}
	if !s.startup.done && s.folder.files[name] == nil {
		s.loadLastValid(name)
	}
	if s.large(name) {
		s.postpone(name, age)
		return
	}
	s.take(s.reading(name, age, false)())
}

// reading returns the work of reading a file, which may be done in any goroutine. moving is folder.moving.
func (s *Source) reading(name string, age time.Duration, moving bool) func() readResult {
	path, f, away := s.path(name), s.folder.file(name), s.dirOf(name).problem != ""
	return func() readResult {
		now := time.Now()
		moving := moving || f.awaitsWriter(path, now)
		data, print, err := readFile(path)
		switch {
		case err == nil:
			return readResult{f.observed(data, print, now, age).settled(now, moving), now}
		case !errors.Is(err, fs.ErrNotExist), isLink(path): // to nowhere
			return readResult{f.unread(err, now), time.Time{}}
		case away || !isDir(filepath.Dir(path)): // gone with its folder: scanDir decides
			return readResult{f.unread(nil, now), time.Time{}}
		}
		return readResult{f.missed(now).settled(now, moving), time.Time{}}
	}
}

// take takes in what was seen of a file.
func (s *Source) take(x readResult) {
	if x.file.state == present {
		s.readAt[x.file.name] = x.at
	} else {
		delete(s.readAt, x.file.name)
	}
	s.folder.put(x.file)
}

func (s *Source) dirOf(name string) *dir {
	for _, prefix := range []string{blockFolder, keyFolder, portFolder} {
		if strings.HasPrefix(name, prefix) {
			return s.dirs[prefix]
		}
	}
	return s.dirs[""]
}

// publish tells what has changed, and makes a snapshot if that concerns it.
func (s *Source) publish() {
	s.checkStartup(time.Now())
	s.stale = s.stale || s.folder.joined.stale
	if s.startup.writing || !s.stale && len(s.folder.joined.changed) == 0 {
		return
	}
	if s.publisher.Last() == nil {
		if s.dirs[""].problem != "" {
			s.publisher.Report(s.input().Problems)
			return // nothing is known yet
		}
		if s.later.busy() || !s.folder.next().IsZero() && time.Since(s.started) < settleTime {
			return // a file is perhaps being written
		}
		s.stale = true
	}
	s.saveLastValid()
	s.tellObjects()
	if !s.stale {
		return
	}
	s.stale = false
	in := s.input()
	if s.policies != nil {
		in.Problems = append(in.Problems, s.policies.Problems()...)
		in.HasDomains = s.policies.HasDomains()
	}
	s.publisher.Update(in)
}

// input is what the files say, and what is wrong with their folders.
func (s *Source) input() watch.Input {
	in := s.folder.joined.input()
	in.GatewaysRead.Pending, in.EgressPoliciesRead.Pending = !s.startup.done, !s.startup.done
	for _, d := range s.dirs {
		in.Problems = append(in.Problems, d.notRead...)
		if d.problem != "" {
			in.Problems = append(in.Problems, model.Problem{
				Object: model.Object{Kind: "Folder", Name: d.path}, Message: d.problem,
			})
		}
	}
	return in
}

// listener takes objects one by one.
type listener interface {
	Set(*watch.Object)
	Remove(model.Object)
}

// listener returns who is told of objects of the kind, or nil.
func (s *Source) listener(kind string) listener {
	switch {
	case s.policies != nil && watch.PolicyObject(kind):
		return s.policies
	case s.services != nil && watch.ServiceObject(kind):
		return s.services
	}
	return nil
}

// tellObjects tells which objects are others than before.
func (s *Source) tellObjects() {
	if s.policies != nil {
		defer s.policies.Batch()()
	}
	changed := s.folder.joined.takeChanged()
	for key := range changed {
		to := s.listener(key.Kind)
		if to == nil {
			continue
		}
		was, told := s.inForce[key]
		switch o, ok := s.folder.joined.effective(key); {
		case ok && was != o.Object:
			s.inForce[key] = o.Object
			to.Set(o.Object)
		case !ok && told:
			delete(s.inForce, key)
			to.Remove(key)
		}
	}
	s.inForce = shrunk(s.inForce, len(changed))
	if s.policies != nil {
		s.policies.SetPending(s.startup.pending)
	}
	if s.services != nil {
		s.cfg.ServicesRead()
	}
}
