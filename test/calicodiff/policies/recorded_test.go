package policies

import (
	"flag"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

var (
	recording  = flag.String("recording", "testdata/calico-3.32.1.jsonl.gz", "the file with Calico's verdicts")
	kernelSets = flag.Int("kernel-sets", 10, "how many sets the backends get; 0 for all")
)

func TestMain(m *testing.M) { sandbox.Main(m, sandbox.Config{}) }

func recorded(t *testing.T) []*Set {
	t.Helper()
	sets, err := ReadSets(*recording)
	if err != nil || len(sets) == 0 {
		t.Fatalf("%d sets: %v", len(sets), err)
	}
	return sets
}

// replay fails for each set with a difference that is not listed.
func replay(t *testing.T, sets []*Set, backends []*Backend) {
	var totals Totals
	for _, s := range sets {
		if mismatches := totals.Compare(t, s, backends); len(mismatches) > 0 {
			t.Errorf("seed %d: %d mismatches; the first is\n%s", s.Seed, len(mismatches), mismatches[0])
		}
	}
	t.Log(&totals)
	listed := 0
	for _, n := range totals.Listed {
		listed += n
	}
	if listed*50 > totals.Probes {
		t.Errorf("the listed differences excuse %d of %d packets; at most 2 %% are expected", listed, totals.Probes)
	}
}

func TestModelsAgreeWithCalico(t *testing.T) { replay(t, recorded(t), nil) }

func TestBackendsAgreeWithCalico(t *testing.T) {
	sets := recorded(t)
	if *kernelSets > 0 {
		sets = sets[:min(*kernelSets, len(sets))]
	}
	replay(t, sets, NewBackends(t))
}
