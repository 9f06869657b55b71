package file

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// reservations returns count IPReservation documents.
func reservations(count int) string {
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, "---\napiVersion: projectcalico.org/v3\nkind: IPReservation\nmetadata: {name: r%d}\nspec: {reservedCIDRs: [10.%d.%d.0/24]}\n", i, i/256, i%256)
	}
	return b.String()
}

// manualSource returns a Source that has published its first snapshot. The test drives it in place of Run.
func manualSource(t testing.TB, dir string) *Source {
	t.Helper()
	s, err := New(Config{
		Dir: dir, Node: "n1", Log: slog.New(slog.DiscardHandler), Publish: func(*model.Snapshot) {}, Policy: func(*watch.PolicyUpdate) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.started = time.Now().Add(-time.Minute)
	s.scan()
	for s.later.busy() {
		s.finished(<-s.later.done)
	}
	s.folder.settle(time.Now().Add(time.Minute))
	if s.publish(); s.publisher.Last() == nil {
		t.Fatal("there is no first snapshot")
	}
	return s
}

func (s *Source) pools() string { return names(s.publisher.Last()) }

// TestLargeFile checks that changes of other files apply while a large file is read, and that an object that moves into
// the large file never disappears.
func TestLargeFile(t *testing.T) {
	dir := t.TempDir()
	a1, a2, b := poolManifest("a", "10.1.0.0/16"), poolManifest("a", "10.11.0.0/16"), poolManifest("b", "10.2.0.0/16")
	write(t, dir, "a.yaml", a1)
	write(t, dir, "b.yaml", b)
	s := manualSource(t, dir)
	write(t, dir, "large.yaml", reservations(3000)+"---\n"+b+"---\n")
	s.read("large.yaml", 0)
	if !s.later.busy() {
		t.Fatal("a large file was not queued for a background read")
	}
	write(t, dir, "a.yaml", a2+"---\n")
	s.read("a.yaml", 0)
	if s.publish(); s.pools() != "a=10.11.0.0/16 b=10.2.0.0/16" {
		t.Errorf("while a large file is read, the change of another one gives %s", s.pools())
	}
	if err := os.Remove(filepath.Join(dir, "b.yaml")); err != nil {
		t.Fatal(err)
	}
	s.read("b.yaml", 0)
	s.folder.settle(time.Now().Add(time.Minute))
	if s.publish(); !strings.Contains(s.pools(), "b=") {
		t.Error("an object that moved into a large file disappeared before the read")
	}
	write(t, dir, "large.yaml", reservations(2999)+"---\n"+b+"---\n")
	s.read("large.yaml", 0) // during the background read
	for rounds := 0; s.later.busy(); rounds++ {
		s.finished(<-s.later.done)
		if s.publish(); !strings.Contains(s.pools(), "b=") {
			t.Error("an object that moved into a large file disappeared after the read")
		}
		if rounds > 3 {
			t.Fatal("an unchanged large file is read repeatedly")
		}
	}
	s.folder.settle(time.Now().Add(time.Hour))
	s.publish()
	if n := len(s.publisher.Last().Reservations); s.pools() != "a=10.11.0.0/16 b=10.2.0.0/16" || n != 2999 {
		t.Errorf("in the end there are %s and %d reservations, want 2999", s.pools(), n)
	}
	if err := os.Remove(filepath.Join(dir, "large.yaml")); err != nil {
		t.Fatal(err)
	}
	for s.read("large.yaml", 0); s.later.busy(); {
		s.finished(<-s.later.done)
	}
	s.folder.settle(time.Now().Add(time.Hour))
	if s.publish(); s.pools() != "a=10.11.0.0/16" || len(s.publisher.Last().Reservations) > 0 {
		t.Errorf("without the large file there are %s", s.pools())
	}
}

// policies returns count policy documents.
func policies(count int) string {
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, "---\napiVersion: projectcalico.org/v3\nkind: GlobalNetworkSet\nmetadata: {name: s%d}\nspec: {nets: [10.0.0.0/24]}\n", i)
	}
	return b.String()
}

// change creates a directory with one network set and others other objects. It returns a function that modifies the
// set.
func change(t testing.TB, others int) func() {
	dir := t.TempDir()
	write(t, dir, "others.yaml", policies(others))
	s := manualSource(t, dir)
	s.policies.Take()
	i := 0
	return func() {
		i++
		write(t, dir, "one.yaml", fmt.Sprintf("apiVersion: projectcalico.org/v3\nkind: GlobalNetworkSet\nmetadata: {name: one}\nspec: {nets: [10.%d.%d.0/24]}\n---\n", i/256%256, i%256))
		s.read("one.yaml", 0)
		s.publish()
		if u := s.policies.Take(); u == nil {
			t.Fatal("no update was published")
		}
	}
}

// TestCostOfAChange checks that the allocations for one changed file do not depend on the size of the directory (I8).
func TestCostOfAChange(t *testing.T) {
	few, many := testing.AllocsPerRun(20, change(t, 10)), testing.AllocsPerRun(20, change(t, 5000))
	if many > 1.5*few {
		t.Errorf("a change takes %v allocations among 10 objects and %v among 5000", few, many)
	}
}

// BenchmarkChange measures one file change in directories of different sizes.
func BenchmarkChange(b *testing.B) {
	for _, others := range []int{10, 20000, 200000} {
		b.Run(fmt.Sprint(others), func(b *testing.B) {
			one := change(b, others)
			b.ReportAllocs()
			for b.Loop() {
				one()
			}
		})
	}
}

// BenchmarkRead20000 measures the initial read of 20,000 documents.
func BenchmarkRead20000(b *testing.B) {
	text := policies(20000)
	b.ReportAllocs()
	for b.Loop() {
		d := newFolder(watch.Options{Node: "n1", Policy: true})
		d.observe("a.yaml", text, fingerprint{}, time.Now(), time.Minute)
	}
}
