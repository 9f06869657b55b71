package kubevirt

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Phase is a step of a migration.
type Phase string

// The phases. DomainReady and Moved are states of the instance, during which the migration's status.phase is Running.
const (
	Pending         Phase = "Pending"
	Scheduling      Phase = "Scheduling"      // the target Pod exists
	Scheduled       Phase = "Scheduled"       // the target pod has its network
	PreparingTarget Phase = "PreparingTarget" // the instance names this migration; call Bind next
	TargetReady     Phase = "TargetReady"
	Running         Phase = "Running"     // QEMU copies memory; move the guest next
	DomainReady     Phase = "DomainReady" // virt-handler has seen the guest run in the target
	Moved           Phase = "Moved"       // the instance's nodeName is the target's
	Succeeded       Phase = "Succeeded"
	Failed          Phase = "Failed"
)

// Phases is the order of a successful migration.
var Phases = []Phase{Pending, Scheduling, Scheduled, PreparingTarget, TargetReady, Running, DomainReady, Moved, Succeeded}

// Migration is a VirtualMachineInstanceMigration. A method that fails may be called again.
type Migration struct {
	Name, UID      string
	Phase          Phase
	Source, Target *corev1.Pod

	machine *Machine
	object  *object
}

// Migrate creates a migration of a running machine. It has no phase yet.
func (m *Machine) Migrate(ctx context.Context, node string) (*Migration, error) {
	meta := metav1.ObjectMeta{
		Name:   fmt.Sprintf("migrate-%.8s-%d", m.InstanceUID, len(m.migrations)),
		Labels: map[string]string{"kubevirt.io/vmi-name": fmt.Sprintf("%.63s", m.Name)},
	}
	client := m.controller.Dynamic.Resource(Migrations).Namespace(m.Namespace)
	stored, err := create(ctx, client, "VirtualMachineInstanceMigration", meta, fields{"vmiName": m.Name})
	if err != nil {
		return nil, err
	}
	m.migrations = append(m.migrations, stored)
	g := &Migration{Name: meta.Name, UID: string(stored.GetUID()), Source: m.Pod, Target: m.newPod(node), machine: m, object: stored}
	g.Target.Labels["kubevirt.io/migrationJobUID"] = g.UID
	g.Target.Annotations["kubevirt.io/migrationJobName"] = g.Name
	return g, nil
}

// Advance takes the remaining steps up to and including one of Phases.
func (g *Migration) Advance(ctx context.Context, to Phase) error {
	if g.Phase == Failed {
		return fmt.Errorf("migration %s has failed", g.Name)
	}
	for i := slices.Index(Phases, g.Phase) + 1; i <= slices.Index(Phases, to); i++ {
		if err := g.prepare(ctx, Phases[i]); err != nil {
			return fmt.Errorf("migration %s, before %s: %w", g.Name, Phases[i], err)
		}
		if err := g.enter(ctx, Phases[i]); err != nil {
			return err
		}
		g.Phase = Phases[i]
	}
	return nil
}

// prepare does what virt-controller waits for before it enters a phase.
func (g *Migration) prepare(ctx context.Context, phase Phase) error {
	m := g.machine
	switch phase {
	case Scheduling:
		return m.createPod(ctx, g.Target)
	case Scheduled:
		return m.controller.Kubelet.Start(ctx, g.Target)
	case PreparingTarget:
		return g.handOff(ctx)
	case TargetReady:
		return g.setState(ctx, fields{"targetNodeAddress": "192.0.2.1"})
	case Running:
		return g.setState(ctx, fields{"startTimestamp": metav1.Now(), "mode": "PreCopy", "targetNodeDomainDetected": true})
	case DomainReady:
		return g.setState(ctx, fields{"targetNodeDomainReadyTimestamp": metav1.Now()})
	case Moved:
		return m.moveTo(ctx, g.Target, fields{"migrationState": fields{"endTimestamp": metav1.Now()}})
	case Succeeded:
		return g.setState(ctx, fields{"completed": true})
	default:
		return nil
	}
}

// enter records a phase. Until the end, the migration's own state has only the source pod.
func (g *Migration) enter(ctx context.Context, phase Phase) error {
	switch phase {
	case Pending:
		return g.setStatus(ctx, fields{"phase": phase, "migrationState": fields{"sourcePod": g.Source.Name}})
	case DomainReady:
		return g.machine.markPod(ctx, g.Target, "annotations", "kubevirt.io/migration-target-ready-timestamp", metav1.Now().String())
	case Moved:
		return nil
	case Succeeded:
		return g.end(ctx, phase)
	default:
		return g.setStatus(ctx, fields{"phase": phase})
	}
}

// handOff replaces the state of the previous migration in the instance.
func (g *Migration) handOff(ctx context.Context) error {
	state := fields{}
	for key := range g.state() {
		state[key] = nil
	}
	state["migrationUid"] = g.UID
	state["sourceNode"], state["sourcePod"] = g.Source.Spec.NodeName, g.Source.Name
	state["targetNode"], state["targetPod"] = g.Target.Spec.NodeName, g.Target.Name
	return g.machine.instance.patch(ctx, fields{
		"metadata": fields{"labels": fields{"kubevirt.io/migrationTargetNodeName": g.Target.Spec.NodeName}},
		"status":   fields{"migrationState": state},
	})
}

// Fail ends the migration before Moved. The target pod runs until Finish.
func (g *Migration) Fail(ctx context.Context) error {
	if g.handedOff() {
		if err := g.setState(ctx, fields{"failed": true, "completed": true, "endTimestamp": metav1.Now()}); err != nil {
			return err
		}
	}
	g.Phase = Failed
	return g.end(ctx, Failed)
}

// Cancel deletes the migration, as `virtctl migrate-cancel` does. The target pod runs until Finish.
func (g *Migration) Cancel(ctx context.Context) error {
	if err := g.object.delete(ctx); err != nil {
		return err
	}
	if g.handedOff() {
		if err := g.setState(ctx, fields{"abortRequested": true, "abortStatus": "Succeeded"}); err != nil {
			return err
		}
	}
	return ignoreNotFound(g.Fail(ctx))
}

// Finish stops the pod that an ended migration has left without a guest. Its Pod remains, as in KubeVirt.
func (g *Migration) Finish(ctx context.Context) error {
	if g.Phase == Failed {
		return g.machine.controller.Kubelet.Stop(ctx, g.Target)
	}
	return g.machine.controller.Kubelet.Stop(ctx, g.Source)
}

// end writes a final phase, and then copies the instance's state.
func (g *Migration) end(ctx context.Context, phase Phase) error {
	if err := g.setStatus(ctx, fields{"phase": phase}); err != nil {
		return err
	}
	if g.handedOff() {
		if err := g.setStatus(ctx, fields{"migrationState": g.state()}); err != nil {
			return err
		}
	}
	return g.object.finalize(ctx)
}

func (g *Migration) handedOff() bool { return g.state()["migrationUid"] == g.UID }

// state returns the instance's migrationState, which may be that of an earlier migration.
func (g *Migration) state() fields {
	state, _, _ := unstructured.NestedMap(g.machine.instance.Object, "status", "migrationState")
	return state
}

func (g *Migration) setState(ctx context.Context, state fields) error {
	return g.machine.setStatus(ctx, fields{"migrationState": state})
}

func (g *Migration) setStatus(ctx context.Context, status fields) error {
	return g.object.patch(ctx, fields{"status": status}, "status")
}
