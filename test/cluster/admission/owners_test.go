package admission_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

const (
	persistent  = "annotations: {" + model.AnnotationPersistentAddresses + ": 'true'}"
	optedOut    = "annotations: {" + model.AnnotationPersistentAddresses + ": 'false'}"
	ofInstance  = "ownerReferences: [{apiVersion: kubevirt.io/v1, kind: VirtualMachineInstance, name: %s, uid: '%s', controller: true}]"
	ofSet       = "ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: %s, uid: '%s', controller: true}]"
	ofMigration = "labels: {kubevirt.io/migrationJobUID: '%s'}"
)

func applyText(t *testing.T, format string, args ...any) {
	t.Helper()
	_, err := apiserver.ApplyYAML(t.Context(), config, fmt.Appendf(nil, format, args...))
	must(t, err)
}

func podWith(t *testing.T, name, metadata string) *corev1.Pod {
	t.Helper()
	pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: own, Containers: []corev1.Container{{Name: "c", Image: "none"}}}}
	must(t, yaml.UnmarshalStrict([]byte("{"+metadata+"}"), &pod.ObjectMeta))
	pod.Name = name
	return pod
}

// TestAddressOwners writes pods as a user who may write only pods, and as the controllers and tools that must pass.
func TestAddressOwners(t *testing.T) {
	c, ctx := setUp(t), t.Context()
	must(t, apiserver.Apply(ctx, config, "../../../deploy/policies/address-owners.yaml"))
	applyText(t, `{apiVersion: v1, kind: Namespace, metadata: {name: owners}}`)
	applyText(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: only-pods},
 rules: [{apiGroups: [""], resources: [pods, pods/status], verbs: ["*"]}]}`)
	applyText(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: machines},
 rules: [{apiGroups: [""], resources: [pods], verbs: [create, patch]}, {apiGroups: [kubevirt.io], resources: ["*"], verbs: ["*"]}]}`)
	as := func(user, role string) typedcorev1.PodInterface {
		if role != "" {
			applyText(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: %[1]q, namespace: owners},
 subjects: [{kind: User, name: %[1]q}], roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: %[2]q}}`, user, role)
		}
		cfg := rest.CopyConfig(config)
		cfg.Impersonate.UserName = user
		return typedcorev1.NewForConfigOrDie(cfg).Pods("owners")
	}
	create := func(client typedcorev1.PodInterface, name, metadata string, dryRun ...string) error {
		_, err := client.Create(ctx, podWith(t, name, metadata), metav1.CreateOptions{DryRun: dryRun})
		return err
	}
	patch := func(client typedcorev1.PodInterface, name, metadata string, subresource ...string) error {
		body, err := yaml.YAMLToJSON([]byte("metadata: {" + metadata + "}"))
		must(t, err)
		_, err = client.Patch(ctx, name, mergePatch, body, metav1.PatchOptions{}, subresource...)
		return err
	}
	tenant := as("tenant", "only-pods")
	virt := as("system:serviceaccount:any:name", "machines")
	sets := as("system:serviceaccount:kube-system:statefulset-controller", "")
	launcher, replica := fmt.Sprintf(ofInstance, "vm", "u"), fmt.Sprintf(ofSet, "web", "u")
	migration := fmt.Sprintf(ofMigration, "m")
	c.until(t, "causeway-address-owners", func() error { return create(tenant, "probe", persistent, metav1.DryRunAll) })

	for name, allowed := range map[string]struct {
		client   typedcorev1.PodInterface
		metadata string
	}{
		"plain":     {tenant, ""},
		"unrelated": {tenant, replica + "," + optedOut + "," + migration},
		"launcher":  {virt, launcher},
		"target":    {virt, launcher + "," + migration + "," + persistent},
		"web-0":     {sets, replica + "," + persistent},
		"web-1":     {as("system:kube-controller-manager", "system:controller:statefulset-controller"), replica + "," + persistent},
		"web-2":     {as("system:serviceaccount:velero:velero", "cluster-admin"), persistent}, // a restore drops ownerReferences
		"web-3":     {as("editor", "system:aggregate-to-edit"), persistent},
	} {
		comes(t, name, func() error { return create(allowed.client, name, allowed.metadata) })
		must(t, patch(tenant, name, "labels: {a: b}"))
		must(t, patch(tenant, name, "annotations: {a: b}", "status"))
	}
	must(t, patch(sets, "web-2", replica))

	const needsMachines, needsSets = "update virtualmachineinstances", "update statefulsets"
	refused(t, create(tenant, "forged", launcher), needsMachines)
	refused(t, create(tenant, "forged", launcher+","+migration), needsMachines)
	refused(t, create(tenant, "web-9", replica+","+persistent), needsSets)
	refused(t, create(tenant, "web-9", persistent), needsSets) // the set would adopt it
	refused(t, patch(tenant, "plain", launcher), needsMachines)
	refused(t, patch(tenant, "unrelated", persistent), needsSets)
	refused(t, patch(tenant, "plain", persistent, "status"), needsSets)
	refused(t, patch(tenant, "launcher", migration), needsMachines)
	refused(t, patch(tenant, "launcher", fmt.Sprintf(ofInstance, "victim", "v")), needsMachines)
	refused(t, patch(virt, "target", "ownerReferences: null"), needsSets)
	refused(t, create(as("system:serviceaccount:kube-system:replicaset-controller", ""), "of-deployment", persistent), needsSets)
	must(t, patch(as("system:serviceaccount:kube-system:generic-garbage-collector", ""), "target", "ownerReferences: null"))
}
