package egress

import (
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// manyConnections drains n1 under 100 connections of each of 30 pods. All pods use the same source ports to one port of
// the server.
func manyConnections(t *testing.T, f *fabric) {
	const podsPerNode, perPod, firstPort = 10, 100, 40000
	var all []net.Conn
	for _, n := range f.Agents() {
		for i := range podsPerNode {
			pod, err := n.AddPod(scenario.Context(t, time.Minute), fmt.Sprintf("many-%s-%d", n, i), lab.PodOptions{})
			must(t, err)
			defer func() { must(t, n.DeletePod(t.Context(), pod.Name)) }()
			must(t, pod.Do(func() error {
				for port := firstPort; port < firstPort+perPod; port++ {
					d := net.Dialer{Timeout: lab.Slow(time.Minute), KeepAlive: -1, LocalAddr: &net.TCPAddr{Port: port}}
					c, err := d.Dial("tcp", netip.AddrPortFrom(partner[0], portEcho).String())
					if err != nil {
						return err
					}
					all = append(all, c)
				}
				return nil
			}))
		}
	}
	defer func() {
		for _, c := range all {
			c.Close()
		}
	}()
	check := func(phase string) {
		var survived atomic.Int64
		var wg sync.WaitGroup
		for _, c := range all {
			wg.Go(func() {
				var echoed string
				_ = c.SetDeadline(time.Now().Add(lab.Slow(30 * time.Second)))
				_, _ = fmt.Fprintln(c, c.LocalAddr()) // the read fails after an error
				if _, err := fmt.Fscanln(c, &echoed); err == nil && echoed == c.LocalAddr().String() {
					survived.Add(1)
				}
			})
		}
		wg.Wait()
		r := result{connections: len(all), survived: int(survived.Load())}
		if t.Logf("%s: %s", phase, r.survival()); r.survived < r.connections {
			t.FailNow()
		}
	}
	check("before")
	drain.begin(t, f, f.Node("n1"))
	f.awaitActive(t, "n2", "n1", "n2", "n3")
	check("drain")
	drain.end(t, f, f.Node("n1"))
	f.awaitHealthy(t)
	check("return")
}
