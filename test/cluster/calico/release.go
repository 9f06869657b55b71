package calico

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// PrebuiltVar is the environment variable that names a directory with another release of Calico. The directory has
// the files of Calico's repository, and Calico's programs in bin/.
const PrebuiltVar = "CAUSEWAY_CALICO_PREBUILT"

// The release that test/cluster/kubernetes/calico requires.
const (
	module  = "github.com/projectcalico/calico"
	version = "v3.28.5"
)

// programs are the packages of Calico's programs. Each program has the base name of its package.
var programs = []string{"node/cmd/calico-node", "cni-plugin/cmd/calico", "cni-plugin/cmd/install",
	"kube-controllers/cmd/kube-controllers", "kube-controllers/cmd/check-status"}

// The files of Calico's repository that an installation uses.
const (
	manifestFile = "manifests/calico.yaml"
	nodeFiles    = "node/filesystem"
	confdFiles   = "confd/etc"
)

// Release is one version of Calico.
type Release struct {
	source string // Calico's repository
	bin    string // Calico's programs
	root   string // Causeway's repository
}

func cacheDir() string { return filepath.Join(filepath.Dir(filepath.Dir(apiserver.Bin())), "calico") }

// Open returns the release in the directory of PrebuiltVar. Without that variable it returns the release of the Go
// module, and builds its programs into the user's cache if necessary. The build's output goes to progress.
func Open(ctx context.Context, progress io.Writer) (*Release, error) {
	root, err := cluster.Repository()
	if err != nil {
		return nil, err
	}
	if dir := os.Getenv(PrebuiltVar); dir != "" {
		r := &Release{source: dir, bin: filepath.Join(dir, "bin"), root: root}
		if err := r.checkFiles(); err != nil {
			return nil, fmt.Errorf("%s=%s: %w", PrebuiltVar, dir, err)
		}
		return r, nil
	}
	r := &Release{bin: filepath.Join(cacheDir(), "bin"), root: root}
	download := r.goCommand(ctx, "mod", "download", "-json", module)
	out, err := download.Output()
	if err != nil {
		return nil, fmt.Errorf("go mod download %s: %w: %s", module, err, out)
	}
	var downloaded struct{ Dir string }
	if err := json.Unmarshal(out, &downloaded); err != nil {
		return nil, fmt.Errorf("go mod download %s: %w", module, err)
	}
	r.source = downloaded.Dir
	return r, r.build(ctx, progress)
}

func (r *Release) checkFiles() error {
	if !filepath.IsAbs(r.source) {
		return errors.New("use an absolute path")
	}
	files := []string{manifestFile, nodeFiles, confdFiles}
	for _, p := range programs {
		files = append(files, "bin/"+path.Base(p))
	}
	var missing []string
	for _, file := range files {
		if _, err := os.Stat(filepath.Join(r.source, file)); err != nil {
			missing = append(missing, file)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("missing %s: see test/cluster/README.md, or unset the variable to use Calico %s", strings.Join(missing, ", "), version)
	}
	return nil
}

func (r *Release) moduleDir() string { return filepath.Join(r.root, "test/cluster/kubernetes/calico") }

func (r *Release) goCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = r.moduleDir()
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	return cmd
}

// build builds all programs, unless the cache has those of the same go.mod.
func (r *Release) build(ctx context.Context, progress io.Writer) error {
	goMod, err := os.ReadFile(filepath.Join(r.moduleDir(), "go.mod"))
	if err != nil {
		return err
	}
	sum, sumFile := fmt.Sprintf("%x", sha256.Sum256(goMod)), r.bin+".sum"
	if built, err := os.ReadFile(sumFile); err == nil && string(built) == sum {
		return nil
	}
	fmt.Fprintf(progress, "building Calico %s into %s (about 6 minutes of CPU time)\n", version, r.bin)
	ldflags := "-s -w"
	for _, variable := range []string{"main.VERSION", module + "/node/pkg/lifecycle/startup.VERSION", module + "/node/buildinfo.GitVersion"} {
		ldflags += " -X " + variable + "=" + version
	}
	args := []string{"build", "-trimpath", "-ldflags", ldflags, "-o", r.bin + "/"}
	for _, p := range programs {
		args = append(args, module+"/"+p)
	}
	cmd := r.goCommand(ctx, args...)
	cmd.Stdout, cmd.Stderr = progress, progress
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build Calico: %w", err)
	}
	return os.WriteFile(sumFile, []byte(sum), 0o644)
}
