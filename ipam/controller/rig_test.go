package controller

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/flowcontrol"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/manifest"
)

const testNodeGrace = 5 * time.Minute

// rig is a term with a simulated clock, and an API server in memory. The test fills the caches and calls the reconcilers.
type rig struct {
	*term
	t       *testing.T
	now     time.Time
	objects map[string]string // the JSON response to a GET, by path; other objects do not exist
	outage  bool              // each request fails
	reasons []string          // of the recorded events
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{t: t, now: t0, objects: map[string]string{}}
	clients, err := kubeapi.New(&rest.Config{Host: "http://api.invalid", Transport: r, QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	informer := func(o runtime.Object) cache.SharedIndexInformer {
		return cache.NewSharedIndexInformer(&cache.ListWatch{}, o, 0, nil)
	}
	r.term = &term{
		Term: &controller.Term{Clients: clients, Log: discard, Now: func() time.Time { return r.now }},
		cfg:  Config{NodeGrace: testNodeGrace}, counts: newCounters(), blockClient: newBlockClient(clients), v: newView(nil, nil, nil),
		nodes: informer(&corev1.Node{}), pools: informer(&v3.IPPool{}), kcc: informer(&v3.KubeControllersConfiguration{}),
	}
	r.blockCache = newBlockCache(discard, r.Now, func(old, now *entry) { r.collector.blockChanged(old, now) })
	r.sweeper = newSweeper(r.term)
	r.sweeper.event = r.record
	r.collector = newCollector(r.term)
	r.collector.event = r.record
	r.collector.limiter = flowcontrol.NewFakeAlwaysRateLimiter()
	r.cache(r.pools, &v3.IPPool{ObjectMeta: metav1.ObjectMeta{Name: "pool"}, Spec: v3.IPPoolSpec{CIDR: "10.0.0.0/24"}})
	return r
}

func (r *rig) record(_ corev1.ObjectReference, _, reason, _, _ string) {
	r.reasons = append(r.reasons, reason)
}

// RoundTrip serves objects, and accepts each write.
func (r *rig) RoundTrip(req *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	var err error
	switch object, exists := r.objects[req.URL.Path]; {
	case r.outage:
		err = writeStatus(w, http.StatusInternalServerError, metav1.StatusReasonInternalError)
	case req.Method == http.MethodPut:
		_, err = io.Copy(w, req.Body)
	case req.Method == http.MethodDelete:
		w.WriteHeader(http.StatusOK)
	case exists:
		_, err = w.WriteString(object)
	default:
		err = writeStatus(w, http.StatusNotFound, metav1.StatusReasonNotFound)
	}
	return w.Result(), err
}

func writeStatus(w http.ResponseWriter, code int32, reason metav1.StatusReason) error {
	w.WriteHeader(int(code))
	return json.NewEncoder(w).Encode(metav1.Status{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}, Status: metav1.StatusFailure, Code: code, Reason: reason,
	})
}

func (r *rig) cache(informer cache.SharedIndexInformer, object any) {
	r.t.Helper()
	if err := informer.GetStore().Add(object); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) putBlock(b *ipam.Block) { r.blockCache.put(manifest.ToV3(b, 0)) }

// wantBlock compares the only block with a text in testBlock's notation. "" stands for no block.
func (r *rig) wantBlock(when, want string) {
	r.t.Helper()
	var blocks []string
	for _, e := range r.blockCache.all() {
		blocks = append(blocks, text(e.block))
	}
	if got := strings.Join(blocks, ", "); got != want {
		r.t.Fatalf("%s: the block is %q, want %q", when, got, want)
	}
}
