package node

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// TestShutsDown uses the Ready conditions that kubelet writes (pkg/kubelet/nodestatus/setters.go, ReadyCondition),
// and the one that the node lifecycle controller writes for an unresponsive kubelet.
func TestShutsDown(t *testing.T) {
	for _, c := range []struct {
		status  corev1.ConditionStatus
		message string
		want    bool
	}{
		{corev1.ConditionTrue, "kubelet is posting ready status", false},
		{corev1.ConditionFalse, "node is shutting down", true},
		{corev1.ConditionFalse, "[container runtime is down, node is shutting down]", true},
		{corev1.ConditionFalse, "container runtime network not ready: NetworkReady=false", false},
		{corev1.ConditionUnknown, "Kubelet stopped posting node status.", false},
	} {
		n := &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
			{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionFalse, Message: shuttingDown},
			{Type: corev1.NodeReady, Status: c.status, Message: c.message},
		}}}
		if got := ShutsDown(n); got != c.want {
			t.Errorf("Ready %s %q: %v, want %v", c.status, c.message, got, c.want)
		}
	}
	if ShutsDown(&corev1.Node{}) {
		t.Error("a node without conditions shuts down")
	}
}

// TestReplaced runs Replaced against a fake API server.
func TestReplaced(t *testing.T) {
	now := metav1.Now()
	for name, c := range map[string]struct {
		deleted *metav1.Time
		code    int
		want    bool
	}{
		"the pod is deleted":  {&now, http.StatusOK, true},
		"the container stops": {nil, http.StatusOK, false},
		"API error":           {&now, http.StatusForbidden, false},
	} {
		t.Run(name, func(t *testing.T) {
			srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				q := r.URL.Query()
				if r.URL.Path != "/api/v1/pods" || q.Get("fieldSelector") != "spec.nodeName=n1" || q.Get("labelSelector") != "app.kubernetes.io/name=causeway,app.kubernetes.io/component=agent" {
					t.Errorf("unexpected request %s", r.URL)
				}
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(c.code)
				_ = json.NewEncoder(w).Encode(corev1.PodList{
					TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodList"},
					Items:    []corev1.Pod{{ObjectMeta: metav1.ObjectMeta{Name: "causeway-agent-x", DeletionTimestamp: c.deleted}}},
				})
			}))
			defer srv.Close()
			clients, err := kubeapi.New(&rest.Config{Host: srv.URL})
			if err != nil {
				t.Fatal(err)
			}
			r := &Reporter{cfg: Config{Clients: clients, Node: "n1"}, log: slog.New(slog.DiscardHandler)}
			if got := r.Replaced(); got != c.want {
				t.Errorf("replaced: %v, want %v", got, c.want)
			}
		})
	}
}
