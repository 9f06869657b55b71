package check

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/text/plural"
	"github.com/causeway-net/causeway/takeover/detect"
)

// Report is the result of a check.
type Report struct {
	// Calico is empty if the cluster has no calico-node.
	Calico        takeover.Calico  `json:"calico"`
	Datastore     detect.Datastore `json:"datastore,omitempty"`
	Encapsulation []string         `json:"encapsulation,omitempty"` // of the pools, such as "VXLAN CrossSubnet" or "none"
	Nodes         int              `json:"nodes"`
	Pods          int              `json:"pods"` // with addresses of the pod network

	Same        []string   `json:"same"`
	Differences []*Finding `json:"differences"`
	Blockers    []*Finding `json:"blockers"`

	index map[findingKey]*Finding
}

// Finding is one difference or blocker, with all objects that have it.
type Finding struct {
	Problem string   `json:"problem"`
	Objects []string `json:"objects,omitempty"`
	Remedy  string   `json:"remedy"`
}

type findingKey struct {
	blocks          bool
	problem, remedy string
}

// Blocked reports whether the takeover must not start.
func (r *Report) Blocked() bool { return len(r.Blockers) > 0 }

func (r *Report) block(problem, remedy string, objects ...string) {
	r.add(true, problem, remedy, objects...)
}

func (r *Report) differ(problem, remedy string, objects ...string) {
	r.add(false, problem, remedy, objects...)
}

// add records a finding, or adds the objects to an equal one.
func (r *Report) add(blocks bool, problem, remedy string, objects ...string) {
	key := findingKey{blocks, problem, remedy}
	f := r.index[key]
	if f == nil {
		f = &Finding{Problem: problem, Remedy: remedy}
		r.index[key] = f
		if blocks {
			r.Blockers = append(r.Blockers, f)
		} else {
			r.Differences = append(r.Differences, f)
		}
	}
	f.Objects = append(f.Objects, objects...)
}

func (r *Report) sortObjects() {
	for _, f := range r.index {
		slices.Sort(f.Objects)
		f.Objects = slices.Compact(f.Objects)
	}
}

// maxObjects limits the objects that Print lists for one finding.
const maxObjects = 10

// Print writes the report as text. The blockers come last, so that they stay on the screen.
func (r *Report) Print(w io.Writer) {
	line := func(format string, args ...any) { fmt.Fprintln(w, printable(fmt.Sprintf(format, args...))) }
	if c := r.Calico; c.DaemonSet != "" {
		line("Calico         %s, installer %s, DaemonSet %s/%s", cmp.Or(c.Version, "of unknown version"), c.Installer, c.Namespace, c.DaemonSet)
		line("Datastore      %s", r.Datastore)
		if len(r.Encapsulation) > 0 {
			line("Encapsulation  %s; %s", strings.Join(r.Encapsulation, ", "), map[bool]string{false: "BGP", true: "no BGP"}[c.NoBGP])
			line("Cluster        %s, %s", plural.Count(r.Nodes, "node", "nodes"), plural.Count(r.Pods, "pod", "pods"))
		}
		line("")
	}
	if len(r.Same) > 0 {
		line("Works the same:")
		for _, text := range r.Same {
			line("  * %s", text)
		}
		line("")
	}
	for _, section := range []struct {
		title    string
		findings []*Finding
	}{{"Differs:", r.Differences}, {"Blocks the takeover:", r.Blockers}} {
		if len(section.findings) == 0 {
			continue
		}
		line("%s", section.title)
		for _, f := range section.findings {
			line("  * %s", f.Problem)
			for _, o := range f.Objects[:min(len(f.Objects), maxObjects)] {
				line("      %s", o)
			}
			if more := len(f.Objects) - maxObjects; more > 0 {
				line("      and %d more, which `takeover check -o json` lists", more)
			}
			line("    Remedy: %s", f.Remedy)
		}
		line("")
	}
	if !r.Blocked() {
		line("Nothing blocks the takeover.")
	}
}

// printable replaces control characters, because texts contain values of users' objects.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
}
