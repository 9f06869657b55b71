package policycmd

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
)

// manifestReader reads the arguments of -f as kubectl does.
type manifestReader struct {
	stdin      io.Reader
	namespace  string
	explicit   bool // the namespace comes from -n, so no object may have another one
	recursive  bool
	standalone bool
	options    watch.Options
	skipped    []string // subdirectories
}

// contextNamespace returns the namespace of the kubeconfig's context.
func contextNamespace(cmd *cobra.Command) (string, error) {
	rules, overrides := clientcmd.NewDefaultClientConfigLoadingRules(), &clientcmd.ConfigOverrides{}
	rules.ExplicitPath, _ = cmd.Flags().GetString("kubeconfig") // without the flags, the defaults apply
	overrides.CurrentContext, _ = cmd.Flags().GetString("context")
	namespace, _, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, overrides).Namespace()
	return namespace, err
}

func (r *manifestReader) read(arguments []string) (out []file.Manifest, err error) {
	for _, argument := range arguments {
		paths, err := r.expand(argument)
		if err != nil {
			return nil, err
		}
		before := len(out)
		for _, path := range paths {
			found, err := r.readFile(path)
			if err != nil {
				return nil, err
			}
			out = append(out, found...)
		}
		if len(out) == before {
			return nil, fmt.Errorf("%s has no objects", argument)
		}
	}
	return out, nil
}

// expand returns the manifests of a directory, or else the argument.
func (r *manifestReader) expand(argument string) (paths []string, err error) {
	if info, err := os.Stat(argument); err != nil || !info.IsDir() {
		return []string{argument}, nil
	}
	err = fs.WalkDir(os.DirFS(argument), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
		case entry.IsDir() && entry.Name()[0] == '.':
			return fs.SkipDir
		case entry.IsDir() && !r.recursive:
			r.skipped = append(r.skipped, filepath.Join(argument, path))
			return fs.SkipDir
		case !entry.IsDir() && file.IsManifest(entry.Name()):
			paths = append(paths, filepath.Join(argument, path))
		}
		return err
	})
	return paths, err
}

func (r *manifestReader) readFile(path string) (_ []file.Manifest, err error) {
	var data []byte
	if path == "-" {
		path = "standard input"
		data, err = io.ReadAll(r.stdin)
	} else {
		data, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, err
	}
	manifests, err := file.ParseManifests(path, data, r.namespace, r.options)
	for i, m := range manifests {
		if !r.standalone && err == nil {
			manifests[i], err = release.Normalize(m, r.namespace)
		}
		if r.explicit && watch.PolicyObject(m.Key.Kind) && m.Key.Namespace != "" && m.Key.Namespace != r.namespace {
			return nil, fmt.Errorf("%s: %s is not in the namespace %s; omit --namespace", path, m.Key, r.namespace)
		}
	}
	return manifests, err
}
