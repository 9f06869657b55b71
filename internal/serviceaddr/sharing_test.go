package serviceaddr

import (
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestJoin(t *testing.T) {
	type option func(*corev1.Service)
	service := func(namespace string, port int32, options ...option) *corev1.Service {
		s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "s", Annotations: map[string]string{sharingKey[1]: "key"}}}
		s.Spec.Ports = []corev1.ServicePort{{Port: port, Protocol: corev1.ProtocolTCP}}
		for _, o := range options {
			o(s)
		}
		return s
	}
	set := func(key, value string) option { return func(s *corev1.Service) { s.Annotations[key] = value } }
	udp := func(s *corev1.Service) { s.Spec.Ports[0].Protocol = corev1.ProtocolUDP }
	local := func(app string) option {
		return func(s *corev1.Service) {
			s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
			s.Spec.Selector = map[string]string{"app": app}
		}
	}
	// The first Service joins the others. want is a part of the error.
	for name, c := range map[string]struct {
		services []*corev1.Service
		want     string
	}{
		"other ports":           {[]*corev1.Service{service("a", 1), service("a", 2)}, ""},
		"other protocols":       {[]*corev1.Service{service("a", 53, udp), service("a", 53)}, ""},
		"the other prefix":      {[]*corev1.Service{service("a", 1, set(sharingKey[1], ""), set(sharingKey[0], "key")), service("a", 2)}, ""},
		"one port":              {[]*corev1.Service{service("a", 1), service("a", 2), service("a", 1)}, "port TCP/1"},
		"another key":           {[]*corev1.Service{service("a", 1, set(sharingKey[0], "x")), service("a", 2)}, "the same value"},
		"no keys":               {[]*corev1.Service{service("a", 1, set(sharingKey[1], "")), service("a", 2, set(sharingKey[1], ""))}, "the same value"},
		"Local, the same pods":  {[]*corev1.Service{service("a", 1, local("x")), service("a", 2, local("x"))}, ""},
		"Local, other pods":     {[]*corev1.Service{service("a", 1, local("x")), service("a", 2, local("y"))}, "externalTrafficPolicy"},
		"Local and Cluster":     {[]*corev1.Service{service("a", 1), service("a", 2, local("y"))}, "externalTrafficPolicy"},
		"another namespace":     {[]*corev1.Service{service("b", 1), service("a", 2)}, "must list b"},
		"its own consent":       {[]*corev1.Service{service("b", 1, set(AnnotationShareWith, "*")), service("a", 2)}, "must list b"},
		"consent":               {[]*corev1.Service{service("b", 1), service("a", 2, set(AnnotationShareWith, "c, b")), service("a", 3)}, ""},
		"consent for all":       {[]*corev1.Service{service("b", 1), service("a", 2, set(AnnotationShareWith, "*"))}, ""},
		"a guest's consent":     {[]*corev1.Service{service("c", 1), service("a", 2, set(AnnotationShareWith, "b")), service("b", 3, set(AnnotationShareWith, "c"))}, "Service a/s"},
		"its namespace has it":  {[]*corev1.Service{service("b", 1), service("a", 2), service("b", 3)}, ""},
		"consent, but one port": {[]*corev1.Service{service("b", 1), service("a", 1, set(AnnotationShareWith, "*"))}, "port TCP/1"},
	} {
		err := Join(c.services[0], c.services[1:])
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

// TestTenantPolicy checks that the admission policy for tenants lists each annotation that chooses an address.
func TestTenantPolicy(t *testing.T) {
	policy, err := os.ReadFile("../../deploy/policies/optional/tenants.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range slices.Concat([]string{AnnotationPools4, AnnotationPools6, AnnotationAddresses}, importedAddresses, importedPool) {
		if !strings.Contains(string(policy), "'"+key+"'") {
			t.Errorf("the policy lacks %s", key)
		}
	}
}
