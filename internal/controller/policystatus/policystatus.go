// Package policystatus is the controller loop that reports invalid policies and tiers, and delays the deletion of
// tiers that still have policies.
package policystatus

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	cnpv1alpha2 "sigs.k8s.io/network-policy-api/apis/v1alpha2"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/process/task"
)

// clusterPolicyInterval is the polling interval for ClusterNetworkPolicies. They are polled instead of watched,
// because there are few and their third-party CRD may not be installed.
const clusterPolicyInterval = 30 * time.Second

// checker reports invalid policies and tiers with an event, and with a Ready condition if the kind has conditions.
// Agents find the same problems, but may not write to these objects, and would each report them again.
type checker struct {
	*controller.Worker
	term      *controller.Term
	informers map[string]cache.SharedIndexInformer // by kind
	poll      *reconcile.Loop

	mu       sync.Mutex // guards the fields below
	found    map[string][]model.Problem
	cluster  map[string]*checkedObject // ClusterNetworkPolicies of the last poll, by key
	reported map[string]lastEvent
}

// lastEvent records the problems that were last reported for an object.
type lastEvent struct {
	uid            types.UID
	wrong, ignored string
	at             time.Time
}

// Loop checks all policies and tiers.
var Loop controller.LoopFunc = func(t *controller.Term) error {
	e := &checker{
		term: t, informers: map[string]cache.SharedIndexInformer{},
		found: map[string][]model.Problem{}, cluster: map[string]*checkedObject{}, reported: map[string]lastEvent{},
	}
	e.Worker = controller.NewWorker("policies", t.Log, e.reconcile)
	e.poll = (&reconcile.Loop{Name: "cluster network policies", Log: t.Log, Apply: e.readCluster, Resync: clusterPolicyInterval, MinBackoff: time.Second, MaxBackoff: time.Minute}).Init()
	c := t.Clients
	e.informers[string(model.PolicyKubernetes)] = controller.NewInformer(&networkingv1.NetworkPolicy{}, checkTransform, kubeapi.NewListWatch(
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return c.Core.NetworkingV1().NetworkPolicies(metav1.NamespaceAll).List(ctx, o)
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			return c.Core.NetworkingV1().NetworkPolicies(metav1.NamespaceAll).Watch(ctx, o)
		}))
	e.informers[v3.KindTier] = controller.NewInformer(&v3.Tier{}, checkTransform, kubeapi.NewResource[v3.Tier, v3.TierList](c.V3, "tiers", "").Source(nil))
	e.informers[string(model.PolicyNamespaced)] = controller.NewInformer(&v3.NetworkPolicy{}, checkTransform, kubeapi.NewResource[v3.NetworkPolicy, v3.NetworkPolicyList](c.V3, "networkpolicies", "").Source(nil))
	e.informers[string(model.PolicyGlobal)] = controller.NewInformer(&v3.GlobalNetworkPolicy{}, checkTransform, kubeapi.NewResource[v3.GlobalNetworkPolicy, v3.GlobalNetworkPolicyList](c.V3, "globalnetworkpolicies", "").Source(nil))
	e.informers[string(model.PolicyStagedNamespaced)] = controller.NewInformer(&v3.StagedNetworkPolicy{}, checkTransform,
		kubeapi.NewResource[v3.StagedNetworkPolicy, v3.StagedNetworkPolicyList](c.V3, "stagednetworkpolicies", "").Source(nil))
	e.informers[string(model.PolicyStagedGlobal)] = controller.NewInformer(&v3.StagedGlobalNetworkPolicy{}, checkTransform,
		kubeapi.NewResource[v3.StagedGlobalNetworkPolicy, v3.StagedGlobalNetworkPolicyList](c.V3, "stagedglobalnetworkpolicies", "").Source(nil))
	e.informers[string(model.PolicyStagedKubernetes)] = controller.NewInformer(&v3.StagedKubernetesNetworkPolicy{}, checkTransform,
		kubeapi.NewResource[v3.StagedKubernetesNetworkPolicy, v3.StagedKubernetesNetworkPolicyList](c.V3, "stagedkubernetesnetworkpolicies", "").Source(nil))
	for _, i := range e.informers {
		if err := controller.OnChange(i, e.changed); err != nil {
			return err
		}
	}
	t.AddMetrics(e.collect)
	t.Go(e)
	return nil
}

// Run checks objects until ctx is cancelled. It starts once the checker's own informers have synced. Other loops do
// not wait for these informers.
func (e *checker) Run(ctx context.Context) error {
	tasks := []task.Task{task.Func("examine", func(ctx context.Context) error {
		for _, i := range e.informers {
			if !cache.WaitForCacheSync(ctx.Done(), i.HasSynced) {
				return nil
			}
		}
		return task.Run(ctx, e.term.Log, e.Worker, e.poll)
	})}
	for kind, i := range e.informers {
		tasks = append(tasks, task.Func("watch "+kind, func(ctx context.Context) error { i.RunWithContext(ctx); return nil }))
	}
	return task.Run(ctx, e.term.Log, tasks...)
}

// changed is called when a policy or tier is added, updated or deleted.
func (e *checker) changed(old, now *checkedObject) {
	o := now
	if o == nil {
		o = old
	}
	e.Add(o.key.String())
	if old != nil && old.tier != "" && (now == nil || now.tier != old.tier) { // a terminating tier may now be empty
		e.Add(model.Object{Kind: v3.KindTier, Name: old.tier}.String())
	}
	if o.kind != v3.KindTier {
		return
	}
	for _, i := range e.informers { // the tier's policies may have become valid or invalid
		for _, p := range controller.Objects[*checkedObject](i) {
			if p.tier == o.Name {
				e.Add(p.key.String())
			}
		}
	}
}

// readCluster lists the ClusterNetworkPolicies and queues the changed ones.
func (e *checker) readCluster(ctx context.Context, _ bool) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	now := map[string]*checkedObject{}
	raw, err := e.term.Clients.V3.Get().AbsPath(clusterPolicyPath).Param("resourceVersion", "0").DoRaw(ctx)
	switch {
	case apierrors.IsNotFound(err): // the CRD is not installed
	case err != nil:
		return fmt.Errorf("read ClusterNetworkPolicies: %w", err)
	default:
		var list cnpv1alpha2.ClusterNetworkPolicyList
		if err := json.Unmarshal(raw, &list); err != nil {
			return fmt.Errorf("read ClusterNetworkPolicies: %w", err)
		}
		for i := range list.Items {
			o := checkObject(&list.Items[i])
			now[o.key.String()] = o
		}
	}
	e.mu.Lock()
	old := e.cluster
	e.cluster = now
	e.mu.Unlock()
	for key, o := range now {
		if was := old[key]; was == nil || was.ResourceVersion != o.ResourceVersion {
			e.Add(key)
		}
	}
	for key := range old {
		if now[key] == nil {
			e.Add(key)
		}
	}
	return nil
}

// object returns the cached object with the given key, or nil.
func (e *checker) object(key string) *checkedObject {
	e.mu.Lock()
	o := e.cluster[key]
	e.mu.Unlock()
	if o != nil {
		return o
	}
	kind, name, _ := strings.Cut(key, " ") // the format of model.Object.String
	i := e.informers[kind]
	if i == nil {
		return nil
	}
	got, exists, err := i.GetStore().GetByKey(name)
	if err != nil || !exists {
		return nil
	}
	return got.(*checkedObject)
}

// tier reports whether the named tier exists and is valid.
func (e *checker) tier(name string) bool {
	if slices.Contains(builtin, name) {
		return true
	}
	o := e.object(model.Object{Kind: v3.KindTier, Name: name}.String())
	return o != nil && !slices.ContainsFunc(o.problems, disables)
}

func (e *checker) reconcile(ctx context.Context, key string) (again time.Duration, err error) {
	o := e.object(key)
	if o == nil {
		e.mu.Lock()
		delete(e.found, key)
		delete(e.reported, key)
		e.mu.Unlock()
		return 0, nil
	}
	if o.kind == v3.KindTier {
		if wrote, err := e.reconcileFinalizer(ctx, o); wrote || err != nil {
			return 0, err
		}
	}
	problems := allProblems(o, e.tier)
	wrong, ignored := texts(problems, true), texts(problems, false)
	now := e.term.Now()
	e.mu.Lock()
	last := e.reported[key]
	changed := last.uid != o.UID || last.wrong != wrong || last.ignored != ignored
	due := changed || wrong != "" && now.Sub(last.at) >= eventRepeatInterval
	if due {
		e.reported[key] = lastEvent{o.UID, wrong, ignored, now}
	}
	if len(problems) == 0 {
		delete(e.found, key)
		delete(e.reported, key)
	} else {
		e.found[key] = problems
	}
	e.mu.Unlock()
	about := corev1.ObjectReference{APIVersion: o.apiVersion, Kind: o.kind, Namespace: o.Namespace, Name: o.Name, UID: o.UID, ResourceVersion: o.ResourceVersion}
	action := fmt.Sprintf("Examine generation %d", o.Generation) // the recorder merges events with the same action
	if due && wrong != "" {
		e.term.Event(about, corev1.EventTypeWarning, eventNotInForce, action, wrong+". "+lastValidStays)
	}
	if changed && ignored != "" {
		e.term.Event(about, corev1.EventTypeWarning, eventNotActedOn, action, "Applied, except: "+ignored)
	}
	if err := e.condition(ctx, o, problems); err != nil {
		return 0, err
	}
	if wrong != "" {
		return eventRepeatInterval, nil
	}
	return 0, nil
}

// condition writes the Ready condition of a Tier or ClusterNetworkPolicy. Other kinds have no conditions.
func (e *checker) condition(ctx context.Context, o *checkedObject, problems []model.Problem) error {
	path := clusterPolicyPath
	switch o.key.Kind {
	case v3.KindTier:
		path = "/apis/" + v3.SchemeGroupVersion.String() + "/tiers"
	case string(model.PolicyCluster):
	default:
		return nil
	}
	conditions, urgent, _ := controller.MergeConditions(o.conditions, []metav1.Condition{readiness(problems, o.Generation)}, e.term.Now())
	if !urgent {
		return nil
	}
	data, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": o.ResourceVersion, "uid": o.UID}, "status": map[string]any{"conditions": conditions},
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	err = e.term.Clients.V3.Patch(types.MergePatchType).AbsPath(path, o.Name, "status").Body(data).Do(ctx).Error()
	switch {
	case apierrors.IsConflict(err) && o.key.Kind == string(model.PolicyCluster):
		return nil // the next poll queues the newer version
	case err != nil && !apierrors.IsNotFound(err):
		return fmt.Errorf("write condition of %s: %w", o.key, err)
	}
	return nil
}

var descProblems = controller.NewDesc("policy_objects_with_problems",
	"Policies and tiers that are rejected (effect=disabled) or have ignored fields (effect=ignored).", "kind", "effect")

func (e *checker) collect(ch chan<- prometheus.Metric) {
	e.mu.Lock()
	counts := countProblems(e.found)
	e.mu.Unlock()
	for kind, n := range counts {
		ch <- controller.Gauge(descProblems, float64(n.disabled), kind, "disabled")
		ch <- controller.Gauge(descProblems, float64(n.ignored), kind, "ignored")
	}
}
