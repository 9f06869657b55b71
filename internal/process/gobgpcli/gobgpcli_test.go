package gobgpcli

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "gobgp" {
		fmt.Println(Exec(os.Args[1:]))
		os.Exit(127)
	}
	os.Exit(m.Run())
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestExec installs the test binary as the packages do, with scripts in place of the two CLIs.
func TestExec(t *testing.T) {
	root := t.TempDir()
	self, err := os.ReadFile("/proc/self/exe")
	check(t, err)
	for file, content := range map[string]string{
		"bin/causeway-gobgp":     string(self),
		"libexec/causeway/gobgp": "#!/bin/sh\necho bundled \"$@\"; exit 7",
		"host/gobgp":             "#!/bin/sh\necho host \"$@\"; exit 7",
	} {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(root, file)), 0o755))
		check(t, os.WriteFile(filepath.Join(root, file), []byte(content), 0o755))
	}
	check(t, os.Symlink("causeway-gobgp", root+"/bin/gobgp"))
	speaker, err := net.ListenUnix("unix", &net.UnixAddr{Name: root + "/gobgp.sock"})
	check(t, err)
	speaker.SetUnlinkOnClose(false)
	defer speaker.Close()

	path := root + "/bin:" + root + "/host"
	expect := func(args, prefix string) {
		t.Helper()
		c := exec.Command(root+"/bin/gobgp", strings.Fields(args)...)
		c.Env = []string{"PATH=" + path, "CAUSEWAY_RUN_DIR=" + root}
		out, err := c.CombinedOutput()
		var exit *exec.ExitError
		if want := strings.TrimSpace(prefix+" "+args) + "\n"; string(out) != want || !errors.As(err, &exit) || exit.ExitCode() != 7 {
			t.Errorf("gobgp %s: %q, %v; want %q, exit status 7", args, out, err, want)
		}
	}
	for _, args := range []string{"", "neighbor", "global rib -j", "global rib -aipv4-mpls", "neighbor --pprof-port 1", "neighbor -- -u"} {
		expect(args, "bundled --target=unix://"+root+"/gobgp.sock")
	}
	expect("--version", "bundled")
	for _, args := range []string{"--target x neighbor", "neighbor --target=x", "-u x neighbor", "neighbor -jux", "--host=x global",
		"global rib -p 1", "-p1 global", "--port 1 global", "--tls neighbor"} {
		expect(args, "host")
	}
	check(t, speaker.Close())
	expect("neighbor", "host")
	path = root + "/bin"
	expect("-u x neighbor", "bundled")
}
