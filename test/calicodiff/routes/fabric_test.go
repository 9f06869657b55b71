package routes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
)

// view has the routes that the neighbours have from the node. The key is "NEIGHBOUR PREFIX".
type view map[string]attributes

// fabric is a lab with the node, and one host that has the addresses of all neighbours.
type fabric struct {
	lab      *lab.Lab
	node     *lab.Node
	sessions []*session
}

var labs atomic.Int64

// newFabric builds the lab. It does not start the agent. The caller must call down.
func newFabric(ctx context.Context) (*fabric, error) {
	top, err := lab.Load(filepath.Join("testdata", "fabric.clab.yml"))
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("t%d-routes%d", os.Getpid()%10000, labs.Add(1))
	l, err := lab.Up(ctx, top, lab.Options{Name: name, BinDir: *binFlag, Ephemeral: true, NoAgents: true})
	if err != nil {
		return nil, err
	}
	f := &fabric{lab: l, node: l.Node("node")}
	var own, others []string
	for _, v6 := range families {
		add := func(to *[]string, link, host byte) {
			*to = append(*to, fmt.Sprintf("address add %s dev eth%d%s", onLink(v6, link, host), link, map[bool]string{true: " nodad"}[v6]))
		}
		add(&own, 1, nodeHost)
		add(&own, 2, nodeHost)
		for _, n := range neighbours {
			add(&others, n.link, n.host)
		}
	}
	if err := errors.Join(ipBatch(f.node, own), ipBatch(l.Node("neighbours"), others)); err != nil {
		return nil, errors.Join(err, f.down())
	}
	return f, nil
}

func ipBatch(n *lab.Node, commands []string) error {
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	return sandbox.Do(n.NetNS(), func() error {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: ip: %w: %s", n, err, out)
		}
		return nil
	})
}

func (f *fabric) down() error {
	f.disconnect()
	return f.lab.Down(context.Background())
}

// errNoSession means that the node has not configured a session of the set.
var errNoSession = errors.New("no session")

// connect establishes all sessions of a set.
func (f *fabric) connect(ctx context.Context, s *set) error {
	ns := f.lab.Node("neighbours").NetNS()
	for _, name := range s.peerNames() {
		for _, v6 := range families {
			err := sandbox.Wait{Timeout: *waitFlag, Interval: 50 * time.Millisecond}.Poll(ctx, func() error {
				x, err := dial(ns, s, name, v6)
				if err == nil {
					f.sessions = append(f.sessions, x)
				}
				return err
			})
			if err != nil {
				return fmt.Errorf("%w with %s at %s: %w", errNoSession, name, neighbours[name].addr(v6), err)
			}
		}
	}
	return nil
}

func (f *fabric) disconnect() {
	for _, x := range f.sessions {
		x.conn.Close()
	}
	f.sessions = nil
}

func (f *fabric) advertise(s *set) (err error) {
	for _, x := range f.sessions {
		err = errors.Join(err, x.advertise(s.Routes))
	}
	return err
}

// read returns the neighbours' routes, and the number of UPDATEs that they have received.
func (f *fabric) read() (v view, updates int, err error) {
	v = view{}
	for _, x := range f.sessions {
		x.mu.Lock()
		for prefix, a := range x.received {
			v[x.name+" "+prefix.String()] = a
		}
		updates += x.updates
		if x.err != nil {
			err = fmt.Errorf("the session with %s ended: %w", neighbours[x.name].addr(x.v6), x.err)
		}
		x.mu.Unlock()
	}
	return v, updates, err
}

// settle waits until state has returned the same text, and no error, in a number of consecutive calls.
func settle(ctx context.Context, calls int, state func() (string, error)) error {
	last, same := "", 0
	return sandbox.Wait{Timeout: *waitFlag, Interval: 30 * time.Millisecond}.Poll(ctx, func() error {
		now, err := state()
		if err != nil || now != last {
			same = 0
		}
		last = now
		same++
		if err == nil && same < calls {
			return errors.New("the routes still change")
		}
		return err
	})
}
