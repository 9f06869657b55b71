package docs_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
)

// TestManifests checks that the example manifests in the docs are valid and would be applied unchanged.
func TestManifests(t *testing.T) {
	pages, err := filepath.Glob("*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range manifests(string(text)) {
			if strings.Contains(block, "kind: CalicoNodeStatus") {
				continue // the file datastore does not support this kind
			}
			found++
			path := filepath.Join(t.TempDir(), "sample.yaml")
			if err := os.WriteFile(path, []byte(block), 0o644); err != nil {
				t.Fatal(err)
			}
			r, err := file.Check([]string{path}, watch.Options{Policy: true})
			if err != nil || len(r.Problems) > 0 || len(r.Accepted) != strings.Count(block, "apiVersion:") {
				t.Errorf("%s: %v %v\n%s", page, r.Problems, err, block)
			}
		}
	}
	if found < 4 {
		t.Errorf("only %d manifests were found", found)
	}
}

// manifests returns the indented code blocks of a page that contain projectcalico.org/v3 objects. Of a block with a
// here-document it returns that document.
func manifests(page string) (out []string) {
	var block strings.Builder
	for line := range strings.Lines(page + "\nend\n") {
		if strings.TrimSpace(line) == "" || strings.HasPrefix(line, "    ") {
			block.WriteString(line)
			continue
		}
		if text := block.String(); strings.Contains(text, "apiVersion: projectcalico.org/v3") {
			if _, document, found := strings.Cut(text, "<<EOF\n"); found {
				text, _, _ = strings.Cut(document, "    EOF\n")
			}
			out = append(out, text)
		}
		block.Reset()
	}
	return out
}

// TestUpgrade checks that each object of release 0.1.0 is still in the manifest, or that the upgrade guide covers its
// removal.
func TestUpgrade(t *testing.T) {
	read := func(name string) string {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	kept := map[string]bool{}
	for document := range strings.SplitSeq(read("../deploy/causeway.yaml"), "\n---\n") {
		var o metav1.PartialObjectMetadata
		if err := yaml.Unmarshal([]byte(document), &o); err != nil {
			t.Fatal(err)
		}
		kept[o.Kind+"/"+o.Name] = true
	}
	install := read("guides/upgrade.md")
	for _, object := range strings.Fields(read("../test/docs/testdata/objects-3af8cfb.txt")) {
		kind, name, _ := strings.Cut(object, "/")
		if !kept[object] && !(strings.Contains(install, strings.ToLower(kind)) && strings.Contains(install, name)) {
			t.Errorf("%s stays after an upgrade", object)
		}
	}
}
