package routes

import (
	"cmp"
	"context"
	"crypto/sha3"
	"encoding/base32"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// calicoVar names a checkout of Calico with calico-node, calicoctl, bird and bird6 in bin/.
const calicoVar = "CAUSEWAY_CALICO_PREBUILT"

// confd is Calico's confd with its Kubernetes datastore. It turns a set into BIRD's configuration.
type confd struct {
	source string // Calico's checkout
	dir    string
	client *dynamic.DynamicClient
	stored map[string]object // by kind and name
}

// newConfd starts an API server with Calico's CRDs, in the network namespace of the test.
func newConfd(t *testing.T) *confd {
	t.Helper()
	c := &confd{source: os.Getenv(calicoVar), dir: t.TempDir()}
	for _, name := range []string{"calico-node", "calicoctl", "bird", "bird6"} {
		if _, err := os.Stat(c.program(name)); err != nil || !filepath.IsAbs(c.source) {
			t.Fatalf("%s=%s: %s is missing; set it to the absolute path of a checkout of Calico with its programs in bin/", calicoVar, c.source, name)
		}
	}
	server, err := apiserver.Start(t.TempDir(), "--service-cluster-ip-range=10.96.0.0/16,"+mapped(true, "10.96.0.0/16").String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	var crds []string
	for _, plural := range []string{"bgpconfigurations", "bgpfilters", "bgppeers", "blockaffinities", "ippools"} {
		crds = append(crds, filepath.Join(c.source, "libcalico-go/config/crd/crd.projectcalico.org_"+plural+".yaml"))
	}
	kubeconfig := object{
		"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": []object{{"name": "test", "cluster": object{"server": server.Config.Host, "insecure-skip-tls-verify": true}}},
		"users":    []object{{"name": "test", "user": object{"token": server.Config.BearerToken}}},
		"contexts": []object{{"name": "test", "context": object{"cluster": "test", "user": "test"}}},
	}
	c.client, err = dynamic.NewForConfig(server.Config)
	err = errors.Join(err, apiserver.Apply(t.Context(), server.Config, crds...), c.copyTemplates(),
		os.WriteFile(filepath.Join(c.dir, "kubeconfig"), []byte(toJSON(kubeconfig)), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *confd) program(name string) string { return filepath.Join(c.source, "bin", name) }

// copyTemplates copies confd's directory. It changes the paths of the output, and removes the commands that confd runs
// after a change.
func (c *confd) copyTemplates() error {
	const installed = "/etc/calico/confd"
	commands := regexp.MustCompile(`(?m)^(check|reload)_cmd.*$`)
	if err := os.CopyFS(c.dir, os.DirFS(filepath.Join(c.source, "confd", installed))); err != nil {
		return err
	}
	resources, err := filepath.Glob(filepath.Join(c.dir, "conf.d/*.toml"))
	for _, file := range resources {
		text, readErr := os.ReadFile(file)
		text = commands.ReplaceAll(text, nil)
		err = errors.Join(err, readErr, os.WriteFile(file, []byte(strings.ReplaceAll(string(text), installed, c.dir)), 0o644))
	}
	return err
}

func (c *confd) resource(o object) (dynamic.ResourceInterface, *unstructured.Unstructured) {
	u := &unstructured.Unstructured{Object: convert[object](o)}
	plural := strings.Replace(strings.ToLower(u.GetKind())+"s", "affinitys", "affinities", 1)
	return c.client.Resource(u.GroupVersionKind().GroupVersion().WithResource(plural)).Namespace(u.GetNamespace()), u
}

// store makes the API server hold exactly these objects.
func (c *confd) store(ctx context.Context, objects []object) error {
	want := map[string]object{}
	for _, o := range objects {
		want[fmt.Sprint(o["kind"], o["metadata"].(object)["name"])] = o
	}
	all := maps.Clone(want)
	maps.Copy(all, c.stored)
	results := make(chan error)
	for key := range all {
		go func() { results <- c.replace(ctx, c.stored[key], want[key]) }()
	}
	var err error
	for range all {
		err = cmp.Or(<-results, err)
	}
	c.stored = want
	return err
}

// replace deletes one object and creates another, unless they are equal. Each may be nil. It updates no object,
// because some fields are immutable.
func (c *confd) replace(ctx context.Context, old, want object) error {
	if toJSON(old) == toJSON(want) {
		return nil
	}
	if old != nil {
		client, u := c.resource(old)
		if err := client.Delete(ctx, u.GetName(), metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return err
		}
	}
	if want == nil {
		return nil
	}
	client, u := c.resource(want)
	created, err := client.Create(ctx, u, metav1.CreateOptions{FieldValidation: "Strict"})
	if status := u.Object["status"]; err == nil && status != nil {
		created.Object["status"] = status
		_, err = client.UpdateStatus(ctx, created, metav1.UpdateOptions{})
	}
	return err
}

// affinities returns the node's blocks in the form that confd reads.
func (s *set) affinities() (out []object) {
	hash := sha3.Sum256([]byte("node"))
	labels := object{"projectcalico.org/hostname-hash": base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(hash[:])}
	for p, cidr := range s.blocks() {
		if p.Borrowed {
			continue
		}
		o := newObject(calicoAPI, "BlockAffinity", "node-"+dashed(cidr), object{"cidr": cidr, "node": "node", "type": "host", "state": "confirmed", "deleted": "false"})
		o["metadata"].(object)["labels"] = labels
		out = append(out, o)
	}
	return out
}

var birds = []string{"bird", "bird6"}

// errBIRD means that BIRD cannot load the configuration that confd has written.
var errBIRD = errors.New("BIRD rejects the configuration")

// render replaces the directory to with BIRD's configuration for the objects.
func (c *confd) render(ctx context.Context, objects []object, to string) error {
	output := filepath.Join(c.dir, "config")
	if err := errors.Join(c.store(ctx, objects), os.RemoveAll(to), os.RemoveAll(output), os.Mkdir(output, 0o755)); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, c.program("calico-node"), "-confd", "-confd-run-once", "-confd-confdir", c.dir)
	cmd.Env = []string{
		"NODENAME=node", "DATASTORE_TYPE=kubernetes", "CALICO_API_GROUP=" + calicoAPI,
		"KUBECONFIG=" + filepath.Join(c.dir, "kubeconfig"), "CALICO_ENDPOINT_STATUS_PATH_PREFIX=" + c.dir,
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("confd: %w\n%s", err, out)
	}
	return os.Rename(output, to)
}

// parse returns errBIRD if BIRD cannot load the configuration in dir.
func (c *confd) parse(dir string) error {
	for _, name := range birds {
		if out, err := exec.Command(c.program(name), "-p", "-c", filepath.Join(dir, name+".cfg")).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", errBIRD, out)
		}
	}
	return nil
}
