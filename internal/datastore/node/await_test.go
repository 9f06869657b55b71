package node

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// TestAwaitShutdown delivers kubelet's reports only after the agent has begun to wait.
func TestAwaitShutdown(t *testing.T) {
	now := metav1.Now()
	running := []corev1.Pod{{}}
	disrupted := func(message string) []corev1.Pod {
		return []corev1.Pod{{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{
			{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue, Reason: corev1.PodReasonTerminationByKubelet, Message: message, LastTransitionTime: metav1.Now()},
		}}}}
	}
	for name, c := range map[string]struct {
		first, later []corev1.Pod
		node         bool // the Node reports the shutdown later
		wait         time.Duration
		want         bool
	}{
		"the Node reports it":      {running, running, true, time.Hour, true},
		"the pod reports it":       {running, disrupted("Pod was terminated in response to imminent node shutdown."), false, time.Hour, true},
		"an eviction":              {running, disrupted("The node was low on resource: memory."), false, 500 * time.Millisecond, false},
		"an upgrade does not wait": {[]corev1.Pod{{ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: &now}}}, running, true, time.Hour, false},
		"no pod, no wait":          {nil, running, true, time.Hour, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := &Reporter{log: slog.New(slog.DiscardHandler)}
			var requests atomic.Int32
			srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				list := corev1.PodList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodList"}, Items: c.first}
				if requests.Add(1) > 1 {
					list.Items = c.later
					if c.node {
						r.take(&corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
							{Type: corev1.NodeReady, Status: corev1.ConditionFalse, Message: shuttingDown},
						}}})
					}
				}
				w.Header().Set("Content-Type", "application/json")
				_ = json.NewEncoder(w).Encode(list)
			}))
			defer srv.Close()
			clients, err := kubeapi.New(&rest.Config{Host: srv.URL})
			if err != nil {
				t.Fatal(err)
			}
			r.cfg = Config{Clients: clients, Node: "n1"}
			if got := r.awaitShutdown(t.Context(), c.wait); got != c.want {
				t.Errorf("shutdown: %t, want %t", got, c.want)
			}
		})
	}
}
