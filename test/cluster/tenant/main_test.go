// Package tenant_test lists the inputs that the administrator of one namespace can write. It writes each to a real API
// server, and checks its effect on other namespaces with real agents and packets. It also checks the optional admission
// rules of SECURITY.md.
package tenant_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/sandbox"
)

const deploy = "../../../deploy"

var (
	server        *apiserver.Server
	kube          *kubelab.Cluster
	admin, tenant user
	installed     sync.Once
)

func TestMain(m *testing.M) {
	lab.Reexec()
	apiserver.MainServer(m, func(s *apiserver.Server) { server = s })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rights gives the tenant every right in its namespace. That is more than the ClusterRole admin has.
const rights = `
{apiVersion: v1, kind: Namespace, metadata: {name: guest}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: tenant, namespace: guest},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}, subjects: [{kind: User, name: tenant}]}`

// install applies the project's manifests, and creates the namespace guest with its administrator.
func install(t *testing.T) {
	t.Helper()
	installed.Do(func() {
		var err error
		kube, err = kubelab.Install(t.Context(), server, deploy)
		must(t, err)
		admin, tenant = newUser(t, "admin", "system:masters"), newUser(t, "tenant")
		admin.applyAll(t, rights)
		sandbox.Wait{}.Succeeds(t, func() error { return tenant.dryRun(t, parse(t, guestNamespace(""))[0]) })
	})
	if tenant.client == nil {
		t.Fatal("the installation failed in an earlier test")
	}
}

// user writes with server-side apply.
type user struct {
	name   string
	client dynamic.Interface
}

func newUser(t *testing.T, name string, groups ...string) user {
	config := rest.CopyConfig(server.Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: name, Groups: groups}
	config.WarningHandler = rest.NoWarnings{}
	client, err := dynamic.NewForConfig(config)
	must(t, err)
	return user{name, client}
}

func parse(t *testing.T, text string) (out []*unstructured.Unstructured) {
	t.Helper()
	for document := range strings.SplitSeq(text, "\n---\n") {
		data, err := yaml.YAMLToJSONStrict([]byte(document))
		o := &unstructured.Unstructured{}
		if err == nil {
			err = o.UnmarshalJSON(data)
		}
		if err != nil {
			t.Fatalf("%v: %.500s", err, document)
		}
		out = append(out, o)
	}
	return out
}

func (u user) resource(o *unstructured.Unstructured) dynamic.ResourceInterface {
	resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	return u.client.Resource(resource).Namespace(o.GetNamespace())
}

func isStatus(o *unstructured.Unstructured) bool { return o.Object["status"] != nil }

// write applies an object. An object with a status is written to that subresource.
func (u user) write(t *testing.T, o *unstructured.Unstructured, dryRun ...string) (*unstructured.Unstructured, error) {
	options := metav1.ApplyOptions{FieldManager: u.name, Force: true, DryRun: dryRun}
	if isStatus(o) {
		return u.resource(o).ApplyStatus(t.Context(), o.GetName(), o, options)
	}
	return u.resource(o).Apply(t.Context(), o.GetName(), o, options)
}

func (u user) dryRun(t *testing.T, o *unstructured.Unstructured) error {
	_, err := u.write(t, o, metav1.DryRunAll)
	return err
}

func (u user) apply(t *testing.T, o *unstructured.Unstructured) *unstructured.Unstructured {
	t.Helper()
	stored, err := u.write(t, o)
	if err != nil {
		t.Fatalf("%s %.80s: %.1000v", o.GetKind(), o.GetName(), err)
	}
	return stored
}

func (u user) applyAll(t *testing.T, format string, args ...any) {
	t.Helper()
	for _, o := range parse(t, fmt.Sprintf(format, args...)) {
		u.apply(t, o)
	}
}

// undo removes what the user has written.
func (u user) undo(t *testing.T, o *unstructured.Unstructured) {
	t.Helper()
	switch {
	case o.GetKind() == "Namespace" && isStatus(o):
		u.applyAll(t, "%s", namespaceStatus(""))
	case o.GetKind() == "Namespace":
		u.applyAll(t, "%s", guestNamespace(""))
	case !isStatus(o):
		must(t, u.resource(o).Delete(t.Context(), o.GetName(), metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}))
	}
}
