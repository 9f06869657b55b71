package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/causeway-net/causeway/test/cluster/bench/results"
	"github.com/causeway-net/causeway/test/docs/generated"
)

const comparisonPage = "docs/reference/comparison.md"

// clusterNodes is the size of the test cluster.
const clusterNodes = 4

const (
	workloadPods     = namespaces * apps * clusterNodes
	workloadPolicies = namespaces * apps * policiesPerApp
)

// headlines are the rows that README.md shows.
var headlines = []struct {
	row        row
	name, unit string
}{
	{cniAdd, "time to attach a pod to the network", " ms"},
	{policyEffect, "time until a new policy takes effect", " ms"},
	{nodeMemory, "memory on each node", " MB"},
	{restCPU, "CPU of the idle cluster", " millicores"},
	{startRequests, fmt.Sprintf("API requests to start the %d pods", workloadPods), ""},
	{openWatches, "open watches on the API server", ""},
}

// setupLine matches the pairs, Calico's version and the cores in the first line of samples.table.
var setupLine = regexp.MustCompile(`-pairs (\d+) .* against Calico v?(\S+): .*\b(\d+ cores?)\b`)

// publish writes the results into a page. If that is the manual's page, it also updates README.md.
func publish(page, table string) error {
	if err := results.Write(page, "bench-calico", table); err != nil {
		return err
	}
	if filepath.Clean(page) != comparisonPage {
		return nil
	}
	return syncReadme(".", true)
}

// syncReadme compares the figures in README.md with the results in comparisonPage. With update it writes them.
// root is the repository's directory.
func syncReadme(root string, update bool) error {
	comparison, err := os.ReadFile(filepath.Join(root, comparisonPage))
	if err != nil {
		return err
	}
	text, err := readmeFigures(string(comparison))
	if err != nil {
		return fmt.Errorf("%s: %w", comparisonPage, err)
	}
	readme := generated.Page{Path: filepath.Join(root, "README.md"), Command: "go test ./test/cluster/bench/compare -update"}
	return readme.Sync(update, text)
}

// readmeFigures returns the method and the headline figures of a text that contains the output of samples.table.
func readmeFigures(comparison string) (string, error) {
	m := setupLine.FindStringSubmatch(comparison)
	if m == nil {
		return "", errors.New("no line names the pairs, Calico's version and the cores")
	}
	pairs, version, cores := m[1], m[2], m[3]
	rounds := "medians of " + pairs + " rounds"
	if pairs == "1" {
		rounds = "the results of one round"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "These are %s against Calico %s. ", rounds, version)
	fmt.Fprintf(&b, "The cluster has %d nodes, %d pods and %d policies, on one machine with %s.\n", clusterNodes, workloadPods, workloadPolicies, cores)
	fmt.Fprintf(&b, "[The comparison](%s) has the method, and the [benchmarks](docs/reference/benchmarks.md) have throughput and scale.\n\n", comparisonPage)
	b.WriteString("| | Causeway | Calico |\n|---|--:|--:|\n")
	for _, h := range headlines {
		_, cells, _ := strings.Cut(comparison, "\n| "+string(h.row)+" |")
		var ours, theirs float64
		if _, err := fmt.Sscanf(cells, " %f | %f |", &ours, &theirs); err != nil {
			return "", fmt.Errorf("row %q: %w", h.row, err)
		}
		fmt.Fprintf(&b, "| %s | %s%s | %s%s |\n", h.name, rounded(ours), h.unit, rounded(theirs), h.unit)
	}
	return b.String(), nil
}

// rounded formats x as a whole number with commas between the thousands. Below 10 it keeps two significant digits.
func rounded(x float64) string {
	if x < 10 {
		return strconv.FormatFloat(x, 'g', 2, 64)
	}
	digits := strconv.FormatFloat(x, 'f', 0, 64)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}
