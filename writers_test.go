package causeway_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// writers lists the paths below felix that may write each kind of kernel object.
var writers = []struct {
	use     *regexp.Regexp
	allowed []string
	remedy  string
}{
	{
		regexp.MustCompile(`\bnft\.(Run|Open)\b`),
		[]string{"felix/kernel/", "felix/policy/nftables/", "felix/features/offload/flowtable/", "felix/handover/"},
		"declare the table in package owned",
	},
	{
		regexp.MustCompile(`\b(Route|Rule|Neigh|Link)(Add|Append|Change|Replace|Modify|Del|Set)\w*\(|\bRTM_(NEW|DEL|SET)(ROUTE|RULE|NEIGH|LINK)\b`),
		[]string{
			"felix/kernel/rtnl/",
			"felix/routing/route/", "felix/routing/tunnel/", // the main table, and the tunnels of pools
			"felix/handover/", "felix/features/wireguard/handover.go", "felix/links.go", // Calico's objects, and the cleanup of the main table
			"felix/features/offload/flowtable/neighbours.go",       // it only makes the kernel resolve dynamic entries
			"felix/diagnostics/", "felix/features/linkprobe/host/", // they only parse such messages
			"felix/felixtest/",
		},
		"declare the object in package rtnl",
	},
}

// TestWriters checks that the features leave their objects to the two reconcilers.
func TestWriters(t *testing.T) {
	uses := make([]int, len(writers))
	err := filepath.WalkDir("felix", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for i, w := range writers {
			allowed := slices.ContainsFunc(w.allowed, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
			for _, use := range w.use.FindAll(source, -1) {
				uses[i]++
				if !allowed {
					t.Errorf("%s uses %s; %s", path, use, w.remedy)
				}
			}
		}
		return err
	})
	if err != nil || slices.Contains(uses, 0) {
		t.Fatalf("found %v uses: %v", uses, err)
	}
}
