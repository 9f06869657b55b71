package policies

import (
	"fmt"
	"sync"
	"testing"
)

// Mismatch is a probe for which a part of Causeway has another verdict than the recording demands.
type Mismatch struct {
	Index             int
	Probe             Probe
	Part              string // a backend or a model
	Calico, Want, Got byte   // characters of Verdicts; Want is not Calico's verdict for a listed difference
}

func (m Mismatch) String() string {
	text := fmt.Sprintf("%s\n  in Calico it %s; in Causeway's %s it %s", m.Probe, describe(m.Calico), m.Part, describe(m.Got))
	if m.Want != m.Calico {
		text += "; by a listed difference it " + describe(m.Want)
	}
	return text
}

// Totals counts the results of comparisons. It is safe for concurrent use.
type Totals struct {
	mu           sync.Mutex
	sets, probes int
	passed       int            // by Calico
	sourceNAT    int            // in Calico
	listed       int            // probes that must have another verdict than in Calico
	unknown      int            // probes that may have any verdict
	translated   map[string]int // sets by the name of a translation
}

func (t *Totals) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return fmt.Sprintf("%d sets, %d packets; Calico passes %d, of which %d get another source; %d must differ, and %d are not compared; translated sets: %v",
		t.sets, t.probes, t.passed, t.sourceNAT, t.listed, t.unknown, t.translated)
}

func (t *Totals) add(c *comparison) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sets++
	for i, calico := range []byte(c.calico) {
		t.probes++
		if calico != dropped {
			t.passed++
		}
		if calico != dropped && calico != passed {
			t.sourceNAT++
		}
		switch c.want[i] {
		case calico:
		case unknown:
			t.unknown++
		default:
			t.listed++
		}
	}
	if t.translated == nil {
		t.translated = map[string]int{}
	}
	for name := range c.cluster.translated {
		t.translated[name]++
	}
}

// Compare gives a recorded set, with Calico's meaning, to the models and the backends. It returns the wrong verdicts.
func (totals *Totals) Compare(t testing.TB, s *Set, backends []*Backend) []Mismatch {
	t.Helper()
	c := newComparison(t, s, translations)
	totals.add(c)
	out := c.models()
	for _, b := range backends {
		out = append(out, c.backend(t, b)...)
	}
	return out
}

// comparison is one set with Calico's verdicts.
type comparison struct {
	cluster      *Cluster
	probes       []Probe
	calico, want Verdicts
}

func newComparison(t testing.TB, s *Set, translations []translation) *comparison {
	t.Helper()
	probes, err := s.Probes()
	if err != nil {
		t.Fatal(err)
	}
	cluster, err := read(s, translations)
	if err != nil {
		t.Fatalf("seed %d: Calico accepts all objects: %v", s.Seed, err)
	}
	return &comparison{cluster: cluster, probes: probes, calico: s.Calico, want: cluster.expected(probes, s.Calico)}
}

// models compares the golden model, and the tracer that `explain` and the preview use.
func (c *comparison) models() []Mismatch {
	return append(c.mismatches("golden model", c.cluster.golden(c.probes)), c.mismatches("tracer", c.cluster.traced(c.probes))...)
}

func (c *comparison) backend(t testing.TB, b *Backend) []Mismatch {
	t.Helper()
	b.Program(t, c.cluster)
	got := b.lab.Send(t, c.probes)
	if b.ebpf != nil {
		b.repeat(t, c.probes, got)
	}
	return c.mismatches(b.Name, got)
}

func (c *comparison) mismatches(part string, got Verdicts) []Mismatch {
	var out []Mismatch
	for i, p := range c.probes {
		if got[i] != c.want[i] && got[i] != unknown && c.want[i] != unknown {
			out = append(out, Mismatch{Index: i, Probe: p, Part: part, Calico: c.calico[i], Want: c.want[i], Got: got[i]})
		}
	}
	return out
}
