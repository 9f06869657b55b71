package file

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// CheckRepository is Check for the files of a cluster. It reads subdirectories, pipes, and stdin for the path "-". It skips
// the objects of other programs. If a path has the Node of a standalone agent, it returns the result of Check.
func CheckRepository(paths []string, stdin io.Reader, opt watch.Options) (Result, error) {
	if slices.ContainsFunc(paths, isDatastore) {
		return Check(paths, opt)
	}
	opt.Repository = true
	opt.NamespaceLabels = true // the rules of Kubernetes apply, and not those of a directory datastore
	r := &repository{checker: newChecker(opt), skipped: map[string]int{}, patches: map[string]bool{}}
	for _, path := range paths {
		if err := r.read(filepath.Clean(path), stdin); err != nil {
			return Result{}, err
		}
	}
	for _, f := range r.files {
		for _, raw := range f.raw {
			for _, kind := range cmp.Or(f.parsed[raw.text], &document{}).skipped {
				r.skipped[kind]++
			}
		}
	}
	out := r.result()
	out.Skipped = r.skipped
	return out, nil
}

// isDatastore reports whether path is a file with a Node, or a directory with such a file, as that of an agent is.
func isDatastore(path string) bool {
	if !isDir(path) {
		return hasNode(path)
	}
	names, _, _, _ := list(path) // the check reports an unreadable directory
	return slices.ContainsFunc(names, func(name string) bool { return hasNode(filepath.Join(path, name)) })
}

func hasNode(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false // a pipe can be opened only once
	}
	data, _, _ := readFile(path) // the check reports an unreadable file
	objects, _ := ParseManifests(path, []byte(data), "", watch.Options{})
	return slices.ContainsFunc(objects, func(m Manifest) bool { return m.Key.Kind == watch.KindNode })
}

type repository struct {
	*checker
	skipped map[string]int
	patches map[string]bool // the paths of Kustomize's patches, which are incomplete objects
}

func (r *repository) read(path string, stdin io.Reader) error {
	r.opt.RepositoryNamespace = ""
	if path == "-" {
		return r.readStream("standard input", stdin)
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return err
	case info.Mode()&os.ModeNamedPipe != 0:
		pipe, err := os.Open(path)
		if err != nil {
			return err
		}
		defer pipe.Close()
		return r.readStream(path, pipe)
	case !info.IsDir():
		r.readFile(path)
		return nil
	case isChart(path):
		return fmt.Errorf("%s is a Helm chart; run `helm template %[1]s | causewayctl check -`", path)
	}
	before := len(r.files) + len(r.unread)
	if err := r.walk(path, ""); err != nil {
		return err
	}
	if len(r.files)+len(r.unread) == before {
		return fmt.Errorf("%s: contains no manifest; the names of manifests end in .yaml, .yml or .json", path)
	}
	return nil
}

// readStream reads the output of a program. An empty one is an error, because the program has probably failed.
func (r *repository) readStream(name string, stream io.Reader) error {
	data, err := io.ReadAll(io.LimitReader(stream, maxFile+1))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	content, err := text(data)
	switch {
	case len(data) > maxFile:
		return fmt.Errorf("%s has more than %d bytes; split it", name, maxFile)
	case err != nil:
		return fmt.Errorf("%s: %w", name, err)
	case blank(content):
		return fmt.Errorf("%s is empty; check the command that writes it", name)
	}
	r.add(name, content)
	return nil
}

func isChart(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "Chart.yaml"))
	return err == nil
}

// walk reads a directory and its subdirectories. namespace is that of the nearest kustomization above it.
func (r *repository) walk(dir, namespace string) error {
	names, others, _, err := list(dir)
	if err != nil {
		return err
	}
	namespace = cmp.Or(r.readKustomization(dir), namespace)
	r.opt.RepositoryNamespace = namespace
	for _, name := range names {
		if path := filepath.Join(dir, name); r.patches[path] {
			r.skipped["Kustomize patch"]++
		} else {
			r.readFile(path)
		}
	}
	for _, entry := range others {
		path := filepath.Join(dir, entry.Name())
		switch {
		case strings.HasPrefix(entry.Name(), "."):
		case !entry.IsDir():
			if skipReason(path, entry) != "" {
				r.skipped["other file"]++
			}
		case isChart(path):
			r.skipped["Helm chart"]++
		default:
			if err := r.walk(path, namespace); err != nil {
				return err
			}
		}
	}
	return nil
}

// readKustomization records the patches of a directory's kustomization, and returns its namespace.
func (r *repository) readKustomization(dir string) string {
	var k struct {
		Namespace                string
		Patches, PatchesJSON6902 []struct{ Path string }
		PatchesStrategicMerge    []string
	}
	for _, name := range []string{"kustomization.yaml", "kustomization.yml", "Kustomization"} {
		if data, _, err := readFile(filepath.Join(dir, name)); err == nil {
			_ = yaml.Unmarshal([]byte(data), &k) // Kustomize reports its own syntax
		}
	}
	for _, patch := range slices.Concat(k.Patches, k.PatchesJSON6902) {
		r.patches[filepath.Join(dir, patch.Path)] = true
	}
	for _, path := range k.PatchesStrategicMerge {
		r.patches[filepath.Join(dir, path)] = true
	}
	return k.Namespace
}

// ownAPI matches the API groups that are checked or converted, and their usual misspellings.
var ownAPI = regexp.MustCompile(`(?i)calico|causeway|^operator\.tigera|metallb|^policy\.networking`)

// skip reports whether m is an object of another program, and records it. It gives other objects the repository's namespace.
func (d *document) skip(m map[string]any, opt watch.Options) bool {
	apiVersion, _ := m["apiVersion"].(string)
	kind, _ := m["kind"].(string)
	if isForeign(m, apiVersion, kind, opt) {
		d.skipped = append(d.skipped, cmp.Or(kind, "other file"))
		return true
	}
	key, _, _ := kindOf(kind, apiVersion, opt)
	meta, _ := m["metadata"].(map[string]any)
	namespaced := watch.Namespaced(key) || kind == watch.KindSecret
	if namespaced && meta != nil && meta["namespace"] == nil && opt.RepositoryNamespace != "" {
		meta["namespace"] = opt.RepositoryNamespace
	}
	return false
}

// isForeign is false for an object that may be Causeway's with a mistake in its kind or apiVersion.
func isForeign(m map[string]any, apiVersion, kind string, opt watch.Options) bool {
	group, _, _ := strings.Cut(apiVersion, "/")
	_, want, known := kindOf(kind, apiVersion, opt)
	switch {
	case ownAPI.MatchString(apiVersion), isMetalLBConfigMap(m):
		return false
	case kind == "":
		return m["metadata"] == nil || m["spec"] == nil // such as Helm's values
	case kind == watch.KindSecret:
		return m["sops"] != nil || apiVersion != want // an encrypted Secret has no valid values
	case known != nil:
		// Other programs have kinds of the same names, such as IPPool.
		return apiVersion != want && strings.Contains(group, ".") && group != "networking.k8s.io"
	}
	_, mistyped := foreign("", apiVersion, kind, opt)
	return !mistyped || group != "networking.k8s.io"
}
