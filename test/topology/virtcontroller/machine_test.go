package virtcontroller

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
)

const optOut = model.AnnotationPersistentAddresses

// binding is the part of a VirtualMachine that connects the guest.
type binding struct{ annotation, device, network string }

var (
	bridge     = binding{"kubevirt.io/allow-pod-bridge-network-live-migration", "{name: default, bridge: {}}", "{name: default, pod: {}}"}
	masquerade = binding{sidecarAnnotation, "{name: default, masquerade: {}}", "{name: default, pod: {}}"}
	multus     = binding{sidecarAnnotation, "{name: lan, bridge: {}}", "{name: lan, multus: {networkName: lan}}"}
)

// machine is a VirtualMachine as its owner uses it. Its methods wait for their result.
type machine struct {
	*played
	binding    binding
	running    bool
	persistent netip.Addr // the zero value until the machine has one
	migrations int
}

func (b *bed) create(ctx context.Context, name string, with binding) (*machine, error) {
	err := b.apply(ctx, `{apiVersion: kubevirt.io/v1, kind: VirtualMachine, metadata: {name: %s, namespace: %s}, spec: {runStrategy: Halted,
	  template: {metadata: {annotations: {%s: "true"}}, spec: {architecture: amd64, evictionStrategy: LiveMigrate, networks: [%s],
	    domain: {machine: {type: q35}, resources: {requests: {memory: 64Mi}}, devices: {interfaces: [%s]}}}}}}`,
		name, namespace, with.annotation, with.network, with.device)
	if err != nil {
		return nil, err
	}
	m := &machine{binding: with}
	return m, await(ctx, name+" is played", func() error {
		if m.played = b.nodes.machine(name); m.played == nil {
			return errors.New("not seen")
		}
		return nil
	})
}

// where returns the guest's node and address.
func (m *machine) where() (string, netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.guest == nil {
		return "", netip.Addr{}
	}
	return m.launchers[m.guest.pod].node, m.guest.address
}

func (m *machine) node() string {
	node, _ := m.where()
	return node
}

// isPersistent reports whether the running guest has the machine's persistent address.
func (m *machine) isPersistent() bool {
	_, address := m.where()
	return address == m.persistent
}

// isQuiet returns an error while the machine has a migration, or a pod besides that of the guest.
func (m *machine) isQuiet() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	instance := m.get(kubevirt.Instances, m.name)
	if m.running != (m.guest != nil) || m.running != (instance != nil) || m.running && text(instance, "status", "phase") != "Running" {
		return fmt.Errorf("guest %v; last refusal: %w", m.guest, m.refusal)
	}
	for _, migration := range m.list(kubevirt.Migrations, m.name, "spec", "vmiName") {
		if !ended(migration) {
			return fmt.Errorf("migration %s is %q; last refusal: %w", migration.GetName(), text(migration, "status", "phase"), m.refusal)
		}
	}
	for _, pod := range m.pods() {
		active := !ended(pod) || m.launchers[pod.GetName()] != nil
		if active && (!m.running || pod.GetName() != m.guest.pod) {
			return fmt.Errorf("pod %s is %s; last refusal: %w", pod.GetName(), text(pod, "status", "phase"), m.refusal)
		}
	}
	return nil
}

// settle waits until the machine is quiet, and each node reaches it.
func (m *machine) settle(ctx context.Context) error {
	if err := await(ctx, m.name+" is quiet", m.isQuiet); err != nil || !m.running {
		return err
	}
	_, address := m.where()
	for _, node := range m.hosts.names() {
		err := await(ctx, fmt.Sprint(node, " reaches ", m.name), func() error {
			_, err := m.hosts.get(node).Exec(ctx, "ping", "-c1", "-W0.3", address.String())
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) setRunning(ctx context.Context, running bool) error {
	m.running = running
	strategy := map[bool]string{true: "Always", false: "Halted"}[running]
	if err := m.patch(ctx, kubevirt.Machines, m.name, `{"spec": {"runStrategy": %q}}`, strategy); err != nil {
		return err
	}
	return m.settle(ctx)
}

func (m *machine) stop(ctx context.Context) error { return m.setRunning(ctx, false) }

// start requires the machine's persistent address, unless the node's agent is one without them.
func (m *machine) start(ctx context.Context, hasPersistence func(node string) bool) error {
	if err := m.setRunning(ctx, true); err != nil {
		return err
	}
	node, address := m.where()
	switch {
	case !hasPersistence(node):
	case !m.persistent.IsValid():
		m.persistent = address
	case address != m.persistent:
		return fmt.Errorf("%s started on %s with %s instead of %s", m.name, node, address, m.persistent)
	}
	return nil
}

// beginMigration creates a migration to any node, or to the given one.
func (m *machine) beginMigration(ctx context.Context, node string) (string, error) {
	m.migrations++
	name := fmt.Sprint(m.name, "-", m.migrations)
	selector := ""
	if node != "" {
		selector = "kubernetes.io/hostname: " + node
	}
	// virt-api adds the finalizer.
	err := m.apply(ctx, `{apiVersion: kubevirt.io/v1, kind: VirtualMachineInstanceMigration, spec: {vmiName: %s, addedNodeSelector: {%s}},
	  metadata: {name: %s, namespace: %s, finalizers: [kubevirt.io/migrationJobFinalize]}}`, m.name, selector, name, namespace)
	if err != nil {
		return "", err
	}
	return name, m.awaitPhase(ctx, name, "")
}

// phases are those of a migration in their order.
var phases = []string{"", "Pending", "Scheduling", "Scheduled", "PreparingTarget", "TargetReady", "Running", "Succeeded"}

// awaitPhase waits until a migration has reached or passed a phase.
func (m *machine) awaitPhase(ctx context.Context, name, phase string) error {
	ctx, cancel := context.WithTimeout(ctx, *timeout)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		migration := m.get(kubevirt.Migrations, name)
		if migration != nil && slices.Index(phases, text(migration, "status", "phase")) >= slices.Index(phases, phase) {
			return nil
		}
	}
	return errors.Join(fmt.Errorf("migration %s does not reach the phase %q", name, phase), m.isQuiet())
}

func (m *machine) deleteMigration(ctx context.Context, name string) error {
	if err := m.resource(kubevirt.Migrations).Delete(ctx, name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	return nil
}

// mustBeRefused reports whether a migration would cut the guest off.
func (m *machine) mustBeRefused() bool { return m.binding == bridge && !m.isPersistent() }

func (m *machine) migrate(ctx context.Context) error {
	refused := m.mustBeRefused()
	name, err := m.beginMigration(ctx, "")
	switch {
	case err != nil:
	case refused:
		err = errors.Join(m.awaitRefusal(ctx), m.deleteMigration(ctx, name))
	default:
		err = m.awaitPhase(ctx, name, "Succeeded")
	}
	if err != nil {
		return err
	}
	return m.settle(ctx)
}

func (m *machine) awaitRefusal(ctx context.Context) error {
	return await(ctx, "the target of "+m.name+" is refused", func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.refusal == nil || !strings.Contains(m.refusal.Error(), ipam.ErrRenumbers.Error()) {
			return fmt.Errorf("last refusal: %w", m.refusal)
		}
		return nil
	})
}

// interrupt begins a migration, and cancels it or stops the machine when it has reached a phase.
func (m *machine) interrupt(ctx context.Context, phase string, stop bool) error {
	if m.mustBeRefused() {
		phase = phases[min(slices.Index(phases, phase), slices.Index(phases, "Scheduling"))]
	}
	name, err := m.beginMigration(ctx, "")
	if err == nil {
		err = m.awaitPhase(ctx, name, phase)
	}
	switch {
	case err != nil:
		return err
	case stop:
		return m.stop(ctx)
	}
	if err := m.deleteMigration(ctx, name); err != nil {
		return err
	}
	return m.settle(ctx)
}

func (m *machine) stall(stalled bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stalled = stalled
}
