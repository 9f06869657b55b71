package parser

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) {
	switch os.Args[len(os.Args)-1] {
	case Command:
		// The child reports what it may do before and after Serve, for TestRights.
		_, openErr := os.Open("/dev/null")
		serveErr := Serve()
		_, socketErr := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
		fmt.Printf("%v; %v; %v; %v\n", serveErr, socketErr, unix.Kill(os.Getppid(), 0), openErr)
	case "agent":
		// An agent whose binary was deleted starts a child, freezes it and exits.
		if err := os.Remove(os.Args[0]); err != nil {
			panic(err)
		}
		p, err := Start(slog.Default())
		if err != nil || p.child.Signal(unix.SIGSTOP) != nil {
			panic(err)
		}
		fmt.Print(p.child.Pid)
	default:
		parseTimeout = time.Minute // a busy machine can stall the child
		m.Run()
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func start(t testing.TB) *Process {
	t.Helper()
	p, err := Start(slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

func parse(t testing.TB, p *Process, packets ...Packet) Result {
	result, err := p.Parse(packets)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestParse(t *testing.T) {
	p := start(t)
	expect(t, parse(t, p))
	expect(t, parse(t, p, socket4.exchange()...), plainResult)
	expect(t, parse(t, p, socket6.udp(true, plainQuery)))
	expect(t, parse(t, p, socket6.udp(false, plainAnswer), socket6.udp(false, plainAnswer), Packet{}), plainResult, "unsolicited", "malformed")
}

func TestLargeBatch(t *testing.T) {
	packets := slices.Repeat([]Packet{socket4.udp(true, plainQuery), socket4.udp(false, append(largeAnswer(200), make([]byte, 62000)...))}, MaxBatch/2)
	result := parse(t, start(t), packets...)
	if n := len(result.Answers); n != MaxBatch/2 || result.Answers[n-1].Packet != MaxBatch-1 || len(result.Answers[n-1].Records) != 200 {
		t.Errorf("%d answers, rejected %v", n, result.Rejected)
	}
}

func TestSignals(t *testing.T) {
	for signal, want := range map[unix.Signal]string{unix.SIGTERM: "<nil>", unix.SIGINT: "<nil>", unix.SIGKILL: "has exited", unix.SIGSTOP: "no reply"} {
		p := start(t)
		must(t, p.child.Signal(signal))
		if want != "<nil>" {
			timeout := parseTimeout
			if signal == unix.SIGSTOP {
				parseTimeout = 10 * time.Millisecond
			}
			sandbox.Until(t, "Parse fails", func() bool { _, err := p.Parse(nil); return err != nil })
			parseTimeout = timeout
			_ = p.child.Signal(unix.SIGCONT) // a late reply must not count for the next batch
		}
		for range 100 {
			if _, err := p.Parse(socket4.exchange()); !strings.Contains(fmt.Sprint(err), want) {
				t.Fatalf("%s: %v", signal, err)
			}
		}
		if p.Close(); !errors.Is(p.child.Signal(unix.Signal(0)), os.ErrProcessDone) {
			t.Errorf("%s: the child runs after Close", signal)
		}
	}
}

func TestRights(t *testing.T) {
	p := start(t)
	proc := fmt.Sprintf("/proc/%d/", p.child.Pid)
	threads, err := os.ReadDir(proc + "task")
	must(t, err)
	const none, ids = "0000000000000000", "65531 65531 65531 65531"
	for _, thread := range threads {
		status, err := os.ReadFile(proc + "task/" + thread.Name() + "/status")
		must(t, err)
		for _, want := range []string{"Uid: " + ids, "Gid: " + ids, "Groups: NStgid:", "NoNewPrivs: 1", "CapPrm: " + none, "CapBnd: " + none, "CapAmb: " + none} {
			if !strings.Contains(strings.Join(strings.Fields(string(status)), " "), want) {
				t.Errorf("the status lacks %q:\n%s", want, status)
			}
		}
	}
	if env, err := os.ReadFile(proc + "environ"); err != nil || len(env) > 0 {
		t.Errorf("the environment has %d bytes: %v", len(env), err)
	}
	if links := sandbox.Run(t, "nsenter", "--net="+proc+"ns/net", "ip", "link", "show", "up"); links != "" {
		t.Errorf("links: %s", links)
	}
	want := "<nil>; too many open files; operation not permitted; "
	if p.child.NoLandlock == nil {
		want += "open /dev/null: permission denied"
	}
	must(t, p.stdin.Close())
	if got, err := p.replies.ReadString('\n'); !strings.HasPrefix(got, want) {
		t.Errorf("the child reports %q, want %q: %v", got, want, err)
	}
}

// TestAgent starts the child with few capabilities from a private directory, and checks that it dies with its parent.
func TestAgent(t *testing.T) {
	for capability, netns := range map[string]bool{"+sys_admin": true, "-sys_admin": false} {
		exe := filepath.Join(t.TempDir(), "causeway")
		sandbox.Run(t, "cp", fmt.Sprintf("/proc/%d/exe", os.Getpid()), exe)
		var log strings.Builder
		cmd := exec.Command("setpriv", "--no-new-privs", "--bounding-set=-all,+setuid,+setgid,+setpcap,+kill,"+capability, exe, "agent")
		cmd.Stderr = &log
		pid, err := cmd.Output()
		if err != nil || strings.Contains(log.String(), "without its own network namespace") == netns {
			t.Fatalf("%s: %v\n%s", capability, err, &log)
		}
		sandbox.Until(t, "the child has exited", func() bool { _, err := os.Readlink("/proc/" + string(pid) + "/exe"); return err != nil })
	}
}

func BenchmarkParse(b *testing.B) {
	p, packets := start(b), socket4.exchange()
	for b.Loop() {
		parse(b, p, packets...)
	}
}

func BenchmarkTracker(b *testing.B) {
	t, packets := newTracker(), socket4.exchange()
	for b.Loop() {
		t.run(packets...)
	}
}
