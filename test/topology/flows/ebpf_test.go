package flows

import (
	"net"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"

	"github.com/causeway-net/causeway/felix/features/offload/fastpath"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
)

// TestEBPF_Slow checks that the records count the packets that bypass conntrack, also across a stop of the agent.
func TestEBPF_Slow(t *testing.T) {
	if err := fastpath.Check(); err != nil {
		t.Skipf("%v; run make test-vm", err)
	}
	c := up(t)
	for _, n := range c.nodes {
		n.Spec.Env["CAUSEWAY_FLOW_OFFLOAD"] = "ebpf"
	}
	c.start(t)
	offload := func(t *testing.T, open connections) {
		for _, n := range c.nodes {
			before := operator.Status(t, n.Node).FlowOffload.Packets
			wait.Until(t, n.Name()+" offloads packets", func() bool {
				for end := time.Now().Add(100 * time.Millisecond); time.Now().Before(end); {
					open.exchange(t)
				}
				return operator.Status(t, n.Node).FlowOffload.Packets > before
			})
		}
	}
	t.Run("a Service", func(t *testing.T) {
		port := c.n1.translate(t, c.port(), c.n2.server, false)
		seen := startCapture(t, c.n1.client, port)
		open := route{from: c.n1.client, to: c.n2.server, target: clusterIP, port: port}.open(t)
		offload(t, open)
		c.agree(t, seen)
		c.expect(t, port, c.n1.src(clientToServer+" DNAT"), c.n2.dst(clientToServer))
	})
	t.Run("a restart", func(t *testing.T) {
		port := c.port()
		seen := startCapture(t, c.n1.client, port)
		open := route{from: c.n1.client, to: c.n2.server, port: port}.open(t)
		offload(t, open)
		must(t, c.n2.Daemon("agent").Stop(t.Context()))
		must(t, c.n2.Start(t.Context()))
		c.n2.awaitReady(t)
		c.agree(t, seen)
		offload(t, open)
		c.agree(t, seen)
	})
	t.Run("a killed agent", func(t *testing.T) {
		open := route{from: c.n1.client, to: c.n2.server, port: c.port()}.open(t)
		offload(t, open)
		if countPrograms(t, c.n2.Node) == 0 {
			t.Fatal("no link has a program")
		}
		must(t, c.n2.Daemon("agent").Kill(t.Context()))
		wait.Until(t, "the end of the programs", func() bool {
			open.exchange(t)
			return countPrograms(t, c.n2.Node) == 0
		})
		open.exchange(t)
	})
}

// countPrograms returns the number of tcx programs on a node's links.
func countPrograms(t *testing.T, n *lab.Node) (count int) {
	must(t, n.Do(func() error {
		links, err := net.Interfaces()
		for _, l := range links {
			for _, hook := range []ebpf.AttachType{ebpf.AttachTCXIngress, ebpf.AttachTCXEgress} {
				found, err := link.QueryPrograms(link.QueryOptions{Target: l.Index, Attach: hook})
				if err != nil {
					return err
				}
				count += len(found.Programs)
			}
		}
		return err
	}))
	return count
}
