package flows

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/test/topology/operator"
)

const flushEverySecond = "flowLogsFlushInterval: 1s, "

// TestLongRestarts checks that the history survives, and that each answer states the missing periods.
func TestLongRestarts(t *testing.T) {
	c := up(t)
	c.configure(t, recording+flushEverySecond)
	c.start(t)
	t.Run("a period before the history", func(t *testing.T) { // hubble#460
		c.awaitGap(t, c.n1, c.began.Add(-time.Minute), flows.NoHistory)
	})
	t.Run("SIGTERM", func(t *testing.T) { c.restart(t, c.n1, c.n1.Daemon("agent").Stop) })
	t.Run("SIGKILL", func(t *testing.T) { c.restart(t, c.n2, c.n2.Daemon("agent").Kill) })
	t.Run("connections of a dead pod", c.staleConnections)
	t.Run("events are off at SIGTERM", func(t *testing.T) { c.eventsOff(t, c.n2.Daemon("agent").Stop) })
	t.Run("events are off at SIGKILL", func(t *testing.T) {
		c.eventsOff(t, func(ctx context.Context) error { c.n2.awaitSaved(t); return c.n2.Daemon("agent").Kill(ctx) })
	})
	t.Run("many closed connections at SIGTERM", c.busyStop)
	t.Run("damaged files", c.damagedFiles)
}

// startAgent starts the agent again, and waits until it records.
func (n *node) startAgent(t *testing.T) {
	t.Helper()
	must(t, n.Start(t.Context()))
	n.awaitReady(t)
	n.awaitRecording(t)
}

func (n *node) awaitRecording(t *testing.T) {
	t.Helper()
	wait.Until(t, n.Name()+" records", func() bool {
		st := operator.Status(t, n.Node).FlowRecords
		return st != nil && st.Inactive == ""
	})
}

func (n *node) files(t *testing.T) []string {
	files, err := filepath.Glob(n.Path(flowsDir) + "/*.flows")
	must(t, err)
	return files
}

// awaitSaved waits until the records up to now are on the disk.
func (n *node) awaitSaved(t *testing.T) {
	t.Helper()
	now := flows.MillisOf(time.Now())
	wait.Until(t, n.Name()+" saves its records", func() bool {
		return slices.ContainsFunc(n.files(t), func(file string) bool {
			data, _ := os.ReadFile(file) // a merge may have removed it
			s, err := flows.Decode(data)
			return err == nil && s.To > now
		})
	})
}

// restart has connections that end before the restart, span it, and begin during it.
func (c *cluster) restart(t *testing.T, n *node, stop func(context.Context) error) {
	to := func(port uint16) route { return route{from: c.n1.client, to: c.n2.server, port: port} }
	before, spanning, during := c.port(), c.port(), c.port()
	seen := startCapture(t, c.n1.client, before, spanning, during)
	to(before).request(t)
	open := to(spanning).open(t)
	c.agree(t, seen)
	n.awaitSaved(t)
	must(t, stop(t.Context()))
	open = append(open, to(during).open(t)...)
	down := time.Now()
	n.startAgent(t)
	c.awaitGap(t, n, down, flows.NotRecording)
	open.exchange(t)
	for _, conn := range open {
		must(t, conn.finish())
	}
	sh(t, n, "for a in %s %s; do conntrack -D -s $a; done", c.n1.client.Address(false), c.n1.client.Address(true))
	c.agree(t, seen)
	for _, port := range seen.ports {
		c.expect(t, port, c.n1.src(clientToServer), c.n2.dst(clientToServer))
	}
	if stated := gaps(c.report(t), n, flows.NotRecording); len(stated) != 1 {
		t.Errorf("want one gap: %v", stated)
	}
}

// staleConnections checks that the next owner of an address does not inherit the connections that a pod left open.
func (c *cluster) staleConnections(t *testing.T) {
	dead := c.n1.addPod(t, "jobs", "dead")
	idle, written := route{from: dead, to: c.n2.server, port: c.port()}, route{from: dead, to: c.n2.server, port: c.port()}
	idle.open(t)
	open := written.open(t)
	unchanged := func(t *testing.T, r route) {
		c.expect(t, r.port, c.n1.src("jobs/dead > back/server"), c.n2.dst("jobs/dead > back/server"))
	}
	unchanged(t, idle)
	must(t, c.n1.DeletePod(t.Context(), dead.Name))
	c.n1.addPod(t, "jobs", "next", dead.Address(false), dead.Address(true))
	t.Run("the server writes", func(t *testing.T) {
		unchanged(t, written)
		for _, conn := range open {
			if transfer(conn.server, conn.server, 1) == nil {
				t.Fatal("the next owner did not reset the connection")
			}
		}
		unchanged(t, written)
	})
	t.Run("the agent restarts", func(t *testing.T) {
		must(t, c.n2.Daemon("agent").Stop(t.Context()))
		c.n2.startAgent(t)
		unchanged(t, idle)
	})
}

// recordedOrStated waits until n2 has both connections to a port with their bytes, or a gap at their time.
func (c *cluster) recordedOrStated(t *testing.T, port uint16, at time.Time) {
	t.Helper()
	wait.Eventually(t, func() string {
		got, r := sum(byReporter(c.records(t, port))["n2 Dst"]), c.report(t)
		if got.connections == 2 && got.bytes > 0 || covers(gaps(r, c.n2, flows.Degraded, flows.NotRecording), at) {
			return ""
		}
		return fmt.Sprintf("recorded %+v, and no gap has %s: %v", got, at, r.Gaps)
	})
}

func (c *cluster) eventsOff(t *testing.T, stop func(context.Context) error) {
	sh(t, c.n2, "sysctl -w net.netfilter.nf_conntrack_events=0")
	at := time.Now()
	port := route{from: c.n1.client, to: c.n2.server, port: c.port()}.request(t)
	must(t, stop(t.Context()))
	c.n2.startAgent(t)
	c.recordedOrStated(t, port, at)
}

// busyStop has more connections than a dump can remember. Their packets must be counted, or lie in a gap.
func (c *cluster) busyStop(t *testing.T) {
	const size = 2 * batchSize
	to := netip.AddrPortFrom(c.n1.server.Address(false), c.port())
	s := listen(t, c.n1.server, to.Port())
	must(t, c.n1.client.Do(func() (err error) {
		for i := uint16(0); i < size && err == nil; i++ {
			err = s.datagram(netip.AddrPortFrom(netip.Addr{}, 10000+i), to, 1, 0)
		}
		return err
	}))
	at := time.Now()
	must(t, c.n1.Daemon("agent").Stop(t.Context()))
	c.n1.startAgent(t)
	sh(t, c.n1, "conntrack -F")
	if got := sum(byReporter(c.records(t, to.Port()))["n1 Src"]); got.connections != size || got.packets != size && !covers(gaps(c.report(t), c.n1, flows.LostEnds), at) {
		t.Errorf("recorded %+v of %d datagrams; gaps: %v", got, size, c.report(t).Gaps)
	}
}

// damagedFiles damages all earlier files in different ways.
func (c *cluster) damagedFiles(t *testing.T) {
	damages := []func([]byte) []byte{
		func([]byte) []byte { return nil },
		func(b []byte) []byte { return b[:len(b)/2] },
		func(b []byte) []byte { b[len(b)/2] ^= 0x55; return b },
		func(b []byte) []byte { b[len("causeway-flows")]++; return b }, // a newer version
	}
	wait.Until(t, "enough files", func() bool { return len(c.n1.files(t)) >= len(damages) })
	c.n1.awaitSaved(t)
	earlier := c.n1.files(t)
	intact := route{from: c.n1.client, to: c.n2.server, port: c.port()}.request(t)
	must(t, c.n1.Daemon("agent").Stop(t.Context()))
	var lost []time.Time
	for i, file := range slices.DeleteFunc(c.n1.files(t), func(file string) bool { return !slices.Contains(earlier, file) }) {
		data, err := os.ReadFile(file)
		must(t, err)
		s, err := flows.Decode(data)
		must(t, err)
		lost = append(lost, ((s.From + s.To) / 2).Time())
		must(t, os.WriteFile(file, damages[i%len(damages)](data), 0o600))
	}
	sh(t, c.n1, "cd %s; mkdir lost+found; echo text >notes.flows", flowsDir)
	c.n1.startAgent(t)
	for _, at := range lost {
		c.awaitGap(t, c.n1, at, flows.Damaged)
	}
	c.expect(t, intact, c.n1.src(clientToServer), c.n2.dst(clientToServer))
	sh(t, c.n1, "mv %s %[1]s.old", flowsDir)
	c.betweenPods(t, c.n1, c.n2)
	c.n1.awaitSaved(t)
}

// TestLongHost checks the recorder beside other programs of the host, and that it leaves nothing while it is off.
func TestLongHost(t *testing.T) {
	c := up(t)
	c.configure(t, "")
	sh(t, c.n2, "mount -t tmpfs -o size=1m,mode=700 state %s", stateDir)
	const readSysctls = "cd /proc/sys/net/netfilter; grep . nf_conntrack_events nf_conntrack_acct nf_conntrack_timestamp"
	original := sh(t, c.n1, readSysctls)
	off := func(t *testing.T) {
		wait.Eventually(t, func() string {
			sockets, _, _ := c.n1.listeners(t)
			sysctls, metrics, r := sh(t, c.n1, readSysctls), c.n1.flowMetrics(t), c.report(t)
			if sockets > 0 || sysctls != original || len(metrics) > 0 || len(r.Records) > 0 || len(gaps(r, c.n1, flows.Disabled)) != 1 {
				return fmt.Sprintf("%d sockets, metrics %v, %d records, gaps %v, sysctls:\n%s", sockets, metrics, len(r.Records), r.Gaps, sysctls)
			}
			return ""
		})
	}
	c.start(t)
	t.Run("off by default", off)
	sh(t, c.n1, "test ! -e %s", flowsDir)
	older := route{from: c.n1.client, to: c.n2.server, port: c.port()}
	open := older.open(t)
	c.configure(t, recording+flushEverySecond+"flowLogsFileEnabled: true")
	c.n1.awaitRecording(t)
	c.n2.awaitRecording(t)
	t.Run("a connection from before", func(t *testing.T) {
		open.exchange(t)
		if merged := flows.Merge(c.records(t, older.port)); len(merged) != 1 || merged[0].Source.Name != "client" || merged[0].Started != 0 {
			t.Errorf("want one flow without new connections: %+v", merged)
		}
	})
	t.Run("metrics", c.metrics)
	t.Run("flows.log", c.logFile)
	t.Run("conntrack -z", c.zeroedCounters)
	t.Run("conntrack -F", c.flushedTable)
	t.Run("sysctls are reset", c.resetSysctls)
	t.Run("a full disk", c.fullDisk)
	must(t, c.n1.Daemon("agent").Kill(t.Context()))
	c.n1.startAgent(t)
	t.Run("flows.log states the restart", func(t *testing.T) {
		wait.Until(t, "a gap", func() bool {
			return strings.Contains(sh(t, c.n1, "cat %s/flows.log", flowsDir), string(flows.NotRecording))
		})
	})
	c.configure(t, "")
	t.Run("switched off after a restart", off)
}

func (c *cluster) zeroedCounters(t *testing.T) {
	port := c.port()
	seen := startCapture(t, c.n1.client, port)
	open := route{from: c.n1.client, to: c.n2.server, port: port}.open(t)
	c.agree(t, seen)
	sh(t, c.n2, "conntrack -L -z")
	for _, conn := range open {
		must(t, conn.finish())
	}
	c.agree(t, seen)
}

// flushedTable lets the server send first after the flush, so that conntrack picks the connections up in reverse. They
// must not look like connections to the client's port (retina#1417).
func (c *cluster) flushedTable(t *testing.T) {
	port := c.port()
	seen := startCapture(t, c.n1.client, port)
	open := route{from: c.n1.client, to: c.n2.server, port: port}.open(t)
	sh(t, c.n2, "conntrack -F")
	c.agree(t, seen)
	for _, conn := range open {
		must(t, transfer(conn.server, conn.client, 1))
	}
	open.exchange(t)
	c.expect(t, port, c.n1.src(clientToServer), c.n2.dst(clientToServer))
	for _, conn := range open {
		for _, r := range c.records(t, uint16(conn.client.LocalAddr().(*net.TCPAddr).Port)) {
			if r.Started > 0 || r.Midstream == 0 {
				t.Errorf("%s: %+v", describe(r), r.Counters)
			}
		}
	}
}

// resetSysctls switches events and counters off (nlbwmon#35).
func (c *cluster) resetSysctls(t *testing.T) {
	for _, name := range []string{"net.netfilter.nf_conntrack_events", "net.netfilter.nf_conntrack_acct"} {
		sh(t, c.n2, "sysctl -w %s=0", name)
		at := time.Now()
		c.recordedOrStated(t, route{from: c.n1.client, to: c.n2.server, port: c.port()}.request(t), at)
		wait.Until(t, name+" is repaired", func() bool { return sh(t, c.n2, "sysctl -n %s", name) == "1\n" })
		c.betweenPods(t, c.n1, c.n2)
	}
}

// fullDisk leaves room for the journal, which the recorder must not take (opnsense/core#2296), and then none.
func (c *cluster) fullDisk(t *testing.T) {
	reported := func() bool { return strings.Contains(sh(t, c.n2, "causewayctl problems || true"), "flow records") }
	sh(t, c.n2, "cd %s; cat /dev/zero >filler || truncate -s -32K filler", stateDir)
	wait.Until(t, "problems reports the disk", reported)
	used := sh(t, c.n2, "du -s %s", flowsDir)
	port := route{from: c.n1.client, to: c.n2.addPod(t, "back", "server-zzzzz"), port: c.port()}.request(t)
	c.n1.awaitSaved(t)
	c.n1.awaitSaved(t) // n2 has tried meanwhile
	if now := sh(t, c.n2, "du -s %s", flowsDir); now != used {
		t.Errorf("the records grew from %s to %s", used, now)
	}
	sh(t, c.n2, "! cat /dev/zero >>%s/filler", stateDir)
	c.betweenPods(t, c.n1, c.n2)
	must(t, c.n2.CNIStatus(t.Context()))
	sh(t, c.n2, "rm %s/filler", stateDir)
	wait.Until(t, "the problem ends", func() bool { return !reported() })
	must(t, c.n2.Daemon("agent").Kill(t.Context()))
	c.n2.startAgent(t)
	c.expect(t, port, c.n1.src(clientToServer), c.n2.dst(clientToServer))
}
