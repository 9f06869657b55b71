package routes

import (
	"cmp"
	"errors"
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/check"
	"github.com/causeway-net/causeway/takeover/detect/detecttest"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
)

var (
	resultsFlag  = flag.String("results", "testdata/calico.json.gz", "file with Calico's results")
	recordFlag   = flag.Int("record", 0, "run Calico for this many sets, and write the file of -results")
	seedFlag     = flag.Uint64("seed", 0, "seed of the first set of -record")
	shrinkFlag   = flag.Int64("shrink", -1, "seed of a set that differs; shrink it with Calico")
	verdictsFlag = flag.Bool("verdicts", false, "check the verdicts of testdata/objects.txt with Calico")
	labsFlag     = flag.Int("labs", 3, "number of labs that run at a time")
	binFlag      = flag.String("bin", cmp.Or(os.Getenv("CAUSEWAY_TEST_BIN"), "../../../bin"), "directory of Causeway's programs")
	waitFlag     = flag.Duration("wait", time.Minute, "how long the routes may differ after a change")
)

func TestMain(m *testing.M) {
	lab.Reexec()
	sandbox.Main(m, sandbox.Config{})
}

// TestRoutes compares the agent with Calico's recorded results for the first layout.
func TestRoutes(t *testing.T) {
	t.Parallel()
	records := readRecords(t)
	compareRecords(t, records[:min(setsPerLayout, len(records))])
}

// TestRoutes_Slow compares the other layouts.
func TestRoutes_Slow(t *testing.T) {
	t.Parallel()
	records := readRecords(t)
	compareRecords(t, records[min(setsPerLayout, len(records)):])
}

func compareRecords(t *testing.T, records []*record) {
	inParallel(slices.Collect(slices.Chunk(records, setsPerLayout)), func(group []*record) {
		var agent causeway
		defer func() {
			if err := agent.stop(); err != nil {
				t.Error(err)
			}
		}()
		for _, r := range group {
			err := agent.compare(t.Context(), newFacts(r.Set, r.Calico))
			if err == nil {
				continue
			}
			t.Errorf("seed %d: %v\nto shrink it: go test ./test/calicodiff/routes -timeout 0 -run Minimal -results %s -shrink %[1]d", r.Seed, err, *resultsFlag)
			if !errors.Is(err, errDiffers) {
				t.Logf("the agent's log ends with:\n%s", agent.log())
				return
			}
		}
	})
}

// TestNoLostRouteIsAccepted measures the blind spot of TestRoutes. It removes each route of a correct result, and
// adds each of Calico's routes that the result lacks.
func TestNoLostRouteIsAccepted(t *testing.T) {
	var recorded, equal, wanted, added, accepted int
	records := readRecords(t)
	for _, r := range records {
		x := expect(newFacts(r.Set, r.Calico), "")
		recorded += len(r.Calico)
		equal += x.equal
		wanted += len(x.want)
		added += len(x.added)
		all := maps.Clone(r.Calico)
		maps.Copy(all, x.want)
		for key, route := range all {
			got := maps.Clone(x.want)
			if got.get(key) != nil {
				delete(got, key)
			} else {
				got[key] = route
			}
			if len(x.differing(got)) == 0 {
				accepted++
			}
		}
	}
	withheld := recorded + added - wanted
	t.Logf("Calico has %d routes in %d sets: %d must be equal, %d must have other attributes, and %d must be absent; %d more must be present",
		recorded, len(records), equal, wanted-added-equal, withheld, added)
	if accepted > 0 {
		t.Errorf("the comparison accepts %d lost or surplus routes", accepted)
	}
	if withheld*4 > recorded {
		t.Errorf("the adjustments forbid %d of Calico's %d routes; at most a quarter is expected", withheld, recorded)
	}
}

func takeoverCheck(t *testing.T, objects []object) *check.Report {
	t.Helper()
	report, err := check.Objects(t.Context(), detecttest.NewServer(t, manifest(objects)).Config, takeover.Calico{Version: "v3.32.1", Namespace: "kube-system"})
	if err != nil {
		t.Error(err)
		return &check.Report{}
	}
	return report
}

// TestDifferencesAreReported requires a finding of `takeover check` for each translation and adjustment of a set.
func TestDifferencesAreReported(t *testing.T) {
	sets := map[string]int{}
	for _, r := range readRecords(t) {
		objects := slices.DeleteFunc(r.Set.objects(calicoAPI), func(o object) bool { return o["kind"] == "Service" || o["kind"] == "EndpointSlice" })
		report := takeoverCheck(t, objects)
		findings := toJSON(slices.Concat(report.Differences, report.Blockers))
		for name, finding := range differencesOf(newFacts(r.Set, r.Calico)) {
			sets[name]++
			if !strings.Contains(findings, finding) {
				t.Errorf("seed %d has the difference %s, and `takeover check` reports no finding with %q", r.Seed, name, finding)
			}
		}
	}
	t.Logf("sets by difference: %v", sets)
}

// differencesOf returns the findings of a set's translations and adjustments, by their names.
func differencesOf(f *facts) map[string]string {
	out := map[string]string{}
	_, applied := translate(f)
	for _, t := range translations {
		if slices.Contains(applied, t.name) {
			out[t.name] = t.finding
		}
	}
	adjusted := expect(f, "").adjusted
	for _, a := range adjustments {
		if adjusted[a.name] > 0 {
			out[a.name] = a.finding
		}
	}
	return out
}

// TestFieldsDecide checks that a node fails the comparison if it ignores any one field.
func TestFieldsDecide(t *testing.T) {
	records := readRecords(t)
	if missing := undecided(records); len(missing) > 0 {
		t.Errorf("%v decide no route of the %d sets; record more sets", missing, len(records))
	}
}

// TestMinimal shrinks a set that differs, and fails with the result.
func TestMinimal(t *testing.T) {
	if *shrinkFlag < 0 {
		t.Skip("needs Calico; run it with -shrink SEED")
	}
	records := readRecords(t)
	i := slices.IndexFunc(records, func(r *record) bool { return r.Seed == uint64(*shrinkFlag) })
	if i < 0 {
		t.Fatalf("%s has no set with the seed %d", *resultsFlag, *shrinkFlag)
	}
	c := newCalico(t)
	var agent causeway
	var last error
	fails := func(s *set) bool {
		want, err := c.run(t.Context(), s)
		if err != nil {
			return false // Calico rejects the smaller set
		}
		err = agent.compare(t.Context(), newFacts(s, want))
		if !errors.Is(err, errDiffers) && !errors.Is(err, errNoSession) {
			return false
		}
		last = err
		t.Logf("a set of %d bytes differs", len(toJSON(s)))
		return true
	}
	if fails(records[i].Set) {
		small := shrink(records[i].Set, fails)
		t.Errorf("%v\nset: %s\nobjects:\n%s", last, toJSON(small), manifest(small.objects(causewayAPI)))
	}
	if err := agent.stop(); err != nil {
		t.Error(err)
	}
}
