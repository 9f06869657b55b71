package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// TestServicesEnd checks that late events of a stopped watch do not publish a Service again.
func TestServicesEnd(t *testing.T) {
	s := policySource(t)
	known := map[model.ServiceID]bool{}
	read := 0
	s.cfg.Service = func(id model.ServiceID, now *model.Service) {
		if known[id] = true; now == nil {
			delete(known, id)
		}
	}
	s.cfg.ServicesRead = func() { read++ }
	f := s.newServiceFeeds(func() {})
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}, Spec: corev1.ServiceSpec{ClusterIP: "10.96.0.9"}}
	for i, x := range f.feeds {
		objects := []any{}
		if i == 0 {
			objects = append(objects, service)
		}
		if err := x.Replace(objects, "1"); err != nil {
			t.Fatal(err)
		}
	}
	if len(known) != 1 || read != 1 {
		t.Fatalf("%d Services known, all read %d times", len(known), read)
	}
	s.mu.Lock()
	for _, x := range f.feeds {
		x.end()
	}
	f.joined.Clear()
	s.mu.Unlock()
	late := service.DeepCopy()
	late.Name = "late"
	if err := f.feeds[0].Add(late); err != nil {
		t.Fatal(err)
	}
	if len(known) != 0 {
		t.Errorf("still known: %v", known)
	}
}

// TestServiceFields checks that stripService keeps the fields that determine a Service's routes.
func TestServiceFields(t *testing.T) {
	local := corev1.ServiceInternalTrafficPolicyLocal
	stripped, err := stripService(&corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", Labels: map[string]string{watch.LabelProxyName: ""}},
		Spec:       corev1.ServiceSpec{ClusterIP: "10.96.0.9", InternalTrafficPolicy: &local},
	})
	if err != nil {
		t.Fatal(err)
	}
	var got *model.Service
	watch.NewServices(func(_ model.ServiceID, s *model.Service) { got = s }).Set(watch.Check(stripped.(*corev1.Service), watch.Options{}))
	if got == nil || !got.InternalLocal || got.Local || got.ProxyName == nil {
		t.Errorf("got %+v, want InternalLocal and ProxyName", got)
	}
}
