// Package revision names the source tree that a benchmark measures.
package revision

import (
	"os/exec"
	"strings"
)

// Describe returns the commit of the working directory as git-describe(1) prints it, or "unknown" outside a checkout.
// The results of other benchmarks and tiers do not make it dirty.
func Describe() string {
	out, err := exec.Command("git", "describe", "--always").Output()
	if err != nil {
		return "unknown"
	}
	commit := strings.TrimSpace(string(out))
	if exec.Command("git", "diff", "--quiet", "HEAD", "--", ":/", ":/!*.md", ":/!test/tiers.txt").Run() != nil {
		return commit + "-dirty"
	}
	return commit
}
