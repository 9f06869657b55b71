package route

import (
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// netns is a network namespace of its own for one test.
type netns struct {
	t    testing.TB
	name string
}

func newNetNS(t testing.TB) *netns {
	t.Helper()
	return &netns{t, sandbox.NetNS(t)}
}

func (n *netns) path() string { return "/run/netns/" + n.name }

// try runs ip(8) inside and returns its output and error.
func (n *netns) try(args string) (string, error) {
	out, err := exec.Command("ip", append([]string{"-n", n.name}, strings.Fields(args)...)...).CombinedOutput()
	return string(out), err
}

func (n *netns) ip(args string) string {
	n.t.Helper()
	out, err := n.try(args)
	for strings.Contains(args, "route flush") && strings.Contains(out, "No such process") {
		out, err = n.try(args) // the table was faster with one of the routes
	}
	if err != nil {
		n.t.Fatalf("ip %s: %v: %s", args, err, out)
	}
	return out
}

// batch feeds lines to ip -batch.
func (n *netns) batch(lines string) {
	n.t.Helper()
	cmd := exec.Command("ip", "-n", n.name, "-batch", "-")
	cmd.Stdin = strings.NewReader(lines)
	if out, err := cmd.CombinedOutput(); err != nil {
		n.t.Fatalf("ip -batch: %v: %s", err, out)
	}
}

var poll = sandbox.Wait{Interval: 2 * time.Millisecond}

func mustPrefix(s string) netip.Prefix { return netip.MustParsePrefix(s) }
