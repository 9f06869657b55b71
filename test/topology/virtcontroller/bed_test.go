// Package virtcontroller tests persistent addresses with KubeVirt's own virt-controller. See README.md.
package virtcontroller

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

const (
	root      = "../../.."
	namespace = "default"
	// prebuiltVar names the directory with virt-controller and kubevirt.yaml.
	prebuiltVar = "CAUSEWAY_KUBEVIRT_PREBUILT"
	// thisTree is the program of the lab's PATH.
	thisTree = "causeway"
)

var (
	timeout = flag.Duration("wait", 90*time.Second, "the timeout of each wait")
	hold    = flag.Duration("hold", 0, "how long the lab of a failed test stays up")
)

func TestMain(m *testing.M) {
	lab.Reexec()
	sandbox.Main(m, sandbox.Config{})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await polls until check succeeds. Any goroutine may call it.
func await(ctx context.Context, what string, check func() error) error {
	if err := (sandbox.Wait{Timeout: lab.Slow(*timeout), Interval: 50 * time.Millisecond}).Poll(ctx, check); err != nil {
		return fmt.Errorf("waiting until %s: %w", what, err)
	}
	return nil
}

// bed is a lab with Kubernetes' control plane, Causeway and KubeVirt's CRDs.
type bed struct {
	*scenario.Fabric
	kube     *kubelab.Cluster
	prebuilt string
	nodes    *nodes // nil until startKubeVirt
	joined   int
	hosts    hosts
}

// up starts the agents and the controller from the given program.
func up(t *testing.T, program string) *bed {
	ctx := t.Context()
	b := &bed{prebuilt: os.Getenv(prebuiltVar)}
	definitions, err := os.ReadFile(filepath.Join(b.prebuilt, "kubevirt.yaml"))
	if err != nil {
		t.Fatalf("%v; set %s as README.md describes", err, prebuiltVar)
	}
	b.Fabric = scenario.UpFile(t, "testdata/virt.clab.yml", scenario.NoAgents)
	server, err := apiserver.Start(t.TempDir())
	must(t, err)
	t.Cleanup(server.Stop)
	b.kube, err = kubelab.Install(ctx, server, root+"/deploy")
	must(t, err)
	must(t, apiserver.Apply(ctx, server.Config, root+"/deploy/policies"))
	must(t, b.apply(ctx, "%s", definitions))
	must(t, apiserver.Apply(ctx, server.Config, "testdata/objects.yaml"))
	must(t, b.apply(ctx, "{apiVersion: k8s.cni.cncf.io/v1, kind: NetworkAttachmentDefinition, metadata: {name: lan, namespace: %s}, spec: {}}", namespace))
	_, err = b.kube.Controller(ctx, b.Node("switch"), "control-plane")
	must(t, err)
	must(t, b.runController(ctx, program))
	for _, host := range b.Agents() {
		must(t, b.join(ctx, host, program))
	}
	t.Cleanup(func() { b.report(t) })
	return b
}

func (b *bed) apply(ctx context.Context, format string, args ...any) error {
	_, err := apiserver.ApplyYAML(ctx, b.kube.Server.Config, fmt.Appendf(nil, format, args...))
	return err
}

func (b *bed) resource(r schema.GroupVersionResource) dynamic.ResourceInterface {
	return b.kube.Dynamic.Resource(r).Namespace(namespace)
}

func (b *bed) patch(ctx context.Context, r schema.GroupVersionResource, name, format string, args ...any) error {
	_, err := b.resource(r).Patch(ctx, name, types.MergePatchType, fmt.Appendf(nil, format, args...), metav1.PatchOptions{})
	return err
}

func restart(ctx context.Context, d *lab.Daemon) error { return errors.Join(d.Stop(ctx), d.Start(ctx)) }

func (b *bed) runController(ctx context.Context, program string) error {
	args := []string{program, "controller", "--kubeconfig", "/run/kubeconfig", "--no-default-pools", "--node-grace", "1s"}
	if program == thisTree {
		args = append(args, "--persistent-address-grace", "1s")
	}
	return restart(ctx, b.Node("switch").NewDaemon("controller", args...))
}

// startKubeVirt starts virt-controller with its own role, the parts of Kubernetes that it needs, and the played nodes.
func (b *bed) startKubeVirt(t *testing.T, seed uint64) {
	ctx := t.Context()
	deployed := []byte(`{"status": {"phase": "Deployed"}}`)
	kubeVirts := kubevirt.Machines.GroupVersion().WithResource("kubevirts")
	_, err := b.kube.Dynamic.Resource(kubeVirts).Namespace("kubevirt").Patch(ctx, "kubevirt", types.MergePatchType, deployed, metav1.PatchOptions{}, "status")
	must(t, err)
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: new(int64(24 * 3600))}}
	token, err := b.kube.Core.ServiceAccounts("kubevirt").CreateToken(ctx, "kubevirt-controller", request, metav1.CreateOptions{})
	must(t, err)
	n := b.Node("switch")
	must(t, os.WriteFile(n.Path("/run/virt.conf"), kubelab.Kubeconfig(token.Status.Token), 0o600))
	must(t, os.WriteFile(n.Path("/run/admin.conf"), kubelab.Kubeconfig(b.kube.Server.Config.BearerToken), 0o600))
	alone := []string{"--kubeconfig", "/run/admin.conf", "--leader-elect=false", "--secure-port=0"}
	for _, argv := range [][]string{
		{filepath.Join(b.prebuilt, "virt-controller"), "--kubeconfig", "/run/virt.conf", "--listen", "127.0.0.1"},
		append([]string{apiserver.Program("kube-scheduler")}, alone...),
		append([]string{apiserver.Program("kube-controller-manager"), "--controllers=garbage-collector-controller"}, alone...),
	} {
		must(t, n.NewDaemon(filepath.Base(argv[0]), argv...).Start(ctx))
	}
	b.nodes = startNodes(t, b, seed)
}

// report logs the state of a failed test.
func (b *bed) report(t *testing.T) {
	if !t.Failed() {
		return
	}
	ctx := context.WithoutCancel(t.Context())
	for _, r := range []schema.GroupVersionResource{kubevirt.Machines, kubevirt.Instances, kubevirt.Migrations, corev1.SchemeGroupVersion.WithResource("pods")} {
		list, err := b.resource(r).List(ctx, metav1.ListOptions{})
		must(t, err)
		for _, o := range list.Items {
			if phase := text(&o, "status", "phase"); phase != "Succeeded" && phase != "Failed" {
				t.Logf("%s %s, deleted %v: %v", o.GetKind(), o.GetName(), o.GetDeletionTimestamp(), o.Object["status"])
			}
		}
	}
	for _, name := range []string{"controller", "virt-controller"} {
		log, err := os.ReadFile(b.Node("switch").NewDaemon(name).LogPath())
		t.Logf("%s: %v\n%s", name, err, log[max(0, len(log)-3000):])
	}
	if *hold > 0 {
		t.Logf("the lab %s stays up for %s", b.Name, *hold)
		time.Sleep(*hold)
	}
}
