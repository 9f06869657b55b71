package debian

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/causeway-net/causeway/cni-plugin/install"
)

// TestVersions checks that the package's CNI configuration has the same CNI versions as the one for Kubernetes. Debian
// 12's containerd fails on results of CNI 1.1.0.
func TestVersions(t *testing.T) {
	type versions struct {
		CNIVersion  string
		CNIVersions []string
		DisableGC   bool
	}
	var got, want versions
	file, err := os.ReadFile("10-causeway.conflist")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(file, &got); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(install.Content(""), &want); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// TestService runs the maintainer scripts as dpkg (Debian Policy, section 6.5) and rpm do. The agent must be enabled and
// running after an installation, an upgrade and a reinstallation, unless the operator has disabled it.
func TestService(t *testing.T) {
	const install, upgrade, remove = "./postinst configure ''", "./postinst configure 1.0", "./prerm remove; ./postrm remove"
	// The last step of an erase is left out, because it removes this host's /var/lib/causeway.
	const rpmInstall, rpmUpgrade, rpmErase = "./postinst 1", "./postinst 2; ./prerm 1; ./postrm 1", "./prerm 0"
	for script, want := range map[string]string{
		rpmInstall:                     "enabled running ",
		rpmInstall + "; " + rpmUpgrade: "enabled running ",
		rpmInstall + "; " + rpmErase:   "enabled ",
		rpmInstall + "; systemctl disable causeway; systemctl stop causeway; " + rpmUpgrade: "",

		install:                                  "enabled running ",
		install + "; " + upgrade:                 "enabled running ",
		install + "; " + remove:                  "enabled ",
		install + "; " + remove + "; " + upgrade: "enabled running ",
		install + "; systemctl disable causeway; systemctl stop causeway; " + upgrade: "",
	} {
		dir := t.TempDir()
		systemctl := `#!/bin/sh
cd ` + dir + `
case $1 in
enable) touch enabled ;;
disable) rm enabled ;;
is-enabled) test -e enabled ;;
restart) touch running ;;
stop) rm running ;;
esac
`
		if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte(systemctl), 0o755); err != nil {
			t.Fatal(err)
		}
		// The scripts look for a running systemd in /run.
		c := exec.Command("unshare", "--mount", "sh", "-ec", "mount -t tmpfs tmpfs /run; mkdir -p /run/systemd/system; "+script)
		c.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		got := ""
		for _, state := range []string{"enabled", "running"} {
			if _, err := os.Stat(filepath.Join(dir, state)); err == nil {
				got += state + " "
			}
		}
		if got != want {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}
}
