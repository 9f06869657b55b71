// Package check decides whether Causeway can take over a cluster from Calico, and lists what will differ. It only reads,
// and needs no part of Causeway in the cluster.
package check

import (
	"context"
	"net/netip"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/detect"
)

// migrate is the remedy for a cluster that can only be moved by restarting its pods.
const migrate = "Drain one node at a time, as docs/guides/migration.md describes."

// Run checks the cluster for a Causeway that will be installed into namespace. A request that the user may not make is
// a blocker. Any other failed request is an error.
func Run(ctx context.Context, cfg *rest.Config, namespace string) (*Report, error) {
	return report(cfg, namespace, func(c *checker) error { return c.run(ctx) })
}

// Objects checks only Calico's objects, in a cluster whose calico-node was deleted. calico has its last settings.
func Objects(ctx context.Context, cfg *rest.Config, calico takeover.Calico) (*Report, error) {
	return report(cfg, "", func(c *checker) error {
		c.Calico, c.Datastore, c.options.SecretNamespace = calico, detect.Kubernetes, calico.Namespace
		for _, step := range []func(context.Context) error{c.readObjects, c.readKubernetesPolicies, c.readSecrets, c.readNodes} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		c.checkObjects()
		return c.checkPolicies()
	})
}

func report(cfg *rest.Config, namespace string, run func(*checker) error) (*Report, error) {
	client, err := detect.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	c := &checker{
		Report: &Report{Same: []string{}, Differences: []*Finding{}, Blockers: []*Finding{}, index: map[findingKey]*Finding{}},
		stored: map[model.Object]string{}, faulty: map[string]bool{},
		client: client, namespace: namespace, options: watch.Options{Policy: true, NamespaceLabels: true},
	}
	if err := run(c); apierrors.IsForbidden(err) {
		c.block("The check is incomplete, because a request was forbidden.", rightsRemedy, err.Error())
	} else if err != nil {
		return nil, err
	}
	c.sortObjects()
	return c.Report, nil
}

// checker holds the results that later steps need.
type checker struct {
	*Report
	client    *detect.Client
	namespace string
	options   watch.Options

	cluster   *detect.Cluster
	converted []*unstructured.Unstructured
	objects   []watch.Sourced         // the input of an agent
	typed     []metav1.Object         // the same objects before their conversion
	stored    map[model.Object]string // the name under which Calico stores each converted object
	faulty    map[string]bool         // kinds of which an object has a blocker
	nodes     map[string]*node
	addresses map[netip.Addr][]*pod // of running pods

	calicoNetworks map[string]bool // NetworkAttachmentDefinitions with Calico's plugin, as NAMESPACE/NAME
}

func (c *checker) run(ctx context.Context) (err error) {
	if c.cluster, err = detect.Inspect(ctx, c.client); err != nil {
		return err
	}
	c.Calico, c.Datastore = c.cluster.Calico, c.cluster.Datastore
	c.options.SecretNamespace = c.Calico.Namespace
	if !c.checkNetwork() {
		return nil
	}
	// Pods precede blocks: the address of a pod that still runs afterwards must then be allocated.
	for _, step := range []func(context.Context) error{
		c.checkKubernetes, c.checkRights, c.checkInstallation, c.checkGateway, c.checkControllers, c.checkMultus,
		c.readObjects, c.readKubernetesPolicies, c.readSecrets, c.readNodes, c.readPods, c.checkIPAM,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	c.checkCalicoPods()
	c.checkNodeEnv()
	snapshot := c.checkObjects()
	c.checkPools(snapshot.Pools)
	if c.Calico.UsesPodCIDR() {
		if err := c.checkHostLocal(ctx, snapshot); err != nil {
			return err
		}
	}
	c.checkAWS(snapshot.Pools)
	c.checkWireGuard(snapshot)
	if err := c.checkPolicies(); err != nil {
		return err
	}
	c.listSame()
	c.differ("On taken nodes a policy change cuts the open connections that it forbids. In Calico they continue.",
		"Before you take a node, make sure that the policies still allow its long-lived connections.")
	c.differ("Taken nodes use nftables, whatever nftablesMode is, and Felix's metrics, health port and calicoctl's node status end.",
		"Make sure that the kernels have nf_tables. Use `kubectl causeway status` and Causeway's metrics instead.")
	return nil
}
