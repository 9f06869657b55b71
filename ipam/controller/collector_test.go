package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	replicaHandle   = "net.sts.ns.db-1"
	statefulSetPath = "/apis/apps/v1/namespaces/ns/statefulsets/db"
)

func statefulSet(replicas int) string {
	return fmt.Sprintf(`{"apiVersion": "apps/v1", "kind": "StatefulSet",
		"spec": {"replicas": %d, "template": {"metadata": {"annotations": {%q: "true"}}}}}`, replicas, model.AnnotationPersistentAddresses)
}

func TestPersistentGrace(t *testing.T) {
	for _, c := range []struct {
		name                  string
		flag, leakGrace, want time.Duration
	}{
		{"a short leakGracePeriod is raised", 0, time.Minute, minPersistentGrace},
		{"a leakGracePeriod of 0 is raised", 0, 0, minPersistentGrace},
		{"a long leakGracePeriod applies", 0, time.Hour, time.Hour},
		{"the flag has precedence", time.Second, time.Hour, time.Second},
	} {
		r := newRig(t)
		if got := r.collector.grace(); got != watch.DefaultLeakGrace {
			t.Errorf("the default is %v, want %v", got, watch.DefaultLeakGrace)
		}
		r.cfg.PersistentGrace = c.flag
		config := &v3.KubeControllersConfiguration{ObjectMeta: metav1.ObjectMeta{Name: "default"}}
		config.Spec.Controllers.Node = &v3.NodeControllerConfig{LeakGracePeriod: &metav1.Duration{Duration: c.leakGrace}}
		r.cache(r.kcc, config)
		if got := r.collector.grace(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// TestCollector checks that a persistent address is released only after its replica was missing for a whole grace period.
func TestCollector(t *testing.T) {
	const grace = watch.DefaultLeakGrace
	r := newRig(t)
	r.putBlock(testBlock("a", "a/p !"+replicaHandle))
	check := func(after time.Duration) {
		t.Helper()
		r.now = r.now.Add(after)
		if _, err := r.collector.reconcile(t.Context(), replicaHandle); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		name     string
		after    time.Duration
		replicas int
		outage   bool
		state    string
	}{
		{"the replica exists", 0, 2, false, vacantKept},
		{"it still exists", 2 * grace, 2, false, vacantKept},
		{"the set is scaled down", grace, 1, false, vacantExpiring},
		{"the set is scaled up", grace, 2, false, vacantKept},
		{"the set is scaled down again", grace, 1, false, vacantExpiring},
		{"the API server fails", grace, 1, true, vacantUnknown},
		{"it still fails", 2 * grace, 1, true, vacantUnknown},
		{"it responds again", grace, 1, false, vacantExpiring},
		{"the grace period is almost over", grace - time.Second, 1, false, vacantExpiring},
	} {
		r.objects[statefulSetPath] = statefulSet(step.replicas)
		r.outage = step.outage
		check(step.after)
		r.wantBlock(step.name, "a: a/p !"+replicaHandle)
		if counts := r.collector.count(); counts[step.state] != 1 {
			t.Errorf("%s: the states are %v, want %s", step.name, counts, step.state)
		}
	}
	check(time.Second)
	r.wantBlock("after the grace period", "a: a/p")
	if want := []string{"AddressOwnerUnknown", "AddressReleased"}; !slices.Equal(r.reasons, want) {
		t.Errorf("events %v, want %v", r.reasons, want)
	}
}
