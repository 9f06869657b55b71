package routes

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
)

// record is a set with Calico's result. It has the set itself, so it outlives a change of the generator.
type record struct {
	Seed   uint64 `json:"seed"`
	Set    *set   `json:"set"`
	Calico view   `json:"calico"`
	// Decided has, for some fields, the keys whose routes Calico advertises differently without the field.
	Decided map[string][]string `json:"decided,omitempty"`
}

func readRecords(t *testing.T) (out []*record) {
	t.Helper()
	data, err := os.ReadFile(*resultsFlag)
	if err != nil {
		t.Fatal(err)
	}
	in, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		err = json.NewDecoder(in).Decode(&out)
	}
	if err != nil || len(out) == 0 {
		t.Fatalf("%s has no results: %v", *resultsFlag, err)
	}
	return out
}

func writeRecords(t *testing.T, records []*record) {
	t.Helper()
	records = slices.DeleteFunc(slices.Clone(records), func(r *record) bool { return r.Calico == nil })
	var data bytes.Buffer
	out := gzip.NewWriter(&data)
	if err := errors.Join(json.NewEncoder(out).Encode(records), out.Close(), os.WriteFile(*resultsFlag, data.Bytes(), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// inParallel calls f for each item, in order, on as many goroutines as there are labs.
func inParallel[T any](items []T, f func(T)) {
	queue := make(chan T)
	var workers sync.WaitGroup
	for range *labsFlag {
		workers.Go(func() {
			for item := range queue {
				f(item)
			}
		})
	}
	for _, item := range items {
		queue <- item
	}
	close(queue)
	workers.Wait()
}

// batchSize is the number of sets after which TestRecord writes its file, so that a long run can be interrupted.
const batchSize = 36

// TestRecord runs Calico, and writes its results to the file of -results. It reuses the results that the file has.
func TestRecord(t *testing.T) {
	if *recordFlag < 1 {
		t.Skip("needs Calico; run it with -record SETS")
	}
	c := newCalico(t)
	var all []*record
	for i := range uint64(*recordFlag) {
		all = append(all, &record{Seed: *seedFlag + i, Set: generate(*seedFlag + i), Decided: map[string][]string{}})
	}
	if _, err := os.Stat(*resultsFlag); err == nil {
		for _, old := range readRecords(t) {
			if i := slices.IndexFunc(all, func(r *record) bool { return toJSON(r.Set) == toJSON(old.Set) }); i >= 0 {
				all[i].Calico = old.Calico
				maps.Copy(all[i].Decided, old.Decided)
			}
		}
	}
	for batch := range slices.Chunk(all, batchSize) {
		missing := slices.DeleteFunc(slices.Clone(batch), func(r *record) bool { return r.Calico != nil })
		inParallel(missing, func(r *record) { r.Calico = c.mustRun(t, r.Seed, r.Set) })
		if t.Failed() {
			return
		}
		writeRecords(t, all)
		t.Logf("the sets up to seed %d are recorded", batch[len(batch)-1].Seed)
	}
	for batch := range slices.Chunk(all, batchSize) {
		for some := range slices.Chunk(undecided(all), 4**labsFlag) {
			c.decide(t, some, batch)
			writeRecords(t, all)
		}
	}
}

// mustRun is run for several goroutines of a test. It does nothing after the test has failed.
func (c *calico) mustRun(t *testing.T, seed uint64, s *set) view {
	t.Helper()
	if t.Failed() {
		return nil
	}
	v, err := c.run(t.Context(), s)
	if err != nil {
		t.Errorf("seed %d: %v\n%s", seed, err, toJSON(s))
	}
	return v
}

// undecided returns the fields that decide no route of the records.
func undecided(records []*record) []string {
	return slices.DeleteFunc(slices.Clone(fields), func(field string) bool {
		return slices.ContainsFunc(records, func(r *record) bool { return len(r.Decided[field]) > 0 })
	})
}

// decide searches, for each field, a record whose routes change without the field.
func (c *calico) decide(t *testing.T, fields []string, records []*record) {
	t.Helper()
	var mu sync.Mutex // guards Decided
	inParallel(fields, func(field string) {
		for _, r := range records {
			variant := r.Set.without(field)
			if toJSON(variant) == toJSON(r.Set) {
				continue
			}
			// A node that ignores the field advertises the variant's routes. It must fail the comparison.
			want := expect(newFacts(r.Set, r.Calico), "")
			changed := want.differing(expect(newFacts(variant, c.mustRun(t, r.Seed, variant)), "").want)
			if t.Failed() {
				return
			}
			if len(changed) > 0 {
				t.Logf("%s decides %d routes of seed %d", field, len(changed), r.Seed)
				mu.Lock()
				r.Decided[field] = changed
				mu.Unlock()
				return
			}
		}
	})
}
