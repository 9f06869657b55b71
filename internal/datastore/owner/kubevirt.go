package owner

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// LauncherPrefix begins the name of each pod of a virtual machine.
	LauncherPrefix = "virt-launcher-"

	kindInstance   = "VirtualMachineInstance"
	labelMigration = "kubevirt.io/migrationJobUID" // of a target pod
	labelInstance  = "kubevirt.io/vmi-name"        // of a migration; KubeVirt's webhooks add and protect it
)

var (
	kubeVirt   = schema.GroupVersion{Group: "kubevirt.io", Version: "v1"}
	machines   = kubeVirt.WithResource("virtualmachines")
	instances  = kubeVirt.WithResource("virtualmachineinstances")
	migrations = kubeVirt.WithResource("virtualmachineinstancemigrations")
)

// instance holds the used fields of a VirtualMachineInstance.
type instance struct {
	machineUID   string
	node         string
	ended        bool
	privateGuest bool
	// latest is the last migration whose target pod became ready, or the zero value.
	latest migration
}

// migration holds the used fields of a VirtualMachineInstanceMigration, or of an instance's status.migrationState.
// Until it ends, the former has only sourcePod of the pods and nodes.
type migration struct {
	uid                    string
	sourcePod, targetPod   string
	sourceNode, targetNode string
	progress               progress
}

// progress is the evidence of a migration's result. A greater value overrides a smaller one, so the order in which the
// objects are written and read does not matter.
type progress int

const (
	running   progress = iota
	abandoned          // the migration's object has failed or was deleted, which does not always stop QEMU
	resumed            // the guest runs on the target
	failed             // virt-handler reported a failure
	moved              // the instance belongs to the target's node
)

func (p progress) succeeded() bool { return p == resumed || p == moved }

func text(obj *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedString(obj.Object, path...)
	return value
}

// parseState reads status.migrationState, which both kinds have.
func parseState(obj *unstructured.Unstructured) migration {
	field := func(name string) string { return text(obj, "status", "migrationState", name) }
	flag := func(name string) bool {
		value, _, _ := unstructured.NestedBool(obj.Object, "status", "migrationState", name)
		return value
	}
	m := migration{
		uid:       field("migrationUid"),
		sourcePod: field("sourcePod"), targetPod: field("targetPod"),
		sourceNode: field("sourceNode"), targetNode: field("targetNode"),
	}
	switch {
	case flag("failed"):
		m.progress = failed
	case flag("completed"), field("targetNodeDomainReadyTimestamp") != "":
		m.progress = resumed
	}
	return m
}

func parseMigration(obj *unstructured.Unstructured) migration {
	m := parseState(obj)
	m.uid = string(obj.GetUID())
	switch text(obj, "status", "phase") {
	case "Succeeded":
		m.progress = moved
	case "Failed":
		m.progress = max(m.progress, abandoned)
	}
	return m
}

func parseInstance(obj *unstructured.Unstructured) *instance {
	phase := text(obj, "status", "phase")
	in := &instance{node: text(obj, "status", "nodeName"), ended: phase == "Succeeded" || phase == "Failed", latest: parseState(obj)}
	in.privateGuest = hasPrivateGuest(obj)
	if in.node != "" && in.node == in.latest.targetNode {
		in.latest.progress = moved
	}
	if ref := metav1.GetControllerOfNoCopy(obj); refersTo(ref, kubeVirt.String(), model.KindVirtualMachine) {
		in.machineUID = string(ref.UID)
	}
	return in
}

// readInstance reads the instance consistently. It must follow each read of migrations, so that the instance is never
// the older of the two.
func (m *machine) readInstance(ctx context.Context, api *kubeapi.Clients) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	obj, err := api.Dynamic.Resource(instances).Namespace(m.pod.Namespace).Get(ctx, m.owner.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		m.setInstance(nil)
	case err != nil:
		return fmt.Errorf("cannot read %s: %w", m, err)
	case string(obj.GetUID()) != m.owner.UID:
		m.setInstance(nil)
	default:
		m.setInstance(parseInstance(obj))
	}
	return nil
}

// readMigrations lists the migrations consistently, and returns the options of a watch that continues the list.
func (m *machine) readMigrations(ctx context.Context, api *kubeapi.Clients) (metav1.ListOptions, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var options metav1.ListOptions
	if len(m.owner.Name) <= content.LabelValueMaxLength {
		options.LabelSelector = labelInstance + "=" + m.owner.Name
	}
	client := api.Dynamic.Resource(migrations).Namespace(m.pod.Namespace)
	list, err := client.List(ctx, options)
	if err == nil && len(list.Items) == 0 { // without KubeVirt's webhooks, migrations lack the label
		options.LabelSelector = ""
		list, err = client.List(ctx, options)
	}
	if err != nil {
		return options, fmt.Errorf("cannot list the migrations of %s: %w", m, err)
	}
	m.forgetRunning()
	for i := range list.Items {
		m.setMigration(&list.Items[i])
	}
	options.ResourceVersion = list.GetResourceVersion()
	return options, nil
}

// setMigration records a migration, and returns false for that of another machine.
func (m *machine) setMigration(obj *unstructured.Unstructured) bool {
	if text(obj, "spec", "vmiName") != m.owner.Name {
		return false
	}
	m.merge(parseMigration(obj))
	return true
}
