package suite

import (
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
)

// TestServicesMove sends 1,000 requests per second from beyond the spine to a Service while its pods are replaced, and
// while one of their nodes is drained and rebooted as in docs/guides/maintenance.md. Each request must succeed within one
// second of retries.
func TestServicesMove(t *testing.T) {
	ns := namespace(t)
	// --delay-shutdown keeps a terminating pod serving until its node's route is withdrawn.
	apply(t, `apiVersion: apps/v1
kind: Deployment
metadata: {name: front, namespace: %[1]s}
spec:
  replicas: 2
  selector: {matchLabels: {app: front}}
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  template:
    metadata: {labels: {app: front}}
    spec:
      terminationGracePeriodSeconds: 20
      automountServiceAccountToken: false
      containers:
      - name: web
        image: %[2]s
        imagePullPolicy: Never
        args: [netexec, --http-port=8080, --delay-shutdown=15]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: front}}}
`, ns, cluster.AgnhostImage)
	rollout(t, ns, "deployment/front")
	addrs := reachable(t, ns, "front")
	for _, a := range addrs {
		eventually(t, time.Minute, func() error { return announcedBy(t.Context(), a, serving(t, ns)) })
		eventually(t, time.Minute, func() error { return c.Outside().Do(func() error { return request(a) }) })
	}

	t.Run("pods move", func(t *testing.T) {
		r := requesting(t, c.Outside(), addrs, 1000)
		for range 3 {
			t.Logf("new pods from %s", time.Now().Format(time.TimeOnly))
			kubectl(t, "-n", ns, "rollout", "restart", "deployment/front")
			rollout(t, ns, "deployment/front")
			r.after(t, 1000)
		}
		for _, a := range addrs {
			eventually(t, time.Minute, func() error { return announcedBy(t.Context(), a, serving(t, ns)) })
		}
		r.after(t, 1000)
		r.noneFailed(t)
	})
	t.Run("a node reboots", func(t *testing.T) {
		n := serving(t, ns)[0]
		r := requesting(t, c.Outside(), addrs, 1000)
		kubectl(t, "drain", n.Name(), "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=170s")
		agent := kubectl(t, "-n", "kube-system", "get", "pod", "-l", "app.kubernetes.io/component=agent", "--field-selector", "spec.nodeName="+n.Name(), "-o", "name")
		kubectl(t, "-n", "kube-system", "exec", agent, "--", "causewayctl", "drain")
		t.Logf("%s is switched off at %s", n, time.Now().Format(time.TimeOnly))
		if err := n.PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.after(t, 5000)
		t.Logf("%s is switched on at %s", n, time.Now().Format(time.TimeOnly))
		if err := n.PowerOn(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := c.AwaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
		kubectl(t, "uncordon", n.Name())
		r.after(t, 1000)
		r.noneFailed(t)
	})
}

// serving returns the nodes that run the ready pods of the Service "front".
func serving(t *testing.T, ns string) []*cluster.Node {
	t.Helper()
	var out []*cluster.Node
	for _, p := range pods(t, ns, "app=front", 2) {
		out = append(out, p.Node)
	}
	return out
}
