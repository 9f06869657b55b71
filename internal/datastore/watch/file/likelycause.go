package file

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// lookalikes describes the Unicode characters that editors, chats and web pages substitute for YAML's ASCII syntax.
var lookalikes = map[rune]string{
	'\u00a0': "a no-break space (U+00A0); write an ordinary space",
	'\u2007': "a no-break space (U+2007); write an ordinary space",
	'\u202f': "a no-break space (U+202F); write an ordinary space",
	'\u3000': "a wide space (U+3000); write an ordinary space",
	'\u200b': "an invisible character (U+200B); remove it",
	'\u2060': "an invisible character (U+2060); remove it",
	'\ufeff': "an invisible character (U+FEFF); remove it",
	'\u201c': "a typographic quote (U+201C); write \"",
	'\u201d': "a typographic quote (U+201D); write \"",
	'\u2018': "a typographic quote (U+2018); write '",
	'\u2019': "a typographic quote (U+2019); write '",
	'\uff1a': "a wide colon (U+FF1A); write an ordinary one",
}

// likelyCause returns the line and the probable cause of an error in a document, or "" if it finds none. The YAML
// parser's own errors often describe only a consequence. The result never quotes the text, which may be a Secret.
func likelyCause(raw rawDocument) string {
	line := raw.line - 1
	begun := false
	for l := range strings.Lines(raw.text) {
		line++
		if s := unreadable(l); s != "" {
			return fmt.Sprintf("line %d has %s", line, s)
		}
		if s := foreignLine(l); s != "" {
			return fmt.Sprintf("line %d %s", line, s)
		}
		trimmed := strings.TrimLeft(l, " \t")
		switch {
		case strings.HasPrefix(trimmed, "#"):
			continue
		case strings.HasPrefix(trimmed, "```"):
			return fmt.Sprintf("line %d is a Markdown code fence; remove it", line)
		case strings.HasPrefix(trimmed, "//"):
			return fmt.Sprintf("line %d is not a YAML comment; comments begin with #", line)
		}
		if indent := l[:len(l)-len(trimmed)]; strings.Contains(indent, "\t") && strings.TrimSpace(trimmed) != "" && !strings.HasPrefix(raw.text, "{") {
			return fmt.Sprintf("line %d is indented with a tab, which YAML forbids; write spaces", line)
		}
		if strings.HasPrefix(l, "apiVersion:") {
			if begun {
				return fmt.Sprintf("line %d begins another object; add a line --- before it", line)
			}
			begun = true
		}
		for _, r := range l {
			if what, ok := lookalikes[r]; ok {
				return fmt.Sprintf("line %d has %s", line, what)
			}
		}
	}
	return ""
}

// unreadable describes the first character of line that YAML forbids even in comments (YAML 1.2.2, section 5.1), or
// returns "".
func unreadable(line string) string {
	for i, r := range line {
		if _, size := utf8.DecodeRuneInString(line[i:]); r == utf8.RuneError && size == 1 {
			return "a character that is not UTF-8; save the file as UTF-8"
		}
		if r == 0 {
			return "NUL characters: a text in UTF-16 was appended, or the file is damaged; save it again as UTF-8"
		}
		if r < ' ' && r != '\t' && r != '\n' || 0x7f <= r && r <= 0x9f && r != 0x85 {
			return fmt.Sprintf("a control character (U+%04X); remove it", r)
		}
	}
	return ""
}
