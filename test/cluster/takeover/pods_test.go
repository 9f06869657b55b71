package takeover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

// pools are the kinds of pool. Each has the namespace of the same name.
var pools = []string{"routed", "vxlan"}

type pod = corev1.Pod

// podWait outlasts the outage of the API server and two back-offs after it: that of kube-proxy's watches, until which
// Calico's plugin cannot reach the API's Service, and that of the kubelet's next attempt.
var podWait = sandbox.Wait{Timeout: 5 * time.Minute, Interval: 500 * time.Millisecond}

func podName(pool, role string, number int) string {
	return fmt.Sprintf("%s-%s-%d", pool, role, number)
}

func newPod(pool, role string, number int, n *cluster.Node) *pod {
	return &pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: pool, Name: podName(pool, role, number), Labels: map[string]string{"role": role}},
		Spec: corev1.PodSpec{NodeName: n.Name(), AutomountServiceAccountToken: ptr.To(false),
			Containers: []corev1.Container{{Name: "pause", Image: "registry.k8s.io/pause:3.10.2", ImagePullPolicy: corev1.PullNever}}},
	}
}

func addresses(p *pod) []netip.Addr {
	var all []netip.Addr
	for _, ip := range p.Status.PodIPs {
		all = append(all, netip.MustParseAddr(ip.IP))
	}
	return all
}

// pod returns one of the pods that run throughout.
func (s *scenario) pod(pool, role string, number int) *cluster.Pod {
	return s.pods[slices.IndexFunc(s.pods, func(p *cluster.Pod) bool { return p.Name == podName(pool, role, number) })]
}

func (s *scenario) peer(pool string, n *cluster.Node) *cluster.Pod {
	return s.pod(pool, "peer", slices.Index(s.c.Nodes(), n)+1)
}

// createPods creates the pods that run throughout.
func (s *scenario) createPods(ctx context.Context) {
	namespaces := s.testdata("namespaces.yaml")
	if *hostLocal {
		namespaces = poolAnnotations.ReplaceAllString(namespaces, "")
	}
	s.must(s.c.Apply(ctx, namespaces))
	nodes := s.c.Nodes()
	var first, second []*pod
	for i, n := range nodes {
		first = append(first, newPod(pools[0], "peer", i+1, n), newPod(pools[1], "peer", i+1, n), newPod(pools[i%2], "intruder", i+1, n))
	}
	s.must(each(first, func(p *pod) error { return s.create(ctx, p) }))

	// Each node borrows the last address of a block of the other node in its rack.
	for i, n := range nodes {
		if *hostLocal {
			break
		}
		var borrowed []netip.Addr
		for _, a := range addresses(first[3*(i^1)+i%2]) {
			b := a.AsSlice()
			b[len(b)-1] |= 0x0f
			last, _ := netip.AddrFromSlice(b)
			borrowed = append(borrowed, last)
		}
		list, err := json.Marshal(borrowed)
		s.must(err)
		p := newPod(pools[i%2], "borrower", i+1, n)
		p.Annotations = map[string]string{"cni.projectcalico.org/ipAddrs": string(list)}
		second = append(second, p)
	}
	s.must(each(second, func(p *pod) error { return s.create(ctx, p) }))

	idle := *podCount - len(first) - len(second)
	s.must(each(nodes, func(n *cluster.Node) error {
		var own []*pod
		for i := slices.Index(nodes, n); i < idle; i += len(nodes) {
			own = append(own, newPod(pools[i/len(nodes)%2], "idle", i+1, n))
		}
		for batch := range slices.Chunk(own, 3) {
			if err := each(batch, func(p *pod) error { return s.create(ctx, p) }); err != nil {
				return err
			}
		}
		return nil
	}))
	for _, pool := range pools {
		running, err := s.c.Pods(ctx, pool, "")
		s.must(err)
		s.pods = append(s.pods, running...)
	}
	if want := int(s.created.Load()); len(s.pods) != want {
		s.t.Fatalf("%d pods run, want %d", len(s.pods), want)
	}
}

// each calls f for all items at once.
func each[T any](items []T, f func(T) error) error {
	errs := make([]error, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { errs[i] = f(item) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// create creates a pod, waits until it runs, and updates p.
func (s *scenario) create(ctx context.Context, p *pod) error {
	api := s.client.CoreV1().Pods(p.Namespace)
	err := podWait.Poll(ctx, func() error {
		now, err := api.Get(ctx, p.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			now, err = api.Create(ctx, p, metav1.CreateOptions{})
		}
		if err != nil {
			return err
		}
		if now.Status.Phase != corev1.PodRunning || len(now.Status.PodIPs) != 2 {
			return fmt.Errorf("phase %s, addresses %v; see its events", now.Status.Phase, addresses(now))
		}
		*p = *now
		return nil
	})
	if err != nil {
		return fmt.Errorf("pod %s on %s does not start: %w", p.Name, p.Spec.NodeName, err)
	}
	s.created.Add(1)
	s.log.detail("pod %s runs on %s with %v", p.Name, p.Spec.NodeName, addresses(p))
	return s.owners.add(p)
}

// remove checks that a pod is unchanged, deletes it, and waits until it is gone.
func (s *scenario) remove(ctx context.Context, p *pod) error {
	api := s.client.CoreV1().Pods(p.Namespace)
	var changed error
	err := podWait.Poll(ctx, func() error {
		now, err := api.Get(ctx, p.Name, metav1.GetOptions{})
		if err == nil && now.DeletionTimestamp == nil {
			changed = compare(p, now)
			s.owners.remove(p)
			err = api.Delete(ctx, p.Name, metav1.DeleteOptions{})
		}
		switch {
		case apierrors.IsNotFound(err):
			return nil
		case err == nil:
			return errors.New("still terminating; see its events")
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("pod %s on %s is not deleted: %w", p.Name, p.Spec.NodeName, err)
	}
	s.log.detail("pod %s is deleted", p.Name)
	return changed
}

// createReachable creates a pod that a peer in the other rack must reach, and that an intruder must not reach.
func (s *scenario) createReachable(ctx context.Context, p *pod) error {
	if err := s.create(ctx, p); err != nil {
		return err
	}
	nodes := s.c.Nodes()
	i := slices.Index(nodes, s.c.Node(p.Spec.NodeName))
	target := []traffic.Endpoint{{Space: s.c.Outside(), Addrs: addresses(p)}} // only the addresses count
	ping := func(from *cluster.Pod) traffic.Matrix {
		return traffic.PingAll(ctx, []traffic.Endpoint{{Space: from}}, target, traffic.PingConfig{Timeout: inFlight})
	}
	peer, intruder := s.peer(p.Namespace, nodes[i^2]), s.pod(pools[i%2], "intruder", i+1)
	var passed error
	err := podWait.Poll(ctx, func() error {
		if m := ping(intruder); len(m.Failed()) < len(m) {
			passed = fmt.Errorf("%s reached the new pod %s %v at %s", intruder, p.Name, addresses(p), time.Now().Format(clock))
		}
		if failed := ping(peer).Failed(); len(failed) > 0 {
			return fmt.Errorf("%s does not reach the new pod %s on %s at %s", peer, p.Name, p.Spec.NodeName, failed[0].Target)
		}
		return nil
	})
	return errors.Join(passed, err)
}

// churn creates and deletes a pod on the node with index i at each step of its agent, and otherwise at intervals.
func (s *scenario) churn(ctx context.Context, n *cluster.Node, i int) {
	idle := 20 * time.Second
	if testing.Short() {
		idle = 3 * time.Minute
	}
	var running []*pod
	for round, rest := 0, time.Duration(i)*idle/4; ctx.Err() == nil; round, rest = round+1, idle {
		select {
		case <-ctx.Done():
			return
		case <-time.After(rest):
		case <-s.agents.moved[n]:
		}
		p := newPod(pools[round%2], "churn", 1000*(i+1)+round, n)
		running = append(running, p)
		var old []*pod
		if len(running) > 2 {
			old, running = running[:1], running[1:]
		}
		err := each([]func() error{
			func() error { return s.createReachable(ctx, p) },
			func() error { return each(old, func(p *pod) error { return s.remove(ctx, p) }) },
		}, func(f func() error) error { return f() })
		if err != nil && ctx.Err() == nil {
			s.fail("%v", err)
		}
	}
}

// replaceSurvivors replaces one pod on each node. So each network deletes pods that the other one created.
func (s *scenario) replaceSurvivors(ctx context.Context) {
	old := s.survivors
	s.survivors = nil
	for i, n := range s.c.Nodes() {
		s.survivors = append(s.survivors, newPod(pools[i%2], "survivor", 10*int(s.created.Load())+i, n))
	}
	s.must(each(append(old, s.survivors...), func(p *pod) error {
		if p.UID != "" {
			return s.remove(ctx, p)
		}
		return s.createReachable(ctx, p)
	}))
}
