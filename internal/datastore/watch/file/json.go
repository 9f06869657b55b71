package file

import (
	stdjson "encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// jsonText returns the part of a document that follows its leading comments, if that part is valid JSON.
// The YAML parser cannot read all JSON: it refuses the escape \/ and escaped surrogate pairs.
func jsonText(text string) (string, bool) {
	rest := fromFirstContent(text)
	if !strings.HasPrefix(rest, "{") && !strings.HasPrefix(rest, "[") {
		return "", false
	}
	return rest, utf8.ValidString(rest) && stdjson.Valid([]byte(rest))
}

// decodeJSON decodes valid JSON with the rules of the YAML path: a duplicate key is an error, and 26.0 is
// the integer 26. firstLine is the number of the text's first line, for errors.
func decodeJSON(text string, firstLine int) (any, error) {
	dec := stdjson.NewDecoder(strings.NewReader(text))
	dec.UseNumber()
	var value func() (any, error)
	value = func() (any, error) {
		token, err := dec.Token()
		if err != nil {
			return nil, err
		}
		switch token {
		case stdjson.Delim('{'):
			object := map[string]any{}
			for dec.More() {
				if token, err = dec.Token(); err != nil {
					return nil, err
				}
				key, _ := token.(string)
				if hasKey(object, key) {
					return nil, fmt.Errorf("line %d: key %q already set in map", firstLine+strings.Count(text[:dec.InputOffset()], "\n"), key)
				}
				if object[key], err = value(); err != nil {
					return nil, err
				}
			}
			_, err = dec.Token()
			return object, err
		case stdjson.Delim('['):
			list := []any{}
			for dec.More() {
				item, err := value()
				if err != nil {
					return nil, err
				}
				list = append(list, item)
			}
			_, err = dec.Token()
			return list, err
		}
		if n, ok := token.(stdjson.Number); ok && strings.ContainsAny(string(n), ".eE") {
			if f, err := n.Float64(); err == nil && f == math.Trunc(f) && math.Abs(f) < 1<<63 {
				return stdjson.Number(strconv.FormatInt(int64(f), 10)), nil
			}
		}
		return token, nil
	}
	return value()
}
