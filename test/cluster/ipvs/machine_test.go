// Package ipvs_test checks policy behind the real kube-proxy. A node, its pods and its router are network namespaces, in the
// machine of test/vm for IPVS. The test stands in for kubelet and for the controllers of Services.
package ipvs_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	apiAddress = "192.0.2.1"
	// kubeconfigVar is set in the virtual machine.
	kubeconfigVar = "CAUSEWAY_IPVS_KUBECONFIG"
)

var wait = sandbox.Wait{Timeout: time.Minute, Interval: sandbox.Slow(200 * time.Millisecond)}

func TestMain(m *testing.M) {
	if os.Getenv(kubeconfigVar) != "" {
		os.Exit(m.Run())
	}
	sandbox.Main(m, sandbox.Config{PrivateMounts: true, Setup: "ip address add " + apiAddress + " dev lo"})
}

// bed is the API server, and the means to run programs.
type bed struct {
	*testing.T
	bin        string
	kubeconfig string // its directory has the logs
	api        *rest.Config
	client     kubernetes.Interface
}

// newBed starts an API server, or in the virtual machine connects to the one outside.
func newBed(t *testing.T) *bed {
	b := &bed{T: t, kubeconfig: os.Getenv(kubeconfigVar)}
	var err error
	b.bin, err = filepath.Abs("../../../bin")
	b.must(err)
	if b.kubeconfig != "" {
		b.sh("modprobe virtio_net; ip link set eth0 up; ip address add 198.18.0.2/30 dev eth0; ip route add %s via 198.18.0.1", apiAddress)
		b.connect()
		return b
	}
	if _, err := os.Stat(apiserver.Program("kube-proxy")); err != nil {
		t.Fatalf("%v; run `make kubernetes-nodes`", err)
	}
	server, err := apiserver.Start(t.TempDir(), "--bind-address=0.0.0.0")
	b.must(err)
	t.Cleanup(server.Stop)
	dir := t.TempDir()
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(b.sh("find %s -name '*.log' | xargs -r tail -vn 60 | cut -c -400", dir))
		}
	})
	b.kubeconfig = dir + "/kubeconfig"
	b.must(os.WriteFile(b.kubeconfig, fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Config","current-context":"c",
"clusters":[{"name":"c","cluster":{"server":"https://%s:6443","insecure-skip-tls-verify":true}}],
"users":[{"name":"u","user":{"token":%q}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`, apiAddress, server.Config.BearerToken), 0o600))
	b.connect()
	b.must(apiserver.Apply(t.Context(), b.api, "../../../deploy/crds"))
	return b
}

func (b *bed) connect() {
	var err error
	b.api, err = clientcmd.BuildConfigFromFlags("", b.kubeconfig)
	b.must(err)
	b.api.QPS = -1
	b.client, err = kubernetes.NewForConfig(b.api)
	b.must(err)
}

// runInMachine runs the calling test again in a virtual machine. The API server stays outside, because an emulated one is
// too slow.
func (b *bed) runInMachine() {
	b.sh(`ip tuntap add machine mode tap
ip link set machine up
ip address add 198.18.0.1/30 dev machine
ip route add 198.18.0.0/16 via 198.18.0.2`)
	defer b.sh("ip link delete machine")
	self, err := os.Executable()
	b.must(err)
	cmd := exec.CommandContext(b.Context(), b.bin+"/vm", "-tap=machine", "-share="+filepath.Dir(b.kubeconfig), "-memory=3072", "-timeout=40m", "--",
		self, "-test.v", "-test.run=^"+b.Name()+"$")
	cmd.Env = append(os.Environ(), kubeconfigVar+"="+b.kubeconfig, sandbox.SlowVar+"=5")
	cmd.Stdout, cmd.Stderr = b.Output(), b.Output()
	if err := cmd.Run(); err != nil {
		b.Errorf("the test in the machine: %v", err)
	}
}

func (b *bed) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *bed) sh(format string, args ...any) string {
	b.Helper()
	return sandbox.Run(b.T, "sh", "-ec", fmt.Sprintf(format, args...))
}

func (b *bed) apply(format string, args ...any) {
	b.Helper()
	_, err := apiserver.ApplyYAML(b.Context(), b.api, fmt.Appendf(nil, format, args...))
	b.must(err)
}

// start runs a program in a network namespace, and in a PID namespace of its own. The returned function kills it.
func (b *bed) start(ns string, command ...string) (kill func()) {
	log, err := os.OpenFile(filepath.Join(filepath.Dir(b.kubeconfig), filepath.Base(command[0])+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	b.must(err)
	defer log.Close()
	cmd := exec.Command("unshare", append([]string{"--mount-proc", "nsenter", "--net=/run/netns/" + ns}, command...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"PATH=" + os.Getenv("PATH"), "GOGC=400"}, log, log
	cmd.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL, Cloneflags: unix.CLONE_NEWPID}
	started, ended := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread() // the kernel sends Pdeathsig when the forking thread ends
		defer close(ended)
		started <- cmd.Start()
		_ = cmd.Wait()
	}()
	b.must(<-started)
	kill = func() {
		_ = cmd.Process.Kill()
		<-ended
	}
	b.Cleanup(kill)
	return kill
}
