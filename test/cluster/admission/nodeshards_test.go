package admission_test

import (
	"path/filepath"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// TestNodeShards checks that only the controller can change the content of NodeShards.
func TestNodeShards(t *testing.T) {
	c := setUp(t)
	ctx := t.Context()
	must(t, apiserver.Apply(ctx, config, filepath.Join("..", "..", "..", "deploy", "crds", "causeway-net.github.io_nodeshards.yaml")))
	controller := tokenClients(t, c.admin, "causeway-controller", &authenticationv1.TokenRequest{})
	create := func(as *kubeapi.Clients, name string, dryRun bool) error {
		request := as.V3.Post().AbsPath(nodeshard.Path).Body([]byte(`{"apiVersion":"causeway-net.github.io/v1","kind":"NodeShard","metadata":{"name":"` + name + `"},"nodes":"AA=="}`))
		if dryRun {
			request.Param("dryRun", metav1.DryRunAll)
		}
		return request.Do(ctx).Error()
	}
	patch := func(as *kubeapi.Clients, patch string) error {
		_, err := as.Metadata.Resource(nodeshard.Resource).Patch(ctx, "shard-0", mergePatch, []byte(patch), metav1.PatchOptions{})
		return err
	}
	c.until(t, "causeway-nodeshards", func() error { return create(c.admin, "shard-1", true) })
	must(t, create(controller, "shard-0", false))
	must(t, create(controller, nodeshard.ShardName(nodeshard.MaxShards-1), true))
	refused(t, create(controller, nodeshard.ShardName(nodeshard.MaxShards), true), "metadata.name")

	_, err := c.agent.Metadata.Resource(nodeshard.Resource).List(ctx, metav1.ListOptions{})
	must(t, err)
	for verb, err := range map[string]error{
		"create": create(c.agent, "shard-1", false),
		"patch":  patch(c.agent, `{"nodes":"AQ=="}`),
		"update": c.agent.V3.Put().AbsPath(nodeshard.Path, "shard-0").Body([]byte(`{}`)).Do(ctx).Error(),
		"delete": c.agent.Metadata.Resource(nodeshard.Resource).Delete(ctx, "shard-0", metav1.DeleteOptions{}),
	} {
		if !apierrors.IsForbidden(err) {
			t.Errorf("%s with an agent's token: %v", verb, err)
		}
	}

	refused(t, patch(c.admin, `{"nodes":"AQ=="}`), "only Causeway's controller")
	refused(t, patch(c.admin, `{"replicas":[{"address":"192.0.2.1:5473","key":"AQ==","renewTime":"2026-01-01T00:00:00Z"}]}`), "only Causeway's controller")
	must(t, patch(c.admin, `{"metadata":{"labels":{"backup":"no"}}}`))
	must(t, c.admin.Metadata.Resource(nodeshard.Resource).Delete(ctx, "shard-0", metav1.DeleteOptions{}))
}
