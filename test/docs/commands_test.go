package docs_test

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	commandHeading = regexp.MustCompile(`(?m)^## (causeway.*)$`)
	subcommandLine = regexp.MustCompile(`(?m)^  (\S+) +(.*)$`)
	// flagLine matches the short name, the long name and the description. It skips the name of the value.
	flagLine    = regexp.MustCompile(`^ +(?:(-\w), )?(--[a-z0-9-]+)\S*(?: \S+)?  +(.*)$`)
	flagDefault = regexp.MustCompile(` \(default ("[^"]*"|[^" ]+)\)$`)
	// helpCode matches the flags and wildcards in a description.
	helpCode = regexp.MustCompile(`\B--?[a-zA-Z][a-z0-9-]*|\*[a-z.]*`)
)

// commandHelp is the --help output of a command.
type commandHelp struct {
	name    string // with the program and the parent commands
	purpose string // from the parent's list of commands
	usage   string // empty if the command only groups others
	flags   string // the rows of a table
}

// helpBlock returns the lines below a title of a --help output.
func helpBlock(help, title string) string {
	_, after, _ := strings.Cut(help, "\n"+title+":\n")
	block, _, _ := strings.Cut(after, "\n\n")
	return block
}

// readHelp returns the help of a command, followed by that of all commands below it. It runs the programs in bin.
func readHelp(t *testing.T, name, purpose string) []commandHelp {
	t.Helper()
	words := strings.Fields(name)
	out, err := exec.CommandContext(t.Context(), "../bin/"+words[0], append(words[1:], "--help")...).Output()
	if err != nil {
		t.Fatalf("%s --help: %v; `make build` builds the programs", name, err)
	}
	help := string(out)
	c := commandHelp{name: name, purpose: purpose, flags: flagRows(t, helpBlock(help, "Flags"))}
	usage, _, _ := strings.Cut(strings.TrimSpace(helpBlock(help, "Usage")), "\n")
	if usage != name+" [command]" {
		c.usage = strings.TrimSuffix(usage, " [flags]")
	}
	commands := []commandHelp{c}
	for _, m := range subcommandLine.FindAllStringSubmatch(helpBlock(help, "Available Commands"), -1) {
		if m[1] != "completion" && m[1] != "help" { // added by cobra
			commands = append(commands, readHelp(t, name+" "+m[1], m[2])...)
		}
	}
	return commands
}

// flagRows converts the flags of a --help output to the rows of a table.
func flagRows(t *testing.T, block string) (rows string) {
	t.Helper()
	for line := range strings.Lines(block) {
		m := flagLine.FindStringSubmatch(strings.TrimSuffix(line, "\n"))
		if m == nil {
			t.Fatalf("cannot parse the help of a flag: %q", line)
		}
		short, name, meaning := m[1], m[2], m[3]
		if name == "--help" || name == "--version" {
			continue
		}
		value := ""
		if d := flagDefault.FindStringSubmatch(meaning); d != nil {
			value = inlineCode(strings.Trim(d[1], `"`))
			meaning = strings.TrimSuffix(meaning, d[0])
		}
		if name == "--node-name" {
			value = "the host's name"
		}
		if short != "" {
			meaning = short + ": " + meaning
		}
		rows += tableRow(inlineCode(name), value, helpCode.ReplaceAllStringFunc(meaning, inlineCode))
	}
	return rows
}

func (c commandHelp) hasArguments() bool { return c.usage != "" && c.usage != c.name }

// markdown returns the generated part of the command's section. That of a program lists its commands.
func (c commandHelp) markdown(all []commandHelp) string {
	var blocks []string
	if c.hasArguments() {
		blocks = append(blocks, "    "+c.usage+"\n")
	}
	if isProgram := !strings.Contains(c.name, " "); isProgram {
		list := tableHead("command", "purpose")
		for _, other := range all {
			name, below := strings.CutPrefix(other.name, c.name+" ")
			if below && other.usage != "" {
				list += tableRow(inlineCode(name), other.purpose)
			}
		}
		blocks = append(blocks, list)
	}
	if c.flags != "" {
		blocks = append(blocks, tableHead("flag", "default", "meaning")+c.flags)
	}
	return strings.Join(blocks, "\n")
}

// TestGeneratedCommands generates the commands and flags in reference/commands.md. The page's headings set their order.
// Each command with arguments or flags needs a heading with one generated part.
func TestGeneratedCommands(t *testing.T) {
	const path = "reference/commands.md"
	commands := slices.Concat(readHelp(t, "causeway", ""), readHelp(t, "causewayctl", ""))
	missing := map[string]string{}
	for _, c := range commands {
		missing[c.name] = c.markdown(commands)
	}
	var texts []string
	for _, m := range commandHeading.FindAllStringSubmatch(readText(t, path), -1) {
		text, ok := missing[m[1]]
		if !ok {
			t.Fatalf("%s: the heading %q is a duplicate, or names no command", path, m[1])
		}
		delete(missing, m[1])
		if text != "" {
			texts = append(texts, text)
		}
	}
	for name, text := range missing {
		if text != "" {
			t.Errorf("%s lacks the heading %q; add it with the two markers of a generated part", path, "## "+name)
		}
	}
	syncPage(t, path, "make build && "+updateCommand, texts...)
}
