package admission_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/controller/autodetection"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// runController runs the controller's autodetection loop, with the controller's token, until the end of the test.
func (c *cluster) runController(t *testing.T) {
	t.Helper()
	r, err := controller.New(controller.Config{
		Clients:   tokenClients(t, c.admin, "causeway-controller", &authenticationv1.TokenRequest{}),
		Namespace: "kube-system", Identity: t.Name(), Log: slog.New(slog.DiscardHandler), Loops: []controller.Loop{autodetection.Loop},
	})
	must(t, err)
	done := make(chan error, 1)
	go func() { done <- r.Run(t.Context()) }()
	t.Cleanup(func() {
		must(t, <-done)
		_, err := c.admin.Core.CoreV1().Nodes().Patch(context.Background(), own, mergePatch,
			[]byte(`{"metadata":{"annotations":{"causeway-net.github.io/ip-autodetection-method":null,"causeway-net.github.io/ip6-autodetection-method":null}}}`), metav1.PatchOptions{})
		must(t, err)
		must(t, c.admin.Core.CoordinationV1().Leases("kube-system").Delete(context.Background(), controller.Name, metav1.DeleteOptions{}))
	})
}

// TestReinstall deletes the admission policies and installs them again, without a restart of the API server. The
// policies must see parameter objects that are created afterwards (kubernetes/kubernetes#130887).
func TestReinstall(t *testing.T) {
	c := setUp(t)
	dryRun := []string{metav1.DryRunAll}
	foreignAddress := func() error {
		_, err := c.agent.Core.CoreV1().Nodes().Patch(t.Context(), own, mergePatch,
			[]byte(`{"metadata":{"annotations":{"projectcalico.org/IPv4Address":"203.0.113.99/24"}}}`), metav1.PatchOptions{DryRun: dryRun})
		return err
	}
	cfg := rest.CopyConfig(config)
	cfg.Impersonate.UserName = "joe"
	joe, err := kubeapi.New(cfg)
	must(t, err)
	createPolicy := func() error {
		p := &v3.GlobalNetworkPolicy{ObjectMeta: metav1.ObjectMeta{Name: "x"}}
		_, err := kubeapi.NewResource[v3.GlobalNetworkPolicy, v3.GlobalNetworkPolicyList](joe.V3, "globalnetworkpolicies", "").
			Create(t.Context(), p, metav1.CreateOptions{DryRun: dryRun})
		return err
	}
	c.until(t, "causeway-agent-addresses", foreignAddress)
	c.grant(t, "joe-writes-policies", "joe", "", rule("globalnetworkpolicies", nil, "*"))

	must(t, c.admin.Core.AppsV1().DaemonSets("kube-system").Delete(t.Context(), "causeway-agent", metav1.DeleteOptions{}))
	ours := metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=causeway"}
	policiesInstalled = false
	admission := apiserver.Clientset(c.admin).AdmissionregistrationV1()
	must(t, admission.ValidatingAdmissionPolicyBindings().DeleteCollection(t.Context(), metav1.DeleteOptions{}, ours))
	must(t, admission.ValidatingAdmissionPolicies().DeleteCollection(t.Context(), metav1.DeleteOptions{}, ours))
	comes(t, "writes without admission policies", func() error { return errors.Join(foreignAddress(), createPolicy()) })

	c = setUp(t)
	c.until(t, "causeway-agent-addresses", foreignAddress)
	comes(t, "a policy without roles for tiers", createPolicy)
	c.grant(t, "a-tier", "jane", "", rule("tier.globalnetworkpolicies", []string{"application.*"}, "*"))
	c.until(t, `in tier "default"`, createPolicy)
}

// TestControllerNodes patches a Node with the controller's token.
func TestControllerNodes(t *testing.T) {
	c := setUp(t)
	nodes := tokenClients(t, c.admin, "causeway-controller", &authenticationv1.TokenRequest{}).Core.CoreV1().Nodes()
	patch := func(text string) error {
		_, err := nodes.Patch(t.Context(), own, mergePatch, []byte(text), metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	must(t, patch(`{"metadata":{"annotations":{"causeway-net.github.io/ip-autodetection-method":"first-found"}}}`))
	for _, text := range []string{
		`{"metadata":{"annotations":{"projectcalico.org/IPv4Address":"192.0.2.66/24"}}}`,
		`{"metadata":{"annotations":{"example.net/theirs":null}}}`,
		`{"metadata":{"labels":{"rack":"r2"}}}`,
		`{"spec":{"taints":[]}}`,
	} {
		refused(t, patch(text), "causeway-controller-nodes")
	}
}
