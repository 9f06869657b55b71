package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster/internal/machine"
	"github.com/causeway-net/causeway/test/sandbox"
)

// staticPod prints the number of its boot, its memory limit, and the error from opening a device that it may not use.
const staticPod = `apiVersion: v1
kind: Pod
metadata: {name: limited}
spec:
  hostNetwork: true
  containers:
  - name: limited
    image: docker.io/library/busybox:latest
    imagePullPolicy: Never
    resources: {limits: {memory: 64Mi, cpu: "1"}}
    command: [sh, -c, "cd /sys/fs/cgroup; echo boot %d $(cat memory.max memory/memory.limit_in_bytes); mknod /dev/unused c 60 0 && cat /dev/unused; sleep 3600"]
`

// TestNodeAlone runs a pod on a node without a control plane, also after a power cut. It covers the programs that depend
// on the cgroup version, and is small enough for an emulated machine.
func TestNodeAlone(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cfg := Config{Name: fmt.Sprint("alone", os.Getpid())}
	must(cfg.fill())
	must(checkPrograms())
	c := newCluster(cfg)
	t.Cleanup(func() { must(c.Down(context.Background())) })
	must(os.MkdirAll(c.dir, 0o755))
	must(c.writeKeys())
	n := c.nodes[0]
	for boot := range 2 {
		must(n.boot(t.Context()))
		_, err := n.Exec(t.Context(), "sh", "-c", "ip link set lo up && ip address add "+n.place.v4.String()+" dev lo")
		must(err)
		must(n.startRuntime(t.Context()))
		must(n.LoadImage(t.Context(), filepath.Join(Images(), "busybox.tar")))
		must(n.writeFile("/etc/kubernetes/manifests/limited.yaml", fmt.Sprintf(staticPod, boot)))
		must(n.machine.Keep(t.Context(), machine.Daemon{Name: "kubelet", Env: nodeEnv(), Argv: []string{
			program("kubelet"), "--config=/etc/kubernetes/kubelet.yaml", "--pod-manifest-path=/etc/kubernetes/manifests",
			"--node-ip=" + n.place.v4.Addr().String(), "--authentication-token-webhook=false", "--authorization-mode=AlwaysAllow",
		}}))
		err = sandbox.Wait{Timeout: time.Minute, Interval: time.Second}.Poll(t.Context(), func() error {
			files, _ := filepath.Glob(n.Path("/var/log/pods/*/limited/*.log"))
			var text []byte
			for _, file := range files {
				text, _ = os.ReadFile(file)
				if strings.Contains(string(text), fmt.Sprintf("boot %d 67108864\n", boot)) && strings.Contains(string(text), "'/dev/unused': Operation not permitted") {
					return nil
				}
			}
			return fmt.Errorf("want a memory limit of 64 MiB and a denied device; the pod printed %q", text)
		})
		if err != nil {
			log, _ := os.ReadFile(n.LogPath("kubelet"))
			t.Fatalf("boot %d: %v; the kubelet's log ends with:\n%s", boot, err, log[max(0, len(log)-4000):])
		}
		must(n.machine.PowerOff(t.Context()))
	}
}
