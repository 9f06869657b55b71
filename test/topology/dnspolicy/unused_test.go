package dnspolicy

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab/dnstest"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestLongUnused checks that nodes and pods without names pay nothing.
func TestLongUnused(t *testing.T) {
	eachBackend(t, twoBackends, func(t *testing.T, b *bed) {
		b.put(t, "elsewhere", egressPolicy("elsewhere", allow(anyHost))) // selects no pod
		b.start(t, 1)
		b.awaitUnused(t)
		c := b.newClient(t, allow(anyHost))
		t.Run("queued packets", c.onlyAnswersAreQueued)
		t.Run("parser", b.parserHasNoPrivileges)
		t.Run("last name removed", func(t *testing.T) {
			defer c.repeat(t, 2*time.Millisecond, func(c client) error {
				_, err := c.family(false).Resolve(dnstest.Name(b.fresh()[0]), false)
				return err
			})()
			for range 2 {
				c.setRules(t, "")
				b.awaitUnused(t)
				// As soon as the kernel enforces the new policy, an answer must open its address.
				marker := b.fresh().at(otherPort)[0]
				b.put(t, c.pod.Namespace, egressPolicy(c.pod.Namespace, allow(anyHost)+fmt.Sprintf("{action: Allow, destination: {nets: [%s]}}", marker.Addr())))
				sandbox.Until(t, "the policy is enforced", func() bool { return reaches(t, c.In, marker, 0) })
				c.learns(t)
			}
		})
		t.Run("last name removed while stopped", func(t *testing.T) {
			b.stop(t)
			b.put(t, c.pod.Namespace, egressPolicy(c.pod.Namespace, ""))
			must(t, b.agent.Start(t.Context()))
			b.awaitUnused(t)
		})
		t.Run("cleanup", func(t *testing.T) {
			c.setRules(t, allow(anyHost))
			c.learns(t)
			b.stop(t)
			sh(t, b.node, "causeway agent --cleanup")
			if left := b.leftovers(t); left != "" {
				t.Error(left)
			}
		})
	})
}

// leftovers lists the table, the queue, the log group, the file, and the set members in dnstest.Ranges.
func (b *bed) leftovers(t *testing.T) string {
	return sh(t, b.node, `nft list tables | grep %s || :; cat /proc/net/netfilter/nfnetlink_queue; grep '^ *%d ' /proc/net/netfilter/nfnetlink_log || :
		ls %s* 2>/dev/null || :; { ipset save; nft list sets; } | grep -E '198\.18\.|2001:db8:d:' | head -n 3`, table, logGroup, stateFile)
}

func (b *bed) awaitUnused(t *testing.T) {
	t.Helper()
	b.await(t, "the agent reads no answers", func(st status.Status) bool { return st.Policy.Synced && st.DNSPolicy == nil })
	wait.Eventually(t, func() string { return b.leftovers(t) })
	wait.Until(t, "no parser runs", func() bool { return b.parser(t) == 0 })
}

// onlyAnswersAreQueued also checks that a client's other TCP traffic is not queued (antrea#5077).
func (c client) onlyAnswersAreQueued(t *testing.T) {
	b := c.bed
	b.publish(knownName, 60)
	before := b.queued(t)
	c.open(t, c.resolve(t, knownName)...)
	b.clientIn(b.plain).resolveNew(t)
	b.clientIn(b.node).resolveNew(t)
	if n := b.queued(t) - before; n != 2 {
		t.Errorf("%d packets were queued, want the client's two answers", n)
	}
}

func (b *bed) parserHasNoPrivileges(t *testing.T) {
	state, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", b.parser(t)))
	must(t, err)
	for _, line := range []string{`Uid:(\t[1-9]\d*){4}`, `Gid:(\t[1-9]\d*){4}`, `CapPrm:\t0+`, `NoNewPrivs:\t1`} {
		if !regexp.MustCompile("\n" + line + "\n").Match(state) {
			t.Errorf("no line %s in:\n%s", line, strings.TrimSpace(string(state)))
		}
	}
}
