package watch_test

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

const poolsAnnotation = "cni.projectcalico.org/ipv4pools"

// withQueue returns a configuration whose matching requests get no response, as in a long queue of the API server.
func withQueue(cfg *rest.Config, queued func(path string) bool) *rest.Config {
	cfg = rest.CopyConfig(cfg)
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return transportFunc(func(r *http.Request) (*http.Response, error) {
			if queued(r.URL.Path) {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return next.RoundTrip(r)
		})
	})
	return cfg
}

func annotateNamespace(t *testing.T, name, pools string) {
	apply(t, "apiVersion: v1\nkind: Namespace\nmetadata: {name: "+name+", annotations: {"+poolsAnnotation+": '"+pools+"'}}")
}

func hasPod(pods []model.LocalPod, name string) bool {
	return slices.ContainsFunc(pods, func(p model.LocalPod) bool { return p.Name == name })
}

func shortPodWait(c *kube.Config) { c.PodWait = 200 * time.Millisecond }

func TestPodLookupWithoutResponse(t *testing.T) {
	apply(t, podObject("web", "default"))
	r := start(t, withQueue(server.Config, func(path string) bool { return strings.HasSuffix(path, "/pods") }), shortPodWait)
	if w, err := r.Workload(t.Context(), "default", "web", ""); err == nil {
		t.Errorf("the ADD continues without the pod's annotations: %+v", w)
	}
}

// The direct request must not need the cluster-wide lists, which the API server queues.
func TestPodLookupBesideQueuedRelist(t *testing.T) {
	apply(t, podObject("web", "default"))
	var namespacesRead atomic.Bool
	r := start(t, withQueue(server.Config, func(path string) bool {
		return path == "/api/v1/pods" || path == "/api/v1/namespaces" && namespacesRead.Load()
	}), shortPodWait)
	eventually(t, "the namespaces", func() bool { w, _ := r.watching("namespaces"); return !w.Synced.IsZero() }, r.logged)
	eventually(t, "the pod", func() bool { w, _ := r.Workload(t.Context(), "default", "web", ""); return w.Known }, r.logged)
	namespacesRead.Store(true)
	eventually(t, "the pod's pools", func() bool {
		w, _ := r.Workload(t.Context(), "default", "web", "")
		return w.Annotations[poolsAnnotation] == `["p"]`
	}, r.logged)
}

// After an outage the watch of the pods can return before that of the namespaces.
func TestPodLookupWithOutdatedNamespace(t *testing.T) {
	annotateNamespace(t, "moved", `["old"]`)
	apply(t, podObject("first", "moved"))
	p := newProxy(t)
	var queued atomic.Bool
	r := start(t, withQueue(p.cfg, func(path string) bool { return queued.Load() && path == "/api/v1/namespaces" }), shortPodWait)
	eventually(t, "the watches", func() bool {
		w, _ := r.watching("namespaces")
		return !w.Synced.IsZero() && hasPod(r.LocalPods(), "first")
	}, r.logged)
	p.setCut(true)
	eventually(t, "the outage", func() bool { return !r.Status().Answering }, r.logged)
	queued.Store(true)
	annotateNamespace(t, "moved", `["new"]`)
	apply(t, podObject("second", "moved"))
	p.setCut(false)
	eventually(t, "the second pod", func() bool { return hasPod(r.LocalPods(), "second") }, r.logged)
	if w, err := r.Workload(t.Context(), "moved", "second", ""); err == nil {
		t.Errorf("the ADD continues with the namespace's annotations %v", w.NamespaceAnnotations)
	}
	queued.Store(false)
	eventually(t, "the new pool", func() bool {
		w, _ := r.Workload(t.Context(), "moved", "second", "")
		return w.NamespaceAnnotations[poolsAnnotation] == `["new"]`
	}, r.logged)
}

func TestPodLookupAfterRestartInOutage(t *testing.T) {
	annotateNamespace(t, "saved", `["q"]`)
	apply(t, podObject("web", "saved"))
	p, dir := newProxy(t), t.TempDir()
	a := startEgress(t, p.cfg, dir)
	eventually(t, "the saved pod", func() bool {
		saved, _ := os.ReadFile(dir + "/pods.json")
		return strings.Contains(string(saved), "saved/web")
	}, a.state)
	before, err := a.Pod(t.Context(), "saved", "web", "")
	if err != nil {
		t.Fatal(err)
	}
	p.setCut(true)
	for range 2 { // an agent that has read nothing must keep the file
		a.stop()
		a = startEgress(t, p.cfg, dir)
		w, err := a.Pod(t.Context(), "saved", "web", before.UID)
		if err != nil || w.Annotations[poolsAnnotation] != `["p"]` || w.NamespaceAnnotations[poolsAnnotation] != `["q"]` || len(w.NamespaceLabels) == 0 {
			t.Errorf("a pod that an earlier agent has read: %+v, %v", w, err)
		}
	}
	if w, err := a.Pod(t.Context(), "saved", "web", "another"); err == nil {
		t.Errorf("a new pod of the same name: %+v", w)
	}
	if w, err := a.Pod(t.Context(), "saved", "unknown", ""); err == nil {
		t.Errorf("an unknown pod: %+v", w)
	}
}

// TestPodLookupPriority reads the API server's classification of the requests from its response header.
func TestPodLookupPriority(t *testing.T) {
	manifest, err := os.ReadFile("../../../deploy/causeway.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for doc := range strings.SplitSeq(string(manifest), "\n---\n") {
		if strings.Contains(doc, "apiVersion: flowcontrol.") {
			apply(t, doc)
		}
	}
	queue, err := apiserver.Clientset(clients(t, server.Config)).FlowcontrolV1().PriorityLevelConfigurations().Get(t.Context(), "causeway-agent-watches", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var level string // of the last request
	cfg := impersonated(server.Config, "system:serviceaccount:kube-system:causeway-agent")
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return transportFunc(func(r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if err == nil {
				level = response.Header.Get("X-Kubernetes-PF-PriorityLevel-UID")
			}
			return response, err
		})
	})
	agent := clients(t, cfg)
	idle, err := kube.New(kube.Config{Clients: agent, Node: "n1", Log: silent, Publish: func(*model.Snapshot) {}, PodWait: 200 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	// The requests are classified before they are authorized, so their errors do not matter.
	eventually(t, "a relist in the queue", func() bool {
		_, _ = agent.Core.CoreV1().Pods(metav1.NamespaceAll).List(t.Context(), metav1.ListOptions{})
		return level == string(queue.UID)
	}, func() string { return level })
	level = ""
	eventually(t, "a response to the lookup", func() bool {
		_, _ = idle.Workload(t.Context(), "default", "none", "")
		return level != ""
	}, func() string { return "" })
	if level == string(queue.UID) {
		t.Error("the lookup of a pod waits in the queue of the relists")
	}
}
