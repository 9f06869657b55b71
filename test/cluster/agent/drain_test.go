package agent_test

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// drains drains n1 by the Node's annotation, by the uninstall's taint and by kubelet's shutdown condition. n2 is n1's BGP peer.
func drains(t *testing.T, n1, n2 *node, p1, p2 *pod) {
	annotate := func(value string) {
		t.Helper()
		patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:%s}}}`, watch.AnnotationDrain, value)
		_, err := n1.clients.Core.CoreV1().Nodes().Patch(t.Context(), n1.name, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
		n1.must(err)
	}
	kubelet := func(status corev1.ConditionStatus, message string) {
		t.Helper()
		patch := fmt.Sprintf(`{"status":{"conditions":[{"type":"Ready","status":%q,"message":%q}]}}`, status, message)
		_, err := n1.clients.Core.CoreV1().Nodes().Patch(t.Context(), n1.name, types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{}, "status")
		n1.must(err)
	}
	by := func(want string) {
		t.Helper()
		n1.eventually("the status has the reason for the drain", func() string {
			st, err := n1.status()
			if err != nil {
				return err.Error()
			}
			got := ""
			if st.Drain != nil {
				got = strings.Join(st.Drain.By, ", ")
			}
			if got != want {
				return fmt.Sprintf("%q, want %q", got, want)
			}
			return ""
		})
	}

	end := p2.stream(p1.addr)
	annotate(`"true"`)
	by("the Node's annotation")
	n1.hasEvent("Node", n1.name, "Normal Draining", "annotation")
	annotate("null")
	by("")
	n1.hasEvent("Node", n1.name, "DrainEnded")

	taints := func(list string) {
		t.Helper()
		_, err := n1.clients.Core.CoreV1().Nodes().Patch(t.Context(), n1.name, types.MergePatchType, []byte(`{"spec":{"taints":`+list+`}}`), metav1.PatchOptions{})
		n1.must(err)
	}
	taints(`[{"key":"causeway-net.github.io/uninstall","effect":"NoSchedule"}]`)
	by("causewayctl uninstall")
	taints("null")
	by("")

	kubelet(corev1.ConditionFalse, "node is shutting down")
	by("the shutdown of the host")
	end() // no packet was lost: the route through the drained node is the only one to p1
	route := func() string { return strings.TrimSpace(n2.ip("route", "get", p1.addr)) }
	if r := route(); !strings.Contains(r, "via "+n1.addr) {
		t.Errorf("route before the shutdown: %s", r)
	}
	n1.must(n1.stop(unix.SIGTERM))
	// After an ordinary agent restart the peer would keep the routes for 120 s (graceful restart).
	n2.eventually("the peer removes the node's routes", func() string {
		if list := n2.ip("route", "show", "proto", "82"); strings.Contains(list, "via "+n1.addr) {
			return list
		}
		return ""
	})
	kubelet(corev1.ConditionTrue, "kubelet is posting ready status")
	n1.start()
	p2.reaches(p1.addr)
	by("")
}
