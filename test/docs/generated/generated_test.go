package generated

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const example = `one
<!-- generated: earlier -->
old
<!-- end of generated part -->
two
<!-- results of DNS names: written by make bench -->
figures
<!-- end of results -->
three
<!-- generated: earlier -->
<!-- end of generated part -->
four
`

func TestSync(t *testing.T) {
	page := Page{Path: filepath.Join(t.TempDir(), "page.md"), Command: "make page"}
	if err := os.WriteFile(page.Path, []byte(example), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := page.Sync(false, "a", "b"); err == nil || !strings.Contains(err.Error(), "run: make page") {
		t.Errorf("an outdated page: %v", err)
	}
	if page.Sync(true, "a") == nil {
		t.Error("wrote one text into two parts")
	}
	for _, update := range []bool{true, false} {
		if err := page.Sync(update, "a", "b"); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(page.Path)
	if err != nil {
		t.Fatal(err)
	}
	const end = "three\n<!-- generated: make page -->\n\nb\n\n<!-- end of generated part -->\nfour\n"
	if !strings.HasSuffix(string(text), end) || HandWritten(string(text)) != HandWritten(example) {
		t.Errorf("got\n%s", text)
	}
}

func TestHandWritten(t *testing.T) {
	if got := strings.Join(strings.Fields(HandWritten(example)), " "); got != "one two three four" {
		t.Errorf("got %q", got)
	}
}
