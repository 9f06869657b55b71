package routes

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// calico runs confd and Calico's BIRD. It is safe for concurrent use: confd takes one set at a time, and BIRD runs in
// one of several fabrics.
type calico struct {
	mu sync.Mutex // guards confd
	*confd
	idle chan *fabric
}

func newCalico(t *testing.T) *calico {
	t.Helper()
	c := &calico{confd: newConfd(t), idle: make(chan *fabric, *labsFlag)}
	for range *labsFlag {
		f, err := newFabric(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := f.down(); err != nil {
				t.Error(err)
			}
		})
		if err := ipBatch(f.node, []string{"link add " + podLink + " up type veth peer name calipod", "link set calipod up"}); err != nil {
			t.Fatal(err)
		}
		c.idle <- f
	}
	return c
}

// podLink has the routes to all pods on Calico's node.
const podLink = "cali0123456789a"

// run returns the routes that the neighbours receive from Calico.
func (c *calico) run(ctx context.Context, s *set) (view, error) {
	f := <-c.idle
	defer func() { c.idle <- f }()
	dir := filepath.Join(c.dir, f.lab.Name)
	c.mu.Lock()
	err := c.render(ctx, append(s.objects(calicoAPI), s.affinities()...), dir)
	c.mu.Unlock()
	if err := errors.Join(err, c.parse(dir), addPodRoutes(f, s)); err != nil {
		return nil, err
	}
	for _, name := range birds {
		bird := exec.Command(c.program(name), "-f", "-c", filepath.Join(dir, name+".cfg"), "-s", filepath.Join(dir, name+".ctl"))
		bird.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL}
		if err := sandbox.Do(f.node.NetNS(), bird.Start); err != nil {
			return nil, err
		}
		defer func() { _, _ = bird.Process.Kill(), bird.Wait() }()
	}
	defer f.disconnect()
	if err := errors.Join(f.connect(ctx, s), f.advertise(s)); err != nil {
		return nil, err
	}
	return settled(ctx, f, s, dir)
}

// addPodRoutes does Felix's part. Setting the link down removes the routes of the previous set.
func addPodRoutes(f *fabric, s *set) error {
	commands := []string{"link set " + podLink + " down", "link set " + podLink + " up"}
	for p := range s.blocks() {
		commands = append(commands, fmt.Sprintf("route add %s dev %s metric %d", p.Addr, podLink, s.priority(p.Addr.Is6())))
	}
	return ipBatch(f.node, commands)
}

// settled waits until BIRD has the pods' routes, and its counters and the neighbours' stay the same. BIRD has one thread,
// so each answer on its socket shows that it has run.
func settled(ctx context.Context, f *fabric, s *set, dir string) (v view, err error) {
	err = settle(ctx, 4, func() (string, error) {
		state := ""
		for _, name := range birds {
			out, err := birdc(filepath.Join(dir, name+".ctl"), "show protocols all", "show route protocol kernel1")
			if err != nil {
				return "", err
			}
			state += out
		}
		for p := range s.blocks() {
			if !strings.Contains(state, hostRoute(p.Addr).String()) {
				return "", fmt.Errorf("BIRD has not read the route to %s", p.Addr)
			}
		}
		var updates int
		v, updates, err = f.read()
		return fmt.Sprint(state, updates), err
	})
	return v, err
}

// birdc returns BIRD's replies to commands.
func birdc(socket string, commands ...string) (string, error) {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(sandbox.Slow(time.Minute))); err != nil {
		return "", err
	}
	in := bufio.NewScanner(conn)
	in.Scan() // the greeting
	var out strings.Builder
	for _, command := range commands {
		fmt.Fprintln(conn, command)
		for in.Scan() && !strings.HasPrefix(in.Text(), "0000") {
			out.WriteString(in.Text() + "\n")
		}
	}
	return out.String(), in.Err()
}
