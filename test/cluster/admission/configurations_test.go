package admission_test

import (
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// TestControllerConfigurations checks that the controller can patch only the field managers of a configuration.
func TestControllerConfigurations(t *testing.T) {
	c := setUp(t)
	ctx := t.Context()
	must(t, apiserver.Apply(ctx, config, "../../../deploy/crds/projectcalico.org_ipamconfigurations.yaml"))
	clients := tokenClients(t, c.admin, "causeway-controller", &authenticationv1.TokenRequest{})
	objects := kubeapi.NewResource[v3.IPAMConfiguration, v3.IPAMConfigurationList](clients.V3, "ipamconfigurations", "")
	_, err := objects.Create(ctx, &v3.IPAMConfiguration{ObjectMeta: metav1.ObjectMeta{Name: "default"}}, metav1.CreateOptions{FieldManager: controller.Name})
	must(t, err)
	c.until(t, "causeway-controller-configurations", func() error {
		_, err := objects.Patch(ctx, "default", mergePatch, []byte(`{"spec":{"strictAffinity":true}}`), metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	})
	must(t, controller.DisownSpec(ctx, clients.Metadata, "ipamconfigurations", "default"))
}
