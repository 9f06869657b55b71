// Package live compares Causeway with the Calico in CAUSEWAY_CALICO_PREBUILT, and records Calico's verdicts.
package live

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/test/calicodiff/policies"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

var (
	firstSeed = flag.Uint64("seed", 1000, "the first seed")
	sets      = flag.Uint64("sets", 100, "the number of sets")
	record    = flag.String("record", "", "write Calico's verdicts to this file, and compare nothing")
)

var config *rest.Config

func TestMain(m *testing.M) { apiserver.Main(m, func(c *rest.Config) { config = c }) }

func TestPolicies(t *testing.T) {
	release := os.Getenv("CAUSEWAY_CALICO_PREBUILT")
	if release == "" {
		t.Fatal("set CAUSEWAY_CALICO_PREBUILT to a checkout of Calico with calico-node and calicoctl in bin/")
	}
	first := *firstSeed
	t.Logf("-seed %d -sets %d", first, *sets)
	c := newCalico(t, release, config)
	if *record != "" {
		recordSets(t, c, first)
		return
	}
	backends := policies.NewBackends(t)
	var totals policies.Totals
	for seed := first; seed < first+*sets; seed++ {
		s := policies.Generate(seed)
		c.must(c.record(s))
		if mismatches := totals.Compare(t, s, backends); len(mismatches) > 0 {
			small := shrink(c, backends, s, mismatches[0])
			t.Fatalf("seed %d: %d mismatches; the first is\n%s\nwith these objects:\n%s", seed, len(mismatches), mismatches[0], small.Manifests())
		}
	}
	t.Log(&totals)
}

// recordSets reuses the verdicts that the file has for the same objects and probes.
func recordSets(t *testing.T, c *calico, first uint64) {
	old, err := policies.ReadSets(*record)
	if !errors.Is(err, fs.ErrNotExist) {
		c.must(err)
	}
	var recorded []*policies.Set
	for seed := first; seed < first+*sets; seed++ {
		s := policies.Generate(seed)
		i := slices.IndexFunc(old, func(o *policies.Set) bool { return o.Seed == seed && isCurrent(o, s) })
		if i >= 0 {
			recorded = append(recorded, old[i])
			continue
		}
		if err := c.record(s); err != nil {
			t.Errorf("seed %d: %v", seed, err)
			continue
		}
		recorded = append(recorded, s)
		if len(recorded)%25 == 0 { // an interrupted run keeps its results
			c.must(policies.WriteSets(*record, recorded))
		}
	}
	c.must(policies.WriteSets(*record, recorded))
}

func isCurrent(recorded, generated *policies.Set) bool {
	_, err := recorded.Probes()
	return err == nil && reflect.DeepEqual(recorded.Objects, generated.Objects)
}

func shrink(c *calico, backends []*policies.Backend, s *policies.Set, first policies.Mismatch) *policies.Set {
	return policies.Shrink(s, func(smaller *policies.Set) bool {
		if _, err := policies.Read(smaller); err != nil || c.record(smaller) != nil {
			return false
		}
		return slices.ContainsFunc(new(policies.Totals).Compare(c.t, smaller, backends), func(m policies.Mismatch) bool {
			return m.Index == first.Index && m.Want == first.Want
		})
	})
}
