package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containernetworking/cni/libcni"

	"github.com/causeway-net/causeway/test/sandbox"
)

// list returns a network configuration list with plugins of the given types.
func list(version, types string) string {
	var plugins []string
	for _, t := range strings.Fields(types) {
		plugins = append(plugins, fmt.Sprintf(`{"type": %q, "setting": 12345678901234567890}`, t))
	}
	return fmt.Sprintf(`{"name": %q, "cniVersion": %q, "plugins": [%s]}`, Network, version, strings.Join(plugins, ", "))
}

// chain returns the CNI version and the plugins that a runtime finds in a file.
func chain(path string) string {
	l, err := libcni.ConfListFromFile(path)
	if err != nil {
		return err.Error()
	}
	out := l.CNIVersion
	for _, p := range l.Plugins {
		out += " " + p.Network.Type
	}
	return out
}

// edited returns a list as a mesh's installer rewrites it: "+TYPE" appends a plugin, and "-TYPE" removes it.
func edited(t *testing.T, content, change string) string {
	t.Helper()
	var keys map[string]any
	must(t, json.Unmarshal([]byte(content), &keys))
	plugins := slices.DeleteFunc(keys["plugins"].([]any), func(p any) bool { return p.(map[string]any)["type"] == change[1:] })
	if change[0] == '+' {
		plugins = append(plugins, map[string]any{"type": change[1:]})
	}
	keys["plugins"] = plugins
	data, err := json.Marshal(keys)
	must(t, err)
	return string(data)
}

func edit(t *testing.T, dir, name, change string) {
	t.Helper()
	must(t, writeFile(filepath.Join(dir, name), []byte(edited(t, get(t, dir, name), change)), 0o644))
}

func TestMerge(t *testing.T) {
	const own = "causeway-cni portmap bandwidth"
	for name, c := range map[string]struct{ have, runtime, want string }{
		"appended":             {have: list("1.0.0", own+" istio-cni"), want: "1.0.0 " + own + " istio-cni"},
		"inserted":             {have: list("1.1.0", "a causeway-cni b portmap bandwidth c"), want: "1.0.0 a causeway-cni b portmap bandwidth c"},
		"older version":        {have: list("0.3.1", own+" a"), want: "0.3.1 " + own + " a"},
		"older version alone":  {have: list("0.3.1", own), want: "1.1.0 " + own},
		"own plugins missing":  {have: list("1.0.0", "causeway-cni a"), want: "1.0.0 " + own + " a"},
		"own plugins shuffled": {have: list("1.0.0", "bandwidth causeway-cni causeway-cni portmap"), want: "1.1.0 " + own},
		"another network":      {have: list("1.0.0", "ptp tuning"), want: "1.1.0 " + own},
		"entry without a type": {have: `{"plugins": [{"type": "causeway-cni"}, null, {}]}`, want: "1.1.0 " + own},
		"null":                 {have: "null", want: "1.1.0 " + own},
		"containerd 1.7":       {have: string(Content("")), runtime: "containerd://1.7.27", want: "1.0.0 " + own},
		"containerd 2":         {have: list("1.0.0", own), runtime: "containerd://2.1.4-k3s1", want: "1.1.0 " + own},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, File)
			must(t, os.WriteFile(path, []byte(c.have), 0o600))
			for i := range 2 { // the second agent has nothing to change
				l := &Conflist{dir: dir, content: Content("/run/other.sock"), Runtime: func() (string, bool) { return c.runtime, true }}
				if wrote, err := l.write(); err != nil || wrote != (i == 0) {
					t.Fatalf("start %d: wrote %v, %v", i, wrote, err)
				}
			}
			if got := chain(path); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
			got, foreign := get(t, dir, File), len(strings.Fields(c.want))-4
			if !strings.Contains(got, "/run/other.sock") || strings.Count(got, "12345678901234567890") != foreign {
				t.Errorf("want Causeway's settings in its entries, and the others unchanged: %s", got)
			}
			if st, err := os.Stat(path); err != nil || st.Mode().Perm() != 0o600 {
				t.Errorf("the mode has changed: %v", err)
			}
		})
	}
}

func TestConcurrentEditIsNotLost(t *testing.T) {
	dir := t.TempDir()
	put(t, dir, File, "edited")
	for _, old := range [][]byte{nil, []byte("read")} {
		if err := replaceFile(filepath.Join(dir, File), old, []byte("ours")); !errors.Is(err, errChanged) || get(t, dir, File) != "edited" {
			t.Errorf("after reading %q: %v", old, err)
		}
	}
}

func TestMeshInstaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		path := filepath.Join(dir, File)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		c := NewConflist(dir, "", func() error { return nil }, slog.New(slog.DiscardHandler))
		c.newWatcher = withoutInotify
		go func() { done <- c.Run(ctx) }()
		defer func() { cancel(); must(t, <-done) }()
		await := func(what, want string) {
			t.Helper()
			sandbox.Wait{Interval: 5 * time.Millisecond}.Until(t, what, func() bool { return chain(path) == want })
		}
		const alone, meshed = "1.1.0 causeway-cni portmap bandwidth", "1.0.0 causeway-cni portmap bandwidth linkerd-cni"
		await("the file is written", alone)
		edit(t, dir, File, "+linkerd-cni")
		await("the entry stays", meshed)
		must(t, os.Remove(path))
		await("a removed file returns with the entry", meshed)

		// Linkerd's cleanup writes in place, so the file is empty for a moment.
		cleaned := edited(t, get(t, dir, File), "-linkerd-cni")
		f, err := os.Create(path)
		must(t, err)
		defer f.Close()
		time.Sleep(rest + settleMissing) // the agent sees the empty file
		_, err = f.WriteString(cleaned)
		must(t, err)
		await("the entry stays removed", alone)
	})
}
