package file

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/causeway-net/causeway/internal/model"
)

// Limits of the problems that are shown. Errors and ignored fields are counted separately.
const (
	maxMessage   = 600 // bytes
	maxName      = 260 // bytes of a kind, namespace, name or field
	maxPerObject = 20
	maxPerFile   = 100
)

// truncate makes s one line of about limit bytes at most. It keeps the end, where a message has its remedy.
func truncate(s string, limit int) string {
	if strings.ContainsFunc(s, isControl) {
		var b strings.Builder
		for _, r := range s {
			if isControl(r) {
				b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
			} else {
				b.WriteRune(r)
			}
		}
		s = b.String()
	}
	if len(s) <= limit {
		return s
	}
	keep := (limit - len(" ... ")) / 2
	return strings.ToValidUTF8(s[:keep], "") + " ... " + strings.ToValidUTF8(s[len(s)-keep:], "")
}

func isControl(r rune) bool { return unicode.IsControl(r) || r == '\u2028' || r == '\u2029' }

// truncateTexts truncates the texts of each problem in place.
func truncateTexts(problems []model.Problem) {
	for i := range problems {
		p := &problems[i]
		p.Message = truncate(p.Message, maxMessage)
		for _, s := range []*string{&p.Field, &p.Object.Kind, &p.Object.Namespace, &p.Object.Name} {
			*s = truncate(*s, maxName)
		}
	}
}

// truncateList keeps the first problems of each object and file. For each file it adds one problem
// with the number of those that were left out.
func truncateList(problems []model.Problem) []model.Problem {
	type group struct {
		file    string
		object  model.Object // zero: the whole file
		ignored bool
	}
	var (
		out            []model.Problem
		files          []group
		shown, omitted = map[group]int{}, map[group]int{}
	)
	for _, p := range problems {
		name := p.Source
		if i := strings.LastIndex(name, " document "); i >= 0 {
			name = name[:i]
		}
		file, object := group{file: name, ignored: p.Ignored}, group{name, p.Object, p.Ignored}
		if shown[file] < maxPerFile && shown[object] < maxPerObject {
			shown[file]++
			shown[object]++
			out = append(out, p)
		} else if omitted[file]++; omitted[file] == 1 {
			files = append(files, file)
		}
	}
	for _, f := range files {
		out = append(out, model.Problem{
			Object: model.Object{Kind: model.KindFile, Name: f.file}, Source: f.file, Ignored: f.ignored,
			Message: fmt.Sprintf("has %d more problems, which are not shown", omitted[f]),
		})
	}
	return out
}
