// Package page reads the commands of a page of the manual, and compares their output with the page's.
package page

import (
	"regexp"
	"strings"
)

var (
	consoleBlock = regexp.MustCompile("(?ms)^```console\n(.*?)^```")
	prompt       = regexp.MustCompile(`^([a-z0-9]*)\$ (.*)$`)
	// varying matches IPv6 addresses, durations with their units, and numbers.
	varying = regexp.MustCompile(`[0-9a-f]*(:[0-9a-f]*){2,}|\b(\d+(ms|[hms]))+\b|\d+`)
)

// Step is a command of a page, with the output that the page shows.
type Step struct {
	Machine string // empty for the operator's
	Command string
	Output  []string
}

// Steps returns the commands of a page's console blocks.
func Steps(page string) (all []Step) {
	for _, block := range consoleBlock.FindAllStringSubmatch(page, -1) {
		for line := range strings.Lines(block[1]) {
			line = strings.TrimSuffix(line, "\n")
			if m := prompt.FindStringSubmatch(line); m != nil {
				all = append(all, Step{Machine: m[1], Command: m[2]})
				continue
			}
			last := &all[len(all)-1]
			last.Output = append(last.Output, line)
		}
	}
	return all
}

// exact are the texts whose numbers are the result of their command.
var exact = regexp.MustCompile(`^(200|curl: \(28\)|10\.24[45]\.…|203\.0\.113\.1|172\.31\.0\.10|Flows: .*|All \d+ checks.*|Encryption  IPv4 WireGuard, to 3 of 3|causeway_.*)`)

// linePattern converts a line of a page to a regular expression.
func linePattern(line string) string {
	literal := func(text string) string {
		text = strings.ReplaceAll(regexp.QuoteMeta(text), "…", ".*")
		return regexp.MustCompile(` +`).ReplaceAllString(text, " +")
	}
	fixed := exact.FindString(line)
	parts := varying.Split(line[len(fixed):], -1)
	for i, part := range parts {
		parts[i] = literal(part)
	}
	return literal(fixed) + strings.Join(parts, `[0-9a-f:hms]+`)
}

// Matches reports whether a command's output is that of the page. A line with only … matches any lines.
func (s Step) Matches(output string) bool {
	var pattern strings.Builder
	for _, line := range s.Output {
		if line == "…" {
			pattern.WriteString(`(.*\n)*`)
		} else {
			pattern.WriteString(linePattern(line) + ` *\n`)
		}
	}
	return regexp.MustCompile(`^` + pattern.String() + `$`).MatchString(strings.TrimRight(output, "\n") + "\n")
}
