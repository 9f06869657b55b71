package file

import (
	"iter"
	"regexp"
	"strings"
	"unicode/utf8"
)

// unicodeBreaks are NEL and the line and paragraph separators. The YAML parser ends a line at each of them
// (YAML 1.1, section 5.4), so a document marker can follow one.
const unicodeBreaks = "\u0085\u2028\u2029"

// markerAfterUnicodeBreak matches a document marker that starts a line without indentation after such a break.
var markerAfterUnicodeBreak = regexp.MustCompile("[" + unicodeBreaks + `](---|\.\.\.)`)

func hasUnicodeBreak(text string) bool {
	return strings.Contains(text, "\u0085") || strings.Contains(text, "\u2028") || strings.Contains(text, "\u2029")
}

// yamlLines is strings.Lines with the line breaks of the YAML parser.
func yamlLines(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for line := range strings.Lines(text) {
			for special := hasUnicodeBreak(line); line != ""; {
				end := len(line)
				if special {
					if i := strings.IndexAny(line, unicodeBreaks); i >= 0 {
						_, size := utf8.DecodeRuneInString(line[i:])
						end = i + size
					}
				}
				if !yield(line[:end]) {
					return
				}
				line = line[end:]
			}
		}
	}
}

// fromFirstContent returns text without its leading blank lines, comment lines and indentation.
func fromFirstContent(text string) string {
	for line := range yamlLines(text) {
		if l := strings.TrimSpace(line); l != "" && l[0] != '#' {
			return strings.TrimLeft(text, " \t")
		}
		text = text[len(line):]
	}
	return ""
}

// withoutDirectives removes the directives, such as %YAML 1.1, at the end of a document's text. They belong
// to the next document.
func withoutDirectives(text string) string {
	end, at := -1, 0
	for line := range yamlLines(text) {
		switch l := strings.TrimSpace(line); {
		case strings.HasPrefix(line, "%YAML ") || strings.HasPrefix(line, "%TAG "):
			if end < 0 {
				end = at
			}
		case l != "" && l[0] != '#':
			end = -1
		}
		at += len(line)
	}
	if end < 0 {
		return text
	}
	return text[:end]
}
