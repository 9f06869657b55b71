package controller

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
)

// egressInputs are the informers that run only while an EgressGateway exists. The shared Node informer has no labels.
type egressInputs struct {
	nodes, felix, bgp cache.SharedIndexInformer
}

// egressNode is the cached form of a Node. A kubelet's heartbeat does not change it.
type egressNode struct {
	metav1.ObjectMeta // only the name
	node              nodeshard.Node
	notReady          bool
}

func trimEgressNode(obj any) (any, error) {
	n, ok := obj.(*corev1.Node)
	if !ok {
		return obj, nil
	}
	notReady := slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue
	})
	return &egressNode{metav1.ObjectMeta{Name: n.Name}, nodeshard.NodeOf(n), notReady}, nil
}

func informerTask(resource string, i cache.SharedIndexInformer) task.Task {
	return task.Func("watch "+resource, func(ctx context.Context) error { i.RunWithContext(ctx); return nil })
}

// watchInputs runs the egressInputs whenever a gateway exists.
func (a *egressAssigner) watchInputs(ctx context.Context) error {
	if !cache.WaitForCacheSync(ctx.Done(), a.gateways.HasSynced) {
		return nil
	}
	a.queue() // gateways may have been deleted while no controller ran
	for a.awaitGateways(ctx, true) {
		if err := a.runInputs(ctx); err != nil {
			return err
		}
	}
	return nil
}

// awaitGateways waits until gateways exist, or until none does. It returns false if ctx is cancelled.
func (a *egressAssigner) awaitGateways(ctx context.Context, exist bool) bool {
	for ctx.Err() == nil && (len(a.gateways.GetStore().ListKeys()) > 0) != exist {
		select {
		case <-ctx.Done():
		case <-a.counted:
		}
	}
	return ctx.Err() == nil
}

// runInputs returns when the last gateway is deleted.
func (a *egressAssigner) runInputs(ctx context.Context) error {
	nodes := a.clients.Core.CoreV1().Nodes()
	in := &egressInputs{
		nodes: controller.NewInformer(&corev1.Node{}, trimEgressNode, kubeapi.NewListWatch(
			func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return nodes.List(ctx, o) }, nodes.Watch)),
		felix: controller.NewInformer(&v3.FelixConfiguration{}, controller.DropManagedFields,
			kubeapi.NewResource[v3.FelixConfiguration, v3.FelixConfigurationList](a.clients.V3, "felixconfigurations", "").Source(nil)),
		bgp: controller.NewInformer(&v3.BGPConfiguration{}, controller.DropManagedFields,
			kubeapi.NewResource[v3.BGPConfiguration, v3.BGPConfigurationList](a.clients.V3, "bgpconfigurations", "").Source(nil)),
	}
	err := errors.Join(
		controller.OnChange(in.nodes, func(old, now *egressNode) {
			if !reflect.DeepEqual(old, now) {
				a.queue()
			}
		}),
		controller.OnChange(in.felix, func(_, _ *v3.FelixConfiguration) { a.queue() }),
		controller.OnChange(in.bgp, func(_, _ *v3.BGPConfiguration) { a.queue() }))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return task.Run(ctx, a.log, informerTask("nodes", in.nodes), informerTask("felixconfigurations", in.felix), informerTask("bgpconfigurations", in.bgp),
		task.Func("count egressgateways", func(ctx context.Context) error {
			if cache.WaitForCacheSync(ctx.Done(), in.nodes.HasSynced, in.felix.HasSynced, in.bgp.HasSynced) {
				a.inputs.Store(in)
				a.queue()
				a.awaitGateways(ctx, false)
				a.inputs.Store(nil)
			}
			cancel()
			<-ctx.Done() // a task that returns earlier counts as failed
			return nil
		}))
}

// egressCluster is the state of the egressInputs at the start of a pass.
type egressCluster struct {
	nodes     []model.Node
	enabled   bool                  // egressIPSupport, which agents read from the FelixConfiguration "default" only
	notReady  map[string]bool       // by node
	nodeAddrs map[netip.Addr]string // the node of each address
	services  []netip.Prefix        // the Service ranges of the BGPConfiguration
}

// read validates the objects with internal/datastore/watch, so that the result agrees with the agents.
func (in *egressInputs) read() *egressCluster {
	c := &egressCluster{notReady: map[string]bool{}, nodeAddrs: map[netip.Addr]string{}}
	var input watch.Input
	for _, n := range controller.Objects[*egressNode](in.nodes) {
		input.Objects = append(input.Objects, watch.Sourced{Object: watch.Check(n.node.Object(), watch.Options{})})
		c.notReady[n.Name] = n.notReady
	}
	if config := controller.Cached[v3.BGPConfiguration](in.bgp, "default"); config != nil {
		input.Objects = append(input.Objects, watch.Sourced{Object: watch.Check(config, watch.Options{})})
	}
	snap := watch.Build(input, watch.Options{})
	c.nodes, c.services = snap.Nodes, snap.BGP.Services.All()

	if config := controller.Cached[v3.FelixConfiguration](in.felix, "default"); config != nil {
		support := model.EgressSupport(config.Spec.EgressIPSupport)
		c.enabled = support == model.EgressPerNamespace || support == model.EgressPerNamespaceOrPod
	}
	for _, n := range c.nodes {
		for _, addr := range n.Addresses() {
			c.nodeAddrs[addr] = n.Name
		}
	}
	return c
}
