package virtcontroller

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/tools/cache"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
)

const (
	// sidecarAnnotation marks the pods that run only after they have reached their node, like those of a service mesh.
	sidecarAnnotation = "example.com/sidecar"
	labelMigration    = "kubevirt.io/migrationJobUID"
	// launcherTimeout is how long a launcher waits for the guest of an ended migration. The real one waits minutes.
	launcherTimeout = 300 * time.Millisecond
)

var podResource = corev1.SchemeGroupVersion.WithResource("pods")

func text(o *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedString(o.Object, path...)
	return value
}

func isSet(o *unstructured.Unstructured, path ...string) bool {
	value, _, _ := unstructured.NestedBool(o.Object, path...)
	return value
}

func ended(o *unstructured.Unstructured) bool {
	phase := text(o, "status", "phase")
	return phase == "Succeeded" || phase == "Failed"
}

// nodes plays the kubelet, virt-handler and virt-launcher of all nodes. Each machine has a goroutine.
type nodes struct {
	*bed
	t      *testing.T
	stores map[schema.GroupVersionResource]cache.Store

	mu       sync.Mutex
	machines map[string]*played
}

// played is the state of one machine on the nodes.
type played struct {
	*nodes
	name   string
	random *rand.Rand

	mu        sync.Mutex // held during a step
	launchers map[string]*launcher
	guest     *guest // nil while the machine is stopped
	refusal   error  // of the last ADD
	stalled   bool   // a migration does not finish its copy
}

// launcher is a pod with a sandbox.
type launcher struct {
	node      string
	sandbox   *lab.Pod
	binding   *kubevirt.Binding // nil unless it has the bridge binding
	idleSince time.Time
	moveAt    time.Time // when the guest's memory has been copied to it
}

func (l *launcher) address() netip.Addr { return l.sandbox.Address(false) }

func startNodes(t *testing.T, b *bed, seed uint64) *nodes {
	ctx := t.Context()
	n := &nodes{bed: b, t: t, stores: map[schema.GroupVersionResource]cache.Store{}, machines: map[string]*played{}}
	factory := dynamicinformer.NewFilteredDynamicSharedInformerFactory(b.kube.Dynamic, 0, namespace, nil)
	for _, r := range []schema.GroupVersionResource{podResource, kubevirt.Instances, kubevirt.Migrations} {
		n.stores[r] = factory.ForResource(r).Informer().GetStore()
	}
	var running sync.WaitGroup
	_, err := factory.ForResource(kubevirt.Machines).Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(obj any) {
		name := obj.(*unstructured.Unstructured).GetName()
		n.mu.Lock()
		defer n.mu.Unlock()
		p := &played{nodes: n, name: name, random: rand.New(rand.NewPCG(seed, uint64(len(n.machines)))), launchers: map[string]*launcher{}}
		n.machines[name] = p
		running.Go(func() { p.run(ctx) })
	}})
	must(t, err)
	factory.Start(ctx.Done())
	t.Cleanup(func() {
		factory.Shutdown()
		running.Wait()
	})
	return n
}

func (n *nodes) machine(name string) *played {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.machines[name]
}

// get returns a cached object, or nil.
func (n *nodes) get(r schema.GroupVersionResource, name string) *unstructured.Unstructured {
	o, exists, _ := n.stores[r].GetByKey(namespace + "/" + name)
	if !exists {
		return nil
	}
	return o.(*unstructured.Unstructured)
}

// list returns the cached objects that have a value at a path.
func (n *nodes) list(r schema.GroupVersionResource, value string, path ...string) (out []*unstructured.Unstructured) {
	for _, o := range n.stores[r].List() {
		if u := o.(*unstructured.Unstructured); text(u, path...) == value {
			out = append(out, u)
		}
	}
	return out
}

func (p *played) pods() []*unstructured.Unstructured {
	return p.list(podResource, p.name, "metadata", "annotations", "kubevirt.io/domain")
}

// run repeats a failed step, as the real programs do. The waits of the test detect one that never succeeds.
func (p *played) run(ctx context.Context) {
	for ticks := time.Tick(30 * time.Millisecond); ctx.Err() == nil; <-ticks {
		p.mu.Lock()
		p.forgetLost(ctx)
		for _, pod := range p.pods() {
			_ = p.stepPod(ctx, pod)
		}
		if instance := p.get(kubevirt.Instances, p.name); instance != nil {
			_ = p.stepInstance(ctx, instance)
		}
		refused := p.refusal != nil
		p.mu.Unlock()
		if refused {
			time.Sleep(300 * time.Millisecond)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.halt()
}

// forgetLost removes the launchers whose node has no power, and stops those whose Pod is gone.
func (p *played) forgetLost(ctx context.Context) {
	for name, l := range p.launchers {
		switch {
		case p.hosts.get(l.node) == nil:
			p.unplug(name)
			delete(p.launchers, name)
		case p.get(podResource, name) == nil:
			_ = p.stopLauncher(ctx, name)
		}
	}
}

func (p *played) stepPod(ctx context.Context, pod *unstructured.Unstructured) error {
	host := p.hosts.get(text(pod, "spec", "nodeName"))
	name := pod.GetName()
	switch {
	case host == nil:
		return nil
	case pod.GetDeletionTimestamp() != nil:
		if err := p.stopLauncher(ctx, name); err != nil {
			return err
		}
		return p.kube.DeletePod(ctx, namespace, name)
	case ended(pod):
		return p.stopLauncher(ctx, name)
	case text(pod, "status", "phase") == "Pending":
		return p.startLauncher(ctx, host, pod)
	case p.exits(pod):
		return p.setPodStatus(ctx, name, `"phase": "Succeeded"`)
	}
	return nil
}

func (p *played) setPodStatus(ctx context.Context, pod, status string) error {
	_, err := p.kube.Core.Pods(namespace).Patch(ctx, pod, types.MergePatchType, []byte(`{"status": {`+status+`}}`), metav1.PatchOptions{}, "status")
	return err
}

func (p *played) startLauncher(ctx context.Context, host *lab.Node, pod *unstructured.Unstructured) error {
	l := p.launchers[pod.GetName()]
	if l == nil {
		sandbox, err := host.AddPod(ctx, pod.GetName(), lab.PodOptions{UID: string(pod.GetUID())})
		p.refusal = err
		if err != nil {
			return err
		}
		l = &launcher{node: text(pod, "spec", "nodeName"), sandbox: sandbox}
		p.launchers[pod.GetName()] = l
	}
	if pod.GetAnnotations()[sidecarAnnotation] != "" {
		if _, err := l.sandbox.Exec(ctx, "ping", "-c1", "-W0.2", "192.0.2."+host.Name()[1:]); err != nil {
			return err
		}
	}
	return p.setPodStatus(ctx, pod.GetName(), fmt.Sprintf(`"phase": "Running", "podIP": %[1]q, "podIPs": [{"ip": %[1]q}],
		"conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [{"name": "compute", "ready": true, "state": {"running": {}}}]`, l.address()))
}

// exits reports whether a running launcher has waited long enough for a guest that has left, or will not arrive.
func (p *played) exits(pod *unstructured.Unstructured) bool {
	l := p.launchers[pod.GetName()]
	if l == nil || p.guest == nil || p.guest.pod == pod.GetName() {
		return false
	}
	for _, migration := range p.list(kubevirt.Migrations, p.name, "spec", "vmiName") {
		involved := string(migration.GetUID()) == pod.GetLabels()[labelMigration] || text(migration, "status", "migrationState", "sourcePod") == pod.GetName()
		if involved && !ended(migration) {
			return false
		}
	}
	if l.idleSince.IsZero() {
		l.idleSince = time.Now()
	}
	return time.Since(l.idleSince) > launcherTimeout
}

func (p *played) stopLauncher(ctx context.Context, pod string) error {
	l := p.launchers[pod]
	if l == nil {
		return nil
	}
	p.unplug(pod)
	if err := l.sandbox.Node().DeletePod(ctx, pod); err != nil {
		return err
	}
	delete(p.launchers, pod)
	return nil
}
