package policies

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/meaning"
)

// Mismatch is a probe for which Calico and a part of Causeway have different verdicts.
type Mismatch struct {
	Index  int
	Probe  Probe
	Calico bool   // the probe passes Calico
	Part   string // a backend or a model
}

func (m Mismatch) String() string {
	verdicts := map[bool]string{false: "drops", true: "passes"}
	return fmt.Sprintf("%s\n  Calico %s it, Causeway's %s %s it", m.Probe, verdicts[m.Calico], m.Part, verdicts[!m.Calico])
}

// Totals counts the results of comparisons.
type Totals struct {
	Sets, Probes, Passed int
	// Listed counts, by problem, the probes with one of the differences that `takeover check` reports.
	Listed map[string]int
}

func (t *Totals) String() string {
	lines := []string{fmt.Sprintf("%d sets, %d packets, of which Calico passes %d; listed differences:", t.Sets, t.Probes, t.Passed)}
	for _, problem := range slices.Sorted(maps.Keys(t.Listed)) {
		lines = append(lines, fmt.Sprintf("%7d  %s", t.Listed[problem], problem))
	}
	return strings.Join(lines, "\n")
}

// Compare gives a recorded set to the models and the backends, and returns the differences that are not listed.
func (totals *Totals) Compare(t testing.TB, s *Set, backends []*Backend) []Mismatch {
	t.Helper()
	probes, err := s.Probes()
	if err != nil {
		t.Fatal(err)
	}
	cluster, err := Read(s)
	if err != nil {
		t.Errorf("seed %d: Calico accepts all objects: %v", s.Seed, err)
	}
	results, err := cluster.Models(probes)
	if err != nil {
		t.Fatalf("seed %d: %v", s.Seed, err)
	}
	c := comparison{cluster: cluster, probes: probes, calico: s.Calico, findings: meaning.Differences(cluster.objects)}
	for _, b := range backends {
		b.Program(t, cluster)
		results[b.Name] = b.lab.Send(t, probes)
		if unlisted, _ := c.compare(Results{b.Name: results[b.Name]}); len(unlisted) > 0 {
			results[b.Name] = b.lab.confirm(t, probes, results[b.Name])
		}
	}
	unlisted, listed := c.compare(results)
	totals.add(s, listed)
	return unlisted
}

func (totals *Totals) add(s *Set, listed map[int]meaning.Difference) {
	totals.Sets++
	totals.Probes += len(s.Calico)
	totals.Passed += strings.Count(string(s.Calico), string(passed))
	if totals.Listed == nil {
		totals.Listed = map[string]int{}
	}
	for _, d := range listed {
		totals.Listed[d.Problem]++
	}
}

// confirm sends the probes again. On a busy machine an allowed packet can arrive too late, so a probe counts as passed
// if it has passed once. A repetition therefore never hides a forbidden packet.
func (l Lab) confirm(t testing.TB, probes []Probe, first Verdicts) Verdicts {
	out := []byte(first)
	for i, v := range []byte(l.Send(t, probes)) {
		if v == passed {
			out[i] = passed
		}
	}
	return Verdicts(out)
}

// comparison is one set with Calico's verdicts.
type comparison struct {
	cluster  *Cluster
	probes   []Probe
	calico   Verdicts
	findings []meaning.Finding
}

// compare returns the mismatches that are not listed, and the listed ones by the index of their probe.
func (c *comparison) compare(results Results) (unlisted []Mismatch, listed map[int]meaning.Difference) {
	listed = map[int]meaning.Difference{}
	for _, part := range results.names() {
		verdicts := results[part]
		for i, p := range c.probes {
			if verdicts[i] == unknown || verdicts[i] == c.calico[i] {
				continue
			}
			m := Mismatch{Index: i, Probe: p, Calico: c.calico[i] == passed, Part: part}
			d, ok := c.listed(m)
			if !ok && p.follows() && verdicts[p.cause] != c.calico[p.cause] {
				d, ok = listed[p.cause]
			}
			if ok {
				listed[i] = d
			} else {
				unlisted = append(unlisted, m)
			}
		}
	}
	return unlisted, listed
}
