package node

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/watch"
)

func TestCalicoIsDownIsCleared(t *testing.T) {
	down := &corev1.NodeCondition{Status: corev1.ConditionTrue, Reason: "CalicoIsDown"}
	for restarted, status := range map[bool]corev1.ConditionStatus{true: corev1.ConditionFalse, false: corev1.ConditionTrue} {
		h := health{grace: time.Minute, restarted: restarted, afterCalico: true}
		if want, _ := h.decide(time.Unix(1000, 0), errors.New("BGP is not in sync"), down); want == nil || want.status != status {
			t.Errorf("restarted %v: %+v, want %s", restarted, want, status)
		}
	}
}

func TestLocalAnnotations(t *testing.T) {
	local := netip.MustParsePrefix("192.0.2.1/24")
	subnet := func(a netip.Addr) (netip.Prefix, error) {
		if a != local.Addr() {
			return netip.Prefix{}, errors.New("no link has it")
		}
		return local, nil
	}
	for annotation, kept := range map[string]int{"192.0.2.1/24": 1, "192.0.2.9/24": 0, "": 0} {
		n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{watch.AnnotationIPv4Address: annotation}}}
		if got := localAnnotations(n, subnet); len(got) != kept {
			t.Errorf("%q: %v", annotation, got)
		}
	}
}
