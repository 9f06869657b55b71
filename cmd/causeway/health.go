package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/causeway-net/causeway/internal/reconcile"
	"github.com/causeway-net/causeway/ipam"
)

// ready says why pods cannot be attached on this node, for the plugin's STATUS. A failing
// STATUS turns a Kubernetes node NotReady and takes its running pods out of Services, so
// that only what keeps the node from doing its work at all counts: not a lack of free
// addresses, and not rules that were in force and are contested now.
func (a *agent) ready() error {
	if err := a.readyForPods(); err != nil {
		return err
	}
	// The pods of the previous agent run with its rules. They stay in their Services if ours cannot be written.
	if len(a.startLinks) > 0 && time.Since(a.started) > firstRulesTimeout {
		return nil
	}
	return a.filter.Ready()
}

// firstRulesTimeout is how long the first ADDs after a restart wait for the packet filter. It is well below wire.Away,
// after which a failing STATUS makes the node NotReady.
const firstRulesTimeout = 20 * time.Second

// healthy is the Ready of causewayctl status, /readyz and causeway_ready. Unlike ready it fails while policy cannot be
// written. It has no effect on the Node.
func (a *agent) healthy() error {
	if err := a.readyForPods(); err != nil {
		return err
	}
	if err := a.filter.Ready(); err != nil {
		return err
	}
	if err := a.policy.Status().Err; err != nil {
		return fmt.Errorf("policy cannot be written, and running pods keep their last rules: %w", err)
	}
	return nil
}

// readyForPods checks everything that ADD needs except the packet filter.
func (a *agent) readyForPods() error {
	switch snap := a.snapshot(); {
	case snap.Revision == 0:
		return fmt.Errorf("datastore %s was not read yet", a.o.datastore)
	case snap.Node(a.o.nodeName) == nil:
		return fmt.Errorf("datastore %s has no Node %q", a.o.datastore, a.o.nodeName)
	}
	if err := a.ipam.Ready(); errors.Is(err, ipam.ErrNotReady) {
		return err
	}
	if !a.routes.Ready() {
		return errors.New("the kernel's routes were not read yet")
	}
	return a.links.Ready() // the MTU of a pod is for life
}

// warnings are what keeps ADD from succeeding, or rules from being as they should, on a
// node that is ready all the same.
func (a *agent) warnings() []string {
	var out []string
	warn := func(prefix string, err error) {
		if err != nil {
			out = append(out, prefix+err.Error())
		}
	}
	warn("the datastore does not answer, and what it said last stays in force: ", a.data.trouble())
	out = append(out, a.cni.Warnings()...)
	if a.list != nil {
		out = append(out, a.list.Warnings()...)
	}
	if err := a.ipam.Ready(); err != nil && !errors.Is(err, ipam.ErrNotReady) {
		out = append(out, fmt.Sprintf("new pods get no address: %v. Another IPPool gives them some, or a higher limit where one is named", err))
	}
	if a.data.trouble() == nil {
		warn("this node's IPAMBlocks were not read yet: ", a.ipam.Trouble())
	}
	out = append(out, a.linkWarnings()...)
	warn("", a.links.Trouble())
	out = append(out, a.tables.Warnings()...)
	out = append(out, a.links.ForeignSources(a.snapshot().Felix)...)
	out = append(out, a.filter.Warnings()...)
	warn("", a.policyTrouble())
	out = append(out, a.services.Status().Warnings...)
	if err := a.unserved.Err(); err != nil {
		warn("", reconcile.Named(a.unserved, err))
	}
	if err := a.limits.Err(); err != nil {
		warn("", reconcile.Named(a.limits, err))
	}
	if ipvs() {
		out = append(out, "kube-proxy works by IPVS: policies of what pods send see the addresses of Services, not of the pods behind them")
	}
	for _, s := range a.barred() {
		out = append(out, "the host's firewall: "+s)
	}
	if a.announce != nil {
		warn("", a.announce.Trouble())
	}
	warn("", a.watchdog.Trouble())
	if a.watchdog.Ordinary() {
		out = append(out, "`causeway bfd` has no real-time priority: while all processors are busy, live paths may be taken for dead; its log says why it has none")
	}
	if e := a.overlay.Status().Error; e != "" {
		warn("", reconcile.Named(a.overlay, errors.New(e)))
	}
	return out
}

// parts are what must answer for the agent to be alive.
func (a *agent) parts(socket string) []part {
	answers := func(name string, ask func()) part { return part{name, func() error { ask(); return nil }} }
	ps := []part{
		answers("agent", func() { a.podMTU() }),
		answers("routes", func() { a.routes.Status() }),
		answers("links", func() { a.links.Names() }),
		answers("tunnels", func() { a.tunnels.Status() }),
		answers("overlay", func() { a.overlay.Status() }),
		answers("ipset", func() { a.filter.Sets.Status() }),
		answers("policy", func() { a.policy.Status() }),
		answers("bgp", func() { a.bgp.Glance() }),
		answers("ipam", func() { a.ipam.Ready() }),
		{"cni", func() error { return askCNI(socket) }},
	}
	if a.announce != nil {
		ps = append(ps, answers("announce", func() { a.announce.Status() }))
	}
	for _, r := range a.filter.Rules {
		ps = append(ps, answers(r.String(), func() { r.Status() }))
	}
	return ps
}
