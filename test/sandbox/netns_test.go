package sandbox

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

const (
	outerVar = "SANDBOX_TEST_OUTER" // the network and mount namespaces of the original process
	setupVar = "SANDBOX_TEST_SETUP" // a Config.Setup that replaces the one of Node
)

func TestMain(m *testing.M) {
	if os.Getenv(outerVar) == "" {
		os.Setenv(outerVar, current("net")+current("mnt"))
	}
	c := Node()
	if setup := os.Getenv(setupVar); setup != "" {
		c.Setup = setup
	}
	Main(m, c)
}

// current returns the identity of one of the thread's namespaces, such as "net:[4026531840]".
func current(kind string) string {
	id, err := os.Readlink("/proc/thread-self/ns/" + kind)
	if err != nil {
		panic(err)
	}
	return id
}

// loopback returns the addresses of lo. A new namespace has none until lo is up.
func loopback(t *testing.T) string {
	t.Helper()
	return Run(t, "ip", "-br", "addr", "show", "lo")
}

func wantNewNamespace(t *testing.T) {
	t.Helper()
	if got := loopback(t); !strings.Contains(got, "127.0.0.1") || strings.Contains(got, HostIPv4) {
		t.Errorf("not in a new namespace with lo up: %s", got)
	}
}

func TestNode(t *testing.T) {
	for _, kind := range []string{"net", "mnt"} {
		if strings.Contains(os.Getenv(outerVar), current(kind)) {
			t.Errorf("the tests run in the original namespace %s", current(kind))
		}
	}
	if got := loopback(t); !strings.Contains(got, HostIPv4) || !strings.Contains(got, HostIPv6) {
		t.Errorf("lo lacks the node's addresses: %s", got)
	}
	if entries, err := os.ReadDir("/var/lib"); err != nil || len(entries) > 0 {
		t.Errorf("/var/lib has %v, %v; want it empty", entries, err)
	}
}

// TestFailuresPropagate checks that a failure in the sandbox is the result of the original process.
func TestFailuresPropagate(t *testing.T) {
	for _, c := range []struct {
		setup, arg string
		code       int
		output     string
	}{
		{"true", "-test.run=^TestNode$", 1, "lo lacks"},
		{"true", "-no-such-flag", 2, "not defined"},
		{"echo $((6*7)); exit 3", "-test.run=^$", 1, "exit status 3\n42"},
	} {
		cmd := exec.Command("/proc/self/exe", c.arg)
		cmd.Env = append(os.Environ(), insideVar+"=", setupVar+"="+c.setup)
		out, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code != c.code || !strings.Contains(string(out), c.output) {
			t.Errorf("%+v: exit code %d, output:\n%s", c, code, out)
		}
	}
}

func TestReexecTest(t *testing.T) {
	if ReexecTest(t) {
		t.Run("another goroutine", wantNewNamespace)
	}
}

// TestSkipPropagates checks that a test that skips in its own process does not count as passed.
func TestSkipPropagates(t *testing.T) {
	const skipVar = "SANDBOX_TEST_SKIP"
	if reason := os.Getenv(skipVar); reason != "" {
		if ReexecTest(t) {
			t.Skip(reason)
		}
		return
	}
	t.Setenv(skipVar, "the reason")
	out := Run(t, "/proc/self/exe", "-test.v", "-test.run=^"+t.Name()+"$")
	if !strings.Contains(out, "\n--- SKIP: ") || !strings.Contains(out, "the reason") {
		t.Errorf("the test is not skipped with its reason:\n%s", out)
	}
}

func TestUnshare(t *testing.T) {
	Unshare(t)
	wantNewNamespace(t)
}

func TestIsolate(t *testing.T) {
	cmd := exec.Command("ip", "-br", "link")
	Isolate(cmd)
	if out, err := cmd.Output(); err != nil || !strings.Contains(string(out), "DOWN") || strings.Contains(string(out), "UP") {
		t.Errorf("got %s, %v; want a new namespace with lo down", out, err)
	}
}

func TestEnter(t *testing.T) {
	ns := NetNS(t)
	t.Run("inside", func(t *testing.T) {
		if err := Enter(ns); err != nil {
			t.Fatal(err)
		}
		wantNewNamespace(t)
	})
}

func TestDo(t *testing.T) {
	runtime.LockOSThread() // to observe the thread that Do uses
	defer runtime.UnlockOSThread()
	before, ns := current("net"), NetNS(t)
	for _, name := range []string{ns, path(ns)} {
		err := Runner(name)(func() error {
			wantNewNamespace(t)
			return errPending
		})
		if !errors.Is(err, errPending) || current("net") != before {
			t.Errorf("Do(%s) returned %v in %s, want the function's error in %s", name, err, current("net"), before)
		}
	}
	for name, want := range map[string]error{"missing": os.ErrNotExist, "/dev/null": unix.EINVAL} {
		if err := Do(name, func() error { return nil }); !errors.Is(err, want) {
			t.Errorf("Do(%s) = %v, want %v", name, err, want)
		}
	}
}

func TestPod(t *testing.T) {
	var pod string
	t.Run("create", func(t *testing.T) {
		pod = Pod(t)
		if got := In(t, pod, "ip", "-br", "link"); !strings.Contains(got, "DOWN") {
			t.Errorf("lo is not down: %s", got)
		}
		Run(t, "ip", "netns", "del", strings.TrimPrefix(Pod(t), "/run/netns/")) // the cleanup must accept this
	})
	if _, err := os.Stat(pod); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s was not deleted: %v", pod, err)
	}
}

func TestOutput(t *testing.T) {
	for code, want := range map[string]string{"0": "out\n", "1": "out\nerr\n"} {
		if got, err := Output("sh", "-c", "echo out; echo err >&2; exit "+code); got != want || (err == nil) != (code == "0") {
			t.Errorf("exit code %s: got %q, %v; want %q", code, got, err, want)
		}
	}
}
