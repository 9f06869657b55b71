package differential

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// sideNames are the names of the two nodes in the lab.
var sideNames = []string{"causeway", "reference"}

// side is one of the two fabrics.
type side struct {
	lab     *lab.Lab
	node    *lab.Node
	netlink *netlink.Handle // in the node
	links   map[int]string  // the node's, by index
}

// host returns a peer, or the node for 0.
func (s *side) host(n int) *lab.Node {
	if n == 0 {
		return s.node
	}
	return s.lab.Node(s.node.Name() + "-" + peer{N: n}.Name())
}

// pair is the two fabrics of a topology, in one lab. The two copies of a peer read the same configuration file.
type pair struct {
	topology
	state
	causeway, reference *side
	dir                 string               // of the configuration files
	manifests           string               // the directory that the agent reads
	networks            []netip.Prefix       // in the configuration of the nodes
	established         map[string]time.Time // by name of the session, on Causeway's side
	markers             map[int]int          // the current marker of each peer, and of the node (0)
}

func (p *pair) sides() []*side { return []*side{p.causeway, p.reference} }

// newPair brings up both fabrics. They are torn down when the test ends.
func newPair(t *testing.T, top topology, initial state) *pair {
	t.Helper()
	p := &pair{topology: top, state: initial, dir: t.TempDir(), markers: map[int]int{}, established: map[string]time.Time{}}
	p.manifests = filepath.Join(p.dir, "manifests")
	file := filepath.Join(p.dir, top.Name+".clab.yml")
	err := errors.Join(render(file, "topology", top), render(filepath.Join(p.manifests, "node.yaml"), "manifests", top))
	if top.FRR {
		err = errors.Join(err, render(p.configFile(0, "daemons"), "frr-daemons", nil), render(p.configFile(0, "vtysh.conf"), "frr-vtysh", nil))
	}
	for n := range len(top.Peers) + 1 {
		err = errors.Join(err, p.writeConfig(n), p.writeStartScript(n, false))
	}
	if err != nil {
		t.Fatal(err)
	}
	f := scenario.UpFile(t, file)
	p.manifests = f.Shared("manifests")
	p.causeway, p.reference = newSide(t, f.Lab, sideNames[0]), newSide(t, f.Lab, sideNames[1])
	return p
}

func newSide(t *testing.T, l *lab.Lab, name string) *side {
	t.Helper()
	s := &side{lab: l, node: l.Node(name), links: map[int]string{}}
	err := s.node.Do(func() (err error) {
		s.netlink, err = netlink.NewHandle(unix.NETLINK_ROUTE)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.netlink.Close)
	links, err := nlmsg.RetryDump(s.netlink.LinkList)
	if err != nil {
		t.Fatal(err)
	}
	for _, link := range links {
		s.links[link.Attrs().Index] = link.Attrs().Name
	}
	return s
}

// configFile returns the path of a file of peer n, or of the reference for 0.
func (p *pair) configFile(n int, name string) string {
	if n == 0 {
		return filepath.Join(p.dir, "reference", name)
	}
	return filepath.Join(p.dir, peer{N: n}.Name(), name)
}

func (p *pair) writeStartScript(n int, graceful bool) error {
	return render(p.configFile(n, "start"), "start-bird", graceful)
}

// writeConfig writes the current state to the files of peer n, or of both nodes for 0.
func (p *pair) writeConfig(n int) error {
	if n != 0 {
		return render(p.configFile(n, "bird.conf"), "peer", p.peerConfig(p.Peers[n-1], p.markersOf(n)))
	}
	config := nodeConfig{p.topology, p.services, p.markersOf(0)}
	p.networks = config.Networks()
	reference := "bird"
	if p.FRR {
		reference = "frr"
	}
	return errors.Join(render(filepath.Join(p.manifests, "services.yaml"), "services", config), render(p.configFile(0, reference+".conf"), reference, config))
}

// reconfigure applies the current state to both copies of peer n, or to both nodes for 0.
func (p *pair) reconfigure(n int) error {
	before := p.networks
	if err := p.writeConfig(n); err != nil || !p.running(n) {
		return err
	}
	if n == 0 && p.FRR {
		return changeNetworks(p.reference.node, before, p.networks)
	}
	_, err := birdc(p.reference.host(n), "configure")
	if n != 0 && err == nil { // the agent watches its directory
		_, err = birdc(p.causeway.host(n), "configure")
	}
	return err
}

// running reports whether the daemon of peer n runs, or the node's for 0.
func (s state) running(n int) bool {
	return s.faults[n] == "" || s.faults[n] == carrier || s.faults[n] == silence
}

// inject applies an event to both fabrics.
func (p *pair) inject(ctx context.Context, t *testing.T, e event) error {
	t.Helper()
	p.apply(e)
	if !e.isFault() {
		return p.reconfigure(e.peer)
	}
	err := p.writeStartScript(e.peer, e.kind == gracefulRestart || e.kind == nodeRestart)
	for _, s := range p.sides() {
		if e.ends {
			err = errors.Join(err, p.endFault(ctx, t, e.kind, s.host(e.peer)))
		} else {
			err = errors.Join(err, p.startFault(ctx, t, e.kind, s.host(e.peer)))
		}
	}
	return err
}

func (p *pair) startFault(ctx context.Context, t *testing.T, k kind, host *lab.Node) error {
	t.Helper()
	switch k {
	case carrier:
		return host.LinkDown("eth1")
	case silence:
		operator.Silence(ctx, t, host, "prerouting", "postrouting")
		return nil
	case shutdown:
		// Closing a socket with unread data resets the connection, which can discard the Cease. That would be a
		// graceful restart in one fabric only. So input is blocked, and a command lets BIRD read what has arrived.
		operator.Silence(ctx, t, host, "input")
		defer operator.Unsilence(ctx, t, host)
		_, err := birdc(host, "show status")
		return errors.Join(err, host.Daemon("bird").Stop(ctx))
	case nodeReboot:
		return errors.Join(host.Kill(ctx, syscall.SIGKILL), p.eachLink(host.LinkDown))
	}
	return host.Kill(ctx, syscall.SIGKILL)
}

func (p *pair) endFault(ctx context.Context, t *testing.T, k kind, host *lab.Node) error {
	t.Helper()
	switch k {
	case carrier:
		return host.LinkUp("eth1")
	case silence:
		operator.Unsilence(ctx, t, host)
		return nil
	case nodeReboot:
		if err := errors.Join(os.RemoveAll(host.Path("/run/causeway")), p.eachLink(host.LinkUp)); err != nil {
			return err
		}
	}
	if host.Spec.Role == lab.RoleFRR {
		// zebra removes its old routes when it starts, but misses some if it reads its configuration meanwhile.
		if _, err := host.Exec(ctx, "sh", "-ec", "ip -4 route flush proto bgp; ip -6 route flush proto bgp"); err != nil {
			return err
		}
	}
	return host.Start(ctx)
}

// eachLink calls f with each of the node's links.
func (p *pair) eachLink(f func(string) error) (err error) {
	for _, peer := range p.Peers {
		err = errors.Join(err, f(peer.Link()))
	}
	return err
}
