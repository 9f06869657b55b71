package fault

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

var byLetter = map[rune]*Kind{
	'a': Declare("a", Critical, "", ""),
	'b': Declare("b", Warning, "", "").CausedBy("a"),
	'c': Declare("c", Warning, "", "").CausedBy("b", "d"),
	'd': Declare("d", Info, "", ""),
}

func TestFold(t *testing.T) {
	for codes, want := range map[string]string{"": "", "bd": "b d", "ba": "ab", "cba": "acb", "ca": "c a", "aabb": "abb a", "dcb": "d bc"} {
		var l List
		for _, code := range codes {
			l.Add(byLetter[code], ThisNode, string(code))
		}
		var got []string
		for _, root := range l.Fold() {
			got = append(got, root.Message+strings.Join(root.Consequences.Messages(), ""))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", codes, got, want)
		}
	}
}

func TestAddErr(t *testing.T) {
	var l List
	l.AddErr(byLetter['a'], "part: ", nil, errors.New("100%d"), errors.New("part: named"))
	if want := []string{"part: 100%d", "part: named"}; !slices.Equal(l.Messages(), want) {
		t.Errorf("got %q, want %q", l.Messages(), want)
	}
}
