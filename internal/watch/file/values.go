package file

import (
	stdjson "encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"gopkg.in/yaml.v3"
)

// values cuts a text of several JSON values, one after the other as jq writes them, into
// documents. Any other text is one document.
func values(d rawDocument) []rawDocument {
	if !sequence(d.text) {
		return []rawDocument{d}
	}
	var out []rawDocument
	at, line := 0, d.line
	for dec := stdjson.NewDecoder(strings.NewReader(d.text)); ; {
		var v stdjson.RawMessage
		err := dec.Decode(&v)
		if errors.Is(err, io.EOF) {
			return out
		}
		end := int(dec.InputOffset())
		if err != nil { // not JSON from here on: parse says what is wrong with it
			end = len(d.text)
		}
		rest := strings.TrimLeft(d.text[at:end], " \t\n")
		line += strings.Count(d.text[at:end-len(rest)], "\n")
		out = append(out, rawDocument{strings.TrimSpace(rest), line})
		if err != nil {
			return out
		}
		line += strings.Count(rest, "\n")
		at = end
	}
}

// sequence reports whether a text that begins as a JSON object may hold another one behind it.
func sequence(text string) bool {
	if !strings.HasPrefix(text, "{") {
		return false
	}
	for {
		_, after, found := strings.Cut(text, "}")
		if !found {
			return false
		}
		if text = strings.TrimLeft(after, " \t\n"); strings.HasPrefix(text, "{") {
			return true
		}
	}
}

// checkEnd returns an error if text continues after its first document. The YAML parser stops without an error
// after a value in brackets or quotes, before a directive, and before a line with less indentation than the first.
func checkEnd(text string) error {
	// A mapping that starts in the first column ends only at a directive or a marker, and split has removed the markers.
	rest := fromFirstContent(text)
	before := text[:len(text)-len(rest)]
	if rest != "" && 'a' <= rest[0] && rest[0] <= 'z' && (before == "" || strings.HasSuffix(before, "\n")) &&
		!strings.Contains(text, "\n%") && !hasUnicodeBreak(text) {
		return nil
	}
	dec := yaml.NewDecoder(strings.NewReader(text))
	var n yaml.Node
	if err := dec.Decode(&n); err != nil {
		return err
	}
	switch err := dec.Decode(&n); {
	case errors.Is(err, io.EOF):
		return nil
	case err != nil:
		return fmt.Errorf("%w; a line --- must stand between two documents", err)
	}
	return fmt.Errorf("line %d: another document begins; a line --- must stand before it", n.Line)
}

// maxExpanded bounds, in bytes, what a document with aliases says once they are written out.
const maxExpanded = 8 << 20

// anchor finds "&name" where YAML takes it for an anchor, and not in "a && b".
var anchor = regexp.MustCompile(`(?:^|[\s\x{85}\x{2028}\x{2029},\[{:?])&[^\s&]`)

// checkAliases returns an error if the aliases of a document make more of it than maxExpanded:
// a few kilobytes of them can say gigabytes.
func checkAliases(text string) error {
	if !strings.Contains(text, "*") || !anchor.MatchString(text) {
		return nil
	}
	var n yaml.Node
	if yaml.Unmarshal([]byte(text), &n) != nil { // whoever decodes the document says why
		return nil
	}
	if (expansion{}).size(&n) > maxExpanded {
		return fmt.Errorf("its aliases expand to more than %d MiB; write out what is meant, or use fewer", maxExpanded>>20)
	}
	return nil
}

// expansion holds the sizes of nodes that were measured; those being measured count as too large,
// since they hold themselves.
type expansion map[*yaml.Node]int

func (e expansion) size(n *yaml.Node) int {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if size, known := e[n]; known {
		return size
	}
	e[n] = maxExpanded + 1
	size := len(n.Value) + 1
	for _, c := range n.Content {
		if size += e.size(c); size > maxExpanded {
			return e[n]
		}
	}
	e[n] = size
	return size
}
