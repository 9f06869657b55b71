// Package tunnels_test takes over Calico's tunnels between two nodes. The nodes are network namespaces, in the machine
// of test/vm if they need its kernel. Felix, confd, BIRD and the CNI plugin are Calico's.
// The test stands in for kubelet, the DaemonSet controller and causewayctl.
package tunnels_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/takeover/transfer"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/cluster/calicocrd"
	"github.com/causeway-net/causeway/test/sandbox"
)

var wait = sandbox.Wait{Timeout: 2 * time.Minute, Interval: sandbox.Slow(400 * time.Millisecond)}

// cluster has two nodes in different subnets. Their router has no routes to pods, so only tunnels connect those.
type cluster struct {
	*testing.T
	dir, bin, release string
	kubeconfig        string
	api               *rest.Config
	client            *detect.Client
	calico            takeover.Calico
	router            string
	nodes             [2]*node
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{T: t, dir: t.TempDir(), release: os.Getenv("CAUSEWAY_CALICO_PREBUILT")}
	for _, file := range []string{"manifests/calico.yaml", "confd/etc", "bin/calico-node", "bin/calico", "bin/bird", "bin/bird6"} {
		if _, err := os.Stat(filepath.Join(c.release, file)); err != nil || !filepath.IsAbs(c.release) {
			t.Fatalf("CAUSEWAY_CALICO_PREBUILT=%s must be the absolute path of a checkout of Calico with %s (test/cluster/README.md)", c.release, file)
		}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.sh("find %s -maxdepth 1 -name '*.log' | xargs -r tail -vn 300 | cut -c -400", c.dir))
		}
	})
	var err error
	c.bin, err = filepath.Abs("../../../bin")
	c.must(err)
	c.describeCalico()
	return c
}

func (c *cluster) connect(kubeconfig string) {
	var err error
	c.api, err = clientcmd.BuildConfigFromFlags("", kubeconfig)
	c.must(err)
	c.kubeconfig, c.api.QPS = kubeconfig, -1
	c.client, err = detect.NewClient(c.api)
	c.must(err)
}

// startControlPlane starts the API server with Calico's objects, and Causeway's controller.
func (c *cluster) startControlPlane(objects string) {
	server, err := apiserver.Start(c.TempDir(), "--bind-address=0.0.0.0")
	c.must(err)
	c.Cleanup(server.Stop)
	c.write(c.dir+"/kubeconfig", `{"apiVersion":"v1","kind":"Config","current-context":"c",
"clusters":[{"name":"c","cluster":{"server":"https://%s:6443","insecure-skip-tls-verify":true}}],
"users":[{"name":"u","user":{"token":%q}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`, apiAddress, server.Config.BearerToken)
	c.connect(c.dir + "/kubeconfig")
	c.must(calicocrd.Install(c.Context(), c.api, 32))
	c.apply("%s", objects)
	c.setStage(takeover.Open)
	c.start(c.dir+"/controller.log", fmt.Sprintf("%s/causeway controller --takeover --kubeconfig %s", c.bin, c.kubeconfig))
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) sh(format string, args ...any) string {
	c.Helper()
	return sandbox.Run(c.T, "sh", "-ec", fmt.Sprintf(format, args...))
}

func (c *cluster) write(path, format string, args ...any) {
	c.Helper()
	c.must(os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o700))
}

func (c *cluster) apply(format string, args ...any) {
	c.Helper()
	_, err := apiserver.ApplyYAML(c.Context(), c.api, fmt.Appendf(nil, format, args...))
	c.must(err)
}

// start runs a script in a PID namespace, as in a container. The returned function kills all its processes.
func (c *cluster) start(logFile, script string) (kill func()) {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	c.must(err)
	defer log.Close()
	cmd := exec.Command("unshare", "--mount-proc", "sh", "-ec", script)
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"PATH=" + os.Getenv("PATH"), "GOGC=400"}, log, log
	cmd.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL, Cloneflags: unix.CLONE_NEWPID}
	started, ended := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread() // the kernel sends Pdeathsig when the forking thread ends
		defer close(ended)
		started <- cmd.Start()
		_ = cmd.Wait()
	}()
	c.must(<-started)
	kill = func() { _ = cmd.Process.Kill(); <-ended }
	c.Cleanup(kill)
	return kill
}

func (c *cluster) setStage(stage takeover.Stage) {
	data, err := json.Marshal(takeover.State{Stage: stage, Calico: c.calico}.Data())
	c.must(err)
	c.apply("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: kube-system}\ndata: %s", takeover.ConfigMap, data)
}

func (c *cluster) startAgents() {
	for _, n := range c.nodes {
		n.startAgent()
	}
	for _, n := range c.nodes {
		n.await(takeover.NodeStatus{Phase: takeover.Standby, Healthy: true})
	}
}

// finish copies the objects to Causeway's CRDs, and waits until the agents use them.
func (c *cluster) finish() {
	wait.Succeeds(c.T, func() error { return apiserver.Apply(c.Context(), c.api, "../../../deploy/crds") })
	objects := transfer.New(c.client, c.calico)
	wait.Eventually(c.T, func() string {
		if n, err := objects.Sync(c.Context(), func() error { return nil }); n > 0 || err != nil {
			return fmt.Sprintf("%d copies differ: %v", n, err)
		}
		return ""
	})
	c.setStage(takeover.Finished)
	for _, n := range c.nodes {
		n.await(takeover.NodeStatus{Phase: takeover.Taken, Request: takeover.Take, Healthy: true, Step: takeover.StepFinished})
	}
}
