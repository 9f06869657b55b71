// Package helmhook has the commands that the Jobs of the chart's hooks run.
package helmhook

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/ctl/uninstall"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// helmManager is Helm's field manager. With another one, Helm's later changes would be conflicts.
const helmManager = "helm"

// Command returns the hidden command "helm-hook". load returns the configuration of the pod's service account.
func Command(load func() (*rest.Config, error)) *cobra.Command {
	withClient := func(run func(*cobra.Command, *admin.Client, []string) error) func(*cobra.Command, []string) error {
		return func(cmd *cobra.Command, args []string) error {
			api, err := load()
			if err != nil {
				return err
			}
			client, err := admin.NewClient(api)
			if err != nil {
				return err
			}
			return run(cmd, client, args)
		}
	}
	root := &cobra.Command{Use: "helm-hook", Hidden: true}
	root.AddCommand(&cobra.Command{
		Use: "pre-delete NAMESPACE RELEASE REVISION", Short: "Fail while pods use Causeway", Args: cobra.ExactArgs(3),
		RunE: withClient(func(cmd *cobra.Command, client *admin.Client, args []string) error {
			return refuseWhileUsed(cmd.Context(), client, args[0], args[1], args[2])
		}),
	}, &cobra.Command{
		Use: "adopt JSON...", Short: "Apply objects that exist outside the release", Args: cobra.MinimumNArgs(1),
		RunE: withClient(func(cmd *cobra.Command, client *admin.Client, args []string) error {
			return adopt(cmd.Context(), client, args, cmd.OutOrStdout())
		}),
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
To keep it, and allow upgrades again:    helm rollback %[4]s %[5]s --namespace %[3]s
To install it again at once:             helm uninstall %[4]s --namespace %[3]s --no-hooks`,
		plural.Count(len(pods), "pod uses", "pods use"), plural.List(pods, 5), namespace, release, revision)
}

// adopt applies cluster-scoped objects as Helm, and takes their fields from other managers. It tries all of them first,
// so that one invalid object changes nothing.
func adopt(ctx context.Context, client *admin.Client, manifests []string, out io.Writer) error {
	for _, dryRun := range [][]string{{metav1.DryRunAll}, nil} {
		for _, manifest := range manifests {
			var o unstructured.Unstructured
			if err := o.UnmarshalJSON([]byte(manifest)); err != nil {
				return err
			}
			resource := o.GroupVersionKind().GroupVersion().WithResource(strings.ToLower(o.GetKind()) + "s")
			options := metav1.ApplyOptions{FieldManager: helmManager, Force: true, DryRun: dryRun}
			if _, err := client.Dynamic.Resource(resource).Apply(ctx, o.GetName(), &o, options); err != nil {
				return fmt.Errorf("apply the values to the existing %s %s: %w", o.GetKind(), o.GetName(), err)
			}
			if dryRun == nil {
				fmt.Fprintf(out, "%s %s now belongs to the release\n", o.GetKind(), o.GetName())
			}
		}
	}
	return nil
}
