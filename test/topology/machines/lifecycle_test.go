package machines

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/sandbox"
)

// rebootAndEviction starts new instances of the machine: on the same node, on others, and after a migration.
func rebootAndEviction(t *testing.T, m *machine) {
	want := m.addresses
	restart := func(node string, stopped time.Duration) {
		t.Helper()
		m.halt()
		must(t, m.objects.Stop(m.ctx()))
		sandbox.Wait{Interval: 200 * time.Millisecond}.Consistently(t, stopped, func() error { return equal(m.slots(t), 2) })
		m.boot(t, node)
		must(t, equal(m.addresses, want))
		m.openIdle(t)
		m.awaitAll(t, "after the start on "+node)
	}
	m.migrate(t, "n3")
	restart("n3", 0)
	restart("n2", 3*grace)
	must(t, m.objects.DeletePod(m.ctx(), m.objects.Pod)) // an eviction ends the pod before the instance
	restart("n1", 0)
	m.awaitNoTraces(t, m.addresses, routingNodes...)
}

// routerRestarts returns the machine to its blocks' node while FRR is down. zebra keeps the kernel's route to the
// previous node for its -K time, unless a route with the same prefix replaces it.
func routerRestarts(t *testing.T, m *machine) {
	m.migrate(t, "n2")
	tor := m.Node("tor1")
	must(t, tor.Kill(m.ctx(), syscall.SIGKILL))
	m.halt()
	must(t, m.objects.Stop(m.ctx()))
	m.boot(t, "n1")
	must(t, tor.Start(m.ctx()))
	for _, address := range m.addresses {
		eventually(t, "tor1 routes to n1", func() error {
			routes := strings.Fields(m.shell(t, "tor1", "ip route get "+address.String()))
			if !slices.Contains(routes, m.Hosts()[0].Addresses[address.BitLen()/128].String()) {
				return fmt.Errorf("%v", routes)
			}
			return nil
		})
	}
	m.openIdle(t)
	m.awaitAll(t, "after the restart of FRR")
}

// deletedMidway leaves the machine with two pods for the deletion that ends each case.
func deletedMidway(t *testing.T, m *machine) {
	m.migrate(t, "n3")
	m.begin(t, "n2").prepare(t)
}

// forgedOwner copies the metadata of a migration's target, as a user who may only create pods.
func forgedOwner(t *testing.T, m *machine) {
	m.create(t, "roles", `{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: tenant, namespace: default},
  rules: [{apiGroups: [""], resources: [pods], verbs: [create]}]}`)
	m.create(t, "rolebindings", `{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: tenant, namespace: default},
  roleRef: {kind: Role, name: tenant}, subjects: [{kind: User, name: tenant}]}`)
	config := rest.CopyConfig(m.kube.Server.Config)
	config.Impersonate.UserName = "tenant"
	tenant, err := typedcorev1.NewForConfig(config)
	must(t, err)
	dryRun := metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
	eventually(t, "the tenant may create pods", func() error {
		_, err := tenant.Pods(namespace).Create(m.ctx(), kubelab.NewPod("n3", namespace, "plain"), dryRun)
		return err
	})
	_, err = tenant.Pods(namespace).Create(m.ctx(), m.begin(t, "n3").Target, dryRun)
	if !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) {
		t.Fatalf("the forged pod was not refused: %v", err)
	}
	t.Log(err)
}
