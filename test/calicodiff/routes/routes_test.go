package routes

import (
	"cmp"
	"errors"
	"flag"
	"os"
	"slices"
	"strings"
	"sync"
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
	waitFlag     = flag.Duration("wait", 30*time.Second, "how long the routes may differ after a change")
)

func TestMain(m *testing.M) {
	lab.Reexec()
	sandbox.Main(m, sandbox.Config{})
}

// TestRoutes compares the agent with Calico's recorded results.
func TestRoutes(t *testing.T) {
	records := readRecords(t)
	var mu sync.Mutex // guards total and sets
	total, sets := comparison{listed: map[string]int{}}, 0
	inParallel(slices.Collect(slices.Chunk(records, setsPerLayout)), func(group []*record) {
		var agent causeway
		defer func() {
			if err := agent.stop(); err != nil {
				t.Error(err)
			}
		}()
		for _, r := range group {
			result, err := agent.compare(t.Context(), r.Set, r.Calico)
			if err != nil {
				t.Errorf("seed %d: %v\nto shrink it: go test ./test/calicodiff/routes -timeout 0 -run Minimal -results %s -shrink %[1]d", r.Seed, err, *resultsFlag)
				if errors.Is(err, errDiffers) {
					continue
				}
				t.Logf("the agent's log ends with:\n%s", agent.log())
				return
			}
			checkNamed(t, r, result)
			mu.Lock()
			sets++
			total.equal += result.equal
			total.excused += result.excused
			for name, n := range result.listed {
				total.listed[name] += n
			}
			mu.Unlock()
		}
	})
	t.Logf("%d of %d sets agree, from seed %d: %d routes are equal, and %d have a listed difference; by difference: %v",
		sets, len(records), records[0].Seed, total.equal, total.excused, total.listed)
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

// checkNamed requires a finding of `takeover check` for each listed difference that a set has shown.
func checkNamed(t *testing.T, r *record, result comparison) {
	t.Helper()
	objects := slices.DeleteFunc(r.Set.objects(calicoAPI), func(o object) bool { return o["kind"] == "Service" || o["kind"] == "EndpointSlice" })
	report := takeoverCheck(t, objects)
	findings := toJSON(slices.Concat(report.Differences, report.Blockers))
	for _, d := range differences {
		if result.listed[d.name] > 0 && !strings.Contains(findings, d.finding) {
			t.Errorf("seed %d has the difference %s, and `takeover check` reports no finding with %q", r.Seed, d.name, d.finding)
		}
	}
}

// TestFieldsDecide checks that a node fails TestRoutes if it ignores any one field.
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
		_, err = agent.compare(t.Context(), s, want)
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
