package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/cluster/bench/requests"
)

// figures are the results of one round.
type figures struct {
	Samples  map[row][]float64
	Requests map[row]map[string]float64 // by service account, verb and resource
}

func newFigures() *figures {
	return &figures{Samples: map[row][]float64{}, Requests: map[row]map[string]float64{}}
}

func (f *figures) add(name row, sample float64) { f.Samples[name] = append(f.Samples[name], sample) }

// addRequests records the weighted sum of the requests from a product's service accounts.
func (f *figures) addRequests(name row, product string, all []requests.Request, weight func(requests.Request) float64) {
	var total float64
	f.Requests[name] = map[string]float64{}
	for _, r := range all {
		account := strings.TrimPrefix(r.User, "system:serviceaccount:kube-system:")
		if strings.HasPrefix(account, product) {
			path, _, _ := strings.Cut(r.URI, "?")
			f.Requests[name][account+" "+r.Verb+" "+cmp.Or(r.Resource, path)] += weight(r)
			total += weight(r)
		}
	}
	f.add(name, total)
}

// setup must be equal in all rounds of a table.
type setup struct {
	Calico, Machine, Only string
	Rest                  time.Duration
}

// samples is the content of samples.json.
type samples struct {
	Commit string
	Setup  setup
	Rounds map[string][]*figures // by product; equal indexes form a pair
}

func (s *samples) save(file string) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(file+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// resume loads the rounds of an earlier run with the same commit and setup.
func (s *samples) resume(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("%w; run without -resume", err)
	}
	var saved samples
	if err := json.Unmarshal(text, &saved); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	// The earlier run made the tree dirty if it wrote the document.
	if saved.Setup != s.Setup || s.Commit != saved.Commit && s.Commit != saved.Commit+"-dirty" {
		return fmt.Errorf("%s is from %s %+v, this run from %s %+v; run without -resume", file, saved.Commit, saved.Setup, s.Commit, s.Setup)
	}
	*s = saved
	return nil
}
