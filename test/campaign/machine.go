package campaign

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// machine is a virtual machine with a network namespace as its guest.
type machine struct {
	*workload
	faultMu sync.Mutex
	objects *kubevirt.Machine
	binding *kubevirt.Binding
	guest   *kubevirt.Guest
	// Each client has TCP connections of both kinds and families for the life of the guest.
	idle []net.Conn
	busy []*traffic.Probe
}

func (m *machine) create(ctx context.Context, b *testbed, h *host) error {
	m.workload = newWorkload("vmi", fmt.Sprint("vm", podCount.Add(1)))
	err := retry(ctx, "create "+m.name, func() (err error) {
		m.objects, err = b.persistent.kubeVirt.Create(ctx, kubevirt.Spec{Namespace: persistentNamespace, Name: m.name})
		return err
	})
	if err != nil {
		return err
	}
	return m.start(ctx, b, h)
}

func (m *machine) start(ctx context.Context, b *testbed, h *host) (err error) {
	if err := retry(ctx, "start "+m.name, func() error { return m.objects.Start(ctx, h.String()) }); err != nil {
		return err
	}
	pod := b.kubelet().Sandbox(m.objects.Pod)
	m.binding, err = kubevirt.Bind(pod)
	if err != nil {
		return err
	}
	m.guest, err = kubevirt.Boot(ctx, m.binding)
	if err != nil {
		return err
	}
	running, err := m.started(ctx, b, h, pod, m.guest)
	if err != nil {
		return err
	}
	return m.connect(running, b)
}

// connect opens the TCP connections. They end with ctx.
func (m *machine) connect(ctx context.Context, b *testbed) error {
	if err := errors.Join(b.probes.prober.ServeTCP(ctx, m.guest, portAllowed), m.awaitReachable(ctx, b)); err != nil {
		return err
	}
	m.idle, m.busy = nil, nil
	for _, from := range b.hosts {
		for _, address := range m.addresses {
			target := netip.AddrPortFrom(address.Addr(), portAllowed)
			err := await(ctx, "connection to "+m.name, func() error {
				conn, err := dial(from.client, "tcp", target)
				if err == nil {
					context.AfterFunc(ctx, func() { conn.Close() })
					m.idle = append(m.idle, conn)
				}
				return err
			})
			if err != nil {
				return err
			}
			busy := newProbe(traffic.TCPFlow, from, nil, m.name, target).Probe
			if err := await(ctx, "connection to "+m.name, func() error { return b.probes.prober.Start(ctx, busy) }); err != nil {
				return err
			}
			m.busy = append(m.busy, busy)
		}
	}
	return m.checkConnections(ctx)
}

// checkConnections returns an error if a TCP connection has broken. No fault excuses that.
func (m *machine) checkConnections(ctx context.Context) error {
	since := time.Now()
	for _, conn := range m.idle {
		if err := exchange(conn, 1, recoveryTimeout); err != nil {
			return fmt.Errorf("idle TCP connection to %s: %w", m.name, err)
		}
	}
	return await(ctx, "busy TCP connections", func() error {
		for _, p := range m.busy {
			last := p.LastReply().Sent
			if last.Before(since) {
				return fmt.Errorf("%s: no reply since %s", p, last.Format(clock))
			}
			p.Take(since)
		}
		return nil
	})
}

// stop ends the guest. remove stops or deletes the machine's objects.
func (m *machine) stop(ctx context.Context, remove func() error) error {
	if err := m.checkConnections(ctx); err != nil {
		return err
	}
	m.stopping(ctx)
	defer m.guest.Close()
	defer m.stopped()
	return retry(ctx, "stop", remove)
}

// restart starts a new instance, on any node. Some pauses exceed the grace period, which must not apply.
func (m *machine) restart(ctx context.Context, f *fault) error {
	pause := f.length(2 * persistentGrace)
	defer f.begin(ctx, nil, "%s from %s to %s after %s", m.name, m.host, f.host, pause)()
	if err := m.stop(ctx, func() error { return m.objects.Stop(ctx) }); err != nil {
		return err
	}
	sleep(ctx, pause)
	return m.start(ctx, f.testbed, f.host)
}

// replace deletes the machine, and creates one with another name.
func (m *machine) replace(ctx context.Context, f *fault) error {
	defer f.begin(ctx, nil, "%s on %s", m.name, m.host)()
	err := m.stop(ctx, func() error {
		m.release(f.testbed)
		return m.objects.Delete(ctx)
	})
	if err != nil {
		return err
	}
	return m.create(ctx, f.testbed, f.host)
}

// target is the second pod of a migrating machine.
type target struct {
	*kubevirt.Migration
	binding *kubevirt.Binding
	endStay func()
}

// prepareTarget takes a new migration to a phase before the switch. The target must have the addresses, and no route.
func (m *machine) prepareTarget(ctx context.Context, f *fault, to *host, phase kubevirt.Phase) (t target, err error) {
	t.endStay = m.stays.record(event{host: to})
	err = retry(ctx, "create the migration", func() (err error) {
		t.Migration, err = m.objects.Migrate(ctx, to.String())
		return err
	})
	if err != nil {
		return t, err
	}
	if err := retry(ctx, "start the target", func() error { return t.Advance(ctx, phase) }); err != nil {
		return t, err
	}
	pod := f.kubelet().Sandbox(t.Target)
	t.binding, err = kubevirt.Bind(pod)
	if err != nil {
		return t, err
	}
	if err := errors.Join(m.checkAddresses(pod), m.guest.Plug(ctx, t.binding)); err != nil {
		return t, err
	}
	sleep(ctx, time.Second/2+f.length(2*time.Second)) // QEMU copies the memory
	return t, m.checkNoRoute(ctx, to)
}

// checkNoRoute returns an error if the host routes one of the addresses to a local pod.
func (m *machine) checkNoRoute(ctx context.Context, h *host) error {
	for _, address := range m.addresses {
		routes, err := h.node.Exec(ctx, "ip", choose(address.Addr().Is4(), "-4", "-6"), "route", "show", address.Addr().String())
		if err != nil {
			return err
		}
		if strings.Contains(routes, "dev cali") {
			return fmt.Errorf("SECOND POD: at %s the target on %s has the route %s", time.Now().Format(clock), h, routes)
		}
	}
	return nil
}

// migrate moves the guest. One guest in four sends no RARP, so that the agents have only KubeVirt's objects.
func (m *machine) migrate(ctx context.Context, f *fault) error {
	to, announce := f.otherHost(m.host), f.draw(4) > 0
	defer f.begin(ctx, nil, "%s from %s to %s%s", m.name, m.host, to, choose(announce, "", " without RARP"))()
	t, err := m.prepareTarget(ctx, f, to, kubevirt.Running)
	if err != nil {
		return err
	}
	switched := f.history.record(event{kind: guestSwitch, workload: m.workload, detail: t.Target.Name})
	sleep(ctx, lab.Slow(probeInterval)) // the excuse must cover the packets in flight
	m.guest.Resume(t.binding)
	if announce {
		err = m.guest.Announce()
	}
	sleep(ctx, f.length(time.Second/2))
	err = errors.Join(err, retry(ctx, "complete the migration", func() error { return t.Advance(ctx, kubevirt.Succeeded) }))
	switched()
	if err != nil {
		return err
	}
	m.guest.Unplug(m.binding)
	defer m.endStay()
	m.host, m.pod = to, t.Target.Name
	m.binding, m.endStay = t.binding, t.endStay
	sleep(ctx, time.Duration(f.draw(3))*time.Second)
	return retry(ctx, "stop the source", func() error { return t.Finish(ctx) })
}

// failMigration fails or cancels a migration before the switch. That must not cost a packet.
func (m *machine) failMigration(ctx context.Context, f *fault) error {
	to, cancel := f.otherHost(m.host), f.draw(2) == 0
	phase := choose(f.draw(3) == 0, kubevirt.Scheduled, kubevirt.Running)
	defer f.begin(ctx, nil, "%s from %s to %s, %s in the phase %s", m.name, m.host, to, choose(cancel, "canceled", "failed"), phase)()
	t, err := m.prepareTarget(ctx, f, to, phase)
	if err != nil {
		return err
	}
	defer t.endStay()
	if err := retry(ctx, "end the migration", func() error { return choose(cancel, t.Cancel, t.Fail)(ctx) }); err != nil {
		return err
	}
	m.guest.Unplug(t.binding)
	sleep(ctx, f.length(time.Second))
	return errors.Join(m.checkNoRoute(ctx, to), retry(ctx, "stop the target", func() error { return t.Finish(ctx) }))
}
