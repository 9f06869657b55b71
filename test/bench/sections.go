package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/test/bench/publish"
)

// section is a generated section of the page. It is named by its parts, as the flag --only takes them. One run writes
// the whole section, so its figures are from one commit.
type section string

var sections = []section{
	"encap,wireguard", "connections", "attach", "intake", "memory", "policy,refused", "services",
	"ebpf", "balancer", "egress", "dns", "flows,preview", "links",
}

func (s section) parts() []string { return strings.Split(string(s), ",") }

func (s section) has(part string) bool { return slices.Contains(s.parts(), part) }

// checkWholeSections returns an error unless the parts are those of one or more whole sections.
func checkWholeSections(parts []string) error {
	for _, part := range parts {
		i := slices.IndexFunc(sections, func(s section) bool { return s.has(part) })
		if i < 0 {
			return fmt.Errorf("the page does not show %s; omit it from --only", part)
		}
		for _, other := range sections[i].parts() {
			if !slices.Contains(parts, other) {
				return fmt.Errorf("%s shares its section with %s; use --only %s", part, other, sections[i])
			}
		}
	}
	return nil
}

// details are parts of the names of rows that the terminal and the JSON show, but the page omits. They match the names
// in the page's short form.
var details = []string{
	"8 streams", "VXLAN, one packet", "offload off, one packet", "ClusterIP, one packet", "WireGuard peers",
	"egress address, one packet", "on its holder, one packet",
	"dual stack", "DELs at once", "start of causeway-cni", "installed chain, median",
	"10,000 routes", "first to the last", "change, slowest",
	"pods with 100 policies", "tenant's pods, 1 stream", "policy, CPU time of a connection", "arrived in a second", "one source",
	"of it ", "until then", "largest resident set of the agent",
	"the same, slowest", "achieved rate", "size of that file", "added to the median", "CPU time of the parser",
}

// detailSides are the other sides whose comparisons the page omits.
var detailSides = []string{equalLab, natOutgoingIn + equalLab, plainRouting}

func isDetail(name string) bool {
	name = short.Replace(name)
	return slices.ContainsFunc(details, func(part string) bool { return strings.Contains(name, part) })
}

// inSection returns the results that a section shows.
func (r *Report) inSection(s section) *Report {
	shown := &Report{Commit: r.Commit, Machine: r.Machine}
	for _, part := range r.Failed {
		if s.has(part) {
			shown.Failed = append(shown.Failed, part)
		}
	}
	for _, c := range r.Comparisons {
		if s.has(c.Part) && !isDetail(c.Name) && !slices.Contains(detailSides, c.Versus) {
			shown.Comparisons = append(shown.Comparisons, c)
		}
	}
	for _, f := range r.Figures {
		if s.has(f.Part) && !isDetail(f.Name) {
			shown.Figures = append(shown.Figures, f)
		}
	}
	for _, c := range r.PolicyChanges {
		// Only the large cluster's rows have a growth.
		if s.has("policy") && c.GrowthTime != 0 {
			shown.PolicyChanges = append(shown.PolicyChanges, c)
		}
	}
	return shown
}

// writeDocs replaces each section of the page whose parts have run.
func (r *Report) writeDocs(path string) error {
	for _, s := range sections {
		shown := r.inSection(s)
		tables := shown.tables()
		if tables == "" && len(shown.Failed) == 0 {
			continue
		}
		if err := publish.Write(path, publish.Parts(string(s)), shown.heading()+tables); err != nil {
			return err
		}
	}
	return nil
}
