package file

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// TestCheck checks that a directory and a separate file are read as one datastore, and that each problem names its
// file.
func TestCheck(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("a.yaml", poolManifest("a", "10.1.0.0/16")+"---\n"+poolManifest("overlaps", "10.1.2.0/24"))
	write("b.yaml", poolManifest("bad", "10.2.0.0/33"))
	if err := os.Mkdir(filepath.Join(dir, "more"), 0o755); err != nil {
		t.Fatal(err)
	}
	beside := write("more/c.json", `{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "N1"}}`)
	r, err := Check([]string{dir, beside}, watch.Options{Policy: true})
	if err != nil {
		t.Fatal(err)
	}
	var in []string
	for _, o := range r.Accepted {
		in = append(in, o.Key.String())
	}
	if got := strings.Join(in, ", "); got != "IPPool a, Node n1" {
		t.Errorf("accepted objects: %s", got)
	}
	for _, want := range []string{"a.yaml document 2: IPPool overlaps: .spec.cidr: is", "b.yaml document 1: IPPool bad: .spec.cidr: is", "more: is not read: it is a subdirectory"} {
		if !strings.Contains(fmt.Sprint(r.Problems), want) {
			t.Errorf("problems are %v, want %s", r.Problems, want)
		}
	}
	if len(r.Problems) != 3 {
		t.Errorf("problems are %v, want three", r.Problems)
	}
	r, err = Check([]string{write("empty.yaml", "# nothing yet\n")}, watch.Options{})
	if err != nil || len(r.Problems) != 1 || !r.Problems[0].Ignored || !strings.HasSuffix(r.Problems[0].String(), "empty.yaml: is empty; if it should not be, save it again") {
		t.Errorf("a file without an object: %v, %v", r.Problems, err)
	}
	empty := t.TempDir()
	if _, err := Check([]string{empty}, watch.Options{}); err == nil || !strings.Contains(err.Error(), "contains no manifest") {
		t.Errorf("an empty folder: %v", err)
	}
	if _, err := Check([]string{filepath.Join(dir, "nosuch.yaml")}, watch.Options{}); err == nil {
		t.Error("no error for a missing file")
	}
}
