package manual

import (
	"regexp"
	"strings"
	"testing"
)

var (
	consoleBlock = regexp.MustCompile("(?ms)^```console\n(.*?)^```")
	prompt       = regexp.MustCompile(`^([a-z0-9]*)\$ (.*)$`)
	// varying matches IPv6 addresses, durations with their units, and numbers.
	varying = regexp.MustCompile(`[0-9a-f]*(:[0-9a-f]*){2,}|\b(\d+(ms|[hms]))+\b|\d+`)
)

// step is a command of a page, with the output that the page shows.
type step struct {
	machine string // empty for the operator's
	command string
	output  []string
}

func steps(page string) (all []step) {
	for _, block := range consoleBlock.FindAllStringSubmatch(page, -1) {
		for line := range strings.Lines(block[1]) {
			line = strings.TrimSuffix(line, "\n")
			if m := prompt.FindStringSubmatch(line); m != nil {
				all = append(all, step{machine: m[1], command: m[2]})
				continue
			}
			last := &all[len(all)-1]
			last.output = append(last.output, line)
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

// matches reports whether a command's output is that of the page. A line with only … matches any lines.
func (s step) matches(output string) bool {
	var pattern strings.Builder
	for _, line := range s.output {
		if line == "…" {
			pattern.WriteString(`(.*\n)*`)
		} else {
			pattern.WriteString(linePattern(line) + ` *\n`)
		}
	}
	return regexp.MustCompile(`^` + pattern.String() + `$`).MatchString(strings.TrimRight(output, "\n") + "\n")
}

func TestMatches(t *testing.T) {
	for _, c := range []struct {
		page, output string
		want         bool
	}{
		{"node4  Established  7s", "node2 Established 1m3s", true},
		{"node4  Established  7s", "node2 Active 1m3s", false},
		{"…\nb …", "a\nb c\n", true},
		{"b", "a\nb\n", false},
		{"200", "404", false},
		{"10.245.…", "10.244.0.1", false},
		{"203.0.113.1:20417", "172.30.1.11:20417", false},
		{"Flows: 0 newly denied", "Flows: 2 newly denied", false},
	} {
		if got := (step{output: strings.Split(c.page, "\n")}).matches(c.output); got != c.want {
			t.Errorf("%q against %q: got %t", c.page, c.output, got)
		}
	}
}
