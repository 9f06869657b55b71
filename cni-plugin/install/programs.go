// Package install owns what Causeway puts on the host for the container runtime: the
// plugins' programs in the runtime's folder, and the network configuration list that tells
// the runtime to use them. Every file is written whole, beside its place, and moved there,
// so that the runtime never meets half of one and may execute the old one meanwhile.
package install

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/containernetworking/cni/pkg/version"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

// Plugin is Causeway's own program; the others come with it.
const Plugin = wire.Plugin

// Programs are all that the network configuration list names.
var Programs = []string{Plugin, wire.Portmap.Type, wire.Bandwidth.Type}

// aside is added to the name of another's program that had to make way.
const aside = ".before-causeway"

// Place copies Programs, wire.ChainPlugin and loopback from the folder source to the folder bin, and returns what it did,
// a sentence for each program. It is idempotent.
//
// Causeway's own plugin becomes source's whatever was there: it and the agent belong
// together, on the way back to an older version too. The others are standard plugins whose
// names anybody may use: one of the same or a newer version stays, and so does one of
// unknown version that speaks every CNI version of our list, of which the runtime takes the
// highest it knows; any other is put aside.
func Place(ctx context.Context, source, bin string) (done []string, err error) {
	return placeAll(ctx, source, bin, false)
}

// PlaceBesideCalico is Place, but keeps every standard plugin that exists, because Calico's pods still use them.
func PlaceBesideCalico(ctx context.Context, source, bin string) (done []string, err error) {
	return placeAll(ctx, source, bin, true)
}

func placeAll(ctx context.Context, source, bin string, keep bool) (done []string, err error) {
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return nil, err
	}
	var errs []error
	if delegate := filepath.Join(bin, wire.DelegateFile); !keep && exists(delegate) { // of an abandoned takeover
		errs = append(errs, os.Remove(delegate))
	}
	for _, name := range Programs {
		if exists(filepath.Join(bin, name)) && keep && name != Plugin {
			done = append(done, name+": kept for Calico")
			continue
		}
		what, err := place(ctx, name, source, bin)
		if err != nil {
			errs = append(errs, installError(name, bin, err))
			continue
		}
		done = append(done, name+": "+what)
	}
	if !keep { // a takeover uses Calico's list
		if what, err := placeChain(source, bin); err != nil {
			errs = append(errs, installError(wire.ChainPlugin, bin, err))
		} else {
			done = append(done, wire.ChainPlugin+": "+what)
		}
	}
	if what, err := placeLoopback(source, bin); err != nil {
		errs = append(errs, installError(loopback, bin, err))
	} else {
		done = append(done, loopback+": "+what)
	}
	return done, errors.Join(errs...)
}

// installError adds the remedy to an error of writing to the directory bin.
func installError(name, bin string, err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		err = fmt.Errorf("%w; if %s belongs to another user, the container needs the capabilities DAC_OVERRIDE and FOWNER", err, bin)
	case errors.Is(err, unix.EROFS):
		err = fmt.Errorf("%w; add a writable plugin directory to the container runtime's configuration, and set the Helm value agent.cniBinDir to it", err)
	}
	return fmt.Errorf("program %s: %w", name, err)
}

func place(ctx context.Context, name, source, bin string) (string, error) {
	fresh, err := os.ReadFile(filepath.Join(source, name))
	if err != nil {
		return "", err
	}
	to := filepath.Join(bin, name)
	switch st, err := os.Lstat(to); {
	case errors.Is(err, fs.ErrNotExist):
		return "installed", writeFile(to, fresh, 0o755)
	case err != nil:
		return "", err
	case st.IsDir():
		return "", fmt.Errorf("%s is a directory: remove it", to)
	default:
		// A link, as of distributions that keep their plugins elsewhere, is followed to
		// compare and replaced itself.
		if same(to, fresh) {
			if st.Mode().IsRegular() && st.Mode().Perm()&0o555 != 0o555 {
				return "already installed; mode set to 0755", os.Chmod(to, 0o755)
			}
			return "already installed", nil
		}
	}
	if name == Plugin {
		return "replaced", writeFile(to, fresh, 0o755)
	}
	have, want := pluginVersion(to), pluginVersion(filepath.Join(source, name))
	if newer, err := version.GreaterThanOrEqualTo(have, want); have != "" && want != "" && err == nil {
		if newer {
			return fmt.Sprintf("kept: version %s is installed, the bundled version is %s", have, want), nil
		}
	} else if speaks(ctx, to) {
		return "kept: a binary of unknown version is installed and supports CNI " + strings.Join(cniVersions, " and "), nil
	}
	if err := keepAside(to); err != nil {
		return "", err
	}
	if have == "" {
		have = "of unknown version, which does not support CNI " + strings.Join(cniVersions, " and ")
	}
	return fmt.Sprintf("installed; the previous binary, %s, was renamed to %s", have, name+aside), writeFile(to, fresh, 0o755)
}

// keepAside gives the program at path a second name, under which it stays when another takes its
// place. Where the kernel allows no second name (fs.protected_hardlinks), it loses the first.
func keepAside(path string) error {
	if err := os.Remove(path + aside); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if os.Link(path, path+aside) == nil {
		return nil
	}
	return os.Rename(path, path+aside)
}

func same(path string, content []byte) bool {
	have, err := os.ReadFile(path)
	return err == nil && bytes.Equal(have, content)
}

// pluginVersion is the version of a plugin of github.com/containernetworking/plugins, as
// "1.9.1", from what Go's linker wrote into it; empty when it is not one or does not tell.
func pluginVersion(path string) string {
	const module = "github.com/containernetworking/plugins"
	info, err := buildinfo.ReadFile(path)
	if err != nil || !strings.HasPrefix(info.Path, module+"/") {
		return ""
	}
	v := info.Main.Version
	for _, d := range info.Deps {
		if d.Path == module && info.Main.Path != module {
			v = d.Version
		}
	}
	v, _, _ = strings.Cut(strings.TrimPrefix(v, "v"), "-")
	if _, _, _, err := version.ParseVersion(v); err != nil {
		return ""
	}
	return v
}

// speaks asks the program whether it knows every CNI version of our list (CNI spec 1.1.0,
// section 2, "VERSION").
func speaks(ctx context.Context, path string) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, path)
	cmd.Env = []string{"CNI_COMMAND=VERSION", "CNI_NETNS=dummy", "CNI_IFNAME=dummy", "CNI_PATH=dummy", "CNI_CONTAINERID=dummy"}
	cmd.Stdin = strings.NewReader(`{"cniVersion":"` + cniVersion + `"}`)
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	var answer struct {
		SupportedVersions []string `json:"supportedVersions"`
	}
	return err == nil && json.Unmarshal(out, &answer) == nil &&
		!slices.ContainsFunc(cniVersions, func(v string) bool { return !slices.Contains(answer.SupportedVersions, v) })
}

// Remove takes back what Place did: Causeway's plugin, and those of the others that are
// byte for byte source's; what had been put aside returns to its place. It returns what it
// did. Where source is bin Place has copied nothing, and the others are the host's own.
// The loopback plugin stays: see placeLoopback.
func Remove(source, bin string) (done []string, err error) {
	var errs []error
	from, _ := os.Stat(source)
	to, _ := os.Stat(bin)
	copied := from == nil || to == nil || !os.SameFile(from, to)
	if c := (Calico{BinDir: bin}); c.diverted() {
		errs, done = append(errs, os.Remove(c.plugin())), append(done, "link "+c.plugin()+" removed")
	}
	for _, name := range append([]string{wire.ChainPlugin}, Programs...) {
		at := filepath.Join(bin, name)
		if _, err := os.Lstat(at); err == nil {
			fresh, err := os.ReadFile(filepath.Join(source, name))
			if name != Plugin && name != wire.ChainPlugin && (!copied || err != nil || !same(at, fresh)) {
				continue
			}
			if err := os.Remove(at); err != nil {
				errs = append(errs, err)
				continue
			}
			done = append(done, "program "+at+" removed")
		}
		switch err := os.Rename(at+aside, at); {
		case err == nil:
			done = append(done, "program "+at+": restored the binary that Causeway had replaced")
		case !errors.Is(err, fs.ErrNotExist):
			errs = append(errs, err)
		}
	}
	return done, errors.Join(errs...)
}
