package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/lab"
)

// cuts are the prefixes of the benchmark's filters. One filter rejects a prefix, and the next accepts only that prefix.
var cuts = []string{"20.0.0.0/8", "20.0.0.0/9", "21.0.0.0/8", "20.128.0.0/9", "0.0.0.0/0"}

// filterAt returns the manifest of the i-th filter and a function that reports whether it rejects a route.
func filterAt(i int) (manifest string, refused func(route int) bool) {
	cut := netip.MustParsePrefix(cuts[i/2%len(cuts)])
	action, rest := "Reject", ""
	if i%2 == 1 {
		action, rest = "Accept", "\n  - {action: Reject}"
	}
	manifest = fmt.Sprintf(`apiVersion: projectcalico.org/v3
kind: BGPFilter
metadata: {name: changing}
spec:
  importV4:
  - {action: %s, cidr: %s, matchOperator: In}%s
`, action, cut, rest)
	return manifest, func(route int) bool { return cut.Contains(routeAt(route).Addr()) == (action == "Reject") }
}

// filterChanges measures how long a changed import filter takes to reach the FIB, on a session with 100,000 routes.
func (b *bench) filterChanges(ctx context.Context, l *lab.Lab, r receiver) error {
	const routes = 100_000
	src, dir := l.Node("src"), l.Shared("cw")
	if err := nameFilter(dir); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "filter.yaml"), []byte("apiVersion: projectcalico.org/v3\nkind: BGPFilter\nmetadata: {name: changing}\nspec: {}\n"), 0o644); err != nil {
		return err
	}
	slowest := &Figure{Name: "100,000 routes, BGPFilter change, slowest", Unit: "s"}
	half := &Figure{Name: "100,000 routes, BGPFilter change, median", Unit: "s"}
	peak := &Figure{Name: "100,000 routes, peak RSS after these changes", Unit: "MB"}
	_, err := b.receive(ctx, src, r, routes, func(w *fibWatch, pids []int) error {
		up, err := establishedAt(ctx, src, r.session)
		if err != nil {
			return err
		}
		for i := range b.size.filters {
			took, err := b.changeFilter(ctx, w, dir, i)
			if err != nil {
				return fmt.Errorf("change %d: %w", i, err)
			}
			slowest.Each = append(slowest.Each, took.Seconds())
		}
		now, err := establishedAt(ctx, src, r.session)
		if err == nil && !now.Equal(up) {
			err = fmt.Errorf("the session went down: it is up since %s", now)
		}
		use, failed := usageOf(pids...)
		peak.Value = use.peak
		return errors.Join(err, failed)
	})
	if err != nil {
		return fmt.Errorf("filters: %w", err)
	}
	slowest.Value, half.Value = slices.Max(slowest.Each), median(slowest.Each)
	b.say("%d changes of a filter: median %.2f s, slowest %.2f s", len(slowest.Each), half.Value, slowest.Value)
	b.figure(half, slowest, peak)
	return nil
}

// nameFilter adds the filter to spec.filters of the BGPPeer in the manifest directory dir.
func nameFilter(dir string) error {
	const as = "  asNumber: 65000\n"
	files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	if err != nil {
		return err
	}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			return err
		}
		if before, after, ok := strings.Cut(string(text), as); ok {
			return os.WriteFile(f, []byte(before+as+"  filters: [changing]\n"+after), 0o644)
		}
	}
	return fmt.Errorf("%s: no BGPPeer with%s", dir, as)
}

// changeFilter replaces the filter by the i-th one and returns the time until the kernel's routes match it.
func (b *bench) changeFilter(ctx context.Context, w *fibWatch, dir string, i int) (time.Duration, error) {
	manifest, refused := filterAt(i)
	path := filepath.Join(dir, "filter.yaml")
	if err := os.WriteFile(path+".new", []byte(manifest), 0o644); err != nil {
		return 0, err
	}
	w.expect(refused)
	began := time.Now()
	if err := os.Rename(path+".new", path); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	err := w.wait(ctx)
	return w.last.Sub(began), err
}
