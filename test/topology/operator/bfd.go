package operator

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// StartBFD starts a node's BFD process, as the DaemonSet or systemd does. The process is killed when the test ends.
func StartBFD(t *testing.T, n *lab.Node) *exec.Cmd {
	t.Helper()
	cmd := n.Command(context.Background(), "causeway", "bfd")
	log, err := os.OpenFile(bfdLog(n), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return cmd
}

func bfdLog(n *lab.Node) string { return n.StateDir() + "/logs/bfd.log" }

// ReplaceBFD starts a second BFD process, as an upgrade does, and stops old once the new process has taken over its
// sessions.
func ReplaceBFD(t *testing.T, n *lab.Node, old *exec.Cmd) *exec.Cmd {
	t.Helper()
	taken := func() (int, error) {
		log, err := os.ReadFile(bfdLog(n))
		return strings.Count(string(log), "sessions resumed"), err
	}
	before, err := taken()
	if err != nil {
		t.Fatal(err)
	}
	next := StartBFD(t, n)
	scenario.Eventually(t, 10*time.Second, "the new process has the sessions", func() error {
		if now, err := taken(); err != nil || now == before {
			return errors.Join(err, errors.New("not yet"))
		}
		return nil
	})
	_ = old.Process.Signal(syscall.SIGTERM)
	_ = old.Wait()
	return next
}

// BFDUp returns nil if the node has exactly these peers, with BGP and BFD up for each.
func BFDUp(st status.Status, peers ...netip.Addr) error {
	err := Established(st, peers...)
	for _, p := range st.Peers {
		if p.BFD == nil || p.BFD.State != "Up" {
			err = errors.Join(err, fmt.Errorf("%s: %s: BFD %s", st.Node, p.Address, p.BFD))
		}
	}
	return err
}

// BFDDown returns nil if BFD has failed for each of the peers and their BGP sessions are down.
func BFDDown(st status.Status, peers ...netip.Addr) error {
	for _, a := range peers {
		p, err := Peer(st, a)
		if err != nil {
			return err
		}
		if p.BFD == nil || p.BFD.Losses == 0 || p.BFD.State == "Up" || p.State == "Established" {
			return fmt.Errorf("%s: %s: %s, BFD %s", st.Node, a, p.State, p.BFD)
		}
	}
	return nil
}

// Paths is the state of BFD sessions at one time.
type Paths struct {
	Read     time.Time
	sessions map[string]string // a text with the state, the time of the last change and the number of failures
}

// PathsOf returns the state of the nodes' BFD sessions.
func PathsOf(t *testing.T, nodes ...*lab.Node) Paths {
	t.Helper()
	out := Paths{Read: time.Now(), sessions: map[string]string{}}
	for _, n := range nodes {
		for _, p := range Status(t, n).Peers {
			if p.BFD != nil {
				out.sessions[n.Name()+" to "+p.Address.String()] = fmt.Sprintf("%s since %s, lost %d times", p.BFD.State, p.BFD.Since.Format(time.RFC3339Nano), p.BFD.Losses)
			}
		}
	}
	return out
}

// Undisturbed fails the test if any BFD session has changed since p was read.
func (p Paths) Undisturbed(t *testing.T, nodes ...*lab.Node) {
	t.Helper()
	now := PathsOf(t, nodes...).sessions
	for path, was := range p.sessions {
		if now[path] != was {
			sandbox.Interrupted(t, sandbox.PausedSince(p.Read), "BFD from %s: %s; it was %s", path, now[path], was)
		}
	}
}

// Silence makes a host drop all packets at the given nftables hooks, while its links stay up.
func Silence(ctx context.Context, t *testing.T, n *lab.Node, hooks ...string) {
	t.Helper()
	table := "table inet silent {"
	for _, h := range hooks {
		table += fmt.Sprintf(" chain %s { type filter hook %s priority 300; policy drop; };", h, h)
	}
	if _, err := n.Exec(ctx, "nft", table+" }"); err != nil {
		t.Fatal(err)
	}
}

// Unsilence undoes Silence.
func Unsilence(ctx context.Context, t *testing.T, n *lab.Node) {
	t.Helper()
	if _, err := n.Exec(ctx, "nft", "delete", "table", "inet", "silent"); err != nil {
		t.Fatal(err)
	}
}
