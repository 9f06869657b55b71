package publish

import (
	"fmt"
	"strings"
)

var summaryMarks = Marks{
	Begin: "<!-- results in short: copied from the tables by each benchmark -->",
	End:   "<!-- end of results in short -->",
}

// headline is one row of the summary.
type headline struct {
	name  string
	link  string // to the method
	page  string
	marks Marks
	// read returns Causeway's figure, and the figure that it is compared with.
	read func(section) (ours, other string)
}

// Groups of rows that several headlines read.
const (
	againstHosts    = "against host to host, without pods"
	againstHandMade = "against a hand-made path"
)

var headlines = []headline{
	{
		name: "TCP throughput between pods of two nodes", link: "#throughput",
		page: benchmarksPage, marks: Parts("encap,wireguard"),
		read: func(s section) (string, string) {
			r := s.row(againstHosts, "direct, 1 stream")
			return r.cell(1), r.cell(2) + " from host to host"
		},
	},
	{
		name: "the same in a VXLAN tunnel", link: "#throughput",
		page: benchmarksPage, marks: Parts("encap,wireguard"),
		read: func(s section) (string, string) {
			tunnel := s.row(againstHandMade, "VXLAN, 1 stream")
			direct := s.row(againstHandMade, "direct, 1 stream")
			return tunnel.cell(1), direct.cell(1) + " without a tunnel"
		},
	},
	{
		name: "the same with encryption", link: "#throughput",
		page: benchmarksPage, marks: Parts("encap,wireguard"),
		read: func(s section) (string, string) {
			// The row's name depends on whether the kernel has WireGuard.
			r := s.row(againstHandMade, "WireGuard, 1 stream", "wireguard-go, 1 stream")
			implementation, _, _ := strings.Cut(r.cell(0), ",")
			return r.cell(1) + " with " + implementation, r.cell(2) + " in the same tunnel, made by hand"
		},
	},
	{
		name: "time to attach a pod", link: "#attaching-a-pod",
		page: benchmarksPage, marks: Target("bench-cluster"),
		read: func(s section) (string, string) {
			r := s.row("", "one every 300 ms") // the first one has the median
			return r.cell(2) + " ms", r.cell(3) + " ms with the CNI reference plugins"
		},
	},
	{
		name: "new connections to a pod with 1,000 policies", link: "#policy",
		page: benchmarksPage, marks: Parts("policy,refused"),
		read: func(s section) (string, string) {
			r := s.row("against no policy", "pods with 1,000 policies, new connections")
			return r.value(1), r.ratio(1) + " times the rate without policy"
		},
	},
	{
		name: "time until a changed policy applies, with 10,000 pods", link: "#policy",
		page: benchmarksPage, marks: Parts("policy,refused"),
		read: func(s section) (string, string) {
			r := s.row("iptables-nft", "one policy")
			return r.cell(1) + " ms", r.cell(3) + " times as long as with 1,000 pods"
		},
	},
	{
		name: "time to install 100,000 routes", link: "#routes",
		page: benchmarksPage, marks: Parts("intake"),
		read: func(s section) (string, string) {
			r := s.row("against BIRD 2", "100,000 routes, until all are in the FIB")
			return r.cell(1), r.cell(2) + " s with BIRD 2"
		},
	},
	{
		name: "outage when an uplink fails silently, with BFD", link: comparisonPage,
		page: comparisonPage, marks: Target("bench-calico"),
		read: func(s section) (string, string) {
			with := s.row("", "silent uplink, Causeway with BFD, s")
			without := s.row("", "silent uplink, both without BFD, s")
			return with.cell(1) + " s", without.cell(1) + " s without BFD, at a hold time of 9 s"
		},
	},
	{
		name: "memory of a node, with 60 pods and 300 policies in the cluster", link: comparisonPage,
		page: comparisonPage, marks: Target("bench-calico"),
		read: func(s section) (string, string) {
			r := s.row("", "memory of a node, MB")
			return r.cell(1) + " MB", r.cell(2) + " MB with Calico"
		},
	},
	{
		name: "requests to the API server while 60 pods start", link: comparisonPage,
		page: comparisonPage, marks: Target("bench-calico"),
		read: func(s section) (string, string) {
			r := s.row("", "API requests for the start of all pods")
			return r.cell(1), r.cell(2) + " with Calico"
		},
	},
}

// summary returns the table of the headlines. pages has the text of each page, by its name.
func summary(pages map[string]string) string {
	var b strings.Builder
	b.WriteString("| figure | Causeway | comparison | commit |\n|---|--:|---|---|\n")
	for _, h := range headlines {
		ours, other, commit := h.cells(pages[h.page])
		fmt.Fprintf(&b, "| [%s](%s) | **%s** | %s | %s |\n", h.name, h.link, ours, other, commit)
	}
	return b.String()
}

// cells reads a headline from its page. A failed run can omit rows, and an older figure must not remain in their place.
func (h headline) cells(page string) (ours, other, commit string) {
	_, results, _, err := h.marks.cut(page)
	if err != nil {
		return missing, "", ""
	}
	s := section(results)
	ours, other = h.read(s)
	if strings.Contains(ours+other, missing) {
		return missing, "", ""
	}
	return ours, other, s.commit()
}
