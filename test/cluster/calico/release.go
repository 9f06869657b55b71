package calico

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// PrebuiltVar is the environment variable that names the directory with a release of Calico. The directory has the
// files of Calico's repository, and Calico's programs in bin/.
const PrebuiltVar = "CAUSEWAY_CALICO_PREBUILT"

// The files of Calico's repository that an installation uses.
const (
	manifestFile  = "manifests/calico.yaml"
	typhaManifest = "manifests/calico-typha.yaml"
	nodeFiles     = "node/filesystem"
	confdFiles    = "confd/etc"
)

var requiredFiles = []string{manifestFile, nodeFiles, confdFiles,
	"bin/calico-node", "bin/calico", "bin/install", "bin/kube-controllers", "bin/check-status"}

// Release is one version of Calico.
type Release struct {
	source string // Calico's repository
	bin    string // Calico's programs
	root   string // Causeway's repository

	operator string // the operator's program; empty for an installation from the manifest
	typha    bool   // the manifest is typhaManifest
}

func cacheDir() string { return filepath.Join(filepath.Dir(filepath.Dir(apiserver.Bin())), "calico") }

// Open returns the release in the directory of PrebuiltVar.
func Open() (*Release, error) {
	dir := os.Getenv(PrebuiltVar)
	if err := checkFiles(dir, requiredFiles); err != nil {
		return nil, fmt.Errorf("%s=%s: %w; set it to a checkout of Calico with its programs in bin/ (test/cluster/README.md)", PrebuiltVar, dir, err)
	}
	root, err := cluster.Repository()
	if err != nil {
		return nil, err
	}
	return &Release{source: dir, bin: filepath.Join(dir, "bin"), root: root}, nil
}

// OpenTypha returns the release of Open, to be installed from its manifest with Typha. Typha has no usage reporting.
func OpenTypha() (*Release, error) {
	r, err := Open()
	if err != nil {
		return nil, err
	}
	if err := checkFiles(r.source, []string{typhaManifest, "bin/calico-typha"}); err != nil {
		return nil, fmt.Errorf("%s=%s: %w; add them for Typha (test/cluster/README.md)", PrebuiltVar, r.source, err)
	}
	r.typha = true
	return r, nil
}

// Version returns the tag of calico-node's image in the manifest.
func (r *Release) Version() (string, error) {
	m, err := r.manifest(Config{})
	if err != nil {
		return "", err
	}
	return m.nodeImage[strings.LastIndex(m.nodeImage, ":")+1:], nil
}

func checkFiles(dir string, files []string) error {
	if dir == "" {
		return errors.New("the variable is not set")
	}
	if !filepath.IsAbs(dir) {
		return errors.New("the path is not absolute")
	}
	var missing []string
	for _, file := range files {
		if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
			missing = append(missing, file)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("the directory lacks %s", strings.Join(missing, ", "))
	}
	return nil
}
