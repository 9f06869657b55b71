package campaign

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/test/lab"
)

// With Setup.DNS, clients and servers may send to portNamed only by name. This file has the objects and the faults.

// The kinds of fault that need Setup.DNS.
const (
	parserKill, dnsTableRemoved = "dns-parser-kill", "dns-table-removed"
	dnsFileDamaged, nameSwitch  = "dns-file-damaged", "dns-rule-removed"
)

// The kinds of the events that record the effects of another fault.
const (
	answersUnread  = "dns-unread"     // the agent is down or frozen
	namesForgotten = "dns-forgotten"  // it restarts without its state file
	queueLost      = "dns-queue-lost" // the kernel drops the queued answers
)

var dnsFaults = []faultKind{
	{parserKill, false, killParser},
	{dnsTableRemoved, false, func(ctx context.Context, f *fault) error {
		defer f.dnsEffect(queueLost, f.host)()
		return f.damage(ctx, "nft delete table inet causeway-dns", "nft flush table inet causeway-dns", "nft flush set inet causeway-dns pods")
	}},
	{dnsFileDamaged, true, func(ctx context.Context, f *fault) error {
		script := []string{"rm -f", "truncate -c -s 300", "sed -i '2~3s/^./?/'", "echo damaged >"}[f.variant/2%4]
		return f.restartAgent(ctx, choose(f.variant%2 == 0, syscall.SIGTERM, syscall.SIGKILL), func() error {
			return f.run(ctx, script+" "+stateDir+"/dns-cache.jsonl; true")
		})
	}},
	{nameSwitch, false, removeNameRule},
}

// namePolicy decides portNamed. Without its first rule the cluster has no names at all.
func namePolicy(allow bool) object {
	rule := fmt.Sprintf(`{action: Allow, protocol: UDP, destination: {domains: ["*.allowed.test"], ports: [%d]}},`, portNamed)
	return newObject("GlobalNetworkPolicy", "names", "", `order: 5, selector: "projectcalico.org/namespace in {'client', 'server'}", types: [Egress],
  egress: [%s {action: Deny, protocol: UDP, destination: {ports: [%d]}}]`, choose(allow, rule, ""), portNamed)
}

// startDNS trusts the pods without policy as DNS servers, and adds the policies.
func (b *testbed) startDNS(ctx context.Context) (err error) {
	if !b.DNS {
		return nil
	}
	for _, h := range b.hosts {
		for _, address := range podAddresses(h.open) {
			b.settings.dnsServers = append(b.settings.dnsServers, fmt.Sprintf("%q", address))
		}
	}
	others := newObject("GlobalNetworkPolicy", "server-egress", "", `order: 30, selector: "projectcalico.org/namespace == 'server'", types: [Egress], egress: [{action: Allow}]`)
	for _, o := range []object{b.settings.felix(), others, namePolicy(true)} {
		err = errors.Join(err, b.store.apply(ctx, o, 0))
	}
	return errors.Join(err, b.awaitConverged(ctx, lab.Slow(repairTime)))
}

// dnsEffect records an effect of a fault, if the lab has names.
func (b *testbed) dnsEffect(kind string, h *host) (end func()) {
	if !b.DNS {
		return func() {}
	}
	return b.history.record(event{kind: kind, host: h})
}

// restartEffect returns the effect of a restart that begins now.
func (b *testbed) restartEffect(h *host) string {
	damaged := slices.ContainsFunc(b.history.between(time.Now().Add(-lab.Slow(saveRetry)), time.Now()), func(e event) bool {
		return e.host == h && (e.kind == stateFull || e.kind == stateReadOnly || e.kind == stateLost || e.kind == dnsFileDamaged && e.end.IsZero())
	})
	return choose(damaged, namesForgotten, answersUnread)
}

func (h *host) parserPID() int { return h.childPID(felix.DNSParserCommand) }

func killParser(ctx context.Context, f *fault) error {
	p, err := findProcess(ctx, "DNS parser", f.host.parserPID)
	if err != nil {
		return err
	}
	defer p.Release()
	defer f.host.health.disturb()()
	defer f.begin(ctx, f.host, "")()
	return ignoreExited(p.Kill())
}

// removeNameRule removes the rule and restores it. One absence in three outlasts the excuse, so that it is checked.
func removeNameRule(ctx context.Context, f *fault) error {
	f.namesMu.Lock()
	defer f.namesMu.Unlock()
	set := func(allow bool) error {
		return f.edit(ctx, func(*settings) (object, string) { return namePolicy(allow), choose(allow, switchedOpen, "denied") })
	}
	err := set(false)
	sleep(ctx, f.length(time.Second)+choose(f.variant%3 == 1, lab.Slow(repairTime+time.Second), 0))
	return errors.Join(err, set(true))
}

// quietKernelState reads a node's kernel state while its pods resolve no new addresses. Each of those is a transaction,
// at which nft(8) starts its listing again. With a large set it would never end.
func (b *testbed) quietKernelState(ctx context.Context, h *host) ([]string, error) {
	b.probes.visits.quiet.Store(h)
	defer b.probes.visits.quiet.Store(nil)
	return h.kernelState(ctx)
}

// withoutExpiring removes from a kernel state the set members that come and go with time.
func (b *testbed) withoutExpiring(state []string) []string {
	return slices.DeleteFunc(slices.Clone(state), func(line string) bool {
		fields := strings.Fields(line) // the dump's number, "add" or "element", the set, the member
		if !b.DNS || len(fields) != 4 || fields[1] != "add" && fields[1] != "element" {
			return false
		}
		address, _ := netip.ParseAddr(fields[3])
		return slices.ContainsFunc(namedRanges, func(p netip.Prefix) bool { return p.Contains(address) }) &&
			!address.Less(namedAddress(address.Is6(), firstRotating)) ||
			slices.ContainsFunc(b.hosts, func(h *host) bool { return h.open.Address(address.Is6()) == address })
	})
}
