package routes

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/yaml"
)

// objectsFile has one unusual object on each line: Calico's verdict, the kind, the name and the spec. A comment after
// the spec gives the reason why Causeway rejects an object that works in Calico.
const objectsFile = "testdata/objects.txt"

// Calico's verdicts.
const (
	invalid = "invalid" // its CRD or `calicoctl validate` rejects the object
	breaks  = "breaks"  // it is stored, and BIRD then cannot load its configuration
	works   = "works"
)

type unusual struct{ verdict, kind, name, spec, reason string }

func readUnusual(t *testing.T) (out []unusual) {
	t.Helper()
	text, err := os.ReadFile(objectsFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		line, reason, _ := strings.Cut(strings.TrimSpace(line), " # ")
		f := strings.SplitN(line, " ", 4)
		out = append(out, unusual{f[0], f[1], f[2], f[3], reason})
	}
	return out
}

func (u unusual) object(t *testing.T, api string) object {
	t.Helper()
	var spec object
	if err := yaml.Unmarshal([]byte(u.spec), &spec); err != nil {
		t.Fatalf("%s: %v", u.spec, err)
	}
	return newObject(api, u.kind, u.name, spec)
}

// cluster returns the object with the nodes that it may refer to.
func (u unusual) cluster(t *testing.T) []object {
	t.Helper()
	s := set{Peers: map[string]peer{"node2": {}}}
	return append(s.nodes(), u.object(t, calicoAPI))
}

// TestAccepted checks that Causeway accepts the objects that work in Calico, apart from those with a reason. These
// block a takeover.
func TestAccepted(t *testing.T) {
	for _, u := range readUnusual(t) {
		if u.verdict != works {
			continue
		}
		report := takeoverCheck(t, u.cluster(t))
		if report.Blocked() != (u.reason != "") {
			t.Errorf("%s %s %s: the listed reason is %q, and the blockers are %s", u.kind, u.name, u.spec, u.reason, toJSON(report.Blockers))
		}
	}
}

// TestVerdicts checks the verdicts of objectsFile with Calico.
func TestVerdicts(t *testing.T) {
	if !*verdictsFlag {
		t.Skip("needs Calico; run it with -verdicts")
	}
	c := newConfd(t)
	for _, u := range readUnusual(t) {
		if got := c.verdict(t, u); got != u.verdict {
			t.Errorf("the line must be: %s %s %s %s", got, u.kind, u.name, u.spec)
		}
	}
}

func (c *confd) verdict(t *testing.T, u unusual) string {
	t.Helper()
	validate := exec.Command(c.program("calicoctl"), "validate", "-f", "-")
	validate.Stdin = strings.NewReader(toJSON(u.object(t, causewayAPI)))
	validate.Env = []string{}
	if out, err := validate.CombinedOutput(); err != nil {
		t.Logf("%s: calicoctl: %v: %s", u.spec, err, out)
		return invalid
	}
	dir := filepath.Join(c.dir, "rendered")
	err := c.render(t.Context(), u.cluster(t), dir)
	if err == nil {
		err = c.parse(dir)
	}
	switch {
	case apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
		return invalid
	case errors.Is(err, errBIRD):
		return breaks
	case err != nil:
		t.Fatal(err)
	}
	return works
}
