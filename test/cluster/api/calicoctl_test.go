package api_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/metadata"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/cluster/calico"
	"github.com/causeway-net/causeway/tools/compat"
)

// To record Calico's verdicts again:
//
//	CAUSEWAY_CALICO_PREBUILT=DIR go test ./test/cluster/api -run TestCalicoObjects -calico
//
// DIR is a checkout of Calico with bin/calicoctl. With another seed or number, the verdicts are compared and not recorded.
var (
	liveCalico      = flag.Bool("calico", false, "apply the objects of TestCalicoObjects with the calicoctl in "+calico.PrebuiltVar)
	calicoSeed      = flag.Uint64("calico-seed", recordedSeed, "seed of the random objects; needs -calico")
	calicoMutations = flag.Int("calico-mutations", recordedMutations, "number of random objects; needs -calico")
)

const (
	verdictsFile      = "testdata/calico-verdicts.txt"
	recordedSeed      = 1
	recordedMutations = 600

	// customTier exists in Calico, which rejects a policy whose tier is missing.
	customTier = "custom"
	// calicoGroup is the API group in which Calico stores objects by default.
	calicoGroup = "crd.projectcalico.org"
)

// calicoVerdicts reports, by id, whether Calico accepts each object.
func calicoVerdicts(t *testing.T, objects []candidate) map[string]bool {
	t.Helper()
	if !*liveCalico {
		return readVerdicts(t)
	}
	verdicts := newCalicoctl(t).verdicts(objects)
	if *calicoSeed == recordedSeed && *calicoMutations == recordedMutations {
		writeVerdicts(t, verdicts)
	}
	return verdicts
}

func readVerdicts(t *testing.T) map[string]bool {
	t.Helper()
	text, err := os.ReadFile(verdictsFile)
	if err != nil {
		t.Fatal(err)
	}
	verdicts := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		id, verdict, _ := strings.Cut(strings.TrimSpace(line), " ")
		verdicts[id] = verdict == "true"
	}
	return verdicts
}

func writeVerdicts(t *testing.T, verdicts map[string]bool) {
	t.Helper()
	var text strings.Builder
	for _, id := range slices.Sorted(maps.Keys(verdicts)) {
		fmt.Fprintln(&text, id, verdicts[id])
	}
	if err := os.WriteFile(verdictsFile, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// calicoctl applies objects to the test's API server. They pass Calico's validator and then Calico's CRDs.
type calicoctl struct {
	t          *testing.T
	program    string
	kubeconfig string
}

func newCalicoctl(t *testing.T) *calicoctl {
	t.Helper()
	dir := os.Getenv(calico.PrebuiltVar)
	c := &calicoctl{t: t, program: filepath.Join(dir, "bin/calicoctl")}
	if _, err := os.Stat(c.program); err != nil {
		t.Fatalf("%v; set %s to a checkout of Calico with bin/calicoctl", err, calico.PrebuiltVar)
	}
	files, err := filepath.Glob(filepath.Join(dir, "libcalico-go/config/crd", calicoGroup+"_*.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	if err := apiserver.Apply(t.Context(), config, files...); err != nil {
		t.Fatal(err)
	}
	c.kubeconfig = manifestFile(t, fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: test,
  clusters: [{name: test, cluster: {server: %q, insecure-skip-tls-verify: true}}],
  users: [{name: test, user: {token: %q}}],
  contexts: [{name: test, context: {cluster: test, user: test}}]}`, config.Host, config.BearerToken))
	if out, ok := c.apply(manifestFile(t, object(v3.KindTier, customTier, "spec: {}"))); !ok {
		t.Fatalf("calicoctl cannot create a tier: %s", out)
	}
	return c
}

// apply returns the output of `calicoctl apply` for a file or directory, and whether it applied all objects.
func (c *calicoctl) apply(path string) (string, bool) {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), c.program, "--log-level=error", "apply", "--allow-version-mismatch", "-f", path)
	cmd.Env = []string{
		"DATASTORE_TYPE=kubernetes", "CALICO_API_GROUP=" + calicoGroup + "/v1", "K8S_CLIENT_QPS=1000",
		"KUBECONFIG=" + c.kubeconfig,
	}
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || exit.ExitCode() != 1) {
		c.t.Fatalf("calicoctl apply -f %s: %v\n%.2000s", path, err, out)
	}
	return string(out), err == nil
}

// verdicts applies the objects in rounds, in each of which a name occurs once. Calico accepts an object if its id
// is in a stored object after the round.
func (c *calicoctl) verdicts(objects []candidate) map[string]bool {
	c.t.Helper()
	rounds, uses := map[int][]candidate{}, map[string]int{}
	for _, o := range objects {
		key := o.GetKind() + "/" + o.GetName()
		rounds[uses[key]] = append(rounds[uses[key]], o)
		uses[key]++
	}
	verdicts := map[string]bool{}
	for i := range len(rounds) {
		for batch := range slices.Chunk(rounds[i], 100) {
			c.applyBatch(batch)
		}
		stored := c.storedMetadata()
		for _, o := range rounds[i] {
			verdicts[o.id] = strings.Contains(stored, o.id)
		}
	}
	return verdicts
}

// unparsedFile finds the file in calicoctl's log that it could not decode.
var unparsedFile = regexp.MustCompile(`source="?([^" ]+\.json)`)

// applyBatch applies objects with few processes. calicoctl continues after an invalid object, but applies nothing
// if it cannot decode one.
func (c *calicoctl) applyBatch(objects []candidate) {
	c.t.Helper()
	dir := c.t.TempDir()
	for _, o := range objects {
		if err := os.WriteFile(filepath.Join(dir, o.id+".json"), o.text, 0o600); err != nil {
			c.t.Fatal(err)
		}
	}
	for range objects {
		out, _ := c.apply(dir)
		if !strings.Contains(strings.ToLower(out), "failed to execute command") {
			return
		}
		match := unparsedFile.FindStringSubmatch(out)
		if match == nil {
			c.t.Fatalf("calicoctl applied nothing: %.2000s", out)
		}
		if err := os.Remove(match[1]); err != nil {
			c.t.Fatal(err)
		}
	}
}

// storedMetadata returns the names and annotations of Calico's objects of the tested kinds, one on each line.
func (c *calicoctl) storedMetadata() string {
	c.t.Helper()
	client, err := metadata.NewForConfig(config)
	if err != nil {
		c.t.Fatal(err)
	}
	var stored strings.Builder
	for _, kind := range compat.Kinds {
		if !slices.ContainsFunc(families, func(f family) bool { return slices.Contains(f.kinds, kind.Name) }) {
			continue
		}
		plural := schema.GroupVersionResource{Group: calicoGroup, Version: "v1", Resource: kind.Plural}
		list, err := client.Resource(plural).List(c.t.Context(), metav1.ListOptions{})
		if err != nil {
			c.t.Fatal(err)
		}
		for _, o := range list.Items {
			fmt.Fprintln(&stored, o.Name, o.Annotations)
		}
	}
	return stored.String()
}
