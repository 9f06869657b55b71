package file

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/causeway-net/causeway/internal/model"
)

var (
	// leadingZero matches the numbers that YAML 1.1 reads as octal and YAML 1.2 as decimal.
	leadingZero = regexp.MustCompile(`^[-+]?0[0-9_]+$`)
	// asdot matches an AS number in asdot notation (RFC 5396) that YAML reads as an integer, such as 1.0.
	asdot = regexp.MustCompile(`^[0-9]+\.0+$`)
	// asField matches the paths of AS numbers.
	asField = regexp.MustCompile(`(?i)asnumber$|\.(asPathPrefix|prependASPath\.prefix)\[\d+\]$`)
	// itemPrefix matches the part of a path that leads to an object in a list.
	itemPrefix = regexp.MustCompile(`^(?:(?:\.items)?\[\d+\])*`)
)

// mayBeAmbiguous reports whether text can have a match of leadingZero or asdot. Most documents have none,
// and are not parsed a second time.
func mayBeAmbiguous(text string) bool {
	const digits = "0123456789_"
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return r != '.' && !strings.ContainsRune(digits, r) }) {
		if whole, fraction, dotted := strings.Cut(word, "."); !dotted && len(word) > 1 && word[0] == '0' ||
			whole != "" && fraction != "" && strings.Trim(fraction, "0") == "" {
			return true
		}
	}
	return false
}

// ambiguousNumbers returns a problem for each unquoted number of a YAML document that has two readings.
// The problems are grouped by the path of their object: "" or, in a list, ".items[3]".
func ambiguousNumbers(text string) map[string][]model.Problem {
	var root yaml.Node
	if !mayBeAmbiguous(text) || yaml.Unmarshal([]byte(text), &root) != nil {
		return nil
	}
	out := map[string][]model.Problem{}
	var walk func(n *yaml.Node, path string)
	walk = func(n *yaml.Node, path string) {
		switch n.Kind {
		case yaml.DocumentNode:
			walk(n.Content[0], path)
		case yaml.AliasNode: // checkAliases has refused cycles
			walk(n.Alias, path)
		case yaml.SequenceNode:
			for i, item := range n.Content {
				walk(item, fmt.Sprintf("%s[%d]", path, i))
			}
		case yaml.MappingNode:
			for i := 0; i+1 < len(n.Content); i += 2 {
				key, value := n.Content[i], n.Content[i+1]
				switch {
				case key.Tag != "!!merge":
					walk(key, path+"."+key.Value)
					walk(value, path+"."+key.Value)
				case value.Kind == yaml.SequenceNode:
					for _, merged := range value.Content {
						walk(merged, path)
					}
				default:
					walk(value, path)
				}
			}
		case yaml.ScalarNode:
			if message := ambiguity(n, path); message != "" {
				prefix := itemPrefix.FindString(path)
				out[prefix] = append(out[prefix], model.Problem{Field: path, Message: message})
			}
		}
	}
	walk(&root, "")
	return out
}

// ambiguity describes the two readings of a scalar, or returns "".
func ambiguity(n *yaml.Node, path string) string {
	switch {
	case n.Tag != "!!int" && n.Tag != "!!float":
	case leadingZero.MatchString(n.Value):
		plain := strings.ReplaceAll(n.Value, "_", "")
		decimal, _ := strconv.ParseInt(plain, 10, 64)
		if octal, err := strconv.ParseInt(plain, 8, 64); err == nil && octal != decimal {
			return fmt.Sprintf("is %s, which YAML reads as octal, %d; write %d or %d, without the leading zero", n.Value, octal, decimal, octal)
		}
		return fmt.Sprintf("is %s, and YAML parsers differ on numbers with a leading zero; write %d", n.Value, decimal)
	case asdot.MatchString(n.Value) && asField.MatchString(path):
		high, _, _ := strings.Cut(n.Value, ".")
		if h, err := strconv.ParseUint(high, 10, 16); err == nil {
			return fmt.Sprintf("is %s, which YAML reads as AS %d, and which is AS %d in dot notation; write one of these", n.Value, h, h<<16)
		}
	}
	return ""
}
