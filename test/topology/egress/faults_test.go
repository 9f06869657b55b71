package egress

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// fault happens to n1 while it is the active holder.
type fault struct {
	name       string
	begin, end func(*testing.T, *fabric, *lab.Node)
	active     string // the active holder between begin and end
	lossless   bool   // no packet may be lost, except in a loop between routers
	cutsOff    bool   // the clients on n1 have no path between begin and end
	deletes    bool   // the clients on n1 are deleted
}

var (
	freeze = fault{name: "freeze", active: "n2", cutsOff: true,
		begin: func(t *testing.T, _ *fabric, n *lab.Node) {
			// The link keeps its carrier, so only BFD detects the failure.
			sh(t, n, `nft 'table netdev frozen { chain in { type filter hook ingress device eth1 priority 0; policy drop; };
				chain out { type filter hook egress device eth1 priority 0; policy drop; }; }'`)
			signalDaemons(t, n, syscall.SIGSTOP)
		},
		end: func(t *testing.T, _ *fabric, n *lab.Node) {
			signalDaemons(t, n, syscall.SIGCONT)
			sh(t, n, "nft delete table netdev frozen")
		},
	}
	reboot = fault{name: "reboot without a drain", active: "n2", cutsOff: true, deletes: true, begin: powerOff, end: powerOn}
	drain  = fault{name: "drain", active: "n2", lossless: true,
		begin: func(t *testing.T, _ *fabric, n *lab.Node) { sh(t, n, "causewayctl drain") },
		end:   func(t *testing.T, _ *fabric, n *lab.Node) { sh(t, n, "causewayctl drain --undo") },
	}
	maintenance = fault{name: "drain and reboot", active: "n2", lossless: true, cutsOff: true, deletes: true, end: powerOn,
		begin: func(t *testing.T, f *fabric, n *lab.Node) {
			drain.begin(t, f, n)
			must(t, n.Daemon("agent").Stop(t.Context()))
			powerOff(t, f, n)
		},
	}
	// The kernel of n1 translates, and answers the probes, while there is no agent.
	upgrade = fault{name: "restart of the agent", active: "n1", lossless: true,
		begin: func(t *testing.T, _ *fabric, n *lab.Node) { must(t, n.Daemon("agent").Stop(t.Context())) },
		end:   func(t *testing.T, _ *fabric, n *lab.Node) { must(t, n.Daemon("agent").Start(t.Context())) },
	}
)

// under returns the scenario that applies and ends the fault under count connections of each kind, family and client.
// It logs the outages, and fails if a connection breaks.
func (x fault) under(count int) step {
	return step{x.name, func(t *testing.T, f *fabric) {
		n1, nodes, others := f.Node("n1"), []string{"n1", "n2", "n3"}, []string{"n2", "n3"}
		if x.cutsOff {
			nodes = others
		}
		began := time.Now()
		looped := f.watchLoops(t)
		l := f.startLoad(t, count)
		lost := 0
		report := func(phase string) result {
			r := l.check(t, nodes...)
			t.Logf("%s, clients on %s: %s", phase, strings.Join(nodes, " "), r)
			lost += r.lost
			if x.lossless && r.lost > 0 {
				n := looped()
				t.Logf("%s: %d packets have looped between routers so far", phase, n)
				if lost > n {
					sandbox.Interrupted(t, sandbox.PausedSince(began), "%s: %d other packets were lost", phase, lost-n)
				}
			}
			return r
		}

		x.begin(t, f, n1)
		// The idle connections stay silent until the change is complete.
		f.awaitActive(t, x.active, others...)
		if r := report("failure"); x.active != n1.Name() {
			f.moved.connections, f.moved.survived = f.moved.connections+r.connections, f.moved.survived+r.survived
		}

		x.end(t, f, n1)
		f.awaitHealthy(t)
		// Entries that stay would occupy the conntrack table for days.
		scenario.Eventually(t, time.Minute, "the standby releases its connections", func() error {
			entries := sh(t, f.Node("n2"), "conntrack -L -q %s; conntrack -L -f ipv6 -q %s", egressAddress[0], egressAddress[1])
			if n := strings.Count(entries, "ESTABLISHED"); n > 0 {
				return fmt.Errorf("%d are left", n)
			}
			return nil
		})
		report("return")
		if x.cutsOff && !x.deletes {
			t.Logf("clients on n1: %s", l.check(t, "n1"))
		}
	}}
}

// signalDaemons sends a signal to the node's BFD process, agent and speaker.
func signalDaemons(t *testing.T, n *lab.Node, signal syscall.Signal) {
	agent, err := n.Daemon("agent").PID(t.Context())
	must(t, err)
	must(t, bfd(n).Signal(t.Context(), signal))
	must(t, n.Daemon("agent").Signal(t.Context(), signal))
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", agent))
	must(t, err)
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		for child := range strings.FieldsSeq(string(children)) {
			pid, err := strconv.Atoi(child)
			must(t, err)
			_ = syscall.Kill(pid, signal) // a child such as nft may have ended
		}
	}
}

// emptyKernel removes the state that a reboot loses. The state directory stays.
const emptyKernel = `nft flush ruleset; ipset destroy; rm -rf /run/causeway/*
for link in $(ip -o link | sed -E 's/^[0-9]+: ([^:@]+).*/\1/' | grep -vx -e lo -e eth1); do ip link delete $link || true; done
for family in -4 -6; do
	ip $family rule flush; ip $family rule add priority 32766 table main
	ip $family route flush table all proto 82
done
conntrack -F`

// powerOff takes the link down, which the ToR detects at once, and ends everything that runs on the node.
func powerOff(t *testing.T, f *fabric, n *lab.Node) {
	ctx := scenario.Context(t, time.Minute)
	must(t, n.LinkDown("eth1"))
	must(t, n.Kill(ctx, syscall.SIGKILL))
	must(t, bfd(n).Kill(ctx))
	must(t, f.clients[n.Name()].RemoveSandbox(ctx))
	sh(t, n, "%s", emptyKernel)
}

// powerOn boots the node. If the API server is away, it returns after the node has started without it.
func powerOn(t *testing.T, f *fabric, n *lab.Node) {
	must(t, n.LinkUp("eth1"))
	f.boot(t, n)
	if f.kube != nil {
		f.kube.resume(t)
		old := f.clients[n.Name()]
		must(t, f.kube.DeletePod(t.Context(), old.Namespace, old.Name))
	}
	f.addClient(t, n)
}
