// Package copies_test tests the life of the copies of crd.projectcalico.org/v1 with a real API server, kubectl and Helm.
// CAUSEWAY_HELM3 is the path of Helm 3.17 or newer. Helm 4 is the one of deploy/scripts/helm.
package copies_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/takeover/calicov1"
	"github.com/causeway-net/causeway/takeover/calicov1/copier"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

var (
	server      *apiserver.Server
	config      *rest.Config
	defaultHelm string
	home        string // of kubectl and Helm

	stored, own = convert.Stored, v3.SchemeGroupVersion
	wait        = sandbox.Wait{Interval: 25 * time.Millisecond}
)

// Building Helm needs the network, so it is built before Main leaves it.
func TestMain(m *testing.M) {
	path, err := exec.Command("../../../deploy/scripts/helm", "--path").Output()
	if err != nil {
		fmt.Fprintln(os.Stderr, "deploy/scripts/helm:", err)
		os.Exit(1)
	}
	defaultHelm = strings.TrimSpace(string(path))
	apiserver.MainServer(m, func(s *apiserver.Server) {
		server, config = s, s.Config
		config.QPS, config.WarningHandler = -1, rest.NoWarnings{}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// install applies the manifests once. The tests also share the tools' cache of the API's discovery.
func install(t *testing.T) {
	if home != "" {
		return
	}
	home = filepath.Join(server.Dir(), "home")
	must(t, os.Mkdir(home, 0o700))
	must(t, os.WriteFile(filepath.Join(home, "config"), fmt.Appendf(nil,
		`{kind: Config, current-context: c, clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}],
contexts: [{name: c, context: {cluster: c, user: u}}], users: [{name: u, user: {token: %q}}]}`, config.Host, config.BearerToken), 0o600))
	must(t, apiserver.Apply(t.Context(), config, "../../../deploy/crds", "../../../deploy/calico-v1.yaml"))
	awaitInstallation(t)
}

func TestCopies(t *testing.T) {
	install(t)
	t.Run("stored by ef5fdc6", testOldCopies)
	t.Run("both files", testBothFiles)
	t.Run("restore", testRestore)
	t.Run("dumps", testDumps)
	t.Run("lease", testLease)
	t.Run("flux", testFlux)
	t.Run("finalizers", testFinalizers)
	t.Run("namespace", testNamespace)
	t.Run("helm moves", testHelmMoves)
	t.Run("helm rollback", testHelmRollback)
	t.Run("helm without the copier", testHelmWithoutCopier)
	t.Run("helm adoption", testHelmAdoption)
	t.Run("helm storage", testHelmStorage)
}

// cluster has a namespace and a copier for one test.
type cluster struct {
	*admin.Client
	t          *testing.T
	namespace  string
	env        []string // of the tools
	stopCopier func()   // nil while the copier is stopped
}

func newCluster(t *testing.T) *cluster {
	client, err := admin.NewClient(config)
	must(t, err)
	namespace, err := client.Core.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "app-"}}, metav1.CreateOptions{})
	must(t, err)
	c := &cluster{Client: client, t: t, namespace: namespace.Name}
	t.Cleanup(c.stop)
	c.start()
	return c
}

func copierConfig() *rest.Config {
	api := rest.CopyConfig(config)
	api.Impersonate.UserName = "system:serviceaccount:kube-system:" + calicov1.Name
	return api
}

func (c *cluster) asCopier() *admin.Client {
	client, err := admin.NewClient(copierConfig())
	must(c.t, err)
	return client
}

// start runs the copier with the rights of its ServiceAccount.
func (c *cluster) start() {
	if c.stopCopier != nil {
		return
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := copier.Run(ctx, slog.New(slog.NewTextHandler(c.t.Output(), nil)), copierConfig(), "kube-system"); err != nil {
			c.t.Error(err)
		}
	})
	c.stopCopier = func() { cancel(); running.Wait() }
}

func (c *cluster) stop() {
	if c.stopCopier != nil {
		c.stopCopier()
		c.stopCopier = nil
	}
}

// run runs a tool in the test's namespace. It returns the output, which an error also has.
func (c *cluster) run(input, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(c.t.Context(), program, append([]string{"--namespace", c.namespace}, args...)...)
	cmd.Env = append([]string{"HOME=" + home, "KUBECONFIG=" + filepath.Join(home, "config")}, c.env...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", filepath.Base(program), args, err, bytes.TrimSpace(out))
	}
	return string(out), nil
}

func (c *cluster) kubectl(input string, args ...string) error {
	_, err := c.run(input, apiserver.Program("kubectl"), args...)
	return err
}

func (c *cluster) apply(manifest string, flags ...string) {
	c.t.Helper()
	must(c.t, c.kubectl(manifest, append([]string{"apply", "-f", "-"}, flags...)...))
}

func (c *cluster) api(group schema.GroupVersion, resource string) dynamic.ResourceInterface {
	if strings.HasPrefix(resource, "network") {
		return c.Dynamic.Resource(group.WithResource(resource)).Namespace(c.namespace)
	}
	return c.Dynamic.Resource(group.WithResource(resource))
}

// get returns nil for a missing object.
func (c *cluster) get(group schema.GroupVersion, resource, name string) *unstructured.Unstructured {
	c.t.Helper()
	o, err := c.api(group, resource).Get(c.t.Context(), name, metav1.GetOptions{})
	must(c.t, admin.IgnoreNotFound(err))
	return o
}

func (c *cluster) remove(group schema.GroupVersion, resource, name string) {
	c.t.Helper()
	must(c.t, c.api(group, resource).Delete(c.t.Context(), name, metav1.DeleteOptions{}))
}

// problem returns the problem of an object in the test's namespace, or "".
func (c *cluster) problem(name string) string {
	report, err := calicov1.ReadReport(c.t.Context(), c.Core, "kube-system")
	must(c.t, err)
	for _, p := range report.Problems {
		if p.Object.Namespace == c.namespace && p.Object.Name == name {
			return p.Message
		}
	}
	return ""
}

// The states of an object of projectcalico.org/v3.
const (
	missing  = "missing"
	ordinary = "an ordinary object"
	copied   = "a copy"
	changing = "being written" // or in doubt
)

func stateOf(o *unstructured.Unstructured) string {
	switch record := calicov1.RecordOf(o); {
	case o == nil:
		return missing
	case !calicov1.IsMarked(o):
		return ordinary
	case record.Self == o.GetUID() && record.Doubt == "":
		return copied
	}
	return changing
}

// await waits for a state without a problem.
func (c *cluster) await(resource, name, state string) (o *unstructured.Unstructured) {
	c.t.Helper()
	wait.Succeeds(c.t, func() error {
		o = c.get(own, resource, name)
		if problem := c.problem(name); stateOf(o) != state || problem != "" {
			return fmt.Errorf("%s is %s, want %s; problem %q; %v", name, stateOf(o), state, problem, o)
		}
		return nil
	})
	return o
}

// awaitDoubt waits until a policy is reported with a text, and returns the problem.
func (c *cluster) awaitDoubt(name, text string) string {
	c.t.Helper()
	wait.Until(c.t, fmt.Sprintf("%s is reported with %q", name, text), func() bool { return strings.Contains(c.problem(name), text) })
	if c.get(own, policies, name) == nil {
		c.t.Fatalf("%s is reported, but missing", name)
	}
	return c.problem(name)
}

// awaitInstallation waits for the CRDs and for the admission policies.
func awaitInstallation(t *testing.T) {
	c := newCluster(t)
	defer c.stop()
	wait.Succeeds(t, func() error {
		for _, k := range calicov1.Kinds {
			if _, err := c.Dynamic.Resource(stored.WithResource(k.CalicoResource)).List(t.Context(), metav1.ListOptions{}); err != nil {
				return err
			}
		}
		return nil
	})
	c.apply(policy(stored, "guarded", denyAll))
	c.await(policies, "guarded", copied)
	wait.Until(t, "a copy cannot be deleted", func() bool {
		err := c.api(own, policies).Delete(t.Context(), "guarded", metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
		return err != nil && strings.Contains(err.Error(), "delete that original")
	})
}
