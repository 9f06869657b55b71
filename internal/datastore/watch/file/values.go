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

// splitJSON splits a stream of JSON values, as jq prints it, into documents. Any other text remains one document.
func splitJSON(d rawDocument) []rawDocument {
	if !mayBeJSONStream(d.text) {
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
		if err != nil { // the rest becomes one document, whose error parse reports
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

// mayBeJSONStream reports whether text starts with "{" and has a "}" followed by another "{".
func mayBeJSONStream(text string) bool {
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
		return fmt.Errorf("%w; separate documents with a line ---", err)
	}
	return fmt.Errorf("line %d: another document begins; add a line --- before it", n.Line)
}

// maxExpanded is the size limit in bytes of a document after its aliases are expanded.
const maxExpanded = 8 << 20

// anchor matches a YAML anchor "&name", but not the operator in "a && b".
var anchor = regexp.MustCompile(`(?:^|[\s\x{85}\x{2028}\x{2029},\[{:?])&[^\s&]`)

// checkAliases returns an error if a document's aliases expand to more than maxExpanded. A few kilobytes of nested
// aliases can expand to gigabytes.
func checkAliases(text string) error {
	if !strings.Contains(text, "*") || !anchor.MatchString(text) {
		return nil
	}
	var n yaml.Node
	if yaml.Unmarshal([]byte(text), &n) != nil { // the caller reports the error when it decodes the document
		return nil
	}
	if (expansion{}).size(&n) > maxExpanded {
		return fmt.Errorf("its aliases expand to more than %d MiB; use fewer aliases", maxExpanded>>20)
	}
	return nil
}

// expansion caches the expanded size of each node. A node counts as too large while its size is being computed, which
// rejects cycles.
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
