package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	secondCell = regexp.MustCompile(`(?m)^\|[^|]*\|([^|]*)\|`)
	codeSpan   = regexp.MustCompile("`([^`]+)`")
	ctlCommand = regexp.MustCompile(`^(?:kubectl causeway|causewayctl)((?: [a-z][a-z-]*)*)(.*)$`)
)

// TestCalicoOperations checks Causeway's commands, resources and metrics in reference/calico-operations.md. It uses
// reference/commands.md, which is generated from the programs.
func TestCalicoOperations(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	commands, known, checked := read("reference/commands.md"), metrics(t), 0
	overview := section(commands, "## causewayctl")
	for _, cell := range secondCell.FindAllStringSubmatch(read("reference/calico-operations.md"), -1) {
		for _, span := range codeSpan.FindAllStringSubmatch(cell[1], -1) {
			checked++
			switch m, words := ctlCommand.FindStringSubmatch(span[1]), strings.Fields(span[1]); {
			case m != nil:
				rows := slices.DeleteFunc(strings.Fields(m[2]), func(w string) bool { return w[0] != '-' || w == "--version" })
				for _, row := range append(rows, strings.TrimSpace(m[1])) {
					if row != "" && !strings.Contains(overview+section(commands, "## causewayctl"+m[1]), "\n| `"+row+"` |") {
						t.Errorf("%s: causewayctl has no %s", span[1], row)
					}
				}
			case words[0] == "kubectl":
				for resource := range strings.SplitSeq(words[2], ",") {
					if files, _ := filepath.Glob("../deploy/crds/*_" + resource + ".yaml"); files == nil {
						t.Errorf("%s: there is no CRD for %s", span[1], resource)
					}
				}
			default:
				queried(t, known, span[1])
			}
		}
	}
	if checked == 0 {
		t.Error("the page has no table")
	}
}
