package podstream

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/egressresolver"
	"github.com/causeway-net/causeway/test/sandbox"
)

// replicaPod returns a pod of a Deployment, without an address.
func replicaPod(i int) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "prod", Name: fmt.Sprintf("web-5d4f8c7b9-%05x", i), UID: types.UID(fmt.Sprintf("%08x-1111-4222-8333-444444444444", i)),
			Labels: map[string]string{"app": "web"}, CreationTimestamp: metav1.Unix(1800000000+int64(i/100), 0),
		},
		Spec: corev1.PodSpec{NodeName: fmt.Sprint("node-", i%5000)},
	}
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// mutate changes one field, as a user or a kubelet may.
func mutate(r *rand.Rand, p *corev1.Pod) {
	switch r.IntN(9) {
	case 0:
		p.Labels = pick(r, nil, map[string]string{"app": fmt.Sprint(r.IntN(5)), "empty": ""}, map[string]string{"name": p.Name})
	case 1:
		key := pick(r, annotationStaticUID, egressresolver.AnnotationPrefix+"selector", egressresolver.AnnotationPrefix+"namespaceSelector", "other")
		p.Annotations = map[string]string{key: pick(r, "", "a == 'ü' && b != \"<\n\"", strings.Repeat("x", r.IntN(2*chunkSize)>>pick(r, 0, 10, 10, 10)))}
	case 2:
		p.Spec.NodeName, p.Spec.ServiceAccountName = pick(r, "", "n1", "n2", fmt.Sprint("n", r.Int())), pick(r, "", "default")
	case 3:
		port := corev1.ContainerPort{Name: pick(r, "", "http"), ContainerPort: r.Int32N(3) + 80, HostPort: 8080, Protocol: pick[corev1.Protocol](r, "", "UDP", "SCTP")}
		*pick(r, &p.Spec.Containers, &p.Spec.InitContainers) = []corev1.Container{{}, {Ports: []corev1.ContainerPort{port}}}
	case 4:
		p.DeletionTimestamp = pick(r, nil, new(metav1.Now()))
	case 5:
		p.Status.Phase, p.Spec.HostNetwork = pick(r, corev1.PodRunning, corev1.PodPending, corev1.PodFailed, corev1.PodSucceeded), r.IntN(9) == 0
	case 6:
		other := replicaPod(r.IntN(1 << 30))
		p.UID, p.CreationTimestamp = other.UID, other.CreationTimestamp
	default:
		p.Status.PodIPs = nil
		for range r.IntN(3) {
			p.Status.PodIPs = append(p.Status.PodIPs, corev1.PodIP{IP: fmt.Sprint(pick(r, "10.0.0.", "fd00::", "::ffff:10.0.0.", "010.0.0."), r.IntN(200))})
		}
	}
}

// facts returns all that an agent reads of another node's pod, or "" if it ignores the pod.
func facts(p *corev1.Pod) string {
	read, ok := watch.ReadPod(p)
	if !ok || p.Spec.NodeName == "" {
		return ""
	}
	read.UID = read.UID[:8]
	return fmt.Sprintf("%+v %v %d", read, egressresolver.ReadSelection(p.Annotations), p.CreationTimestamp.Unix())
}

// receiver keeps the facts of each pod, by the callbacks alone.
type receiver struct {
	*Table
	facts map[string]string
}

func newReceiver() receiver { return receiver{NewTable(), map[string]string{}} }

func (r receiver) receive(t testing.TB, chunks ...[]byte) {
	t.Helper()
	for _, chunk := range chunks {
		err := r.Apply(chunk, func(p *Pod, deleted bool) {
			if r.facts[p.Key()] = facts(p.Object()); deleted {
				delete(r.facts, p.Key())
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestRandomWalk compares receivers that joined at any time with an agent that reads the Pod objects.
func TestRandomWalk(t *testing.T) {
	seed := sandbox.Seed()
	t.Log("seed", seed)
	r, e := rand.New(rand.NewPCG(seed, 0)), newEncoder()
	names := []string{"plain", "db-0", "db-1", "a.b-c-d", "web-5d4f8c7b9-x", "web-5d4f8c7b9-y", "web-5d4f8c7b9-z"}
	pods, receivers := map[string]*corev1.Pod{}, []receiver{newReceiver(), newReceiver()}
	for step := range 3000 {
		name := pick(r, names...)
		if pods[name] == nil {
			pods[name] = replicaPod(step)
			pods[name].Name = name
		}
		if mutate(r, pods[name]); r.IntN(10) > 0 {
			e.set(pods[name])
		} else {
			e.remove(Key(pods[name]))
			delete(pods, name)
		}
		if r.IntN(5) > 0 {
			continue
		}
		chunks := e.changes.take()
		for _, to := range receivers {
			to.receive(t, chunks...)
			for _, name := range names {
				want := ""
				if pods[name] != nil {
					want = facts(pods[name])
				}
				if got := to.facts["prod/"+name]; got != want {
					t.Fatalf("step %d:\n got %.600s\nwant %.600s", step, got, want)
				}
			}
			indexed := 0
			for node := range to.onNode {
				indexed += len(to.On(node))
			}
			if len(to.pods) != len(to.facts) || indexed != len(to.facts) || max(len(to.templates), len(to.nodes)) > len(names)+1 {
				t.Fatalf("step %d: %d pods, %d templates and %d nodes are kept for %d pods", step, len(to.pods), len(to.templates), len(to.nodes), len(to.facts))
			}
		}
		if r.IntN(10) == 0 {
			receivers[1] = newReceiver()
			receivers[1].receive(t, e.snapshot()...)
		}
	}
}

// TestSize_Slow encodes a rollout in a cluster at the limits of Kubernetes.
func TestSize_Slow(t *testing.T) {
	const pods = 150000
	e := newEncoder()
	for i := range pods {
		p := replicaPod(i)
		e.set(p)
		p.Status.PodIPs = []corev1.PodIP{{IP: "10.1.2.3"}}
		e.set(p)
		p.Status.Phase, p.Annotations = corev1.PodRunning, map[string]string{"other": "ignored"}
		e.set(p)
	}
	for limit, chunks := range map[int][][]byte{35: e.changes.take(), 30: e.snapshot()} {
		size, table := 0, NewTable()
		for _, chunk := range chunks {
			if err := table.Apply(chunk, func(*Pod, bool) {}); err != nil {
				t.Fatal(err)
			}
			size += len(chunk)
		}
		if size > limit*pods || len(table.pods) != pods {
			t.Errorf("%d pods in %d bytes, want %d pods with %d bytes each at most", len(table.pods), size, pods, limit)
		}
	}
}

// firstFormat is a pod in "causeway-pods/1": a template, a node, and the pod with one IPv4 address.
const firstFormat = "\x01\x00\x1c" + `{"ns":"prod","prefix":"db-"}` + "\x02\x00\x02n1" + "\x03\x00\x00\x00\x010\x080000002a\x02\x02\x0a\x00\x00\x01"

// TestFormat fails if the encoding changes and the name of the protocol does not.
func TestFormat(t *testing.T) {
	p, e := replicaPod(42), newEncoder()
	p.Name, p.Labels, p.Spec.NodeName, p.CreationTimestamp, p.Status.PodIPs = "db-0", nil, "n1", metav1.Unix(1, 0), []corev1.PodIP{{IP: "10.0.0.1"}}
	if e.set(p); string(e.changes.last) != firstFormat || protocol != "causeway-pods/1" {
		t.Errorf("%s encodes %q, want %q", protocol, e.changes.last, firstFormat)
	}
}

func FuzzApply(f *testing.F) {
	for i := range len(firstFormat) + 1 {
		f.Add([]byte(firstFormat[:i]))
	}
	f.Add([]byte(firstFormat + "\x04\x00\x01\x05\x00\x05\x00"))
	f.Fuzz(func(t *testing.T, records []byte) {
		_ = NewTable().Apply(records, func(p *Pod, _ bool) { // an error is a valid result
			if o := p.Object(); Key(o) != p.Key() || o.Spec.NodeName == "" {
				t.Errorf("pod %s was decoded as %v", p.Key(), o)
			}
		})
	})
}
