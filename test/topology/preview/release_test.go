package preview

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/flows/policycmd"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

var edits = flag.Int("edits", 5, "number of random edits of the chart, for all tools together")

// maxDialTime ends before the second SYN. If a node denies the first one itself, the second gets another backend and hides the denial.
const maxDialTime = 900 * time.Millisecond

// TestRandomReleases_API previews random edits of a chart, applies them with Helm and kubectl, and connects. Each edit is
// previewed against the cluster and against an export. A harmless edit stays, so the records have a history of releases.
func TestRandomReleases_API(t *testing.T) {
	b := up(t, true)
	t.Logf("-seed %d", *seed)
	counts := map[string]int{}
	b.eachTool(t, func(t *testing.T, i *installer, n int) {
		w := newWalk(t, b, i, n, counts)
		defer func() {
			for _, p := range w.pods {
				w.stop(t, p)
			}
		}()
		for range *edits / len(tools) {
			w.step(t)
		}
	})
	t.Log(counts)
}

// walk is the history of one release.
type walk struct {
	*shop
	installer *installer
	editor    *editor
	present   *chart
	types     map[string]string // the stored policyTypes, by policy
	uses      []use
	counts    map[string]int
}

func newWalk(t *testing.T, b *bed, i *installer, n int, counts map[string]int) *walk {
	nodePort := 31000 + n
	w := &walk{
		shop: &shop{bed: b, namespace: i.namespace, pods: map[string]*runningPod{}, serial: 10_000 * n}, installer: i, counts: counts,
		editor: &editor{Rand: rand.New(rand.NewPCG(*seed, uint64(n)))}, present: newChart(nodePort),
		uses: []use{
			{from: "outside", service: "web", port: nodePort}, {from: "web", service: "api", port: 80}, {from: "api", service: "db", port: 5432},
			{from: "api", service: "cache", port: 6379}, {from: "report", service: "db", port: 5432}, {from: "scraper", pod: "api", port: 9090},
		},
	}
	b.apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: %s}}", i.namespace)
	i.apply(t, i.render(t, w.present.templates()))
	scraper := template{kind: "Deployment"}
	scraper.Labels, scraper.Spec.Containers = set("app", "scraper"), []corev1.Container{{Name: "c", Image: "none"}}
	w.pods["scraper"] = w.start(t, i.namespace+"-ops", "scraper", scraper)
	w.rollOut(t)
	return w
}

func (w *walk) requireWorking(t *testing.T) {
	t.Helper()
	scenario.Eventually(t, 30*time.Second, "all connections work", func() error {
		if failed := w.failures(w.uses, maxDialTime); len(failed) > 0 {
			return fmt.Errorf("%+v fail", failed)
		}
		return nil
	})
}

func (w *walk) readTypes(t *testing.T) {
	list, err := w.clients.Core.NetworkingV1().NetworkPolicies(w.namespace).List(t.Context(), metav1.ListOptions{})
	must(t, err)
	w.types = map[string]string{}
	for _, p := range list.Items {
		w.types[p.Name] = strings.ReplaceAll(strings.Trim(fmt.Sprint(p.Spec.PolicyTypes), "[]"), " ", ", ")
	}
}

// next returns a chart with one or two edits.
func (w *walk) next() (*chart, string) {
	e := w.editor
	e.chart = w.present.clone()
	var texts []string
	for n := 1 + e.IntN(3)/2; len(texts) < n; {
		if text := e.edit(); text != "" {
			texts = append(texts, text)
		}
	}
	return e.chart, strings.Join(texts, ", and ")
}

// preview returns the exit codes with the cluster and with an export, and both outputs.
func (w *walk) preview(t *testing.T, file string) (codes map[string]int, output string) {
	i := w.installer
	export := filepath.Join(i.dir, "week.gz")
	if out, code := i.causewayctl(t, "flows", "export", export); code != 0 {
		t.Fatal(out)
	}
	codes = map[string]int{}
	for source, flags := range map[string][]string{"cluster": nil, "export": {"--from", export}} {
		out, code := i.causewayctl(t, append(i.previewArgs(file), flags...)...)
		if code != 0 && code != policycmd.ExitDenied && code != policycmd.ExitIncomplete {
			t.Fatalf("%s: exit code %d: %s", source, code, out)
		}
		codes[source], output = code, output+source+":\n"+out
	}
	return codes, output
}

func (w *walk) step(t *testing.T) {
	w.requireWorking(t)
	w.readTypes(t)
	next, description := w.next()
	file := w.installer.render(t, next.templates())
	codes, output := w.preview(t, file)
	w.installer.apply(t, file)
	w.rollOut(t)
	// The agents may get a changed label after the marker of settle, and a busy machine may delay a connection.
	time.Sleep(200 * time.Millisecond)
	failed := w.failures(w.failures(w.uses, 300*time.Millisecond), maxDialTime)
	outcome := "harmless"
	if len(failed) > 0 {
		outcome = "breaking"
	}
	for source, code := range codes {
		w.counts[fmt.Sprintf("%s: %s with exit code %d;", source, outcome, code)]++
		if len(failed) > 0 && code == 0 {
			t.Errorf("%s: %+v fail, but the preview with the %s has exit code 0\n%s", description, failed, source, output)
		}
	}
	if len(failed) == 0 {
		if codes["cluster"]+codes["export"] != 0 {
			t.Logf("harmless, but flagged: %s\n%s", description, output)
		}
		w.present = next
		return
	}
	w.revert(t)
}

// revert applies the present chart again. An update would keep the policyTypes of the edit where the chart has none.
func (w *walk) revert(t *testing.T) {
	before := w.types
	w.readTypes(t)
	for name, p := range w.present.Policies {
		if !p.Calico && w.types[name] != before[name] {
			p.Types = before[name]
		}
	}
	w.installer.apply(t, w.installer.render(t, w.present.templates()))
	w.rollOut(t)
}
