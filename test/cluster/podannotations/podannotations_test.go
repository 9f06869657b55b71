// Package podannotations_test runs the writer of Calico's pod annotations against a real API server.
package podannotations_test

import (
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/node/podannotations"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

var config *rest.Config

func TestMain(m *testing.M) { apiserver.Main(m, func(c *rest.Config) { config = c }) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestWriter(t *testing.T) {
	clients, err := kubeapi.New(config)
	must(t, err)
	pods, log := clients.Core.CoreV1().Pods("default"), slog.New(slog.NewTextHandler(t.Output(), nil))
	var endpoints atomic.Pointer[[]model.Endpoint]
	endpoints.Store(new([]model.Endpoint))
	var writer *podannotations.Writer
	source, err := kube.New(kube.Config{Clients: clients, Node: "n1", Log: log, Publish: func(*model.Snapshot) {}, LocalPodsChanged: func() { writer.Changed() }})
	must(t, err)
	writer = podannotations.New(podannotations.Config{Log: log, Clients: clients, Pods: source.LocalPods, Endpoints: func() []model.Endpoint { return *endpoints.Load() }})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = source.Run(t.Context()) })
	running.Go(func() { _ = writer.Run(t.Context()) })

	create := func(annotations map[string]string) string {
		p, err := pods.Create(t.Context(), &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "web", Annotations: annotations},
			Spec:       corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: "c", Image: "none"}}},
		}, metav1.CreateOptions{})
		must(t, err)
		return string(p.UID)
	}
	attach := func(eps ...model.Endpoint) { endpoints.Store(&eps); writer.Changed() }
	sandboxOf := func(uid, container string, addrs ...string) model.Endpoint {
		ep := model.Endpoint{Key: model.AttachmentKey{ContainerID: container, IfName: "eth0"}, Namespace: "default", Pod: "web", PodUID: uid, HostInterface: "cali1"}
		for _, a := range addrs {
			ep.Addresses = append(ep.Addresses, netip.MustParseAddr(a))
		}
		return ep
	}
	expect := func(first, all, container string) {
		t.Helper()
		want := fmt.Sprint(map[string]string{model.AnnotationPodIP: first, model.AnnotationPodIPs: all, model.AnnotationContainerID: container})
		sandbox.Wait{Interval: 20 * time.Millisecond}.Succeeds(t, func() error {
			p, err := pods.Get(t.Context(), "web", metav1.GetOptions{})
			if err == nil && fmt.Sprint(p.Annotations) != want {
				err = fmt.Errorf("annotations %v, want %v", p.Annotations, want)
			}
			return err
		})
	}

	uid := create(nil)
	attach(sandboxOf(uid, "c1", "10.0.0.1", "fd00::1"))
	expect("10.0.0.1/32", "10.0.0.1/32,fd00::1/128", "c1")
	t.Log("DEL")
	attach()
	expect("", "", "c1")
	t.Log("a new sandbox")
	attach(sandboxOf(uid, "c2", "10.0.0.2"))
	expect("10.0.0.2/32", "10.0.0.2/32", "c2")

	t.Log("a copy of the pod replaces it while the old sandbox is attached")
	must(t, pods.Delete(t.Context(), "web", *metav1.NewDeleteOptions(0)))
	next := create(map[string]string{model.AnnotationPodIP: "10.0.0.2/32", model.AnnotationPodIPs: "10.0.0.2/32", model.AnnotationContainerID: "c2"})
	expect("", "", "c2")
	attach(sandboxOf(uid, "c2", "10.0.0.2"), sandboxOf(next, "c3", "10.0.0.3"))
	expect("10.0.0.3/32", "10.0.0.3/32", "c3")
}
