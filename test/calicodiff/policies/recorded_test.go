package policies

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/meaning"
	"github.com/causeway-net/causeway/test/sandbox"
)

var (
	recording = flag.String("recording", "testdata/calico-3.32.1.jsonl.gz,testdata/calico-3.32.1-pools.jsonl.gz",
		"the files with Calico's verdicts, separated by commas")
	kernelSets = flag.Int("kernel-sets", 16, "the number of sets whose packets are sent; 0 is all")
)

func TestMain(m *testing.M) { sandbox.Main(m, sandbox.Config{}) }

var readRecording = sync.OnceValues(func() (out []*Set, err error) {
	for path := range strings.SplitSeq(*recording, ",") {
		sets, err := ReadSets(path)
		if err != nil {
			return nil, err
		}
		out = append(out, sets...)
	}
	return out, nil
})

// recorded returns the sets of all tests, which must not change them.
func recorded(t *testing.T) []*Set {
	t.Helper()
	sets, err := readRecording()
	if err != nil || len(sets) == 0 {
		t.Fatalf("%d sets: %v", len(sets), err)
	}
	return sets
}

func report(t *testing.T, s *Set, mismatches []Mismatch) {
	t.Helper()
	if len(mismatches) > 0 {
		t.Errorf("seed %d: %d mismatches; the first is\n%s", s.Seed, len(mismatches), mismatches[0])
	}
}

// maxBlindShare limits the packets whose verdict the comparison does not check.
const maxBlindShare = 0.003

// TestModelsAgreeWithCalico also measures the blind spot: it reverses each verdict, and counts those that the
// comparison accepts.
func TestModelsAgreeWithCalico(t *testing.T) {
	var totals Totals
	accepted := 0
	for _, s := range recorded(t) {
		c := newComparison(t, s, translations)
		totals.add(c)
		report(t, s, c.models())
		accepted += len(c.probes) - len(c.mismatches("reversal", reversed(c.want)))
	}
	t.Log(&totals)
	share := float64(accepted) / float64(totals.probes)
	t.Logf("a reversed verdict would be accepted for %d of %d packets (%.2f %%)", accepted, totals.probes, 100*share)
	if share > maxBlindShare {
		t.Errorf("the limit is %.2f %%", 100*maxBlindShare)
	}
}

func reversed(v Verdicts) Verdicts {
	return Verdicts(strings.Map(func(verdict rune) rune {
		if verdict == dropped {
			return passed
		}
		return dropped
	}, string(v)))
}

// TestTranslationsAreNeeded_Slow requires for each translation a set in which Causeway differs from Calico without it.
func TestTranslationsAreNeeded_Slow(t *testing.T) {
	for i, omitted := range translations {
		t.Run(omitted.name, func(t *testing.T) {
			var backends []*Backend
			if omitted.difference == meaning.Loopback { // the models have no verdict for it
				backends = NewBackends(t)[:1]
			}
			others := slices.Delete(slices.Clone(translations), i, i+1)
			for _, s := range recorded(t) {
				c := newComparison(t, s, others)
				if !slices.ContainsFunc(c.cluster.findings, func(f meaning.Finding) bool { return f.Difference == omitted.difference }) {
					continue
				}
				if len(c.models()) > 0 || backends != nil && len(c.backend(t, backends[0])) > 0 {
					t.Logf("seed %d", s.Seed)
					return
				}
			}
			t.Error("no verdict depends on it")
		})
	}
}

// TestBackendsAgreeWithCalico sends the packets of a sample of the sets, or of all.
func TestBackendsAgreeWithCalico(t *testing.T) {
	const (
		maxLabs       = 4
		minSetsPerLab = 50
	)
	sets := sample(recorded(t), *kernelSets)
	var totals Totals
	t.Cleanup(func() { t.Log(&totals) })
	for part := range slices.Chunk(sets, max(minSetsPerLab, (len(sets)+maxLabs-1)/maxLabs)) {
		t.Run(fmt.Sprint("from seed ", part[0].Seed), func(t *testing.T) {
			t.Parallel()
			backends := NewBackends(t)
			if *withEBPF {
				useEBPF(t, backends)
			}
			for _, s := range part {
				c := newComparison(t, s, translations)
				totals.add(c)
				for _, b := range backends {
					report(t, s, c.backend(t, b))
				}
			}
		})
	}
}

var withEBPF = flag.Bool("ebpf", false, "send the packets with the eBPF path of the offload, and repeat the UDP connections that pass")

// useEBPF fails the test unless each backend offloads packets.
func useEBPF(t *testing.T, backends []*Backend) {
	for _, b := range backends {
		t.Cleanup(func() { // it follows the last count
			packets := b.ebpf.packets.Load()
			t.Logf("%s: %d packets were forwarded with eBPF", b.Name, packets)
			if packets == 0 {
				t.Fail()
			}
		})
		b.startEBPF(t)
	}
}

// sample returns n evenly spaced sets, or all if n is 0.
func sample(sets []*Set, n int) []*Set {
	if n == 0 || n >= len(sets) {
		return sets
	}
	var out []*Set
	for i := range n {
		out = append(out, sets[i*len(sets)/n])
	}
	return out
}
