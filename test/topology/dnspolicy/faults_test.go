package dnspolicy

import (
	"encoding/binary"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab/dnstest"
)

const knownName = "known." + dnstest.Zone

// victim is a client that has resolved knownName before a fault.
type victim struct {
	client
	known []netip.Addr
}

// survives runs a fault. Afterwards the client must have its addresses and connections, no others, and learn new ones.
func (b *bed) survives(t *testing.T, name string, fault func(*bed, *testing.T, victim)) {
	t.Run(name, func(t *testing.T) {
		must(t, b.node.Start(t.Context())) // after a failed case
		c := b.newClient(t, allow(anyHost))
		sibling := c.sibling(t)
		b.publish(knownName, 3600)
		known := c.resolve(t, knownName)
		open := c.open(t, known...)
		fault(b, t, victim{c, known})
		c.allowed(t, known...)
		c.learns(t)
		c.rejudge(t, allow(anyHost))
		open.alive(t)
		sibling.denied(t, known...)
	})
}

// TestLongRestarts stops the agent and changes its backend.
func TestLongRestarts(t *testing.T) {
	eachBackend(t, allBackends, func(t *testing.T, b *bed) {
		b.start(t, 1)
		b.survives(t, "under queries", (*bed).restarts)
		b.survives(t, "killed", (*bed).killed)
		b.survives(t, "long-lived sockets", (*bed).socketsAcrossRestart)
		b.survives(t, "changes meanwhile", (*bed).changesWhileStopped)
		b.survives(t, "host endpoint removed", (*bed).hostNames)
		b.survives(t, "foreign chains", (*bed).foreignChains)
		b.survives(t, "backend switch", (*bed).switchBackends)
	})
}

// restarts must lose no query and no SYN (cilium#21059).
func (b *bed) restarts(t *testing.T, c victim) {
	defer c.keepVisiting(t)()
	for range 3 {
		b.stop(t)
		b.resume(t)
		if os.Getenv("CAUSEWAY_TEST_VM") == "" {
			c.learns(t)
			continue
		}
		// Under emulation, the agent's first writes can exceed the longest delay of an answer.
		b.settle(t)
		c.learnsUnlessLate(t)
		c.overTCP().learnsUnlessLate(t)
	}
}

// learnsUnlessLate visits fresh addresses. It repeats a failed visit only if the agent has counted a late answer meanwhile.
func (c client) learnsUnlessLate(t *testing.T) {
	t.Helper()
	wait.Succeeds(t, func() error {
		before := c.bed.counters(t)
		err := c.visitNew()
		if after := c.bed.counters(t); err != nil && after.Late == before.Late {
			t.Fatalf("%v, without a late answer; the agent has %+v", err, after)
		}
		return err
	})
}

// killed sends SIGKILL right after an answer.
func (b *bed) killed(t *testing.T, c victim) {
	last := c.resolveNew(t)
	b.kill(t)
	defer c.keepVisiting(t)()
	unseen := c.resolveNew(t)
	c.denied(t, unseen...)
	b.resume(t)
	b.settle(t)
	c.allowed(t, last...)
	must(t, c.visit(dnstest.Name(unseen[0]), false))
}

func (b *bed) socketsAcrossRestart(t *testing.T, c victim) {
	old := c.sockets(t)
	old.use(t)
	b.stop(t)
	b.resume(t)
	old.useUnknown(t)
}

// changesWhileStopped removes a name from a rule, and replaces a pod without a DEL.
func (b *bed) changesWhileStopped(t *testing.T, c victim) {
	changed, gone := b.newClient(t, allow(anyHost)), c.sibling(t)
	open := changed.open(t, changed.resolve(t, knownName)...)
	gone.visits(t, knownName)
	b.stop(t)
	b.put(t, changed.pod.Namespace, egressPolicy(changed.pod.Namespace, allow("other.test")))
	must(t, gone.pod.RemoveSandbox(t.Context()))
	b.resume(t)
	open.awaitCut(t)
	changed.denied(t, c.known...)
	b.clientIn(addPod(t, b.node, gone.pod.Namespace, gone.pod.Name)).denied(t, c.known...)
}

// switchBackends removes base chains, at which the kernel drops all queued packets (kube-network-policies#402).
func (b *bed) switchBackends(t *testing.T, c victim) {
	defer c.keepVisiting(t)()
	b.switchTo(t, map[backend]backend{nftables: iptables, iptables: legacy, legacy: nftables}[b.backend], "")
}

func (b *bed) switchTo(t *testing.T, next backend, fields string) {
	b.stop(t)
	b.backend = next
	b.configure(t, fields)
	b.resume(t)
	b.awaitBackend(t)
	b.settle(t)
}

// hostNames gives the host a rule with names and removes it, which must not drop the answers of pods.
func (b *bed) hostNames(t *testing.T, c victim) {
	defer c.repeat(t, 5*time.Millisecond, client.visitNew)()
	for range 3 {
		b.apply(t, "host", hostPolicy("eth1", "", allow(anyHost)))
		b.put(t, "host", "")
		wait.Until(t, "the host has no policy", func() bool { return reaches(t, b.node, b.fresh().at(https)[0], silence) })
	}
}

// foreignChains has another program delete base chains while answers are queued (kube-network-policies#402).
func (b *bed) foreignChains(t *testing.T, c victim) {
	_, remove := b.nodeCache(t, nodeLocalIP)
	defer remove()
	for _, c := range []client{c.client, c.overTCP(), c.using(nodeLocalIP)} {
		defer c.repeat(t, 20*time.Millisecond, client.visitNew)()
	}
	sh(t, b.node, "for i in $(seq 30); do nft 'table inet other { chain in { type filter hook input priority 0; }; }'; nft delete table inet other; done")
}

// TestLongFaults breaks the processes, the kernel's objects and the state file.
func TestLongFaults(t *testing.T) {
	eachBackend(t, twoBackends, func(t *testing.T, b *bed) {
		b.start(t, 1)
		b.survives(t, "agent frozen", (*bed).agentFrozen)
		b.survives(t, "parser killed", (*bed).parserKilled)
		b.survives(t, "parser frozen", (*bed).parserFrozen)
		b.survives(t, "rules removed", (*bed).rulesRemoved)
		b.survives(t, "queue taken", func(b *bed, t *testing.T, c victim) { b.taken(t, c, queueConfig, queueNumber) })
		b.survives(t, "log group taken", func(b *bed, t *testing.T, c victim) { b.taken(t, c, logConfig, logGroup) })
		b.survives(t, "torn file", (*bed).tornFile)
		b.survives(t, "unwritable file", (*bed).unwritableFile)
		b.survives(t, "hanging file", (*bed).hangingFile)
		t.Run("destroyed file", b.destroyedFile)
		t.Run("dnsCacheEpoch", b.epoch)
	})
}

func (b *bed) agentFrozen(t *testing.T, c victim) {
	must(t, b.agent.Signal(t.Context(), syscall.SIGSTOP))
	defer b.awaitProblem(t, "answers passed unread", true)
	defer c.recovers(t)
	defer func() { must(t, b.agent.Signal(t.Context(), syscall.SIGCONT)) }()
	time.Sleep(3 * time.Second) // the heartbeat expires
	c.visits(t, knownName)
	c.denied(t, c.resolveNew(t)...)
}

func (b *bed) signalParser(t *testing.T, signal syscall.Signal) (pid int) {
	wait.Until(t, "the parser runs", func() bool { pid = b.parser(t); return pid != 0 })
	must(t, syscall.Kill(pid, signal))
	return pid
}

func (b *bed) parserKilled(t *testing.T, c victim) {
	defer c.keepVisiting(t)()
	for range 2 {
		b.signalParser(t, syscall.SIGKILL)
		c.recovers(t)
	}
	b.awaitProblem(t, "parser.*killed", true)
}

func (b *bed) parserFrozen(t *testing.T, c victim) {
	defer c.keepVisiting(t)()
	frozen := b.signalParser(t, syscall.SIGSTOP)
	wait.Until(t, "the agent ends the parser", func() bool { return b.parser(t) != frozen })
	c.recovers(t)
	b.awaitProblem(t, "parser.*within", true)
}

func (b *bed) rulesRemoved(t *testing.T, c victim) {
	for kind, name := range map[string]string{"set": "pods", "chain": "answer"} {
		sh(t, b.node, "nft flush %s inet %s %s", kind, table, name)
		c.recovers(t)
		b.awaitProblem(t, `unread.*changed "`+name, true)
	}
	for _, command := range []string{"flush table inet " + table, "delete table inet " + table, "flush ruleset"} {
		sh(t, b.node, "nft %s", command)
		c.awaitDenied(t, b.many(1)...)
		c.recovers(t)
	}
	b.awaitProblem(t, "unread.*removed table", true)
}

// The message types NFQNL_MSG_CONFIG and NFULNL_MSG_CONFIG.
const (
	queueConfig netlink.HeaderType = unix.NFNL_SUBSYS_QUEUE<<8 | 2
	logConfig   netlink.HeaderType = unix.NFNL_SUBSYS_ULOG<<8 | 1
)

// taken starts the agent while another program has its queue or log group. That program reads nothing.
func (b *bed) taken(t *testing.T, c victim, config netlink.HeaderType, number uint16) {
	b.stop(t)
	var other *netlink.Conn
	must(t, b.node.Do(func() (err error) { other, err = netlink.Dial(unix.NETLINK_NETFILTER, nil); return err }))
	defer other.Close()
	bind, err := netlink.MarshalAttributes([]netlink.Attribute{{Type: 1, Data: []byte{1, 0, 0, 0}}}) // CFG_CMD: BIND
	must(t, err)
	_, err = other.Execute(netlink.Message{
		Header: netlink.Header{Type: config, Flags: netlink.Request | netlink.Acknowledge},
		Data:   append(binary.BigEndian.AppendUint16([]byte{unix.AF_UNSPEC, unix.NFNETLINK_V0}, number), bind...),
	})
	must(t, err)
	defer c.keepVisiting(t)()
	must(t, b.agent.Start(t.Context()))
	b.awaitProblem(t, strconv.Itoa(int(number)), true)
	c.denied(t, c.resolveNew(t)...)
	b.settle(t)
	c.sibling(t).resolveNew(t)
	must(t, other.Close())
	c.recovers(t)
	b.awaitProblem(t, strconv.Itoa(int(number)), false)
}

// tornFile ends the file within a line, as a crash does. Later additions must be readable.
func (b *bed) tornFile(t *testing.T, c victim) {
	b.stop(t)
	sh(t, b.node, `part=$(tail -n 1 %s | head -c 20); printf %%s "$part" >> %[1]s`, stateFile)
	b.resume(t)
	addrs := c.resolveNew(t)
	b.stop(t)
	b.resume(t)
	c.allowed(t, addrs...)
}

// unwritableFile mounts the file read-only, so that it can be neither written nor replaced.
func (b *bed) unwritableFile(t *testing.T, c victim) {
	b.stop(t)
	sh(t, b.node, "mount --bind -o ro %s %[1]s", stateFile)
	repair := sync.OnceFunc(func() { sh(t, b.node, "umount %s", stateFile) })
	defer repair()
	b.resume(t)
	addrs := b.publish("unsaved."+dnstest.Zone, 3600)
	c.visits(t, "unsaved."+dnstest.Zone)
	b.awaitProblem(t, "dns-cache", true)
	repair()
	b.awaitProblem(t, "dns-cache", false)
	b.kill(t)
	b.resume(t)
	c.allowed(t, addrs[:]...)
}

// hangingFile replaces the file with a FIFO, which blocks each writer until it has a reader.
func (b *bed) hangingFile(t *testing.T, c victim) {
	sh(t, b.node, "mkfifo %s.fifo; mv %[1]s.fifo %[1]s", stateFile)
	defer sh(t, b.node, "exec 3<>%s; rm %[1]s", stateFile)
	c.learns(t)
	c.sibling(t).learns(t)
	b.awaitProblem(t, "save|dns-cache", true)
}

func (b *bed) destroyedFile(t *testing.T) {
	c := b.newClient(t, allow(anyHost))
	addrs := c.resolveNew(t)
	b.stop(t)
	must(t, os.WriteFile(b.node.Path(stateFile), []byte(strings.Repeat("\x00", 100_000)+"\nnull\n{}\n[1]\n"), 0o600))
	b.resume(t)
	c.learns(t)
	c.awaitDenied(t, addrs...)
	b.awaitProblem(t, "dns-cache", true)
}

// epoch changes dnsCacheEpoch under a running agent and under a stopped one.
func (b *bed) epoch(t *testing.T) {
	c := b.newClient(t, allow(anyHost))
	addrs := b.publish(knownName, 3600)
	c.visits(t, knownName)
	b.configure(t, "dnsCacheEpoch: 1")
	c.awaitDenied(t, addrs[:]...)
	later := c.resolveNew(t)
	b.kill(t)
	b.resume(t)
	c.denied(t, addrs[:]...)
	c.allowed(t, later...)
	c.visits(t, knownName)
	b.stop(t)
	b.configure(t, "dnsCacheEpoch: 2")
	b.resume(t)
	c.awaitDenied(t, addrs[:]...)
	c.visits(t, knownName)
}
