package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The values of Config.Kernel that are not the name of a Debian suite.
const (
	// KernelRelease is the kernel of this computer's Debian release.
	KernelRelease = "release"
	// KernelNewest is the kernel of Debian unstable.
	KernelNewest = "newest"
)

var suiteName = regexp.MustCompile(`^[a-z][a-z-]*$`)

// maxListAge is the age after which a suite's package list is downloaded again.
const maxListAge = 24 * time.Hour

// aptSource runs apt on this computer's package lists, or on a private list of one suite. It installs nothing.
type aptSource struct {
	suite string // empty for this computer's lists
	dir   string // of the private list
}

func newAptSource(kernel, cache string) aptSource {
	switch kernel {
	case KernelRelease:
		return aptSource{}
	case KernelNewest:
		kernel = "unstable"
	}
	return aptSource{kernel, filepath.Join(cache, "apt-"+kernel)}
}

// run runs apt-get or apt-cache in a directory.
func (a aptSource) run(ctx context.Context, dir, program string, args ...string) ([]byte, error) {
	if a.suite != "" {
		for name, value := range map[string]string{
			"Dir::Etc::SourceList": a.sources(), "Dir::Etc::SourceParts": "-", "Dir::State::Lists": a.dir + "/lists", "Dir::State::Status": os.DevNull, "Dir::Cache": a.dir,
		} {
			args = append(args, "-o", name+"="+value)
		}
	}
	return output(ctx, dir, program, args...)
}

func (a aptSource) sources() string { return filepath.Join(a.dir, "sources.list") }

// outdated reports whether a private list is missing or old.
func (a aptSource) outdated() bool {
	info, err := os.Stat(a.sources())
	return a.suite != "" && (err != nil || time.Since(info.ModTime()) > maxListAge)
}

// update downloads the lists. A suite comes from the mirror that this computer uses.
func (a aptSource) update(ctx context.Context) error {
	if a.suite != "" {
		mirror, err := mirror(ctx)
		if err != nil {
			return err
		}
		line := fmt.Sprintf("deb [arch=amd64 signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] %s %s main\n", mirror, a.suite)
		if err := errors.Join(os.MkdirAll(a.dir+"/lists/partial", 0o755), os.WriteFile(a.sources(), []byte(line), 0o644)); err != nil {
			return err
		}
	}
	_, err := a.run(ctx, "", "apt-get", "update", "-qq")
	return err
}

// mirror returns the address of Debian's archive in this computer's sources.
func mirror(ctx context.Context) (string, error) {
	out, err := output(ctx, "", "apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)", "Identifier: Packages")
	for _, uri := range strings.Fields(string(out)) {
		if strings.HasSuffix(uri, "/debian/") {
			return uri, nil
		}
	}
	return "", errors.Join(errors.New("Debian's archive must be among the sources of apt"), err)
}

// depends returns the direct dependencies of a package.
func (a aptSource) depends(ctx context.Context, name string) (names []string, err error) {
	out, err := a.run(ctx, "", "apt-cache", "depends", "--important", name)
	for line := range strings.Lines(string(out)) {
		if _, dependency, ok := strings.Cut(strings.TrimSpace(line), "Depends: "); ok {
			names = append(names, dependency)
		}
	}
	return names, err
}

// version returns the release of the kernel that the metapackage depends on.
func (a aptSource) version(ctx context.Context) (string, error) {
	names, err := a.depends(ctx, metapackage)
	for _, name := range names {
		if version, ok := strings.CutPrefix(name, "linux-image-"); ok {
			return version, nil
		}
	}
	return "", errors.Join(fmt.Errorf("apt cannot find the package %s: Debian's archive must be among its sources", metapackage), err)
}

// download saves the packages of a kernel in dir. Newer suites have the image and the modules in packages of their own.
func (a aptSource) download(ctx context.Context, version, dir string) error {
	image := "linux-image-" + version
	parts, err := a.depends(ctx, image)
	if err == nil {
		parts = slices.DeleteFunc(parts, func(name string) bool { return !strings.HasSuffix(name, version) })
		_, err = a.run(ctx, dir, "apt-get", append([]string{"download", "-qq", image}, parts...)...)
	}
	return err
}
