package campaign

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/test/lab/kubevirt"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// With Setup.Persistent the lab has StatefulSets and virtual machines whose addresses outlive their pods.

const (
	persistentNamespace = "persistent"
	// persistentGrace is the controller's --persistent-address-grace.
	persistentGrace = 2 * time.Second
	// elevationTime is liveMigrationRouteConvergenceTime.
	elevationTime = 3 * time.Second
	// workloadsPerKind is the number of StatefulSets, and of machines.
	workloadsPerKind = 2
)

const migration, migrationFailure = "migration", "migration-failure"

// These events are parts of faults. They excuse a workload's packets.
const workloadStart, guestSwitch = "workload-start", "guest-switch"

var persistentFaults = []faultKind{
	{"set-move", false, onSet((*statefulSet).move)},
	{"set-cut-off", false, onSet((*statefulSet).cutOff)},
	{"set-remove", false, onSet((*statefulSet).replace)},
	{"machine-restart", false, onMachine((*machine).restart)},
	{"machine-remove", false, onMachine((*machine).replace)},
	{migration, false, onMachine((*machine).migrate)},
	{migrationFailure, false, onMachine((*machine).failMigration)},
}

func (k faultKind) persistent() bool {
	return slices.ContainsFunc(persistentFaults, func(p faultKind) bool { return p.name == k.name })
}

// persistentPolicy denies all egress, so each reply needs a conntrack entry on the workload's current node.
var persistentPolicy = newObject("GlobalNetworkPolicy", "persistent", "", `order: 20, selector: "projectcalico.org/namespace == '%s'", types: [Ingress, Egress],
  ingress: [{action: Allow, protocol: UDP, destination: {ports: [%d]}}, {action: Allow, protocol: TCP, destination: {ports: [%[2]d]}}]`, persistentNamespace, portAllowed)

// persistent holds the workloads of a lab.
type persistent struct {
	kubeVirt *kubevirt.Controller
	sets     [workloadsPerKind]statefulSet
	machines [workloadsPerKind]machine
	cutOffMu sync.Mutex // held by the fault that has cut off a node
}

// onSet applies a fault to one of the StatefulSets, after its previous fault has ended.
func onSet(apply func(*statefulSet, context.Context, *fault) error) func(context.Context, *fault) error {
	return func(ctx context.Context, f *fault) error {
		s := &f.persistent.sets[f.draw(workloadsPerKind)]
		s.faultMu.Lock()
		defer s.faultMu.Unlock()
		f.applyTo(s.workload, func() error { return apply(s, ctx, f) })
		return nil
	}
}

// onMachine is onSet for the machines.
func onMachine(apply func(*machine, context.Context, *fault) error) func(context.Context, *fault) error {
	return func(ctx context.Context, f *fault) error {
		m := &f.persistent.machines[f.draw(workloadsPerKind)]
		m.faultMu.Lock()
		defer m.faultMu.Unlock()
		f.applyTo(m.workload, func() error { return apply(m, ctx, f) })
		return nil
	}
}

// applyTo records an error before the next fault begins. That fault is skipped, because the workload may have no pod.
func (f *fault) applyTo(w *workload, apply func() error) {
	f.workload = w
	if f.failed.err() == nil {
		if err := apply(); err != nil {
			f.failed.add(fmt.Errorf("apply %s to %s: %w", f.kind.name, w.name, err))
		}
	}
}

// draw takes a choice from 0 to n-1 out of the fault's variant.
func (f *fault) draw(n int) int {
	choice := f.variant % n
	f.variant /= n
	return choice
}

// otherHost returns a host other than h.
func (f *fault) otherHost(h *host) *host {
	n := len(f.hosts)
	return f.hosts[(slices.Index(f.hosts, h)+1+f.draw(n-1))%n]
}

// startPersistent installs KubeVirt's CRDs while the agents run, and starts the workloads.
func (b *testbed) startPersistent(ctx context.Context) (err error) {
	if !b.Persistent {
		return nil
	}
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: persistentNamespace}}
	if _, err := b.kubernetes.Core.Namespaces().Create(ctx, namespace, metav1.CreateOptions{}); err != nil {
		return err
	}
	p := &b.persistent
	p.kubeVirt, err = kubevirt.Install(ctx, b.API.Config)
	if err != nil {
		return err
	}
	p.kubeVirt.Kubelet = b.kubelet()
	began := time.Now()
	for i := range workloadsPerKind {
		if err := errors.Join(p.sets[i].create(ctx, b, b.hosts[i]), p.machines[i].create(ctx, b, b.hosts[i+1])); err != nil {
			return err
		}
	}
	// The first round ignores the excuses of these starts.
	if err := b.awaitRecovery(ctx, began); err != nil {
		return err
	}
	for _, probe := range b.probes.all {
		if probe.workload != nil && probe.alwaysAllowed() {
			probe.Take(time.Now())
		}
	}
	return nil
}

func (b *testbed) kubelet() kubevirt.LabKubelet {
	return kubevirt.LabKubelet{Lab: b.lab, Cluster: b.kubernetes.Cluster}
}

// checkPersistent waits until no agent has a migration, all workloads are reachable, and the machines' connections work.
func (b *testbed) checkPersistent(ctx context.Context) error {
	if !b.Persistent {
		return nil
	}
	err := await(ctx, "end of all migrations", func() error {
		for _, h := range b.hosts {
			st, err := fabric.Status(ctx, h.node)
			if err != nil {
				return err
			}
			if len(st.Migrations) > 0 {
				return fmt.Errorf("%s has %+v", h, st.Migrations)
			}
		}
		return nil
	})
	for i := range workloadsPerKind {
		s, m := &b.persistent.sets[i], &b.persistent.machines[i]
		err = errors.Join(err, s.awaitReachable(ctx, b), m.awaitReachable(ctx, b), m.checkConnections(ctx))
	}
	fmt.Fprintln(b.Out, "persistent addresses so far:", b.countWorkloadEvents())
	return err
}

func (b *testbed) countWorkloadEvents() string {
	counts := map[string]int{}
	for _, e := range b.history.between(time.Time{}, time.Now()) {
		if e.workload != nil {
			counts[e.kind]++
		}
	}
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprint(counts[kind], " ", kind))
	}
	return strings.Join(parts, ", ")
}
