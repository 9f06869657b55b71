package containerlab

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

func deploy(t *testing.T, d *deployed) {
	d.before = traces(t)
	d.up = true
	clab(t, "deploy", "-t", d.file)
	d.adopt(t)
	d.asWritten(t)
}

func attach(t *testing.T, d *deployed) {
	for _, n := range d.Agents() {
		d.addPod(t, n)
	}
	eventually(t, "sessions", d.Established)
}

func reach(t *testing.T, d *deployed) { d.ping(t) }

func tools(t *testing.T, d *deployed) {
	n := d.Agents()[0]
	for _, c := range []struct{ args, want string }{
		{"causewayctl peers", "Established"},
		{"gobgp neighbor", "Establ"},
		{"gobgp --target unix:///run/causeway/gobgp.sock global rib", "Network"},
	} {
		if out := run(t, d.in(n.Name(), strings.Fields(c.args)...)...); !strings.Contains(out, c.want) {
			t.Errorf("%s: output of %s lacks %s:\n%s", n, c.args, c.want, out)
		}
	}
}

func cutLink(t *testing.T, d *deployed) {
	ups := d.uplinks(d.Agents()[0])
	far := d.Node(ups[0].Node)
	t.Logf("cutting %s, one of %d uplinks of %s", ups[0], len(ups), d.Agents()[0])
	if err := far.LinkDown(ups[0].Interface); err != nil {
		t.Fatal(err)
	}
	if len(ups) > 1 {
		d.ping(t)
	} else if m := traffic.PingAll(t.Context(), d.Endpoints()[:1], d.Endpoints()[1:], traffic.PingConfig{}); len(m.Failed()) != len(m) {
		t.Errorf("pings over a link that is cut:\n%s", m)
	}
	if err := far.LinkUp(ups[0].Interface); err != nil {
		t.Fatal(err)
	}
	d.awaitHealthy(t)
}

func restartAgent(t *testing.T, d *deployed) {
	n := d.Agents()[0]
	agent := func() string { // returns the PID, or "" during a restart
		pid, _ := n.Exec(t.Context(), "pgrep", "-o", "-x", "causeway")
		return pid
	}
	old := agent()
	run(t, "docker", "kill", "--signal", "HUP", d.container(n.Name()))
	eventually(t, "a new agent", func(context.Context) error {
		if now := agent(); now == old || now == "" {
			return fmt.Errorf("process %q, it was %q", now, old)
		}
		return nil
	})
	d.awaitHealthy(t)
}

func restartRouter(t *testing.T, d *deployed) {
	name := d.uplinks(d.Agents()[0])[0].Node
	clab(t, "restart", "-t", d.file, "--node", name)
	d.adopt(t)
	d.awaitHealthy(t)
}

func destroy(t *testing.T, d *deployed) {
	d.destroy(t)
	if after := traces(t); after != d.before {
		t.Errorf("destroy left something:\n%s\nbefore deploy there was\n%s", after, d.before)
	}
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(d.file), "clab-*")); len(left) > 0 {
		t.Errorf("destroy left %v", left)
	}
}

// traces lists the objects that a deployment could leak: containers, Docker networks, links and namespaces.
func traces(t *testing.T) string {
	t.Helper()
	return run(t, "docker", "ps", "--all", "--quiet") + run(t, "docker", "network", "ls", "--format", "{{.Name}}") + run(t, "ls", "/sys/class/net", "/run/netns")
}

// uplinks returns the remote ends of a node's links.
func (d *deployed) uplinks(n *lab.Node) []lab.Endpoint {
	var out []lab.Endpoint
	for _, l := range d.topo.Links {
		switch n.Name() {
		case l.A.Node:
			out = append(out, l.B)
		case l.B.Node:
			out = append(out, l.A)
		}
	}
	return out
}
