package takeover

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
)

const clock = "15:04:05.000"

// timeline prints what happens, and owns the log directory.
type timeline struct {
	t    *testing.T
	dir  string
	file *os.File

	mu             sync.Mutex
	actions, steps []event // of the test, and of the agents
}

type event struct {
	at   time.Time
	text string
}

// newTimeline creates a directory for this run below parent, and points the link "latest" to it.
func newTimeline(t *testing.T, parent string) *timeline {
	name := time.Now().Format("20060102-150405")
	dir, err := filepath.Abs(filepath.Join(parent, name))
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	if err == nil {
		os.Remove(filepath.Join(parent, "latest"))
		err = os.Symlink(name, filepath.Join(parent, "latest"))
	}
	if err != nil {
		t.Fatal(err)
	}
	l := &timeline{t: t, dir: dir}
	l.file = l.create("timeline.txt")
	l.printf("logs are in %s", dir)
	t.Cleanup(func() {
		l.printf("logs are in %s", dir)
		l.file.Close()
	})
	return l
}

func (l *timeline) path(name string) string { return filepath.Join(l.dir, name) }

func (l *timeline) create(name string) *os.File {
	f, err := os.Create(l.path(name))
	if err != nil {
		l.t.Fatal(err)
	}
	return f
}

func (l *timeline) printf(format string, args ...any) {
	fmt.Fprintf(io.MultiWriter(os.Stdout, l.file), "%s %s\n", time.Now().Format(clock), fmt.Sprintf(format, args...))
}

// detail is printf for the file only.
func (l *timeline) detail(format string, args ...any) {
	fmt.Fprintf(l.file, "%s %s\n", time.Now().Format(clock), fmt.Sprintf(format, args...))
}

func (l *timeline) action(format string, args ...any) { l.add(&l.actions, "== ", format, args...) }
func (l *timeline) step(format string, args ...any)   { l.add(&l.steps, "", format, args...) }

func (l *timeline) add(events *[]event, prefix, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := event{time.Now(), fmt.Sprintf(format, args...)}
	*events = append(*events, e)
	l.printf("%s%s", prefix, e.text)
}

// during names the action and the step that began last before a time.
func (l *timeline) during(at time.Time) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var parts []string
	for _, events := range [][]event{l.actions, l.steps} {
		for _, e := range slices.Backward(events) {
			if !e.at.After(at) {
				parts = append(parts, fmt.Sprintf("%q +%v", e.text, at.Sub(e.at).Round(time.Millisecond)))
				break
			}
		}
	}
	return strings.Join(parts, ", ")
}

// record saves the route changes of nodes and ToRs, the containers' logs, and after a failure the cluster's state.
func (s *scenario) record(ctx context.Context) {
	monitor := []string{"ip", "-ts", "monitor", "route", "link", "address", "neigh"}
	follow := func(name string, command func(context.Context) *exec.Cmd, start func(*exec.Cmd) error) {
		out := s.log.create(name + "-ip-monitor.txt")
		s.background(ctx, func(ctx context.Context) {
			defer out.Close()
			cmd := command(ctx)
			cmd.Stdout, cmd.Stderr = out, out
			if err := start(cmd); err != nil {
				fmt.Fprintln(out, err)
				return
			}
			_ = cmd.Wait() // ctx kills it
		})
	}
	for _, n := range s.c.Nodes() {
		follow(n.Name(), func(ctx context.Context) *exec.Cmd { return exec.CommandContext(ctx, monitor[0], monitor[1:]...) }, n.Start)
		s.background(ctx, func(ctx context.Context) { s.copyPodLogs(ctx, n) })
	}
	for _, tor := range []cluster.Router{s.c.ToR(1), s.c.ToR(2)} {
		follow(tor.Name(), func(ctx context.Context) *exec.Cmd { return tor.Command(ctx, monitor...) }, (*exec.Cmd).Start)
	}
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.saveState(context.WithoutCancel(ctx), "end")
		}
	})
}

// saveState saves the routes, rules and objects of this moment to a subdirectory.
func (s *scenario) saveState(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	dir := s.log.path(name)
	if err := s.c.CollectLogs(ctx, dir); err != nil {
		s.t.Error(err)
	}
	kinds := []string{"nodes"}
	for _, kind := range []string{"ipamblocks", "blockaffinities", "ipamhandles", "felixconfigurations"} {
		kinds = append(kinds, kind+".crd.projectcalico.org")
	}
	out, err := s.c.Kubectl(ctx, "get", "-o", "yaml", "--request-timeout=20s", strings.Join(kinds, ","))
	if err != nil {
		out += err.Error()
	}
	if err := os.WriteFile(filepath.Join(dir, "calico-v1.yaml"), []byte(out), 0o644); err != nil {
		s.t.Error(err)
	}
}

// copyPodLogs follows the containers' logs, because kubelet deletes those of deleted pods and of old containers.
// All containers of one name on a node share a file.
func (s *scenario) copyPodLogs(ctx context.Context, n *cluster.Node) {
	sources := map[string]*os.File{}
	var order []string
	for running := true; running; {
		running = pause(ctx, 500*time.Millisecond)
		files, _ := filepath.Glob(n.Path("/var/log/pods/*-*_*_*/*/*.log")) // the test pods' namespaces have no hyphen
		for _, file := range files {
			if sources[file] != nil {
				continue
			}
			if f, err := os.Open(file); err == nil {
				sources[file], order = f, append(order, file)
			}
		}
		for _, file := range order {
			if err := appendRest(s.log.path(n.Name()+"-"+filepath.Base(filepath.Dir(file))+".log"), sources[file]); err != nil {
				s.t.Error(err)
				running = false
			}
		}
	}
	for _, f := range sources {
		f.Close()
	}
}

func appendRest(to string, from io.Reader) error {
	text, err := io.ReadAll(from)
	if err != nil || len(text) == 0 {
		return err
	}
	f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write(text)
	return err
}
