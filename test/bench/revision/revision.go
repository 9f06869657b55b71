// Package revision names the source tree that a benchmark measures.
package revision

import (
	"os/exec"
	"strings"
)

// Describe returns the commit of the working directory as git-describe(1) prints it, or "unknown" outside a checkout.
func Describe() string {
	out, err := exec.Command("git", "describe", "--always", "--dirty").Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}
