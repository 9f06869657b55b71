package sandbox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Environment variables of the re-executed test binary.
const (
	insideVar = "CAUSEWAY_TEST_SANDBOX"      // path of the binary that Reexec started
	testVar   = "CAUSEWAY_TEST_SANDBOX_TEST" // name of the test that ReexecTest started
	binVar    = "CAUSEWAY_TEST_BINARIES"     // directory of the programs in Config.Build
)

// testTimeout limits a test that ReexecTest started.
const testTimeout = 2 * time.Minute

// HostIPv4 and HostIPv6 are the addresses that [Node] adds to lo.
const (
	HostIPv4 = "192.0.2.1"
	HostIPv6 = "2001:db8::1"
)

// Config describes the sandbox of a test binary. The zero value is a new network namespace with lo up.
type Config struct {
	// PrivateMounts adds a mount namespace with an empty /run/netns.
	PrivateMounts bool
	// Setup is a shell script that runs in the sandbox before the tests. It may mount only with PrivateMounts.
	Setup string
	// Build lists main packages to build into [Bin]. They are built outside the sandbox, which cannot download modules.
	Build []string
}

// Node returns the Config of a sandbox that resembles a Kubernetes node. It forwards packets, has the addresses
// HostIPv4 and HostIPv6, and has an empty /run and /var/lib. build becomes Config.Build.
func Node(build ...string) Config {
	return Config{PrivateMounts: true, Build: build, Setup: `
mount -t tmpfs tmpfs /run
mkdir /run/netns
mount -t tmpfs tmpfs /var/lib
ip addr add ` + HostIPv4 + `/32 dev lo
ip addr add ` + HostIPv6 + `/128 dev lo
echo 1 >/proc/sys/net/ipv4/ip_forward
echo 1 >/proc/sys/net/ipv6/conf/all/forwarding`}
}

// Bin returns the directory of the programs in Config.Build.
func Bin() string { return os.Getenv(binVar) }

// Main runs the tests of a package in a sandbox and exits with their exit code. Call it from TestMain.
func Main(m *testing.M, c Config) {
	if code, inside := Reexec(c); !inside {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

// Reexec is for a TestMain that has more to do than [Main]. In the original process it runs the binary again in a
// sandbox, with the same arguments, and returns the exit code. In that second process it returns inside = true.
func Reexec(c Config) (code int, inside bool) {
	exe, err := os.Executable()
	if err == nil {
		if os.Getenv(insideVar) == exe {
			return 0, true
		}
		err = c.reexec(exe)
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exit.ExitCode(), false
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sandbox:", err)
		return 1, false
	}
	return 0, false
}

func (c Config) reexec(exe string) error {
	cmd := exec.Command(exe, os.Args[1:]...)
	cmd.Env = append(os.Environ(), insideVar+"="+exe)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if len(c.Build) > 0 {
		dir, err := os.MkdirTemp("", "causeway-test-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if err := os.Chmod(dir, 0o755); err != nil { // for tests that run a program as another user
			return err
		}
		build := exec.Command("go", append([]string{"build", "-o", dir + "/"}, c.Build...)...)
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		if err := prepare(build); err != nil {
			return err
		}
		cmd.Env = append(cmd.Env, binVar+"="+dir)
	}
	return c.run(cmd)
}

// ReexecTest runs the calling top-level test in a new process, in a new network namespace with lo up. It reports
// whether the caller is that process; if not, the test must return. It calls t.Parallel in the original process.
func ReexecTest(t *testing.T) bool {
	t.Helper()
	if os.Getenv(testVar) == t.Name() {
		return true
	}
	t.Parallel()
	var out strings.Builder
	cmd := exec.Command("/proc/self/exe", "-test.v", "-test.run=^"+regexp.QuoteMeta(t.Name())+"$", "-test.timeout="+Slow(testTimeout).String())
	cmd.Env = append(os.Environ(), testVar+"="+t.Name())
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := (Config{}).run(cmd); err != nil {
		t.Fatalf("in a new network namespace: %v\n%s", err, &out)
	}
	if strings.Contains(out.String(), "--- SKIP: "+t.Name()+" (") {
		t.Skipf("in a new network namespace:\n%s", &out)
	}
	if testing.Verbose() {
		t.Logf("in a new network namespace:\n%s", &out)
	}
	return false
}

// Isolate makes cmd start in a new network namespace with lo down, for example as a peer of the code under test.
// The kernel kills the process when the thread that started it exits.
func Isolate(cmd *exec.Cmd) {
	cmd.SysProcAttr = &unix.SysProcAttr{Cloneflags: unix.CLONE_NEWNET, Pdeathsig: unix.SIGKILL}
}

// run creates the namespaces on a thread that exits afterwards, and runs cmd from that thread.
// The kernel kills cmd if this process dies.
func (c Config) run(cmd *exec.Cmd) error {
	flags, script := 0, c.Setup
	if c.PrivateMounts {
		flags = unix.CLONE_NEWNS
		script = "mount --make-rprivate /; mkdir -p /run/netns; mount -t tmpfs tmpfs /run/netns\n" + script
	}
	cmd.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL}
	done := make(chan error)
	go func() {
		err := unshare(flags)
		if err == nil && script != "" {
			err = prepare(exec.Command("/bin/sh", "-ec", script))
		}
		if err == nil {
			err = cmd.Run()
		}
		done <- err
	}()
	return <-done
}

// prepare runs a command that precedes the tests. The error does not wrap exec.ExitError, because Reexec would take
// that for the result of the tests and print nothing.
func prepare(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %s\n%s", cmd, err.Error(), out)
	}
	return nil
}
