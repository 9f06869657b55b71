package docs_test

import (
	"flag"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/docs/generated"
)

const updateCommand = "go test ./test/docs -run Generated -update"

var update = flag.Bool("update", false, "write the generated parts of docs/reference")

// syncPage compares the generated parts of a page with texts. With -update it writes them.
func syncPage(t *testing.T, path, command string, texts ...string) {
	t.Helper()
	page := generated.Page{Path: path, Command: command}
	if err := page.Sync(*update, texts...); err != nil {
		t.Error(err)
	}
}

// tableHead returns the first two lines of a Markdown table.
func tableHead(columns ...string) string {
	return tableRow(columns...) + strings.Repeat("|---", len(columns)) + "|\n"
}

func tableRow(cells ...string) string {
	var row strings.Builder
	for _, cell := range cells {
		row.WriteString("| ")
		if cell != "" {
			row.WriteString(strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
	}
	return row.String() + "|\n"
}

// inlineCode returns text as a code span, or "" for an empty text.
func inlineCode(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}
