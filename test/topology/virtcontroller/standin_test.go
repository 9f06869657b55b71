package virtcontroller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/causeway-net/causeway/internal/datastore/owner"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
)

// TestLongStandIn compares the writes of test/lab/kubevirt with those of virt-controller, in the fields that Causeway
// reads. Both start a machine, migrate it, and cancel a second migration during its copy.
func TestLongStandIn(t *testing.T) {
	ctx := t.Context()
	b := up(t, thisTree)
	standIn, err := kubevirt.Connect(b.kube.Server.Config)
	must(t, err)
	var played *kubevirt.Machine
	want := b.record(t, "played", func() {
		m, err := standIn.Create(ctx, kubevirt.Spec{Name: "played"})
		must(t, err)
		must(t, m.Start(ctx, "node1"))
		first, err := m.Migrate(ctx, "node2")
		must(t, err)
		must(t, first.Advance(ctx, kubevirt.Succeeded))
		second, err := m.Migrate(ctx, "node3")
		must(t, err)
		must(t, second.Advance(ctx, kubevirt.Running))
		must(t, second.Cancel(ctx))
		played = m
	})
	must(t, played.Delete(ctx))

	b.startKubeVirt(t, 1)
	got := b.record(t, "real", func() {
		m, err := b.create(ctx, "real", bridge)
		must(t, err)
		must(t, m.start(ctx, func(string) bool { return true }))
		must(t, m.migrate(ctx))
		others := slices.DeleteFunc(b.hosts.names(), func(node string) bool { return node == m.node() })
		m.stall(true)
		name, err := m.beginMigration(ctx, others[0])
		must(t, err)
		must(t, m.awaitPhase(ctx, name, "Running"))
		must(t, m.deleteMigration(ctx, name))
		must(t, m.settle(ctx))
	})
	if got != want {
		t.Errorf("virt-controller wrote:\n%s\nthe stand-in wrote:\n%s", got, want)
	}
	t.Log("\n" + got)
}

// record returns the distinct versions of the objects that run creates for a machine. Pods and migrations are
// numbered in the order of their first appearance.
func (b *bed) record(t *testing.T, machine string, run func()) string {
	ctx := t.Context()
	resources := []schema.GroupVersionResource{podResource, kubevirt.Migrations, kubevirt.Instances}
	var watches []watch.Interface
	for _, r := range resources {
		list, err := b.resource(r).List(ctx, metav1.ListOptions{})
		must(t, err)
		w, err := b.resource(r).Watch(ctx, metav1.ListOptions{ResourceVersion: list.GetResourceVersion()})
		must(t, err)
		defer w.Stop()
		watches = append(watches, w)
	}
	run()
	names := numbering{}
	var all []string
	for i, r := range resources {
		list, err := b.resource(r).List(ctx, metav1.ListOptions{})
		must(t, err)
		last := list.Items[slices.IndexFunc(list.Items, func(o unstructured.Unstructured) bool { return belongsTo(&o, machine) })]
		must(t, b.patch(ctx, r, last.GetName(), `{"metadata": {"labels": {"recorded": %q}}}`, machine))
		for event := range watches[i].ResultChan() {
			o := event.Object.(*unstructured.Unstructured)
			if o.GetLabels()["recorded"] == machine {
				break
			}
			if !belongsTo(o, machine) {
				continue
			}
			if line := names.describe(o); line != "" && !slices.Contains(all, line) {
				all = append(all, line)
			}
		}
	}
	return strings.Join(all, "\n")
}

func belongsTo(o *unstructured.Unstructured, machine string) bool {
	return o.GetName() == machine || text(o, "spec", "vmiName") == machine || o.GetAnnotations()["kubevirt.io/domain"] == machine
}

// numbering has the names of each kind in the order of their appearance.
type numbering map[string][]string

func (n numbering) of(kind, name string) string {
	if name == "" {
		return "-"
	}
	if !slices.Contains(n[kind], name) {
		n[kind] = append(n[kind], name)
	}
	return fmt.Sprint(kind, slices.Index(n[kind], name)+1)
}

// describe returns the fields of an object that package owner reads, or "" for a version without any.
func (n numbering) describe(o *unstructured.Unstructured) string {
	phase := text(o, "status", "phase")
	switch {
	case o.GetKind() == "Pod":
		claim := owner.ReadClaim(o)
		_, inherited := o.GetAnnotations()[bridge.annotation]
		return fmt.Sprintf("%s: claims a %s for %s, named like a launcher %t, has the template's annotations %t", n.of("pod", o.GetName()),
			claim.Kind, n.of("migration", claim.MigrationUID), strings.HasPrefix(o.GetName(), owner.LauncherPrefix), inherited)
	case phase == "" || phase == "Pending" && o.GetKind() == "VirtualMachineInstance":
		return ""
	case o.GetKind() == "VirtualMachineInstance":
		onTarget := text(o, "status", "nodeName") == text(o, "status", "migrationState", "targetNode")
		return fmt.Sprintf("instance of a %s: %s, on the target or on no node %t, %s", metav1.GetControllerOf(o).Kind, phase, onTarget, n.state(o))
	}
	labelled := o.GetLabels()["kubevirt.io/vmi-name"] == text(o, "spec", "vmiName")
	return fmt.Sprintf("%s: %s, labelled %t, %s", n.of("migration", string(o.GetUID())), phase, labelled, n.state(o))
}

func (n numbering) state(o *unstructured.Unstructured) string {
	field := func(name string) string { return text(o, "status", "migrationState", name) }
	return fmt.Sprintf("state of %s from %s to %s, with nodes %t, resumed %t, completed %t, failed %t",
		n.of("migration", field("migrationUid")), n.of("pod", field("sourcePod")), n.of("pod", field("targetPod")),
		field("sourceNode") != "" && field("targetNode") != "", field("targetNodeDomainReadyTimestamp") != "",
		isSet(o, "status", "migrationState", "completed"), isSet(o, "status", "migrationState", "failed"))
}
