// Package helmhook has the command that the Job of the chart's hook runs.
package helmhook

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/ctl/uninstall"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Command returns the hidden command "helm-hook". load returns the configuration of the pod's service account.
func Command(load func() (*rest.Config, error)) *cobra.Command {
	root := &cobra.Command{Use: "helm-hook", Hidden: true}
	root.AddCommand(&cobra.Command{
		Use: "pre-delete NAMESPACE RELEASE REVISION", Short: "Fail while pods use Causeway", Args: cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := load()
			if err != nil {
				return err
			}
			client, err := admin.NewClient(api)
			if err != nil {
				return err
			}
			return refuseWhileUsed(cmd.Context(), client, args[0], args[1], args[2])
		},
	})
	return root
}

// refuseWhileUsed returns an error while pods use Causeway. Helm marks the release as "uninstalling" before it runs the
// hook, and upgrades it again only after a rollback.
func refuseWhileUsed(ctx context.Context, client *admin.Client, namespace, release, revision string) error {
	pods, err := uninstall.NetworkedPods(ctx, client)
	if err != nil {
		return fmt.Errorf("find the pods that use Causeway: %w; add --no-hooks to skip this check", err)
	}
	if len(pods) == 0 {
		return nil
	}
	return fmt.Errorf(`%s Causeway's network: %s. Without the agents, pods neither start nor terminate. Nothing was removed.
To remove Causeway and clean the nodes:  kubectl causeway uninstall --delete-pods
To keep it, and allow upgrades again:    helm rollback %[4]s %[5]s --namespace %[3]s (with Helm 4, add --server-side=false)
To install it again at once:             helm uninstall %[4]s --namespace %[3]s --no-hooks`,
		plural.Count(len(pods), "pod uses", "pods use"), plural.List(pods, 5), namespace, release, revision)
}
