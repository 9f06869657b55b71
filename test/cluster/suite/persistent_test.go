package suite

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
)

// TestPersistentAddresses moves a StatefulSet's pod between racks: gracefully, and with both remedies for a lost node.
func TestPersistentAddresses(t *testing.T) {
	ns := namespace(t)
	shortRestartTime(t)
	shortGrace(t)
	place := func(node string) {
		template := strings.Replace(webPod("db"), "metadata: {", `metadata: {annotations: {causeway-net.github.io/persistent-addresses: "true"}, `, 1)
		apply(t, `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: %s}
spec:
  selector: {matchLabels: {app: db}}
  updateStrategy: {type: OnDelete}
  template:%s
      nodeSelector: {kubernetes.io/hostname: %s}
`, ns, strings.Replace(template, "GracePeriodSeconds: 0", "GracePeriodSeconds: 1", 1), node)
	}
	place("node3")
	first := pods(t, ns, "app=db", 1)[0]
	arrives := func(node string) {
		t.Helper()
		begin := time.Now()
		var pod *cluster.Pod
		eventually(t, 3*time.Minute, func() error {
			list, err := c.Pods(t.Context(), ns, "app=db")
			if err != nil || len(list) != 1 || list[0].Node.Name() != node {
				return errors.Join(err, fmt.Errorf("got the pods %v, want one on %s", list, node))
			}
			pod = list[0]
			return nil
		})
		if !slices.Equal(pod.Addrs, first.Addrs) {
			t.Fatalf("the pod on %s has %v, want %v", node, pod.Addrs, first.Addrs)
		}
		running := time.Since(begin)
		for _, addr := range pod.Addrs {
			eventually(t, 5*time.Minute, func() error {
				return errors.Join(pingFrom(t.Context(), c.Node("node1"), addr), pingFrom(t.Context(), c.Node("node3"), addr))
			})
		}
		t.Logf("%s: running after %s, reachable after %s", node, running.Round(time.Second), time.Since(begin).Round(time.Second))
	}
	powerOff := func(node string) {
		if err := c.Node(node).PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	place("node2")
	kubectl(t, "-n", ns, "delete", "pod", "db-0")
	arrives("node2")

	// Without its kubelet, a force-deleted pod keeps running.
	if err := c.Node("node2").Stop(t.Context(), "kubelet"); err != nil {
		t.Fatal(err)
	}
	place("node4")
	kubectl(t, "-n", ns, "delete", "pod", "db-0", "--force", "--grace-period=0")
	eventually(t, time.Minute, func() error {
		events := kubectl(t, "-n", ns, "get", "events", "--field-selector", "reason=FailedCreatePodSandBox")
		if !strings.Contains(events, "node2") {
			return fmt.Errorf("no event names the holder's node: %s", events)
		}
		t.Log(events)
		return nil
	})
	if err := c.Node("node2").Resume(t.Context(), "kubelet"); err != nil {
		t.Fatal(err)
	}
	arrives("node4")

	place("node2")
	powerOff("node4")
	kubectl(t, "taint", "node", "node4", "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")
	arrives("node2")
	kubectl(t, "taint", "node", "node4", "node.kubernetes.io/out-of-service-")
	restore(t, c.Node("node4"))

	place("node3")
	powerOff("node2")
	t.Cleanup(func() { restore(t, c.Node("node2")) })
	kubectl(t, "delete", "node", "node2")
	arrives("node3")

	kubectl(t, "-n", ns, "scale", "statefulset", "db", "--replicas=0")
	eventually(t, time.Minute, func() error {
		if strings.Contains(kubectl(t, "get", "ipamblocks", "-o", "json"), ".sts."+ns+".db-0") {
			return errors.New("a block still has the replica's address")
		}
		return nil
	})
	t.Log(kubectl(t, "get", "events", "-n", "default", "--field-selector", "involvedObject.kind=IPAMBlock"))
}
